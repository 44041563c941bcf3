package fstest

import (
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
)

// Undelete gives the file or symlink of a version a name in the same directory, as client.Client does.
func (m *Memory) Undelete(ctx context.Context, dir eggs.InodeID, v client.Version, as string, replace bool) error {
	if err := m.begin(ctx, "Undelete", dir, v.Name); err != nil {
		return err
	}
	defer m.s.mu.Unlock()
	d, err := m.s.parent("Undelete", dir, as)
	if err != nil {
		return err
	}
	past := d.version(v)
	switch {
	case past == nil:
		return fail("Undelete", dir, v.Name, eggs.NotExist)
	case past.Target != v.Target || !past.Owned:
		return fail("Undelete", dir, v.Name, eggs.Conflict)
	}
	old := d.find(as)
	if !replace && (old != nil || d.taken(as, m, true)) {
		return fail("Undelete", dir, as, eggs.Exist)
	}
	if err := m.s.mayReplace("Undelete", v.Target, dir, as, old); err != nil {
		return err
	}
	if !d.taken(as, m, true) {
		delete(d.reserved, as)
	}
	past.Owned = false
	m.s.inodes[v.Target].attr.Unfinished = false
	d.set(as, v.Target, m.s.now())
	return nil
}

// version returns a version of a directory's entry, or nil.
func (n *inode) version(v client.Version) *Version {
	for i := range n.past[v.Name] {
		if n.past[v.Name][i].Time == v.From {
			return &n.past[v.Name][i]
		}
	}
	return nil
}

// ResurrectDir restores a removed directory under a parent and a name, as client.Client does.
func (m *Memory) ResurrectDir(ctx context.Context, target, dir eggs.InodeID, name string) error {
	if err := m.begin(ctx, "ResurrectDir", dir, name); err != nil {
		return err
	}
	defer m.s.mu.Unlock()
	if err := eggs.CheckName(name); err != nil {
		return err
	}
	n := m.s.inodes[target]
	switch {
	case n == nil:
		return fail("ResurrectDir", dir, name, eggs.NotExist)
	case !target.IsDir():
		return fail("ResurrectDir", dir, name, eggs.NotDir)
	case !n.attr.Removed:
		return fail("ResurrectDir", dir, name, eggs.Conflict)
	}
	d, err := m.s.live("ResurrectDir", dir)
	if err != nil {
		return err
	}
	if d.find(name) != nil || d.taken(name, m, false) {
		return fail("ResurrectDir", dir, name, eggs.Exist)
	}
	now := m.s.now()
	n.attr.Removed, n.attr.Owner, n.attr.Ctime = false, dir, now
	d.set(name, target, now)
	return nil
}
