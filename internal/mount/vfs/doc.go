// Package vfs implements the semantics of a mount: open files, the publishing rule, write conflicts, names and locks.
// It knows neither go-fuse nor shards, spans or blocks. The cluster, the kernel's caches and /proc are the interfaces
// Backend, Kernel and Processes, so that tests can run several mounts without a kernel.
//
// # The life of an open file
//
// Open (open.go). The handles of a node that is being written share a file, whose mode is write-once or changeable. So
// do the readers of a changeable file. Package nodes decides which node the kernel gets: the writer of a finished
// write-once file gets a private one (overwrite.go), so that its readers keep their size and pages. That takes ESTALE
// and a second OPEN. A new file is a draft until it is opened.
//
// Change (file.go). Each change needs free space (space.go) and the write lease (lease.go), and goes to a spool.File.
// leasing.Holder has the lease, and says which version the changes may replace.
//
// Close (close.go). closing.Tracker finds out who still writes, and turns a FLUSH or RELEASE into an event. This table
// (state.go) decides when the file is published, after which it is clean:
//
//	              write         truncate      close         crash         last close    release
//	finished      EROFS         dirty         finished      finished      finished      finished
//	clean         dirty         dirty         clean         clean         clean         clean
//	dirty         dirty         dirty         acknowledged  torn          publish       publish
//	torn          dirty         dirty         acknowledged  torn          publish       torn
//	acknowledged  acknowledged  acknowledged  acknowledged  acknowledged  publish       publish
//
// So a child that only inherited the file does not publish what a crashed writer has left. Content that close(2) has
// acknowledged is published even if another writer crashes. link(2) and an unlock are the event "release", and a
// writer's fsync(2) is "last close" (synced.go). A changeable file is also published when another mount needs it
// (lease_recall.go, logs.go), and by age (writeback.go).
//
// Publish (succession.go). claim.Claim says whether the file has its name, and what it may replace. The mode's method
// succession turns that into the condition of a link, and file.sendVersion asks again if another mount was faster. A
// changeable file first replays its changes on that mount's version (conflict.go). Content that is never published
// becomes an unfinished version (unfinished.go).
//
// Pages (pages.go). Whatever changes the content behind the kernel's back tells pagecache.Node. Its method Settle ends
// each request, and decides whether pages are dropped, and whether the request waits for that. A recall (RangeLost)
// and whatever needs the writes of a mapping (WriteBack, Drop) drop them at once.
//
// Retain (retain.go). An open version that has lost its name is kept from the collector until its last release.
//
// Export (export.go) adds the checks for an NFS server, which uses nodes without a lookup and ignores a failed close.
//
// # Choices
//
// A node is an eggs.InodeID, since nearly every node is a version, too. A draft gets its id at the first OPEN and its
// lease at the second, so that the published version has the writer's inode number and pages. The condition of a link
// is no pure function: each answer of the cluster decides which request comes next, and a new file needs none.
//
// # Lock order
//
// fileLocks.turn (across the network), pagecache.Node's turn (while the kernel drops pages), file.io (content and
// publishing; across the network; of several files in the order of their nodes), inodeTable.mu (names and states), and
// file.meta (attributes). A lock that is held across the network is a gate.Mutex.
//
// docs/internals/mount.md has a map of the other files: names, hard links, locks and the shutdown.
package vfs
