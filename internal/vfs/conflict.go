package vfs

import (
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/spool"
)

// maxOutrun is how often a publish begins anew because another mount was faster. Each round is a request or two.
const maxOutrun = 100

// sendNext sends the draft. A changeable file's next version takes the place of the newest one, which may be another
// mount's. The writer is nil when the file has no name any more. io is held.
func (d *draft) sendNext() (Writer, error) {
	if !d.changeable.Load() {
		d.mergeReplacedAttr()
		return d.send()
	}
	if (d.change.appended || d.activity.isLog()) && d.body.Streaming() && d.body.Size() <= d.fs.config.ChangeMax {
		// A stream is gone when its close is refused. So a log is sent once more, from there.
		if err := d.body.ToOverlay(); err != nil {
			return nil, err
		}
	}
	for try := 0; ; try++ {
		if named, err := d.findNewest(); err != nil || !named {
			return nil, err
		}
		w, err := d.send()
		k := eggs.KindOf(err)
		if k != eggs.Conflict && k != eggs.Exist || d.body.Streaming() || d.isExclusive() || try == maxOutrun {
			return w, err
		}
		d.dropWriter()
	}
}

// findNewest finds out what the next version follows, and puts what was only appended behind that. It reports false
// when the file has become an orphan: what was written is kept in the past then. io is held.
func (d *draft) findNewest() (named bool, err error) {
	newest, err := d.newest()
	if err != nil {
		return false, err
	}
	// Not before the look-up: a version in doubt may get the name at any moment.
	switch landed, err := d.settleDoubts(); {
	case err != nil:
		return false, err
	case landed:
		return d.findNewest()
	}
	switch {
	case newest == nil && d.id != 0:
		d.fs.log.Warn("another mount has moved or removed a file that is being changed", "name", d.info().at.name)
		return false, nil
	case d.isExclusive(): // the shard refuses it if the name is taken
		d.next = client.Succession{First: d.node, New: true}
		return true, nil
	case newest == nil || newest.ID.Kind() != eggs.KindFile:
		d.next = client.Succession{
			First: d.node, New: newest == nil && d.change.appended && !d.change.displaces && !d.body.Streaming(),
		}
		return true, nil
	case d.id == 0 && d.change.attr.ID == 0: // two mounts have made it at once
		d.change.attr = d.snapshot()
		d.change.attr.Xattrs = nil
	}
	if newest.ID != d.id && d.change.appended {
		if err := d.appendTo(newest); err != nil {
			return false, err
		}
	}
	d.mergeAttr(newest)
	d.setFirst(nodeOf(newest))
	d.next = client.Succession{First: d.first, Follows: d.id}
	if !d.body.Streaming() { // otherwise it can't be sent twice
		d.next.Replaces = newest.ID
	}
	return true, nil
}

// newest returns the version that the next one will replace, or nil. That of a new file is what another mount has made
// under its name. io is held.
func (d *draft) newest() (*client.Attr, error) {
	if d.id != 0 {
		return d.locate(d.fs.ctx)
	}
	if d.change.displaces {
		return nil, nil
	}
	at := d.info().at
	e, err := d.fs.client.Lookup(d.fs.ctx, at.dir, at.name)
	if eggs.KindOf(err) == eggs.NotExist {
		return nil, nil
	}
	return e.Attr, err
}

// appendTo puts what was appended behind another version. io is held.
func (d *draft) appendTo(version *client.Attr) error {
	next := spool.New(d.fs.config.Limits)
	next.SetBase(d.fs.openReader(version.ID), version.Size)
	err := next.Load()
	if err == nil {
		err = next.AppendFrom(&d.body, d.change.from)
	}
	if err != nil {
		next.Release()
		return err
	}
	d.stalePages.Store(true)
	d.body.Release()
	d.body, d.change.from = next, version.Size
	d.dropWriter() // it may have bytes of the old content
	d.setVersion(version.ID)
	d.contentChanged()
	return nil
}

// tellOverwritten returns an error when the version that was published took the place of one that another mount had
// made meanwhile, and a program here relies on a lock. The other version is in the past, whole. io is held.
func (d *draft) tellOverwritten() error {
	if d.overwrote == 0 {
		return nil
	}
	at := d.info().at
	d.fs.log.Warn("two mounts changed a file at once: the other version is in the past", "name", at.name,
		"version", d.overwrote)
	if !d.isLocked() {
		return nil
	}
	return d.stale("another mount changed the file, which does not see locks of this one")
}

func (d *draft) isLocked() bool { return d.fs.locks.held(d.fs.openFiles.named(d.node)) }

// stale is the error of a change that another mount got in the way of.
func (d *draft) stale(cause string) error {
	at := d.info().at
	return &eggs.Error{
		Op: "fuse.publish", Inode: at.dir, Name: at.name, Kind: eggs.Stale, Err: eggs.E("", eggs.Conflict, cause),
	}
}
