// Package backup writes and reads a file with all metadata of a cluster: what the 256 shards and the coordinator had
// stored at one moment. Blocks stay on their disks.
//
// It does not know what the keys and values mean. Package node restores a cluster from such a file, and changes what
// has to be different then, such as the cluster's members.
//
// # Consistency
//
// The moment is that of a cut.Cut, at which no transaction over two directories was in progress. So there is
// nothing to complete and nothing to roll back: every directory has its name and every name its file. Only the removal
// of a hard link changes two shards without a transaction. A restore reconciles that: see salvage.ReconcileLinks.
//
// Several groups are copied at a time, each into a Zstandard frame of its own, which waits for its turn in memory or in
// a temporary file. When a node fails, the groups that it was sending are copied again from another replica. The backup
// fails only if all replicas of a group have lost the snapshot before it was copied.
//
// A backup tells the coordinator when it has read each shard. The collector does not thin out the versions of that
// moment while the backup is among the newest.
//
// # Automatic backups
//
// A Scheduler writes eggs-auto-CLUSTER-TIME.backup into a folder, reads it back, and only then prunes. It counts and
// removes only files that have such a name and a header of its own cluster. Manual backups, those of other clusters
// and all other files stay.
//
// By default the folder is "backups" on one of the node's data disks. The files on all those disks count as one series,
// so a change of the disk needs no stored state. There the oldest backups also give way to a new one and to blocks; the
// newest never does.
//
// # Format
//
// Integers are big-endian. The file is "EGGSBAK1" and then chunks:
//
//	length u32, at most 1 MiB | CRC-32C of the chunk's number u32 and its bytes | bytes
//
// Chunks count from 0. The first one is the header, in JSON. The last one is empty, and nothing follows it. The bytes
// of all others are one Zstandard stream, of one frame or several, with, for each group by number,
//
//	group u32
//	length of key u32 | length of value u32 | key | value; as often as there are pairs, in order
//	2^32-1 u32 | number of pairs u32
//
// So a reader notices every changed bit, and a file that was cut off or put together from two.
package backup
