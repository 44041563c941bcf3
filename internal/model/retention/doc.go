// Package retention has the rules of named snapshots that the coordinator, the collector and clients share: which
// snapshots retain a record, and when a schedule is due. It also has the former policies of a file with hard links,
// the policy of versioned buckets, and the rule of thinning. It changes nothing.
//
// A shard reports the presences of a record: the directories that it was in at pinned epochs. A snapshot retains the
// record if, at the snapshot's epoch, one of those directories was its root or below its root. Directories have
// presences too, so the ancestors of that moment can be followed after any moves and removals. A collected directory
// retains nothing.
//
// The versions of a file with hard links are in an anchor, which has no parent. Every snapshot that can contain a name
// of the anchor's volume retains the version of its epoch, as long as the file has a current or retained name.
package retention
