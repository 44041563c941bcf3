package vfs

import (
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
)

// publish makes the file durable and visible, unless it has no name any more. io is held.
func (d *draft) publish() error {
	if s := d.info(); !s.linked && s.orphan != movedAway {
		return d.tellOrphan()
	}
	start := time.Now()
	w, err := d.sendNext()
	if w == nil && err == nil {
		return d.tellOrphan()
	}
	if err == nil && d.durable {
		if err = d.fs.Sync(); err != nil {
			d.doubted() // the error may be another file's
		}
	}
	if err != nil {
		return d.notPublished(err)
	}
	ds := d.fs.drafts
	d.publishes++
	ds.mu.Lock()
	d.id, d.first, d.replaces = w.ID(), d.next.First, true
	ds.setState(d, clean)
	ds.replaced(d)
	at := d.at // another mount may have renamed a changeable file
	ds.mu.Unlock()
	d.writer, d.doubts = nil, nil
	d.fs.names.put(w.ID(), at)
	if d.changeable.Load() {
		d.fs.names.put(d.node, at)
	}
	if err := d.mergeLateAttr(); err != nil {
		d.fs.log.Warn("another mount's change of attributes may be undone", "name", at.name, "err", err)
	}
	d.body.Rebase(&lazyReader{fs: d.fs, id: w.ID()})
	d.published, d.took = time.Now(), time.Since(start)
	d.fs.log.Debug("published", "inode", w.ID(), "name", at.name,
		"size", d.body.Size(), "took", d.took)
	return d.tellOverwritten()
}

// send sends what is left and closes the writer. It replaces a writer whose construction expired, once, if all bytes
// are still here. It always replaces one that was made for another directory, and sends everything anew: a file under
// construction can't leave the shard of its directory.
func (d *draft) send() (Writer, error) {
	old := d.writer
	moved := old != nil && d.writerFor.dir != d.info().at.dir
	if moved && d.body.Streaming() {
		if err := d.body.ToOverlay(); err != nil {
			return nil, err
		}
	}
	if old != nil && d.body.Fragmented() {
		if err := d.body.ToOverlay(); err != nil {
			return nil, err
		}
	}
	fresh := old == nil || moved || d.body.WriterStale() || d.body.HasOverlay() && old.Size() > 0
	defer func() {
		if old != nil && old != d.writer {
			d.retire(old)
		}
	}()
	for try := 0; ; try++ {
		if fresh {
			if _, err := d.newWriter(); err != nil {
				return nil, err
			}
		}
		err := d.closeWriter()
		if err == nil {
			return d.writer, nil
		}
		lost := eggs.KindOf(err) == eggs.Expired || eggs.KindOf(err) == eggs.BadSession
		if try > 0 || !lost || d.body.Streaming() {
			return nil, err
		}
		if d.writer != old {
			d.writer.Abort()
			d.writer = old // it may hold the reservation of the name, which the next writer has to share
		}
		fresh = true
	}
}

func (d *draft) closeWriter() error {
	if err := d.body.Send(d.writer); err != nil {
		return err
	}
	d.describe()
	d.pin(d.writer) // the draft may outlive a close that fails
	if d.changeable.Load() {
		d.writer.Succeed(d.next)
	}
	replaced, err := d.writer.Close(d.fs.ctx)
	d.overwrote = 0
	if d.changeable.Load() && !d.change.displaces && replaced != d.next.Follows {
		d.overwrote = replaced
	}
	return err
}

// describe tells the writer the file's name and attributes. io is held.
func (d *draft) describe() {
	if name := d.info().at.name; name != d.writerFor.name {
		d.writer.Rename(name)
		d.writerFor.name = name
	}
	a := d.snapshot()
	d.writer.SetAttr(client.SetAttr{
		Mode: &a.Mode, UID: &a.UID, GID: &a.GID, Mtime: &a.Mtime, Atime: &a.Atime,
	})
	d.writer.SetXattrs(a.Xattrs)
}

// notPublished ends a publish that failed, which close(2) reports. The changes of a changeable file stay, and the next
// close or fsync(2) tries again; another file is given up. io is held.
func (d *draft) notPublished(err error) error {
	if !d.changeable.Load() || d.body.Streaming() {
		d.giveUp(err)
		return err
	}
	if eggs.KindOf(err) == eggs.Indeterminate {
		d.doubted()
	}
	d.dropWriter()
	d.fs.log.Warn("a change could not be published", "inode", d.node, "err", err)
	return err
}

// giveUp drops the file after a failed publish.
func (d *draft) giveUp(err error) {
	d.err = err
	ds := d.fs.drafts
	ds.mu.Lock()
	ds.setState(d, clean)
	if !d.changeable.Load() || d.id == 0 {
		ds.unlink(d)
	}
	ds.mu.Unlock()
	if d.writer != nil && eggs.KindOf(err) != eggs.Indeterminate {
		d.writer.Abort()
	}
	d.writer = nil
	d.fs.log.Warn("a file could not be published", "inode", d.node, "err", err)
}
