// Package vfs implements the semantics of a mount: open files, the publishing rule, write conflicts, names and locks.
// It knows neither go-fuse nor shards, spans or blocks. The cluster, the kernel's caches and /proc are the interfaces
// Backend, Kernel and Processes, so that tests can run several mounts without a kernel.
//
// The cluster stores immutable versions. An open file collects changes on this machine, and publishes them as the next
// version. This comment follows one file from its open to its end.
//
// # Rules
//
// The type file is the same under both policies. Two flags say how it is published (rules.go). The flag changeable
// follows the directory's policy (policy.go), and selects a column:
//
//	                        write-once           changeable
//	a finished file         can only be emptied  can be changed in place
//	a close publishes       if it is the last    if it is a writer's
//	age or a recall         never publishes      publishes
//	a failed publish        gives the file up    keeps the changes
//	other mounts' changes   are refused or lose  are merged
//	its versions have       a node each          one node
//	its lease names         the version          the first version
//
// The flag synced says that a writer's fsync(2) has published a write-once file. Its next change makes it changeable
// until its writers have closed it, while other mounts go by the policy (synced.go).
//
// # Open
//
// The handles of a node that is being written share a file, and so do the readers of a changeable one (open.go,
// shared.go). Package nodes decides which node the kernel gets. The writer of a finished write-once file gets a private
// one, so that its readers keep their size and pages. That takes ESTALE and a second OPEN (overwrite.go).
//
// A new file is a draft until it has its lease (start.go). Every process of the mount then finds it by its name, but
// only the writers and their descendants find the overwrite of a write-once file (names.go). A program that O_EXCL has
// refused finds a placeholder for the other mount's unpublished file (placeholder.go).
//
// # Change
//
// Each change needs free space (space.go) and the write lease, and goes to a spool.File (change.go). A request waits
// for the lease without the file's lock, which a recall needs (lease.go). Mounts lease ranges of a changeable file
// (lease_changeable.go). A write-once file admits one writer, or any number of replacements (lease_write_once.go). A
// replacement begins empty, and is first written at offset 0. Among mounts the last one to begin wins, and within a
// mount the last close (siblings.go).
//
// After an eviction or a move the file takes another lease, unless a version was published meanwhile that its changes
// must not replace (lease_renewal.go).
//
// # States
//
// closing.Tracker finds out who still writes, and turns a FLUSH or RELEASE into an event (close.go). This table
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
// writer's fsync(2) is "last close". A changeable file is also published when another mount needs it (lease_recall.go,
// logs.go), and by age (writeback.go). Its publish waits for the rest of another program's append (split_write.go).
//
// # Publish
//
// file.commit takes three steps, and repeats them if another mount was faster (commit.go, succession.go):
//
//  1. It finds the file's current version and name (locate.go). The file follows other clients' renames and links. One
//     that they have removed or displaced is an orphan; claim.Claim records that, and what the publish may replace.
//  2. It merges the attributes of that version (attr_merge.go), and replays the changes of a changeable file on its
//     content (conflict.go). New rights do not reach content that this mount has removed (attr_widen.go), and another
//     user's file needs the rights that open(2) would have checked (adoption.go). leaseless_merge.go has the rules for
//     versions that no lease has ordered.
//  3. It sends the content, and links it under the condition that the name still has that version (publish.go).
//
// Content that is never published becomes an unfinished version of its name (unfinished.go). So does what a shutdown
// finds open, unless it is changeable or acknowledged (shutdown.go).
//
// # Other mounts' versions
//
// A changeable file without changes adopts them (refresh.go). Its readers follow only a version that continues theirs
// (kept.go). An open version that has lost its name is kept from the collector until its last release (retain.go). If
// the collector was faster, the file moves to the newest version (erased_base.go).
//
// Whatever changes the content behind the kernel's back tells pagecache.Node (pages.go). Its method Settle ends each
// request, and decides whether pages are dropped, and whether the request waits for that. A recall (RangeLost) and
// whatever needs the writes of a mapping (WriteBack, Drop) drop them at once.
//
// # Hard links
//
// The versions of a linked file are at its home, the entry of its anchor (anchor.go). Its via is the name by which a
// program has reached it, which quotas and locks use too (via.go). link(2) publishes the file, gives it an anchor,
// moves its locks there, and then adds the name (link.go). An open file moves to its home when it notices another
// mount's link (rehome.go).
//
// # File locks
//
// All versions that are open by one name have the same locks (open_names.go, locks.go). A lock of fcntl(2) ends with
// FLUSH, and one of flock(2) with RELEASE. The cluster has a share for each file, which covers its locks at all times
// (lock_share.go). An unlock publishes the open files of the directory, and a lock updates them (lock_data.go). That
// includes the overwrite of a write-once file (lock_overwritten.go). A change under a lock that did not exclude the
// other mount fails with ESTALE (catch_up.go).
//
// # Choices
//
// A node is an eggs.InodeID, since nearly every node is a version, too. A draft gets its id at the first OPEN and its
// lease at the second, so that the published version has the writer's inode number and pages. The condition of a link
// is no pure function: each answer of the cluster decides which request comes next, and a new file needs none. Export
// (export.go) adds the checks for an NFS server, which uses nodes without a lookup and ignores a failed close.
//
// # Lock order
//
//  1. fileLocks.turn, across the network
//  2. the turn of pagecache.Node, while the kernel drops pages
//  3. file.io, for content and publishing, across the network; of several files in the order of their nodes
//  4. inodeTable.mu, for names and states
//  5. file.meta, for attributes
//
// A lock that is held across the network is a gate.Mutex.
package vfs
