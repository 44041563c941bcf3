// Package transfer copies trees of files in parallel, as cp(1) does: Put copies into the file system, Get out of it,
// and Clone within it. Each file appears atomically, and a copy continues after an error. Put and Get skip the files
// that are there already, so they can be resumed.
//
// All three resolve their arguments and then run the same algorithm (copy.go) on nodes, which are open inodes of this
// machine (package fsnode) or of the cluster. Below its arguments a copy reaches every inode through its open
// directory, never by a path. So it follows no symlink, even if another user modifies the trees meanwhile.
//
// Folder copies single entries within a mount, for a user without a key.
//
// A copy runs once. Its Run returns the errors of the sources that could not be started, and tells a Reporter
// everything else. The package prints nothing and knows no exit codes.
package transfer
