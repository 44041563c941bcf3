package fstest

import (
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
)

// reservation keeps a name for an exclusive create. store.mu guards it.
type reservation struct {
	m       *Memory
	dir     eggs.InodeID
	name    string
	writers int // that share it
}

var (
	_ client.Reserver = (*writer)(nil)
	_ client.Mover    = (*writer)(nil)
)

func (r *reservation) isFor(dir eggs.InodeID, name string) bool {
	return r != nil && r.dir == dir && r.name == name
}

func (r *reservation) inForce() bool {
	d := r.m.s.inodes[r.dir]
	return d != nil && d.reserved[r.name] == r
}

// Reserve moves the writer's reservation to another name.
func (w *writer) Reserve(ctx context.Context, dir eggs.InodeID, name string) error {
	if err := w.m.begin(ctx, "Reserve", dir, name); err != nil {
		return err
	}
	defer w.m.s.mu.Unlock()
	return w.reserve("Reserve", dir, name)
}

func (w *writer) reserve(op string, dir eggs.InodeID, name string) error {
	d, err := w.m.s.live(op, dir)
	if err != nil {
		return err
	}
	if d.find(name) != nil || d.reserved[name] != nil {
		return fail(op, dir, name, eggs.Exist)
	}
	w.release()
	w.res = &reservation{m: w.m, dir: dir, name: name, writers: 1}
	d.reserved[name] = w.res
	return nil
}

// share gives a new writer an earlier one's reservation, if that is for its name.
func (w *writer) share(r *reservation) {
	if r.isFor(w.dir, w.name) && r.m == w.m && r.inForce() {
		w.res = r
		r.writers++
	}
}

// Unreserve releases the reserved name.
func (w *writer) Unreserve() {
	w.m.s.mu.Lock()
	defer w.m.s.mu.Unlock()
	w.release()
}

// Move releases the reserved name. A Memory has no registrations.
func (w *writer) Move(context.Context, eggs.InodeID, string) error {
	w.Unreserve()
	return nil
}

// Detach releases the reserved name.
func (w *writer) Detach() { w.Unreserve() }

// release ends the reservation for all writers that share it.
func (w *writer) release() {
	if r := w.res; r != nil && r.inForce() {
		delete(w.m.s.inodes[r.dir].reserved, r.name)
	}
	w.res = nil
}

// leaveReservation ends the share of an aborted writer. The last one releases the name.
func (w *writer) leaveReservation() {
	if r := w.res; r != nil && r.writers > 1 {
		r.writers--
		w.res = nil
	}
	w.release()
}
