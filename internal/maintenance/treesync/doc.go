// Package treesync compares two directory trees, and makes a third one equal to the second. It takes no snapshots and
// prints nothing. Its memory does not grow with the trees: what it has to remember goes to package spill.
//
// # Diff
//
// Diff merges the listings of two views, level by level, and compares inode ids and attributes. It then joins what has
// left a path with what has arrived at another by id, which finds renames. It returns nothing until both trees are read
// completely, and a view of a snapshot fails rather than omit an entry, so a removed snapshot never looks like
// deletions.
//
// Between two named snapshots it first asks all shards for the inodes that differ (index.go). It then lists only the
// changed directories, the directories of changed files, their ancestors, and whatever has another id at the same
// path. It starts again with the full walk if a changed file may be in the tree and was not met, if an anchor's
// places do not lead to all its names, or if the changes cost more than the tree. Changes.All is the same either way.
//
// Apply also gets unchanged entries. After a full walk those are all directories and all names of linked files. With
// the index they are the root, and the directories that were listed: these include each one whose policies or times
// differ.
//
// # Apply
//
// Apply works by path and renames nothing, so swapped names need no special case, and the destination may be in another
// cluster. It looks at the destination before each change, which makes it idempotent. It is not atomic. Its passes are:
//
//  1. Remove what is in the way: directories where files belong, and the reverse.
//  2. Create directories, and write the files that have one name.
//  3. Write the files that have several names, and link them.
//  4. Remove all other surplus entries. Only those that the Diff lists are removed.
//  5. Repeat what a quota has refused in passes 2 and 3.
//  6. Set the attributes and times of directories.
//
// A file whose content is right only gets its attributes corrected, unless it has other names than those it should
// have. Any other file is replaced by a new one. So a file with a name outside the tree never changes, and a mount that
// has the old file open for writing does not merge its changes into the new one.
//
// A directory that is not the source's own gets the policies and the quota of the source's; in a mirror, only the
// tag files, which the root gets even if the source's only inherits it. Object locks are not copied. Apply creates no
// volume, and enters none but the one that the source has at that path. Except in a clone, it leaves the S3
// gateway's own entries alone.
//
// # Restores
//
// With SharedSpans, and unless it fills a clone, Apply is a restore:
//
//   - It shares every block of the source, so it needs no free space, and the files are as safe as the snapshot's.
//   - It leaves a path as it is if the source's content cannot be read. If that path is missing, it skips pass 4
//     (restore.go).
//   - It changes nothing if the result would exceed a quota (quota.go).
//   - It resets the tags that a client key could have changed, and reports all that differ (restore_policies.go).
package treesync
