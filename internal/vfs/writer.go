package vfs

import (
	"context"

	"eggsfs/client"
)

// currentWriter returns the writer. It creates one if the last was published, or was created for another directory and
// has no bytes yet. io is held.
func (f *file) currentWriter() (Writer, error) {
	if f.writer != nil && f.writerFor.dir == f.info().at.dir && !f.body.WriterStale() {
		return f.writer, nil
	}
	old := f.writer
	w, err := f.newWriter()
	if err == nil && old != nil {
		f.retireWriter(old)
	}
	return w, err
}

// newWriter creates another writer for the same name, which shares the reservation of the current one. io is held.
func (f *file) newWriter() (Writer, error) {
	s := f.info()
	a := f.currentAttr()
	w, err := f.fs.create(f.fs.ctx, s.at, client.CreateOptions{
		Mode: a.Mode, UID: a.UID, GID: a.GID, Mtime: a.Mtime, Continues: f.writer, Charge: f.charge,
		// A failed close ends the reservation. prepareSuccession then protects the name of a changeable file.
		Exclusive: f.isExclusive() && !f.isChangeable(),
	})
	if err == nil {
		f.writer, f.writerFor = w, s.at
		f.body.SetWriterStale(false)
	}
	return w, err
}

// dropWriter abandons the writer, if there is one. io is held.
func (f *file) dropWriter() {
	if f.writer != nil {
		f.retireWriter(f.writer)
		f.writer = nil
	}
}

// retireWriter abandons a writer that the file outlives. One that is the base of an overlay ends with that. io is held.
func (f *file) retireWriter(w Writer) {
	f.pin(w)
	if !f.body.AdoptWriter(w) {
		w.Abort()
	}
}

// isExclusive reports whether the file must not replace or continue another file. io is held.
func (f *file) isExclusive() bool { return f.exclusive && f.id == 0 }

// reserve reserves the name that RENAME_NOREPLACE is about to give the file, in place of any other. io is held.
func (f *file) reserve(ctx context.Context, at dentry) error {
	if f.writer == nil {
		if _, err := f.newWriter(); err != nil {
			return err
		}
	}
	if err := f.writer.Reserve(ctx, at.dir, at.name); err != nil {
		return err
	}
	f.exclusive = true
	return nil
}

// unreserve releases the name that the file has reserved. The writer stays, since the kernel knows the open file by
// its id. io is held.
func (f *file) unreserve() {
	f.exclusive = false
	if f.writer != nil {
		f.writer.Unreserve()
	}
	if w := f.body.AdoptedWriter(); w != nil {
		w.Unreserve()
	}
}

// pin keeps a writer's id from other files, if it is the file's node.
func (f *file) pin(w Writer) {
	if w.ID() == f.node {
		w.Pin()
	}
}
