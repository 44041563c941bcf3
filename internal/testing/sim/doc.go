// Package sim is a deterministic simulation of a cluster's metadata under faults. The seed decides when, whether and
// how often each message arrives, when each leader is deposed, and the skew of each clock. The same seed gives the same
// run, to the nanosecond.
//
// The real code runs: the state machines and servers of raftshard and cdc, the client library, and the background work
// of gc, repair and usage. The layers below are simulated. A replicated log is a list (group.go). A disk is a map that
// keeps marks and tombstones as blockd does (disk.go). The network is a delay (network.go). Time is that of
// testing/synctest. Raft, sockets and files are not covered: they have their own tests, and the fault harness runs
// everything together.
//
// # Actors
//
//	namesClient  uses few names in two directories, as others do too; every answer is recorded. Most of them hold
//	             leases, and answer lookups from their caches (holders.go)
//	filesClient  writes, changes, copies, moves, deletes and restores files; knows where each of them must be
//	linksClient  links, overwrites, renames, replaces, removes and restores files that it shares with others. One
//	             holds leases, and one leaves its ended links to the collector
//	dirsClient   makes, moves, removes and restores directories, where others do too
//	maintenance  the real collector, usage reporter and repair, on every node
//	nemesis      deposes leaders, some without telling them; crashes nodes, which restart from their data, from a
//	             snapshot or from nothing; sets clocks wrong; empties and retires disks
//
// One seed in three has two volumes (volumes.go). The clients of files, links and directories then work in those, some
// with confined keys, and sometimes name a directory of another volume. At times a volume has exceeded its limits.
//
// Seeds from 2,000,000 on have named snapshots (snapshots.go, epochs.go), fewer of the actors above, and these:
//
//	snapshotsClient  creates and removes snapshots of random directories
//	snapshotReader   reads any snapshot through the client's view, whether it is listed or not
//	versionsClient   moves, links, joins, undeletes and purges files, deletes versions, and changes attributes
//
// # What is checked
//
// At every instant (inspect.go): the invariants of raftshard and cdc; replicas are equal; directories form no loop;
// certified blocks are on their disks and no others are; nothing is remembered forever. Each hard link has a
// stub that its anchor counts, and each such stub has one link or is listed as ended (inspect_links.go).
//
// For every entry (touched.go): it changes nothing that is leased without a recall. It changes the volume of no
// inode and, if it is confined, no inode of another volume (volumes.go).
//
// For every response (repeats.go): a repeated request gets the same response.
//
// At quiescence (final.go, final_files.go): groups are consistent, by the rules of package fsck; every transaction has
// ended; each file is where the responses to its client say, with the bytes that were written; nothing exists that was
// refused; no blocks are on retired disks or crowd a failure domain; clients see inherited policies; link counts
// are exact.
//
// For every answer about a snapshot (snapshot_reader.go): it fits the same instant of the call that created it, by a
// journal of all commits (journal.go). After the tree has been removed (final_snapshots.go), the snapshots are intact,
// and retain nothing else.
//
// Then everything is removed, and nothing may be left (empty.go). Finally, the history of the namesClient actors must
// be linearizable.
//
// TestLockers is a smaller simulation of registrations: clients contend for a lock, stall, and are evicted.
//
// # Debugging a failing seed
//
//	make sim SEED=n      runs it again
//
// It prints the end of its trace, then each broken invariant with its number (see docs/internals/invariants.md) and
// the time. A line of the trace is a message that arrived: when, how long the server worked on it, who sent it to which
// group, and its content; the answer is below. Read backwards from the fault: which request made the state wrong, and
// what responses had its sender got? To see more, add a print anywhere: it changes nothing in the run.
//
// # Why a run is deterministic
//
// Each random choice is a function of what is being decided, never a stream that goroutines share. So it does not
// matter in which order the runtime wakes goroutines at the same instant. Instants are nanoseconds, so few events share
// one. Those that would are staggered: transactions whose responses came in one batch (cdc.Config.Jitter), the requests
// of background work (maintenance.inTurn), and the operations of a write-behind batch and the requests of a client's
// registrations (World.scheduleOperation).
// Requests that have waited together in a shard are staggered by their next call of the group (group.resume), which
// must precede their next change of shared state. A request is not sent if its context ends at the same instant
// (deliver).
//
// TestReplay runs seeds twice and compares the checksums of all messages. It prints the first message that differs.
// The cause is usually shortly before that message: goroutines that woke at one instant, a select with two ready
// cases, or the order of a map.
package sim
