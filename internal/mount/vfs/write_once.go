package vfs

import (
	"cmp"
	"context"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/procfs"
)

// writeOnce is the mode of a file that is published when its last writer closes it. Each publish creates a new file,
// which replaces whatever has the name.
type writeOnce struct{ *file }

func (f writeOnce) onFirstChange(e event) error {
	if f.isPlaceholder() {
		return f.changePlaceholder(e)
	}
	f.base = f.currentAttr()
	f.base.ID = f.id                // and not the node
	f.inode.pages.stale.Store(true) // for readers of the published file
	return nil
}

func (writeOnce) placeWrite(_ origin, off int64, appends bool) (int64, bool) { return off, appends }

func (f writeOnce) inspectClose(h *Handle, pid uint32, start time.Time) (procfs.CloseInfo, bool) {
	return f.inspect(h, pid, start, f.mayBeMapped)
}

func (f writeOnce) onClose(h *Handle, c procfs.CloseInfo) error {
	if c.By == procfs.ByCrashed {
		f.on(onCrash)
	}
	wrote := c.By == procfs.ByWriter
	if c.Held != procfs.Nobody {
		if wrote && c.Held != procfs.Itself && f.unclosed > 1 {
			f.on(onClose)
		}
		return nil
	}
	f.countClosed(h)
	for _, other := range f.writable {
		if other.left { // only children that never wrote still hold it
			f.countClosed(other)
		}
	}
	e := onRelease
	switch {
	case f.unclosed > 0 && !wrote:
		return nil // another handle is open, and its close publishes
	case f.unclosed > 0:
		e = onClose
	case wrote:
		e = onLastClose
	}
	if f.on(e) {
		return f.commit()
	}
	if f.state == torn {
		f.fs.log.Debug("the writer was killed: not published", "inode", f.node)
	}
	return nil
}

func (writeOnce) delaysRelease(*Handle, time.Time) bool { return false }

func (f writeOnce) onRelease(h *Handle) {
	if h.publishes && f.unclosed == 0 && f.err == nil && f.on(onRelease) {
		_ = f.commit() // it logs a failure
	}
}

func (f writeOnce) onFsync() error { return f.saveUnfinished() }

// commit gives the file up if it fails, which close(2) reports.
func (f writeOnce) commit() error {
	if !f.info().linked {
		return nil
	}
	start := time.Now()
	f.mergeReplacedAttr()
	linked, err := true, error(nil)
	if f.blank == notBlank {
		_, err = f.send(nil)
	} else {
		linked, err = f.sendBlank()
	}
	if err != nil {
		return f.giveUp(err, false)
	}
	if !linked {
		return nil
	}
	w := f.writer
	f.committed(0, start)
	if f.durable {
		return f.syncPublished(w)
	}
	return nil
}

// mergeReplacedAttr is mergeAttr with the file that is about to be replaced. A failed lookup must not cost the content,
// and is left to mergeLateAttr.
//
// If the name has a newer file, nothing tells an overwrite from an unrelated file. Its attributes are merged only if
// they cannot disclose the new content.
func (f writeOnce) mergeReplacedAttr() {
	if f.base.ID == 0 {
		return
	}
	at := f.info().at
	switch e, err := f.fs.client.Lookup(f.fs.ctx, at.dir, at.name); {
	case err == nil && e.Attr != nil && e.Target.Kind() == eggs.KindFile:
		if e.Target == f.base.ID || !grantsMore(e.Attr, &f.base) {
			f.mergeAttr(e.Attr)
		}
	case err == nil || eggs.KindOf(err) == eggs.NotExist:
		f.base = client.Attr{}
	}
}

// grantsMore reports whether a file may be accessible to a user to whom another one is not.
func grantsMore(a, than *client.Attr) bool {
	return a.UID != than.UID || a.GID != than.GID || a.Mode&^than.Mode != 0
}

func (f writeOnce) publishedVersion() (*client.Attr, error) {
	a, err := f.fs.lookupVersion(f.fs.ctx, f.info().at, nodeOf(&f.base))
	if a != nil && a.ID != f.id {
		return nil, nil
	}
	return a, err
}

func (writeOnce) beforeRename() error { return nil }

func (f writeOnce) allowChanges(ctx context.Context) error {
	s := f.info()
	if s.ended {
		return nil
	}
	if s.id != 0 {
		a, err := f.fs.client.Stat(ctx, s.id)
		if err != nil {
			return err
		}
		f.base = a
		f.setLineage(a.Lineage)
		f.setFirst(nodeOf(&a))
	}
	if f.state == finished {
		f.setState(clean)
	}
	f.inode.pages.stale.Store(true)
	f.changeable.Store(&changeable{file: f.file, displaces: s.replaces && s.id == 0 && f.blank == notBlank})
	return nil
}

// visibility hides a replacement from other processes, which see the old file until the close.
func (f writeOnce) visibility() visibility {
	switch {
	case !f.state.unpublished() || f.blank == yielded:
		return toNobody
	case f.replaces:
		return toWriters
	}
	return toAll
}

func (f writeOnce) onSuperseded() { f.fs.inodes.unlink(f.file) }

func (f writeOnce) onLookup(context.Context, dentry, *client.Attr) (bool, error) {
	return f.info().unpublished, nil
}

func (f writeOnce) listedNode(id eggs.InodeID) eggs.InodeID { return cmp.Or(id, f.node) }

func (writeOnce) onEnd()                        {}
func (writeOnce) refresh(context.Context) error { return nil }
func (writeOnce) dropStalePages(bool)           {}
func (writeOnce) xattrLimit() int               { return eggs.MaxXattrBytes }
