package vfs

import (
	"context"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/claim"
	"eggsfs/internal/mount/closing"
)

// writeOnce is the mode of a file that is published when its last writer closes it. Each publish creates a new file,
// which replaces the one that was opened.
type writeOnce struct{ *file }

func (f writeOnce) onFirstChange(e closing.Event) error {
	if f.isPlaceholder() {
		return f.changePlaceholder(e)
	}
	f.publishedBySync.Store(false)
	base := f.currentAttr()
	base.ID = f.id // and not the node
	f.setBase(base)
	f.pages.Outdated() // for readers of the published file
	return nil
}

// onFsync publishes for a writer. The call of an unrelated reader must not show half a file, and only saves it.
func (f writeOnce) onFsync(by origin) error {
	if by.h.mayWrite() || f.visibleTo(by.PID) {
		return f.publishSynced(by)
	}
	if f.lease.Exists() && f.hasName() {
		if err := f.renewLease(f.fs.ctx); f.err != nil {
			return err
		}
	}
	return f.saveUnfinished()
}

// commit gives the file up if it fails, which close(2) reports.
func (f writeOnce) commit(origin) error {
	if err := f.recoverName(); err != nil {
		return f.giveUp(err, false)
	}
	if !f.hasName() {
		return f.orphanError()
	}
	start := time.Now()
	next, err := f.sendVersion()
	if err != nil {
		return f.giveUp(err, false)
	}
	if next == nil {
		return f.orphanError()
	}
	w := f.writer
	f.committed(next, start)
	f.lease.Published(f.id, f.info().at.name)
	f.lease.End()
	if f.durable {
		return f.syncPublished(w)
	}
	return nil
}

// mergeReplaced merges the attributes of what the publish replaces, which may be nil. sameFile: that is known to be a
// version of the file that was opened. io is held.
func (f writeOnce) mergeReplaced(a *client.Attr, sameFile bool) {
	if idOf(a) != f.origin() { // its publisher may have resized the link
		f.counted = linkSize{}
	}
	switch {
	case a == nil || a.ID.Kind() != eggs.KindFile:
		f.setBase(client.Attr{})
	case f.base.ID == 0:
	case sameFile, areVersions(a, &f.base), f.info().at.inAnchor(), !grantsMore(a, &f.base):
		f.mergeAttr(a)
	}
}

// grantsMore reports whether a file may be accessible to a user to whom another one is not.
func grantsMore(a, than *client.Attr) bool {
	return a.UID != than.UID || a.GID != than.GID || a.Mode&^than.Mode != 0 || !sameEntries(a, than)
}

func (f writeOnce) publishedVersion() (*client.Attr, error) {
	a, err := f.fs.lookupVersion(f.fs.ctx, f.info().at, nodeOf(&f.base))
	if a != nil && a.ID != f.id {
		return nil, nil
	}
	return a, err
}

func (f writeOnce) beforeRename() error {
	if !f.hasName() || f.err != nil {
		return nil
	}
	if !f.lease.Exists() {
		return f.followSynced(f.fs.ctx)
	}
	if err := f.endReservationIfTaken(f.fs.ctx); err != nil || f.isExclusive() {
		return err
	}
	a, err := f.locate(f.fs.ctx)
	if f.err != nil { // its writers get that
		return nil
	}
	if a != nil { // another mount may have published the same new file
		f.claim.FoundTaken()
	}
	return err
}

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
		f.setBase(a)
		f.setLineage(a.Lineage)
		f.setFirst(nodeOf(&a))
	}
	if f.state == finished {
		f.setState(clean)
	}
	f.lease.End()
	f.pages.Outdated()
	f.changeable.Store(&changeable{file: f.file})
	if s.id != 0 && !s.unpublished { // so that the next version shares its spans
		f.body.Rebase(&lazyReader{fs: f.fs, id: s.id, uid: f.user}, f.wholeSize())
	}
	if s.Taken && s.id == 0 && !s.IsBlank() {
		f.claim.On(claim.Unrelated)
	}
	return nil
}

// visibility hides a replacement from other processes, which see the old file until the close.
func (f writeOnce) visibility() visibility {
	switch {
	case !f.state.unpublished() || f.claim.Now().Intent == claim.Yielded:
		return toNobody
	case f.claim.Now().Taken:
		return toWriters
	}
	return toAll
}

func (f writeOnce) onLookup(context.Context, dentry, *client.Attr) (bool, error) {
	return f.info().unpublished, nil
}

func (writeOnce) onEnd()                        {}
func (writeOnce) refresh(context.Context) error { return nil }
func (writeOnce) xattrLimit() int               { return eggs.MaxXattrBytes }
