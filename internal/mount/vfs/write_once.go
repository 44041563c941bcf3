package vfs

import (
	"cmp"
	"context"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/closing"
)

// writeOnce is the mode of a file that is published when its last writer closes it. Each publish creates a new file,
// which replaces the one that was opened.
type writeOnce struct{ *file }

func (f writeOnce) onFirstChange(e closing.Event) error {
	if f.isPlaceholder() {
		return f.changePlaceholder(e)
	}
	base := f.currentAttr()
	base.ID = f.id // and not the node
	f.setBase(base)
	f.pages.Outdated() // for readers of the published file
	return nil
}

func (writeOnce) placeWrite(_ origin, off int64, appends bool) (int64, bool) { return off, appends }

func (f writeOnce) onFsync() error {
	if f.lease.Load() != nil && f.info().linked {
		if err := f.renewLease(f.fs.ctx); f.err != nil {
			return err
		}
	}
	return f.saveUnfinished()
}

// commit gives the file up if it fails, which close(2) reports.
func (f writeOnce) commit() error {
	if err := f.recoverName(); err != nil {
		return f.giveUp(err, false)
	}
	if !f.info().linked {
		return f.movedAwayError()
	}
	start, send := time.Now(), f.sendBlank
	if f.blank == notBlank {
		send = f.sendReplacement
	}
	linked, err := send()
	if err != nil {
		return f.giveUp(err, false)
	}
	if !linked {
		return f.movedAwayError()
	}
	w := f.writer
	f.committed(0, start)
	f.notePublished()
	if f.durable {
		return f.syncPublished(w)
	}
	return nil
}

// movedAwayError returns the error of a close that has published nothing. As on a local disk, a program that writes to
// a removed file gets none. io is held.
func (f writeOnce) movedAwayError() error {
	if f.orphan == movedAway {
		return f.staleError(errMovedAway)
	}
	return nil
}

// sendReplacement publishes the file, and reports whether it had a name. If the file that it overwrites has been
// linked, all names of that get the content. io is held.
func (f writeOnce) sendReplacement() (linked bool, err error) {
	for try := 0; ; try++ {
		var next *client.Succession
		if f.lease.Load() != nil {
			next, err = f.leasedSuccession(try)
		} else {
			next, err = f.findReplaced(try == 0)
		}
		if err != nil || !f.info().linked || f.blank == yielded {
			return false, err
		}
		_, err = f.send(next)
		wasTaken := next != nil && next.New && eggs.KindOf(err) == eggs.Exist
		if !f.lostRace(err) && !wasTaken || try == maxConflicts {
			return err == nil, err
		}
		if failed := f.afterLostRace(next); failed != nil || wasTaken && f.isExclusive() {
			return false, cmp.Or(failed, err)
		}
		if !f.body.Streaming() { // a stream's writer has the only copy of the bytes, and is closed again
			f.body.SetWriterStale(true) // send replaces it, and keeps what fsync(2) has saved in it until then
		}
	}
}

// findReplaced is leasedSuccession for a file without a lease, which replaces whatever has its name.
//
// It moves the file to its home if it has one, and merges the attributes of the file that it will replace. It
// returns the condition under which the name is not a link of that file yet, or nil. A failed lookup must not cost the
// content, and is left to that condition and to the link. io is held.
//
// If an ordinary name has a newer file, nothing tells an overwrite from an unrelated file. Its attributes are merged
// only if they cannot disclose the new content. A file that its program has only opened yields to it.
func (f writeOnce) findReplaced(firstTry bool) (*client.Succession, error) {
	at, origin := f.info().at, f.origin()
	switch isNew := f.base.ID == 0 && origin == 0; {
	case isNew && (f.creator.uid == 0 || f.isExclusive()):
		return nil, nil
	case isNew && firstTry && !f.info().replaces: // the name is usually still free, which needs no further request
		return &client.Succession{New: true, MayDefer: true}, nil
	}
	e, home, err := f.fs.lookup(f.fs.ctx, at)
	failed := ignoreNotExist(err) != nil
	if failed && origin == 0 && !firstTry { // the name is another file's, which may be guarded
		return nil, err
	}
	if !failed && !at.inAnchor() && e.Target != origin {
		if home, err = f.fs.findHome(f.fs.ctx, origin); err != nil {
			return nil, err
		}
	}
	if home.inAnchor() && !at.inAnchor() {
		if f.moveHome(home); f.info().at == home {
			return f.findReplaced(firstTry)
		}
	}
	isNewer := !failed && e.Attr != nil && e.Attr.ID != origin && e.Target.Kind() == eggs.KindFile
	if isNewer && f.isIdle() {
		f.yield()
		return nil, nil
	}
	switch {
	case failed:
		f.counted = linkSize{}
	case e.Attr == nil && at.inAnchor():
		f.becomeOrphan(removed)
	default:
		f.mergeReplaced(e, false)
	}
	if (e.Target != origin || origin == 0) && !failed && f.isGuarded() {
		return f.guard(&client.Succession{MayDefer: true})
	}
	if at.inAnchor() || !f.fs.supportsLinks() || !failed && e.Target != origin {
		return nil, nil
	}
	return &client.Succession{Replaces: origin, MayDefer: true}, nil
}

// isIdle reports whether the file's program has only opened it with O_TRUNC, and has set no attribute. io is held.
func (f writeOnce) isIdle() bool {
	own := f.currentAttr()
	return f.idle && own.Ctime == own.Mtime
}

// mergeReplaced merges the attributes of the entry that the publish replaces. sameFile: that is known to be a version
// of the file that was opened. io is held.
func (f writeOnce) mergeReplaced(e client.Entry, sameFile bool) {
	if e.Target != f.origin() { // its publisher may have resized the link
		f.counted = linkSize{}
	}
	switch {
	case e.Attr == nil || e.Target.Kind() != eggs.KindFile:
		f.setBase(client.Attr{})
	case f.base.ID == 0:
	case sameFile, areVersions(e.Attr, &f.base), f.info().at.inAnchor(), !grantsMore(e.Attr, &f.base):
		f.mergeAttr(e.Attr)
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
	if s := f.info(); f.lease.Load() == nil || !s.linked || f.err != nil {
		return nil
	}
	if err := f.endReservationIfTaken(f.fs.ctx); err != nil || f.isExclusive() {
		return err
	}
	e, err := f.locate(f.fs.ctx)
	if f.err != nil { // its writers get that
		return nil
	}
	if e.Target != 0 { // another mount may have published the same new file
		f.fs.inodes.mu.Lock()
		defer f.fs.inodes.mu.Unlock()
		f.replaces = true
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
	f.endLease()
	f.pages.Outdated()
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
func (writeOnce) xattrLimit() int               { return eggs.MaxXattrBytes }
