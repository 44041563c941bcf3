// Package logarchive keeps committed Raft entries that were truncated from a node's log, for replicas that still lack
// them.
//
// The log of package raftlog is read whole at a start, and has an index in memory. An archive has neither cost: it
// keeps three numbers for each segment of 32 MiB. Each group has its own segments, so one group's entries can be
// removed while another's stay.
//
// An archive is a cache. It is never synced, and an entry that is lost or damaged is reported as missing, which costs a
// snapshot. The caller must add only committed entries; it also decides what to keep, and for how long.
//
// # Formats
//
// Integers are big-endian; CRC is CRC-32C. A segment is two files, named by the id of the log (16 hexadecimal digits),
// the group and the index of its first entry:
//
//	ID-GROUP-FIRST.log    of each entry: CRC u32 | Term u64 | Type u8 | AppendedAt, seconds u64 | nanoseconds u32 |
//	                      length of Extensions u32 | Extensions | Data
//	ID-GROUP-FIRST.index  of each entry: the offset of its end u64
//
// The CRC covers the id u64, the group u16, the index u64, and the rest of the entry. Open removes all other files.
package logarchive
