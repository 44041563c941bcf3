package fstest

import (
	"context"
	"io"
	"maps"

	"eggsfs/client"
	"eggsfs/eggs"
)

type writer struct {
	m *Memory

	// guarded by store.mu
	res   *reservation // nil: none
	dir   eggs.InodeID
	name  string
	attr  client.Attr
	first bool // see CreateOptions.IfAbsent
	mtime bool // the user has set it
	next  client.Succession
	data  []byte
	done  bool
}

// Prepare does nothing.
func (m *Memory) Prepare(eggs.InodeID) {}

// Create starts a file that gets its name at Close.
func (m *Memory) Create(
	ctx context.Context, dir eggs.InodeID, name string, o client.CreateOptions,
) (client.Writer, error) {
	if err := m.begin(ctx, "Create", dir, name); err != nil {
		return nil, err
	}
	defer m.s.mu.Unlock()
	if err := eggs.CheckName(name); err != nil {
		return nil, err
	}
	if !dir.IsDir() {
		return nil, fail("Create", dir, name, eggs.NotDir)
	}
	w := &writer{m: m, dir: dir, name: name, first: o.IfAbsent}
	if o.Exclusive {
		if err := w.reserve(); err != nil {
			return nil, err
		}
	}
	now := m.s.now()
	mode, gid := m.s.inherit(dir, o, false)
	w.attr = client.Attr{
		ID: m.s.id(eggs.KindFile), Mode: mode, UID: o.UID, GID: gid,
		Mtime: now, Atime: now, Ctime: now, Transient: true,
	}
	if o.Mtime != 0 {
		w.attr.Mtime, w.mtime = o.Mtime, true
	}
	return w, nil
}

func (w *writer) ID() eggs.InodeID { return w.attr.ID }

func (w *writer) Write(p []byte) (int, error) {
	w.m.s.mu.Lock()
	defer w.m.s.mu.Unlock()
	if w.done {
		return 0, fail("Write", w.attr.ID, "", eggs.ReadOnly)
	}
	w.data = append(w.data, p...)
	w.attr.Size = int64(len(w.data))
	return len(p), nil
}

func (w *writer) Size() int64 {
	w.m.s.mu.Lock()
	defer w.m.s.mu.Unlock()
	return w.attr.Size
}

func (w *writer) ReadAt(p []byte, off int64) (int, error) {
	w.m.s.mu.Lock()
	defer w.m.s.mu.Unlock()
	return readAt(w.data, p, off)
}

func readAt(data, p []byte, off int64) (int, error) {
	if off >= int64(len(data)) {
		return 0, io.EOF
	}
	n := copy(p, data[off:])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (w *writer) SetAttr(c client.SetAttr) {
	w.m.s.mu.Lock()
	defer w.m.s.mu.Unlock()
	apply(&w.attr, c, w.m.s.now())
	w.mtime = w.mtime || c.Mtime != nil || c.MtimeNow
}

func (w *writer) Attr() client.Attr {
	w.m.s.mu.Lock()
	defer w.m.s.mu.Unlock()
	return w.attr
}

// Succeed sets the version that the file succeeds.
func (w *writer) Succeed(s client.Succession) {
	w.m.s.mu.Lock()
	defer w.m.s.mu.Unlock()
	w.next = s
}

func (w *writer) SetXattrs(x map[string][]byte) {
	w.m.s.mu.Lock()
	defer w.m.s.mu.Unlock()
	w.attr.Xattrs = maps.Clone(x)
}

func (w *writer) Rename(name string) {
	w.m.s.mu.Lock()
	defer w.m.s.mu.Unlock()
	w.name = name
}

func (w *writer) Close(ctx context.Context) (eggs.InodeID, error) {
	if err := w.m.begin(ctx, "Close", w.dir, w.name); err != nil {
		return 0, err
	}
	defer w.m.s.mu.Unlock()
	return w.link()
}

func (w *writer) link() (eggs.InodeID, error) {
	s := w.m.s
	if w.done {
		return 0, fail("Close", w.attr.ID, w.name, eggs.ReadOnly)
	}
	if err := eggs.CheckName(w.name); err != nil {
		return 0, err
	}
	d, err := s.live("Close", w.dir)
	if err != nil {
		return 0, err
	}
	if w.first && (d.find(w.name) != nil || d.reserved[w.name] != nil && d.reserved[w.name] != w.res) {
		return 0, fail("Close", w.dir, w.name, eggs.Exist)
	}
	var replaced eggs.InodeID
	if e := d.find(w.name); e != nil {
		switch {
		case w.res.isFor(w.dir, w.name):
			return 0, fail("Close", w.dir, w.name, eggs.Exist)
		case e.target.IsDir():
			return 0, fail("Close", w.dir, w.name, eggs.IsDir)
		}
		replaced = e.target
	}
	if w.next.New && replaced != 0 {
		return 0, fail("Close", w.dir, w.name, eggs.Exist)
	}
	if w.next.Replaces != 0 && w.next.Replaces != replaced {
		return 0, fail("Close", w.dir, w.name, eggs.Conflict)
	}
	w.release()
	w.done = true
	now := s.now()
	a := w.attr
	if w.next.First != a.ID {
		a.First = w.next.First
	}
	a.Transient, a.Ctime, a.Lineage = false, now, w.next.Lineage(a.ID)
	if !w.mtime {
		a.Mtime = now
	}
	w.attr.Transient, w.attr.Ctime = false, now
	s.inodes[a.ID] = &inode{attr: a, data: w.data}
	d.set(w.name, a.ID, now)
	return replaced, nil
}

func (w *writer) Abort() {
	w.m.s.mu.Lock()
	defer w.m.s.mu.Unlock()
	if w.done {
		return
	}
	w.done = true
	w.data = nil
	w.release()
}

type reader struct{ data []byte }

// Open opens a finished file.
func (m *Memory) Open(ctx context.Context, id eggs.InodeID) (client.Reader, error) {
	if err := m.begin(ctx, "Open", id, ""); err != nil {
		return nil, err
	}
	defer m.s.mu.Unlock()
	n := m.s.inodes[id]
	switch {
	case n == nil:
		return nil, fail("Open", id, "", eggs.NotExist)
	case id.IsDir():
		return nil, fail("Open", id, "", eggs.IsDir)
	case id.Kind() != eggs.KindFile:
		return nil, fail("Open", id, "", eggs.Invalid)
	}
	return &reader{n.data}, nil
}

func (r *reader) ReadAt(p []byte, off int64) (int, error) { return readAt(r.data, p, off) }

func (r *reader) Size() int64  { return int64(len(r.data)) }
func (r *reader) Close() error { return nil }
