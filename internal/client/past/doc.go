// Package past decides for a mount which users may read a past time. It knows no kernel and no named snapshots.
//
// A past time has the entries of then, but the attributes of now. It must give access only to users who had it then
// and, if the file still exists, have it now (docs/adr/0058). So a user other than root and the owner needs:
//
//   - The version and the directories up to the mount point allowed the access then (checker.go). Shards keep the
//     permissions that an inode had before its latest extensions. Nothing is known from before a directory's move.
//   - The version and those directories allow the access now.
//   - The file's present version allows it (successors.go). A file that has left its directory cannot be found,
//     and allows nothing.
package past
