package fuse

import "eggsfs/client"

// currentWriter returns the writer. It makes one when the last was published, or was made for another directory and has
// no bytes yet. io is held.
func (d *draft) currentWriter() (client.Writer, error) {
	if d.writer != nil && d.writerFor.dir == d.info().at.dir && !d.body.ahead.stale {
		return d.writer, nil
	}
	d.dropWriter()
	return d.newWriter()
}

// newWriter makes another writer for the same name. io is held.
func (d *draft) newWriter() (client.Writer, error) {
	s := d.info()
	a := d.snapshot()
	w, err := d.fs.client.Create(d.fs.ctx, s.at.dir, s.at.name, client.CreateOptions{
		Mode: a.Mode, UID: a.UID, GID: a.GID, Mtime: a.Mtime,
	})
	if err == nil {
		d.writer, d.writerFor, d.body.ahead.stale = w, s.at, false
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
func (d *draft) retire(w client.Writer) {
	d.pin(w)
	if o := d.body.over; o != nil && o.base == w {
		o.retired = w
	} else {
		w.Abort()
	}
}

// unreserve gives back the name that O_EXCL has reserved. The writer stays, since the kernel knows the open file by its
// id. io is held.
func (d *draft) unreserve() {
	if d.writer != nil {
		d.writer.Unreserve()
	}
	if o := d.body.over; o != nil && o.retired != nil {
		o.retired.Unreserve()
	}
}

// pin keeps a writer's id from other files, if it is the draft's node.
func (d *draft) pin(w client.Writer) {
	if p, ok := w.(client.Pinner); ok && w.ID() == d.node {
		p.Pin()
	}
}
