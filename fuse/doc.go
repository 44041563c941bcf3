// Package fuse mounts the file system. A handler decodes a request of the kernel, calls package vfs once, and encodes
// the answer. vfs has the rules for open files, publishing, write conflicts and locks.
//
// An inode's id is also the kernel's node id. There are four exceptions: the directory at the mount point is node 1,
// later versions of a changeable file share the node of the first one, entries below a .snapshot directory have nodes
// of their own, and the writers of a finished file have a private one (package nodes).
//
// A close changes the times of its directory. The kernel's copy of them is invalidated only if it may have one
// (dir_times.go).
//
// # Waiting
//
// A request waits for the cluster as long as the client does, which may be without limit. Only mounting and statfs(2)
// always have one. When the process of a waiting request is dying, a request that changes nothing is canceled
// (interrupt.go). Any other is answered with EINTR and goes on in the background (requests.go, killable.go). A read
// then stops waiting for blocks, as does read-ahead whose thread has exited. A kernel that limits the age of requests
// aborts the connection instead, of which Mount warns (request_timeout.go).
//
// The kernel has a limited number of slots for read-ahead, writeback and RELEASE. So none of these handlers may wait
// for the kernel to read or write pages. RELEASE is answered before its work begins (release.go).
//
// # Older kernels
//
// Mount checks what the kernel has granted, and works around what is missing or refuses to mount (kernel.go). Two
// differences have no flag: writeback that later requests overtake (writeback.go), and failed lookups that end the
// mounts on a name (failed_lookup.go).
//
// # Shutdown
//
// Mounted.Unmount does not wait for programs or for the kernel's connection, which a bind mount keeps alive. It
// detaches the mount and closes a gate (gate.go) that refuses reads and changes with ENOTCONN. That includes FLUSH, so
// that a file which lacks a refused write is not published as complete. Then vfs saves the open files, and Unmount
// aborts the connection (connection.go). When umount(8) ends the connection, the open files are saved, too, but dirty
// pages of mappings can no longer be written back, which the shutdown reports as a loss.
//
// # Snapshots
//
// Every directory has a directory .snapshot, which no listing shows. A name in it is a past time or a named snapshot,
// and is the directory as it was then (snapshotdir.go, snapshotdir_named.go). Below it each name has a node of its own,
// which is remembered as long as the kernel knows it. The reason: a request names nothing but a node, and the same file
// may be changed under its present name. No program can create a name .snapshot on a mount.
//
// A past time, also that of Config.At, needs checks beyond the kernel's (past_access.go).
//
// The nodes of a named snapshot keep their attributes, and the names of one file share a node. With Config.Snapshot all
// nodes of the mount are of this kind. Package internal/mount/snapshots says what may be cached.
//
// # Local disk cache
//
// With Config.CacheDir the mount has a cache (cache.go, internal/mount/filecache), through which all published files
// are read. A verified copy is given to the kernel, where it allows that. The kernel then reads it without the daemon
// (passthrough.go).
package fuse
