// Package salvage makes a backup from the replicas of one stopped node, for a cluster that has permanently lost its
// majority. It works on a copy of the node's log and state, and uses no network.
//
// Each replica has a prefix of its group's log, and the prefixes need not end at the same moment. Open turns them
// into the state that a backup must have, in six steps:
//
//  1. Every replica applies its whole log. That includes entries whose commit the node had not learned of, and so
//     possibly some that were never acknowledged.
//  2. Transactions that a shard knows to be finished are deleted from the coordinator, which may be behind.
//  3. The coordinator's engine completes or rolls back the other unfinished transactions, as after a failover.
//     One at which it panics is dropped and reported, and the shards keep what they have applied (cdc.Finish).
//  4. Hard links are reconciled, so that each anchor counts the names that are left (ReconcileLinks).
//  5. The coordinator's parent map and counters are rebuilt from the shards.
//  6. Named snapshots that a shard lacks, or may have begun to free, are dropped and reported (cdc.RealignSnapshots).
//  7. A mirror that disagrees with the shards' guards becomes an unfinished promotion (cdc.RealignMirrors).
//
// What the node never received is lost. If that is one half of a transaction that the coordinator no longer has, or
// never had, two shards disagree: a name points to nothing, an inode has no name or two, or a name stays locked. These
// are reported as faults, by the rules of package fsck, and are not repaired.
//
// A restore calls ReconcileLinks too, because a backup may have half of the removal of a link.
package salvage
