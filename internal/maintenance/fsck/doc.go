// Package fsck checks a whole cluster while it serves: each group by itself, the groups against each
// other, and the metadata against the blocks on the disks.
//
// It is an ordinary user of package client, without rights of its own. It does not read the contents of files:
// the scrubber does (package repair).
//
// # As of one moment
//
// All groups are read as of one moment at which no transaction over two directories was in progress (cut.Cut).
// So one shard's statements about another are exact, whatever clients do, and no half-seen change looks like a fault.
// The disks are listed later, when blocks have come and gone. Therefore:
//
//   - A block on a disk is leaked if its id was handed out before that moment and no span had it
//     then: ids are handed out with their span, and a block is erased before its span forgets it. When a shard
//     can't read all its spans, none of its blocks is called leaked, and none is erased.
//   - A block is missing if its span was finished at that moment, its disk does not list it, and after that
//     the span still has it: blocks that leave a span are condemned before they are erased.
//
// Faults between groups are looked for again as of a second moment, and only those that are in both are reported. That
// also excludes the removal of a hard link, which changes two shards without a transaction and can be half seen once.
//
// # Interruptions
//
// Only the comparison of the groups with each other needs one moment for all. A shard's own check, and that of its
// blocks, need only that the disks are listed after its snapshot. When a node fails, a shard is read from another
// replica. When none has the snapshot, or a run continues from Config.Checkpoint, the shards that are left are read
// from a new one, with new listings, and the tree is read again as a whole. A disk that could not be listed stays in
// the report as unchecked.
//
// # What is checked
//
// Faults have the numbers of the system's invariants, as docs/internals/invariants.md lists them. raftshard.Check and
// cdc.Check check those of one group, and this package the others.
//
// Notes are no faults: blocks on disks that are leaving, and spans with too many blocks in a failure domain, which the
// nodes repair by themselves. The report also lists what could not be checked, such as an unreachable disk or a replica
// that was not compared, since then the check is incomplete.
//
// # The record
//
// RunAndRecord gives the remaining faults to every node, as a wire.CheckRecord, and package health reports the newest
// record. It is outside the replicated state, whose damage it describes. It also schedules the weekly check.
//
// # Replicas
//
// A group is read from one replica, normally its leader.
// To check the other replicas too, each node is asked for checksums of all its
// replicas. The replicas of a group have to be at the same entry for that: its last one, or in a busy group one a
// little ahead, at which every replica stops for a moment to keep its state. When a replica was past that entry
// already, the group is asked again about one further ahead.
//
// # Memory
//
// The blocks of a shard, the disks' lists and the tree go through external sorts (package spill), so the memory does
// not grow with the cluster: at most some 150 MB. Temporary files take about 50 bytes for each block of the largest
// shard, 60 bytes for each directory, and 20 bytes for each file that lives in another shard than its name.
// Within a volume, directories and those files take about twice as much.
package fsck
