// Package fsnode is what a copy of a tree needs of each side: a Node is an open inode, and Preserve gives one the
// attributes of another. Local is the node of this machine. It reaches every inode through its open directory, so it
// follows no symlink, and works at any depth.
//
// The package walks no tree, and does not decide what to copy.
package fsnode
