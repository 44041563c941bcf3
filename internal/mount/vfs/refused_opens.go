package vfs

import (
	"context"
	"slices"
	"strings"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/mount/nodes"
	"eggsfs/internal/mount/procfs"
)

// unmappableInterval is how often the log may say that a file cannot be mapped. Many programs that open a file for
// reading and writing never map it.
const unmappableInterval = time.Minute

// refusedOpens are the opens of a finished write-once file that fail, although they truncate nothing. Their programs
// mishandle a refused write, but fall back to reading or report an error if the open fails.
//
// Any other such open has to succeed. Many programs would open the file again with O_TRUNC and replace it, as Python's
// zipfile does.
var refusedOpens = []struct {
	cause   string
	applies func(*Handle, context.Context) bool
}{
	{"the lock file is finished", (*Handle).isLMDBLock},
	{"the database is finished", (*Handle).isFinishedSQLite},
	{"the file is finished, and the program would ignore a refused write", (*Handle).ignoresRefusedWrites},
}

// CheckOpenToWrite follows an Open, and concerns a finished write-once file that is open for writing. If it fails, the
// caller must release the handle. Samba is exempt: it passes a client's O_TRUNC on after the open.
//
// A file that is not refused bypasses the page cache, so the kernel refuses to map it shared, with ENODEV and without
// asking the mount. CheckOpenToWrite logs that cause in advance.
func (h *Handle) CheckOpenToWrite(ctx context.Context, isSamba func() bool) error {
	if h.file == nil || !h.mayWrite() || h.truncates() || !h.DirectIO() || !h.fs.inodes.get(h.node).finished {
		return nil
	}
	if isSamba() {
		return nil
	}
	fs, at := h.fs, h.file.info().at
	for _, rule := range refusedOpens {
		if rule.applies(h, ctx) {
			return fs.refuseChange("fuse.open", Caller{PID: h.opener}, at, rule.cause)
		}
	}
	if h.mayMap() {
		fs.unmappable.Do(func() {
			fs.log.Info("a write-once file was opened for reading and writing: a shared mmap(2) of it fails with "+
				"ENODEV, or SIGBUS with direct_io. Open it read-only, or give its directory the policy "+
				"files=changeable", "path", fs.describe(at))
		})
	}
	return nil
}

// checkNoOverlay precedes every open of a finished write-once file for writing. fuse-overlayfs caches the writes of a
// container, so that only a close(2) would report a refused append. Allowing O_TRUNC would make the container's
// programs replace their files, as described at refusedOpens.
func (fs *FS) checkNoOverlay(c Caller, at dentry) error {
	if fs.actorOf(c).Program != "fuse-overlayfs" {
		return nil
	}
	return fs.refuseChange("fuse.open", c, at, "an overlay needs a changeable directory")
}

// isLMDBLock reports whether the file is LMDB's lock file. LMDB does without that only if its open fails, which is safe
// since nobody can change the database in place.
func (h *Handle) isLMDBLock(context.Context) bool {
	name := h.file.info().at.name
	return h.mayMap() && (name == "lock.mdb" || strings.HasSuffix(name, "mdb-lock"))
}

// ignoresRefusedWrites reports whether the opener is aria2 or a Fortran program, and could not write the file. Both
// would exit with 0. gfortran opens a file without O_APPEND even to append to it.
func (h *Handle) ignoresRefusedWrites(context.Context) bool {
	fs, f := h.fs, h.file
	f.io.RLock()
	state := f.stateFor(h)
	f.io.RUnlock()
	if state != finished { // its creator still has it open
		return false
	}
	x := fs.procs.ExecutableOf(h.opener, func(ino uint64) procfs.Content {
		return fs.openReader(fs.inodes.versionOf(fs.inodes.openNode(ino)), h.uid)
	})
	return x.Fortran || x.Name == "aria2c"
}

// openNode returns a node with an inode number that is open, as that of a running program is, or 0.
func (t *inodeTable) openNode(ino uint64) eggs.InodeID {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for node := range t.byNode {
		if nodes.Ino(node) == ino {
			return node
		}
	}
	return 0
}

// sqliteMinPageBytes divides the size of every SQLite database. The open of a file of another size reads no content.
const sqliteMinPageBytes = 512

// isFinishedSQLite reports whether the file is an SQLite database, or the index of its WAL, that the handle could not
// write. With the database open for writing, SQLite leaves a journal that it can neither apply nor roll back. With the
// index open for writing, even a query fails. A header that cannot be read is left to the program's own read.
func (h *Handle) isFinishedSQLite(ctx context.Context) bool {
	f, s := h.file, h.file.info()
	f.io.RLock()
	state, size := f.stateFor(h), f.body.Size()
	f.io.RUnlock()
	index := dentry{s.at.dir, s.at.name + fileattr.SharedMemorySuffix}
	switch {
	case !h.mayMap() || state != finished: // its creator may still have it open
		return false
	case strings.HasSuffix(s.via.name, fileattr.SharedMemorySuffix):
		return true
	case size%sqliteMinPageBytes != 0:
		return false
	case h.fs.inodes.hasWriter(s.at) && h.fs.inodes.hasWriter(index):
		return false // the connection writes only the WAL, which the creator of the database will apply
	}
	var head [len(sqliteMagic)]byte
	n, _ := f.read(ctx, head[:], 0, false)
	return string(head[:n]) == sqliteMagic
}

// hasWriter reports whether a handle of this mount can still change the file with this name in place.
func (t *inodeTable) hasWriter(at dentry) bool {
	files := t.filesAt(at)
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.ContainsFunc(files, func(f *file) bool { return f.state != finished && f.hasName() })
}
