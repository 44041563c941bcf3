package fstest

import (
	"eggsfs/eggs"
)

// reservation keeps a name for an exclusive create. store.mu guards it.
type reservation struct {
	m    *Memory
	dir  eggs.InodeID
	name string
}

func (r *reservation) isFor(dir eggs.InodeID, name string) bool {
	return r != nil && r.dir == dir && r.name == name
}

// reserve keeps the writer's name from other exclusive creates.
func (w *writer) reserve() error {
	d, err := w.m.s.live("Create", w.dir)
	if err != nil {
		return err
	}
	if d.find(w.name) != nil || d.reserved[w.name] != nil {
		return fail("Create", w.dir, w.name, eggs.Exist)
	}
	w.res = &reservation{m: w.m, dir: w.dir, name: w.name}
	d.reserved[w.name] = w.res
	return nil
}

// Unreserve releases the reserved name.
func (w *writer) Unreserve() {
	w.m.s.mu.Lock()
	defer w.m.s.mu.Unlock()
	w.release()
}

// release ends the writer's reservation, unless another operation has ended it.
func (w *writer) release() {
	if r := w.res; r != nil && w.m.s.inodes[r.dir].reserved[r.name] == r {
		delete(w.m.s.inodes[r.dir].reserved, r.name)
	}
	w.res = nil
}
