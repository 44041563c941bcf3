package vfs

import (
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/spool"
)

// maxConflicts is how often a commit starts again because another mount was faster. Each try is a request or two.
const maxConflicts = 100

// sendVersion commits the next version of a changeable file, which replaces the newest one. If that is another mount's,
// there is a write conflict: appends are rebased onto that version, and any other change overwrites it.
//
// next is nil if the file has lost its name. overwrote is the other mount's version, if its changes are not part of the
// new one. io is held.
func (f *changeable) sendVersion() (next *client.Succession, overwrote eggs.InodeID, err error) {
	if (f.onlyAppended || f.activity.isLog()) && f.body.Streaming() && f.body.Size() <= f.fs.config.ChangeMax {
		// A stream is lost when its commit is refused, so a log moves to an overlay, which can be sent again.
		if err := f.body.ToOverlay(); err != nil {
			return nil, 0, err
		}
	}
	for try := 0; ; try++ {
		if next, err = f.prepareSuccession(); next == nil {
			return nil, 0, err
		}
		replaced, err := f.send(next)
		if overwrote = 0; !f.displaces && replaced != next.Follows {
			overwrote = replaced
		}
		k := eggs.KindOf(err)
		if k != eggs.Conflict && k != eggs.Exist || f.body.Streaming() || f.isExclusive() || try == maxConflicts {
			return next, overwrote, err
		}
		f.dropWriter()
	}
}

// prepareSuccession finds the version that the next one follows, and rebases appends and attributes onto it. It returns
// nil if the file has become an orphan, whose changes are kept as an unfinished snapshot. io is held.
func (f *changeable) prepareSuccession() (*client.Succession, error) {
	newest, err := f.newest()
	if err != nil {
		return nil, err
	}
	// Not before the lookup: an indeterminate commit may take effect at any moment.
	switch committed, err := f.resolveIndeterminate(); {
	case err != nil:
		return nil, err
	case committed:
		return f.prepareSuccession()
	}
	switch {
	case newest == nil && f.id != 0:
		f.fs.log.Warn("another mount has moved or removed a file that is being changed", "name", f.info().at.name)
		return nil, nil
	case f.isExclusive(): // the shard refuses it if the name is taken
		return &client.Succession{First: f.node, New: true}, nil
	case newest == nil || newest.ID.Kind() != eggs.KindFile:
		mustBeNew := newest == nil && f.onlyAppended && !f.displaces && !f.body.Streaming()
		return &client.Succession{First: f.node, New: mustBeNew}, nil
	case f.id == 0 && f.base.ID == 0:
		f.chooseAttrBase(newest)
	}
	if newest.ID != f.id && f.onlyAppended {
		if err := f.rebaseAppend(newest); err != nil {
			return nil, err
		}
	}
	f.mergeAttr(newest)
	f.setFirst(nodeOf(newest))
	next := &client.Succession{First: f.first, Follows: f.id}
	if !f.body.Streaming() { // a stream cannot be sent twice
		next.Replaces = newest.ID
	}
	return next, nil
}

// newest returns the version that the next one will replace, or nil. For a new file that is whatever another mount has
// created under its name. io is held.
func (f *changeable) newest() (*client.Attr, error) {
	if f.id != 0 {
		return f.locate(f.fs.ctx)
	}
	if f.displaces {
		return nil, nil
	}
	at := f.info().at
	e, err := f.fs.client.Lookup(f.fs.ctx, at.dir, at.name)
	if eggs.KindOf(err) == eggs.NotExist {
		return nil, nil
	}
	return e.Attr, err
}

// rebaseAppend moves what was appended to the end of another version. io is held.
func (f *changeable) rebaseAppend(version *client.Attr) error {
	next := spool.New(f.fs.config.Limits)
	next.SetBase(f.fs.openReader(version.ID), version.Size)
	err := next.Load()
	if err == nil {
		err = next.AppendFrom(&f.body, f.baseSize)
	}
	if err != nil {
		next.Release()
		return err
	}
	f.inode.pages.stale.Store(true)
	f.body.Release()
	f.body, f.baseSize = next, version.Size
	f.dropWriter() // it may have bytes of the old content
	f.setVersion(version.ID)
	f.touch()
	return nil
}

// indeterminateCommit is a version whose commit had an unknown outcome.
type indeterminateCommit struct {
	id   eggs.InodeID
	size int64
}

// resolveIndeterminate finds out whether an indeterminate commit has taken effect. Then only what was written later
// remains to be appended. io is held.
func (f *changeable) resolveIndeterminate() (committed bool, err error) {
	for _, x := range f.indeterminate {
		a, err := f.fs.client.Stat(f.fs.ctx, x.id)
		if eggs.KindOf(err) == eggs.NotExist || err == nil && a.Transient {
			continue
		}
		if err != nil {
			return false, err
		}
		f.indeterminate, f.baseSize = nil, x.size
		f.setFirst(nodeOf(&a))
		f.setVersion(x.id)
		return true, nil
	}
	return false, nil
}

// conflictError returns an error if a commit overwrote another mount's version, and a program here relies on a lock.
// The other version remains as a snapshot. io is held.
func (f *changeable) conflictError(overwrote eggs.InodeID) error {
	if overwrote == 0 {
		return nil
	}
	f.fs.log.Warn("write conflict: the other mount's version is kept as a snapshot", "name", f.info().at.name,
		"version", overwrote)
	if !f.isLocked() {
		return nil
	}
	return f.staleError("another mount changed the file; it does not see this mount's locks")
}

// orphanError returns the error of a close(2) or fsync(2) that had no name to publish under. As on a local disk, a
// program that writes to a removed file gets none, unless it relies on a lock. io is held.
func (f *changeable) orphanError() error {
	switch s := f.info(); {
	case s.orphan == movedAway:
		return f.staleError("another mount has moved the file to another directory")
	case s.orphan == removed && f.isLocked():
		return f.staleError("another mount has removed the file; it does not see this mount's locks")
	}
	return nil
}

func (f *changeable) isLocked() bool { return f.fs.locks.held(f.fs.inodes.openName(f.node)) }

func (f *changeable) staleError(cause string) error {
	at := f.info().at
	return &eggs.Error{
		Op: "fuse.publish", Inode: at.dir, Name: at.name, Kind: eggs.Stale, Err: eggs.E("", eggs.Conflict, cause),
	}
}
