package vfs

import (
	"context"

	"eggsfs/client"
)

// currentWriter returns the writer. It makes one when the last was published, or was made for another directory and has
// no bytes yet. io is held.
func (d *draft) currentWriter() (Writer, error) {
	if d.writer != nil && d.writerFor.dir == d.info().at.dir && !d.body.WriterStale() {
		return d.writer, nil
	}
	old := d.writer
	w, err := d.newWriter()
	if err == nil && old != nil {
		d.retire(old)
	}
	return w, err
}

// newWriter makes another writer for the same name, which shares the reservation of the current one. io is held.
func (d *draft) newWriter() (Writer, error) {
	s := d.info()
	a := d.snapshot()
	w, err := d.fs.create(d.fs.ctx, s.at, client.CreateOptions{
		Mode: a.Mode, UID: a.UID, GID: a.GID, Mtime: a.Mtime, Continues: d.writer,
		// A failed close ends the reservation. findNewest protects the name of a changeable file in that case.
		Exclusive: d.isExclusive() && !d.changeable.Load(),
	})
	if err == nil {
		d.writer, d.writerFor = w, s.at
		d.body.SetWriterStale(false)
	}
	return w, err
}

// dropWriter gives the writer up, if there is one. io is held.
func (d *draft) dropWriter() {
	if d.writer != nil {
		d.retire(d.writer)
		d.writer = nil
	}
}

// retire gives up a writer that the draft outlives. One that is the base of an overlay ends with that. io is held.
func (d *draft) retire(w Writer) {
	d.pin(w)
	if !d.body.AdoptWriter(w) {
		w.Abort()
	}
}

// isExclusive reports whether the draft must not replace or continue another file. io is held.
func (d *draft) isExclusive() bool { return d.exclusive && d.id == 0 }

// reserve reserves the name that RENAME_NOREPLACE is about to give the draft, in place of any other. io is held.
func (d *draft) reserve(ctx context.Context, at dentry) error {
	if d.writer == nil {
		if _, err := d.newWriter(); err != nil {
			return err
		}
	}
	if err := d.writer.Reserve(ctx, at.dir, at.name); err != nil {
		return err
	}
	d.exclusive = true
	return nil
}

// unreserve releases the name that the draft has reserved. The writer stays, since the kernel knows the open file by
// its id. io is held.
func (d *draft) unreserve() {
	d.exclusive = false
	if d.writer != nil {
		d.writer.Unreserve()
	}
	if w := d.body.AdoptedWriter(); w != nil {
		w.Unreserve()
	}
}

// pin keeps a writer's id from other files, if it is the draft's node.
func (d *draft) pin(w Writer) {
	if w.ID() == d.node {
		w.Pin()
	}
}
