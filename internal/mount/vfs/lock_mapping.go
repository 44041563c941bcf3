package vfs

import (
	"strings"
	"sync/atomic"
	"time"
)

// unmappableInterval is how often the log may say that a file cannot be mapped. Many programs that open a file for
// reading and writing never map it.
const unmappableInterval = time.Minute

// mappingNotice limits that message.
type mappingNotice struct{ last atomic.Int64 } // in ns since 1970

// CheckMappable follows an Open. A finished write-once file that is open for reading and writing bypasses the page
// cache, so the kernel refuses to map it shared, with ENODEV and without asking the mount. CheckMappable logs that
// cause in advance. It fails for the lock file of LMDB, and the caller must release the handle then. After Kind
// ReadOnly, LMDB reads a database without that file, which is safe since nobody can change the database in place.
func (h *Handle) CheckMappable() error {
	if h.file == nil || !h.mayMap() || h.truncates() || !h.DirectIO() || !h.file.inode.finished.Load() {
		return nil
	}
	fs, at := h.fs, h.file.info().at
	if at.name == "lock.mdb" || strings.HasSuffix(at.name, "mdb-lock") {
		return fs.refuseChange("fuse.open", at, "the lock file is finished")
	}
	last, now := fs.locks.unmappable.last.Load(), time.Now().UnixNano()
	if now-last >= int64(unmappableInterval) && fs.locks.unmappable.last.CompareAndSwap(last, now) {
		fs.log.Info("a write-once file was opened for reading and writing: a shared mmap(2) of it fails with ENODEV. "+
			"Open it read-only, or give its directory the policy files=changeable", "path", fs.describe(at))
	}
	return nil
}
