// Package vfs implements the semantics of a mount: open files, the publishing rule, write conflicts, names and locks.
// It knows neither go-fuse nor shards, spans or blocks. The cluster, the kernel's page cache and /proc are the
// interfaces Backend, Kernel and Processes, so that tests can run several mounts without a kernel.
//
// A node is the id by which the kernel knows an inode: the inode's own, or that of the first version of a changeable
// file. So the inode table (inodes.go) has records only for nodes that are open or have changed. The handles of a node
// that is being written share a file (file.go), whose mode (mode.go) is write-once or changeable.
//
// Each node keeps its name until the kernel forgets it (known.go), since a bind mount uses it without further lookups
// (bound.go).
//
// # Write-once files
//
// A finished file is immutable, and its id never means other content. So the kernel may cache its pages indefinitely,
// and writing to it is EROFS. An empty file is an exception: it has no content that could change, and lock files need
// to keep their inode.
//
// New content starts with CREATE, or with an OPEN that truncates or fills an empty file. close(2) publishes it,
// atomically and durably, and waits for that (write_once.go). A finished file that is opened for writing may be
// truncated to nothing and then written. A write before that is EROFS, and so is opening the file to append to it.
//
// Unpublished content is a spool.File: in memory while it is small (Config.Limits), then streamed to the cluster, or
// kept in a local overlay if it is not written sequentially.
//
// # The publishing rule
//
// The kernel sends FLUSH at every close(2) of every duplicate of a descriptor, and RELEASE after the last one,
// asynchronously. A file is published when its last writer closes it. Its state (state.go) decides what an event does:
//
//	              write         truncate      close         crash         last close    release
//	finished      EROFS         dirty         finished      finished      finished      finished
//	clean         dirty         dirty         clean         clean         clean         clean
//	dirty         dirty         dirty         acknowledged  torn          publish       publish
//	torn          dirty         dirty         acknowledged  torn          publish       torn
//	acknowledged  acknowledged  acknowledged  acknowledged  acknowledged  publish       publish
//
// The states:
//
//	finished      it is a published file with content, which nobody has truncated yet
//	clean         all that was written is published
//	dirty         something was written that is not published
//	torn          a writer crashed, and may have left the content half written
//	acknowledged  close(2) has told a writer that its content is safe
//
// The events:
//
//	write         the content changes
//	truncate      the file is truncated to nothing
//	close         a writer closes it, and others have it open still
//	crash         a writer is killed, or ends by a fault
//	last close    the last writer closes it
//	release       a process that never wrote closes it last, or RELEASE comes without a FLUSH
//
// After "publish" the file is clean. So when a writer crashes, its content is not published by a child that only
// inherited the file and closes it; a later write makes the file good again. And content that close(2) has acknowledged
// is published, even if another writer crashes.
//
// SIGINT, SIGTERM, SIGHUP, SIGPIPE and time limits ask a program to end. That is no crash: the file is published as it
// is at that moment.
//
// The remaining holders of the file are found in /proc/PID/fd (procfs.Inspector): of the process that closes it, of
// those that wrote, and of the ancestors of the closing process up to the one that opened the file. A child that
// inherited the descriptor and did not write delays nothing. An exception is an empty file, which a shell may open for
// a child to fill: it is held by a child that keeps the descriptor when it executes a program.
//
// Reading /proc/PID/maps, stat or fd of another process can wait for that process, which may be waiting for the mount.
// A request does so only through procfs.Query, which abandons a blocked read.
//
// Where nothing can be known, every close publishes: when the process is in another pid namespace, or may not be looked
// at. The close that execve(2) makes of a close-on-exec descriptor publishes nothing, since nobody can look at the
// process until that close is answered.
//
// RELEASE publishes what no FLUSH did, such as what was written through a mapping that outlived its descriptor. A write
// after a publish starts a new version from the published bytes, which is published by the same rule. So no program
// gets EROFS on a descriptor by which it created a file.
//
// fsync(2) makes what was written durable as an unfinished file of the cluster, which has no name. The cluster keeps it
// for two hours if the mount dies. The content of a torn file, and of one that is open when the mount ends, becomes an
// unfinished snapshot of its name (unfinished.go). So does the content of a publish that the cluster refuses.
//
// Shells ignore the result of close(2). So a change is checked against quotas and disks before it is accepted
// (space.go), and a write-once file that lacks a refused write is not published.
//
// A new file that was opened without O_TRUNC and has not changed is published only if its name is free (blank.go).
// A file that meets another user's under its name needs the rights that open(2) would have checked (adoption.go).
//
// # Changeable files
//
// Below a directory with the policy files=changeable, a program may open a finished file and write to it
// (changeable.go). Each id's content is immutable there, too: what is published is a new version. But on a mount all
// versions of a file have the node of the first one, and so its inode number, its pages and its locks. All handles
// share one file, readers' too (shared.go). Whoever opens it sees what was written last on this mount, as on a local
// disk. Other mounts see each version whole, from a close or fsync(2) on. It shares the unchanged spans of the one
// before, as copies do (sharing.go).
//
// The rule above holds, with three exceptions. No file is torn: what a killed program had written is published. Each
// program's close publishes what was written, though the file may stay open or mapped for days. And a file that is new
// or grows slowly at its end is published every few seconds (poll.go).
//
// An open file without changes adopts what other mounts publish: when the kernel asks for attributes or opens it, and
// every few seconds (refresh.go, poll.go). The kernel's pages are invalidated first (pages.go). Otherwise it would show
// the end of its last page as zeros once the file is longer. A file that is mapped for writing follows only when its
// lease grows. At open(2) unpublished changes are replayed on the newest version, too.
//
// A file that is only read or executed follows only versions that continue its own (kept.go). Otherwise it keeps its
// node and version, and the inode table assigns the file another node until the kernel forgets that.
//
// A file is identified by its first version, and its name is checked whenever it matters (locate.go). A file that
// another mount has removed, or moved beyond the nearby directories that this one searches, is an orphan: its changes
// become an unfinished snapshot of the old name. Another mount's changes of attributes are merged, and this mount's are
// applied to the published version at once (attr_merge.go). Both hold for write-once files, too. New rights don't
// reach content that this mount has removed (attr_widen.go).
//
// The policy may be set or cleared while a file is open (policy.go). The writers and readers of a write-once file
// switch to the changeable mode when it changes.
//
// # Write leases
//
// Each change of content is authorized by the file's write lease first (lease.go, docs/adr/0059), and so is a read
// while a changeable file is open for reading and writing. A request waits for the lease without file.io, which the
// answer to another mount's recall needs (lease_recall.go).
//
// A write-once file has one writer, or several replacements (lease_write_once.go). A changeable file is leased in
// ranges (lease_changeable.go), which also cover the kernel's pages (lease_pages.go). A lease is taken with the file's
// creation (lease_create.go), and follows it to another directory (lease_moves.go).
//
// A commit that finds a newer version replays its changes (spool.Changes) on that, or supersedes it if it is a
// replacement (conflict.go). compat.go has the rules for the versions of mounts without leases. A change under a lock
// that did not hold for the other mount is refused with ESTALE, and kept as an unfinished snapshot (catch_up.go).
//
// # Names
//
// This mount finds a file by its name before it is published. Other mounts do not, unless it is announced
// (lease_create.go) or they open it to write (lease_open.go). Every process on this mount sees a
// file with a new name. One that will replace a finished file is seen by the process that writes it and its
// descendants; all others see the old file until the close.
//
// O_EXCL and RENAME_NOREPLACE reserve a name before its file is published. A program on another mount that is refused
// such a name (refusals.go) finds a placeholder under it, which it can open and lock (placeholder.go). That shows no
// content until it has become the published file.
//
// An OPEN with O_TRUNC of a finished file with content starts a file with a new id, and answers ESTALE. The kernel then
// looks the name up again, gets the new id, and opens that (otrunc.go). So the old file's pages stay valid, and whoever
// has it open goes on reading it.
//
// In three cases the next version gets the old node: when the file is opened by /proc/PID/fd, where no name is looked
// up; when it is truncated after its OPEN; and when several callers of other pid namespaces, which cannot be told
// apart, overwrite it at once. Whoever opens such a node to read gets the old bytes, bypassing the page cache. Whoever
// has it open already may read the new ones.
//
// By default the kernel caches directories for 1 s, and files and absent names not at all. The attributes in the answer
// to a lookup are valid for one tick of the kernel's clock, so that one stat(2) asks once. A repeated lookup costs no
// request while the client leases the directory (internal/model/lease).
//
// A change by name, and an open for writing, first check that the names by which the kernel knows the directory and its
// ancestors still lead to them. Otherwise they answer ESTALE, and the kernel walks the path again (paths.go). Lookups,
// creates and changes of attributes in a removed directory are always ESTALE.
//
// When the outcome of an unlink or a rename is unknown, open files follow it as soon as a lookup shows that it was
// applied: at the latest before they are published (unsettled.go). While that lookup times out, the name cannot be
// used, and a publish that would bring it back fails.
//
// With client.Config.WriteBehind, files of up to 4 MiB and changes of names are acknowledged before they are durable.
// The mount waits for all of them at fsync(2) of a file or a directory, and at the close of a file for which fsync(2)
// was called.
//
// # Hard links
//
// A file with hard links is the only entry of a hidden directory, its anchor (package raftshard). A lookup that finds a
// link continues with that entry, the file's home, which the rest of this package takes for its only name (anchor.go).
// So versions, write conflicts and locks work as for any file, under the anchor's policies and quotas, which follow
// from the directories of all names. The name by which a program came is the file's via. It is resized before a
// publish, its directory is what a lock protects, and locks are taken there as well (via.go).
//
// link(2) publishes an open file, gives it an anchor, moves its locks there, and only then adds the name (link.go). A
// file that another mount links while it is open here moves to its home at the next lookup, lock or publish
// (rehome.go). The publish of an overwrite names the file that it replaces, so that it cannot replace just one name of
// that.
//
// An open file joins a linked one only if that is known to be the same file. Otherwise it replaces just the name. The
// exception is a new changeable file that is only appended to, since that removes no byte from the other names.
//
// # File locks
//
// The locks of flock(2) and fcntl(2) belong to a name and not to an inode (open_names.go), since a lock file that is
// overwritten gets another inode. So all versions that are open by one name have the same locks. A rename takes them
// along. A file that is renamed over another one has its own.
//
// The mount has the table of its processes (locks.go). The cluster has a share for each file, which covers its locks at
// all times (lock_share.go), as the union for each name (lock_cluster.go). Before a lock for writing ends, the file and
// the others of its directory are published, and after a lock is won they catch up (lock_data.go). After an eviction
// the handles that had locks fail until they are closed (lock_eviction.go). Files that need no work cost a lock no
// request (lock_scope.go). A share also names its file, since other mounts may rename that (lock_identity.go). On
// older kernels an unlock first waits for the writes of mappings that it has overtaken (writeback.go).
//
// A lock of fcntl(2) ends with the FLUSH of its process, after what was written is published. So every close sends a
// FLUSH, also of a file that is only read. A lock of flock(2) ends with RELEASE, which comes after close(2) has
// returned. A non-blocking request that conflicts with a lock whose file was closed in the last second is answered as
// soon as that close proves to be the last one, or after a tenth of a second.
//
// # Shutdown
//
// FS.Shutdown saves each open file (shutdown.go), and then waits for write-behind:
//
//  1. The kernel writes back the dirty pages of mappings.
//  2. A changeable file, or one in the state acknowledged, is published.
//  3. A name that O_EXCL reserved is released.
//  4. Content that is still unpublished becomes an unfinished snapshot.
//
// # Lock order
//
// fileLocks.turn (held while a file's locks change; across the network), then
// pageCache.mu (held while the kernel drops pages), then file.io (content and publishing; held across the network; of
// several files in the order of their nodes), then inodeTable.mu (names and states; held briefly), then file.meta
// (attributes; held briefly). A lock that is held across the network is an ioMutex.
package vfs
