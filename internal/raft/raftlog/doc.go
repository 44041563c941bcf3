// Package raftlog keeps the Raft logs, terms and votes of all groups of a node in one file, with a
// journal before it.
//
// hashicorp/raft wants a log for each group. With a file each, 257 groups would wait for 257
// fsyncs. Here all of them share commits: what waits when a commit begins is one write to
// the journal and one fdatasync, whichever groups it is of. A mover stores the same records in
// the log file (bbolt) later, in small steps.
//
// Log is the node's file; Log.Group is one group's part, a raft.LogStore and raft.StableStore. The
// package knows nothing of what the entries mean or whether they are applied: whoever truncates the log
// says up to where each group's state is durable.
//
// A write waits for as long as the device stalls. Log.Latency shows that, and Log.Probe measures an idle log.
//
// # Invariants
//
//   - S1 What StoreLogs, SetUint64(CurrentTerm) and Set(LastVoteCand) reported as done survives
//     any crash. An error is reported only of what was not written.
//   - S2 A vote's term and candidate change together.
//   - S3 An entry is read as it was written, or the node ends with Kind Corrupt. The same holds
//     for the number of entries: a log never comes back shorter.
//   - S5 Truncation removes no entry above the index up to which its group's state is durable.
//
// S4 and S6 are those of package statestore.
//
// # Formats
//
// Integers are big-endian unless said otherwise; CRC is CRC-32C.
//
// The log file is a bbolt file with a bucket "logs", as raft-boltdb/v2 makes it. Its keys are
// sequence numbers (8 bytes, from 1, without a gap) and its values records: a
// raft.Log in MessagePack, with
//
//	Index       the sequence number once more
//	Term, Type, Data, AppendedAt
//	            as raft gave them, if the record is an entry
//	Extensions  kind u8 | group u16 | index u64 | CRC u32 | the entry's own extensions
//
// The CRC covers, in this order: kind, group and index as they stand there; Term u64; Type u8;
// AppendedAt as seconds u64 and nanoseconds u32; the length of Data u32; the length of
// Extensions u32; Data; the entry's own extensions; the sequence number u64. The kinds:
//
//	1 entry   the group's entry at index; voids its entries from index on, and all if there
//	          would be a gap
//	2 stable  a stable value; index 1: CurrentTerm, Data is u64; index 2: the
//	          vote, Data is LastVoteTerm u64 and then LastVoteCand
//	3 suffix  the group's entries from index on are void
//	4 prefix  the group's entries below index are void
//	5 head    Data is: format u8 = 2 | first u64 | next u64 | journal u64 | frame u64
//
// There is one head. Its key is 2^64-1, and each commit to the file writes it again:
//
//	first    records count from this sequence number on; those below are void and about to be removed
//	next     the sequence number that comes next: the first of the frame named below
//	journal  the id of the journal that stands before the file
//	frame    the journal's first frame whose records are not in the file
//
// A start reads all records that count, in order, and then those of the journal; for each group the last record wins.
// Truncation rewrites terms, votes and the last entries of idle groups at the end, and a greater first with the last of
// them.
//
// The journal is the directory raft.log.journal with files N.seg, the segments. Their names mean nothing.
// A segment begins with a page of 4 KiB:
//
//	"EGGSJNL1" | CRC u32 of what follows | journal u64 | number u64 | number of its first frame u64
//
// A page without that is a spare segment's. Frames follow. Each begins at the start of a page and is
// padded with zeros to whole pages:
//
//	"JNLF" | CRC u32 of what follows | bytes after this header u32 | number of records u32 |
//	journal u64 | number of the frame u64 | sequence number of its first record u64 | first u64
//
// and of each record
//
//	length of Extensions u32 | length of Data u32 | Type u8 | Term u64 | AppendedAt, seconds u64 |
//	nanoseconds u32 | Extensions | Data
//
// as they are in the log file. A frame with 2^32-1 records has none, and is the seal: the last frame
// of its segment, with the next segment's number in the place of the sequence number. It is
// written when that segment's header is durable. Each frame is synced before the next one
// is written, so only the last one can be torn; see journal.open.
//
// bbolt does not check its pages. So before it opens the file, this package does: both meta pages valid (an
// older one is never fallen back to), every page reached once, every key in order.
package raftlog
