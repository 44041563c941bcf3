package fstest

import (
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/setid"
)

// Mkdir creates a directory.
func (m *Memory) Mkdir(
	ctx context.Context, dir eggs.InodeID, name string, o client.CreateOptions,
) (client.Attr, error) {
	n, err := m.make(ctx, "Mkdir", eggs.KindDirectory, dir, name, o)
	if err != nil {
		return client.Attr{}, err
	}
	defer m.s.mu.Unlock()
	n.attr.Owner = dir
	n.past = map[string][]Version{}
	n.reserved = map[string]*reservation{}
	return n.copyAttr(), nil
}

// Symlink creates a symlink.
func (m *Memory) Symlink(
	ctx context.Context, dir eggs.InodeID, name, target string, o client.CreateOptions,
) (client.Attr, error) {
	if err := eggs.CheckName(name); err != nil {
		return client.Attr{}, err
	}
	switch {
	case target == "":
		return client.Attr{}, fail("Symlink", dir, name, eggs.NotExist)
	case len(target) > eggs.MaxSymlink:
		return client.Attr{}, fail("Symlink", dir, name, eggs.NameTooLong)
	}
	o.Mode = 0o777
	n, err := m.make(ctx, "Symlink", eggs.KindSymlink, dir, name, o)
	if err != nil {
		return client.Attr{}, err
	}
	defer m.s.mu.Unlock()
	n.attr.Symlink = target
	n.attr.Size = int64(len(target))
	return n.copyAttr(), nil
}

// make adds an inode under a free name. It returns with the lock held, unless it fails.
func (m *Memory) make(
	ctx context.Context, op string, kind eggs.InodeKind, dir eggs.InodeID, name string, o client.CreateOptions,
) (*inode, error) {
	if err := m.begin(ctx, op, dir, name); err != nil {
		return nil, err
	}
	n, err := func() (*inode, error) {
		d, err := m.s.parent(op, dir, name)
		if err != nil {
			return nil, err
		}
		// The coordinator creates directories. It refuses any reserved name, whoever reserved it.
		if d.find(name) != nil || d.taken(name, m, kind != eggs.KindDirectory) {
			return nil, fail(op, dir, name, eggs.Exist)
		}
		delete(d.reserved, name)
		now := m.s.now()
		id := m.s.id(kind)
		mode, gid := m.s.inherit(dir, o, id.IsDir())
		n := &inode{attr: client.Attr{
			ID: id, Mode: mode, UID: o.UID, GID: gid, Mtime: now, Atime: now, Ctime: now,
		}}
		if o.Mtime != 0 {
			n.attr.Mtime = o.Mtime
		}
		m.s.inodes[id] = n
		d.set(name, id, now)
		return n, nil
	}()
	if err != nil {
		m.s.mu.Unlock()
	}
	return n, err
}

// inherit returns the mode and the group of a new inode in a directory, which need not exist.
func (s *store) inherit(dir eggs.InodeID, o client.CreateOptions, isDir bool) (mode, gid uint32) {
	var from setid.Parent
	if d := s.inodes[dir]; d != nil && !o.NoInherit {
		from = setid.Parent{Mode: d.attr.Mode, GID: d.attr.GID}
	}
	return from.Inherit(setid.Creator{UID: o.UID, GID: o.GID, Groups: o.Groups}, o.Mode&0o7777, isDir)
}

// taken reports whether a name is reserved. With mine, reservations of the user m do not count.
func (n *inode) taken(name string, m *Memory, mine bool) bool {
	r := n.reserved[name]
	return r != nil && !(mine && r.m == m)
}

// Rmdir removes an empty directory.
func (m *Memory) Rmdir(ctx context.Context, dir eggs.InodeID, name string) error {
	if err := m.begin(ctx, "Rmdir", dir, name); err != nil {
		return err
	}
	defer m.s.mu.Unlock()
	d, err := m.s.parent("Rmdir", dir, name)
	if err != nil {
		return err
	}
	e := d.find(name)
	switch {
	case e == nil:
		return fail("Rmdir", dir, name, eggs.NotExist)
	case !e.target.IsDir():
		return fail("Rmdir", dir, name, eggs.NotDir)
	case len(m.s.inodes[e.target].entries) > 0:
		return fail("Rmdir", dir, name, eggs.NotEmpty)
	}
	m.s.removeDir(d, e)
	return nil
}

func (s *store) removeDir(parent *inode, e *edge) {
	n, now := s.inodes[e.target], s.now()
	n.attr.Owner, n.attr.Removed, n.attr.Ctime = 0, true, now
	parent.drop(e.name, false, now)
}

