// Package sim runs the metadata of a cluster, with faults, as one number decides. The seed decides when each message
// arrives, whether, and how often; when each leader is deposed; how wrong each clock is. The same seed gives the same
// run, to the nanosecond.
//
// The real code runs: the state machines and servers of raftshard and cdc, the client library, and the background
// work of gc, repair and usage. What lies below is simulated. A replicated log is a list (group.go). A disk is a map
// that keeps marks and tombstones as blockd does (disk.go). A network is a wait (network.go). Time is that of
// testing/synctest. This is no test of raft, of sockets or of files: those have their own, and the fault harness runs
// everything together.
//
// # Who acts
//
//	namesClient  uses few names in two directories, as others do too; every answer is recorded. Most of them hold
//	             leases, and answer lookups from their caches (holders.go)
//	filesClient  writes, changes, moves, deletes and restores files; knows where each of them must be
//	dirsClient   makes, moves, removes and restores directories, where others do too
//	maintenance  the real collector, usage reporter and migrator, on every node
//	nemesis      deposes leaders, some without their knowledge; crashes nodes, which restart from their data, from a
//	             snapshot or from nothing; sets clocks wrong; empties and retires disks
//
// # What is checked
//
// At every instant (inspect.go): the invariants of raftshard and cdc; replicas are equal; directories form no loop;
// certified blocks are on their disks and no others are; nothing is remembered forever.
//
// With every entry (touched.go): it changes nothing that holders of leases know without being asked.
//
// With every answer (repeats.go): a repeated request gets the same answer.
//
// When all is quiet (final.go, final_files.go): groups agree with each other, by the rules of package fsck; every
// transaction has ended; each file is where the responses to its client say, with the bytes that were written; nothing
// exists that was refused; no blocks are on retired disks or crowd a failure domain; clients see the policies of the
// ancestors.
//
// Then everything is removed, and nothing may be left (empty.go). At last, some order of the operations must explain
// the answers that the clients of names got.
//
// # A seed that fails
//
//	make sim SEED=n      runs it again
//
// It prints the end of its trace, then each broken invariant with its number (docs/reliability.md lists them) and the
// time. A line of the trace is a message that arrived: when, how long the server worked on it, who sent it to which
// group, and its content; the answer is below. Read backwards from the fault: which request made the state wrong, and
// what responses had its sender got? To see more, add a print anywhere: it changes nothing in the run.
//
// # Why a run repeats exactly
//
// Each random choice is a function of what is decided, never a stream that goroutines share. So the order does not
// matter in which the runtime wakes goroutines at the same instant. Instants are nanoseconds, so hardly any two events
// share one. What would, such as transactions whose answers came in one batch, is set apart (cdc.Config.Jitter,
// maintenance.inTurn). TestReplay runs seeds twice and compares the checksums of all messages.
package sim
