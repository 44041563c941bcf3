package fstest

import (
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
)

var _ client.Archiver = (*writer)(nil)

// Save keeps what was written so far, even if the writer never closes.
func (w *writer) Save(ctx context.Context) error {
	if err := w.m.begin(ctx, "Save", w.dir, w.name); err != nil {
		return err
	}
	defer w.m.s.mu.Unlock()
	if w.done {
		return fail("Save", w.attr.ID, w.name, eggs.ReadOnly)
	}
	if w.m.s.saved == nil {
		w.m.s.saved = map[string]*writer{}
	}
	w.m.s.saved[w.name] = w
	w.kept = len(w.data)
	return w.err
}

// Leave ends the writer and keeps what was saved.
func (w *writer) Leave() {
	w.m.s.mu.Lock()
	defer w.m.s.mu.Unlock()
	w.done = true
	w.leaveReservation()
}

// Archive stores what was written as a snapshot version of the name. On error it acts like Leave.
func (w *writer) Archive(ctx context.Context) error {
	if w.Size() == 0 {
		w.Abort()
		return nil
	}
	err := w.Save(ctx)
	if err == nil {
		err = w.m.begin(ctx, "Archive", w.dir, w.name)
	}
	if err != nil {
		w.Leave()
		return err
	}
	defer w.m.s.mu.Unlock()
	w.leaveReservation()
	return w.archive()
}

func (w *writer) archive() error {
	s := w.m.s
	d, err := s.live("Archive", w.dir)
	if err != nil {
		w.done = true
		return err
	}
	old := d.find(w.name)
	_, err = w.link()
	w.done = true
	if err != nil {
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

// Unfinished returns the last saved content of a file that was never linked.
func (m *Memory) Unfinished(name string) string {
	m.s.mu.Lock()
	defer m.s.mu.Unlock()
	if w := m.s.saved[name]; w != nil && m.s.inodes[w.attr.ID] == nil && len(w.data) >= w.kept {
		return string(w.data[:w.kept])
	}
	return ""
}