// Unlink removes a file or symlink. Its content stays readable by its id.
func (m *Memory) Unlink(ctx context.Context, dir eggs.InodeID, name string, target eggs.InodeID) error {
	if err := m.begin(ctx, "Unlink", dir, name); err != nil {
		return err
	}
	defer m.s.mu.Unlock()
	d, err := m.s.parent("Unlink", dir, name)
	if err != nil {
		return err
	}
	e := d.find(name)
	switch {
	case e == nil:
		return fail("Unlink", dir, name, eggs.NotExist)
	case target != 0 && e.target != target:
		return fail("Unlink", dir, name, eggs.Conflict)
	case e.target.IsDir():
		return fail("Unlink", dir, name, eggs.IsDir)
	}
	d.drop(name, true, m.s.now())
	return nil
}

// Rename moves an entry, which may replace another.
func (m *Memory) Rename(
	ctx context.Context, fromDir eggs.InodeID, from string, toDir eggs.InodeID, to string, noReplace bool,
) error {
	if err := m.begin(ctx, "Rename", fromDir, from); err != nil {
		return err
	}
	defer m.s.mu.Unlock()
	s := m.s
	a, err := s.parent("Rename", fromDir, from, to)
	if err != nil {
		return err
	}
	b, err := s.live("Rename", toDir)
	if err != nil {
		return err
	}
	e := a.find(from)
	if e == nil {
		return fail("Rename", fromDir, from, eggs.NotExist)
	}
	old := b.find(to)
	switch {
	case s.below(toDir, e.target):
		return fail("Rename", toDir, to, eggs.Loop)
	case noReplace && (old != nil || b.taken(to, m, a == b)):
		return fail("Rename", toDir, to, eggs.Exist)
	case old != nil && old.target == e.target:
		return nil
	case old == nil && a != b && e.target.IsDir() && b.reserved[to] != nil:
		return fail("Rename", toDir, to, eggs.NotDir) // somebody writes a file of that name
	}
	if err := s.mayReplace("Rename", e.target, toDir, to, old); err != nil {
		return err
	}
	if old != nil && old.target.IsDir() {
		s.removeDir(b, old)
	}
	target := e.target
	a.drop(from, false, s.now())
	b.set(to, target, s.now())
	if target.IsDir() && a != b {
		s.inodes[target].attr.Owner, s.inodes[target].attr.Ctime = toDir, s.now()
	}
	s.touchRenamed(target)
	return nil
}

// touchRenamed advances the ctime of a file or symlink.
func (s *store) touchRenamed(id eggs.InodeID) {
	if !id.IsDir() {
		s.inodes[id].attr.Ctime = s.now()
	}
}

// Exchange swaps what two names in a directory point to.
func (m *Memory) Exchange(ctx context.Context, dir eggs.InodeID, a, b string) error {
	if err := m.begin(ctx, "Exchange", dir, a); err != nil {
		return err
	}
	defer m.s.mu.Unlock()
	d, err := m.s.parent("Exchange", dir, a, b)
	if err != nil {
		return err
	}
	x, y := d.find(a), d.find(b)
	if x == nil || y == nil {
		return fail("Exchange", dir, a, eggs.NotExist)
	}
	if x == y {
		return nil
	}
	now := m.s.now()
	for _, e := range []*edge{x, y} {
		d.past[e.name] = append(d.past[e.name], Version{e.target, e.time, false})
		e.time = now
		m.s.touchRenamed(e.target)
	}
	x.target, y.target = y.target, x.target
	d.attr.Mtime, d.attr.Ctime = now, now
	return nil
}

// below reports whether a directory is other or one of its descendants.
func (s *store) below(dir, other eggs.InodeID) bool {
	for up := dir; up != 0 && other.IsDir(); up = s.inodes[up].attr.Owner {
		if up == other {
			return true
		}
	}
	return false
}

// mayReplace refuses to replace an entry by a target of another kind, and a directory that is not empty.
func (s *store) mayReplace(op string, target, dir eggs.InodeID, name string, old *edge) error {
	switch {
	case old == nil:
	case target.IsDir() && !old.target.IsDir():
		return fail(op, dir, name, eggs.NotDir)
	case !target.IsDir() && old.target.IsDir():
		return fail(op, dir, name, eggs.IsDir)
	case old.target.IsDir() && len(s.inodes[old.target].entries) > 0:
		return fail(op, dir, name, eggs.NotEmpty)
	}
	return nil
}
