// Package space finds out what takes the space of a tree or a volume.
//
// A Counter walks a tree, and sums its current files by directory, owner and access time. It also sums the deleted
// and replaced files, by whether a gc.Purge would remove them. It needs only the right to read. Sizes are logical:
// files that share spans each count in full. Memory is one row for each reported directory or owner; the names of
// files with hard links go through package spill. The tree may change meanwhile, as in package treewalk.
//
// # Sizes of snapshots
//
// Only a file with an old edge can be retained, and shards index the directories that have such edges. So Exclusive
// reads no current file, and its cost follows the deleted and replaced files of the snapshots' volumes.
//
// # Stranded files
//
// A collected file whose spans others share stays as a nameless one, and counts in the stored bytes of its volume. It
// is stranded if only files outside that volume share it. Separate then moves the charge to where one of those is. No
// block and no file changes, so that also works on full disks, and for files in snapshots. See docs/adr/0065.
package space
