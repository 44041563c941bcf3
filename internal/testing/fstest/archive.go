package fstest

import (
	"context"

	"eggsfs/client"
)

// Save does nothing: a Memory is not durable.
func (w *writer) Save(context.Context) error { return nil }

// Leave is Abort, since nothing was saved.
func (w *writer) Leave() { w.Abort() }

// Archive stores what was written as a snapshot version of the name, and ends the writer.
func (w *writer) Archive(ctx context.Context) error {
	defer w.Abort()
	if w.Size() == 0 {
		return nil
	}
	if err := w.m.begin(ctx, "Archive", w.dir, w.name); err != nil {
		return err
	}
	defer w.m.s.mu.Unlock()
	w.release()
	return w.archive()
}

func (w *writer) archive() error {
	s := w.m.s
	d, err := s.live("Archive", w.dir)
	if err != nil {
		return err
	}
	old := d.find(w.name)
	if _, err := w.link(); err != nil {
		return err
	}
	s.inodes[w.attr.ID].attr.Unfinished = true
	if old == nil {
		d.drop(w.name, true, s.now())
		return nil
	}
	d.version(client.Version{Name: w.name, From: old.time}).Owned = false
	d.set(w.name, old.target, s.now())
	return nil
}
