// Package past decides for a mount which users may read a past time. It knows no kernel and no named snapshots.
//
// A past time has the entries of then, but the attributes of now. It must give access only to users who had it then
// and, if the file still exists, have it now (docs/adr/0058). So a user other than root and the owner needs:
//
//   - No change since then may have let more users reach the version, or a directory up to the mount point
//     (checker.go). Shards record the last such change of each inode. A directory's move counts as one.
//   - The version and those directories allow the access now. So they allowed it then.
//   - The file's present version allows it (successors.go). A file that has left its directory cannot be found,
//     and allows nothing.
package past
