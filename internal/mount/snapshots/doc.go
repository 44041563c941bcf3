// Package snapshots gives a mount the named snapshots that contain a directory, and decides who may use a past time. It
// knows no kernel.
//
// # Named snapshots
//
// A snapshot never changes, so its entries, attributes and pages can be cached. Three things cannot:
//
//   - What a name in .snapshot means. Find asks the coordinator each time, with one request if no snapshot has been
//     created or removed since. So a new snapshot is visible at once, and a reused name never leads to the old one.
//   - Who may enter there. DIR/.snapshot/NAME skips the directories that were above DIR in the snapshot, and the kernel
//     cannot check them. Find does (access.go).
//   - Whether the snapshot still exists, for programs that are inside it already. The mount polls the coordinator while
//     the kernel may have anything cached (watch.go). Until it notices a removal, answers are still complete: the
//     client fails with Kind Stale rather than omit anything.
//
// # Past times
//
// A past time has the entries of then, but the attributes of now. It must give access only to users who had it then
// and, if the file still exists, have it now (docs/adr/0058). So a user other than root and the owner needs:
//
//   - No change since then may have let more users reach the version, or a directory up to the mount point (past.go).
//     Shards record the last such change of each inode. A directory's move counts as one.
//   - The version and those directories allow the access now. So they allowed it then.
//   - The file's present version allows it (past_successors.go). A file that has left its directory cannot be found,
//     and allows nothing.
package snapshots
