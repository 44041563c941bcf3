package fstest

import (
	"context"
	"sort"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
)

// Lookup finds an entry.
func (m *Memory) Lookup(ctx context.Context, dir eggs.InodeID, name string) (client.Entry, error) {
	if err := m.begin(ctx, "Lookup", dir, name); err != nil {
		return client.Entry{}, err
	}
	defer m.s.mu.Unlock()
	d, err := m.s.parent("Lookup", dir, name)
	if err != nil {
		return client.Entry{}, err
	}
	e := d.find(name)
	if e == nil {
		return client.Entry{}, fail("Lookup", dir, name, eggs.NotExist)
	}
	return m.s.entry(e, true), nil
}

func (s *store) entry(e *edge, attrs bool) client.Entry {
	out := client.Entry{Name: e.name, Target: e.target, Time: e.time, Cursor: e.cursor}
	if attrs {
		if n := s.inodes[e.target]; n != nil {
			a := n.copyAttr()
			out.Attr = &a
		}
	}
	return out
}

// Stat returns attributes.
func (m *Memory) Stat(ctx context.Context, id eggs.InodeID) (client.Attr, error) {
	if err := m.begin(ctx, "Stat", id, ""); err != nil {
		return client.Attr{}, err
	}
	defer m.s.mu.Unlock()
	n := m.s.inodes[id]
	if n == nil {
		return client.Attr{}, fail("Stat", id, "", eggs.NotExist)
	}
	return n.copyAttr(), nil
}

// StatMany returns attributes with ID 0 for an inode that does not exist.
func (m *Memory) StatMany(ctx context.Context, ids []eggs.InodeID) ([]client.Attr, error) {
	if err := m.begin(ctx, "StatMany", 0, ""); err != nil {
		return nil, err
	}
	defer m.s.mu.Unlock()
	out := make([]client.Attr, len(ids))
	for i, id := range ids {
		if n := m.s.inodes[id]; n != nil {
			out[i] = n.copyAttr()
		}
	}
	return out, nil
}

// ReadDir lists entries by increasing Cursor.
func (m *Memory) ReadDir(
	ctx context.Context, dir eggs.InodeID, after uint64, limit int, attrs bool,
) ([]client.Entry, eggs.InodeID, bool, error) {
	if err := m.begin(ctx, "ReadDir", dir, ""); err != nil {
		return nil, 0, false, err
	}
	defer m.s.mu.Unlock()
	d := m.s.inodes[dir]
	switch {
	case d == nil:
		return nil, 0, false, fail("ReadDir", dir, "", eggs.NotExist)
	case !dir.IsDir():
		return nil, 0, false, fail("ReadDir", dir, "", eggs.NotDir)
	}
	limit = max(limit, 1)
	i := sort.Search(len(d.entries), func(i int) bool { return d.entries[i].cursor > after })
	var out []client.Entry
	for ; i < len(d.entries); i++ {
		e := d.entries[i]
		if len(out) >= limit && out[len(out)-1].Cursor != e.cursor {
			return out, d.attr.Owner, false, nil
		}
		out = append(out, m.s.entry(e, attrs))
	}
	return out, d.attr.Owner, true, nil
}

// Walk finds the inode of an absolute path. It follows symlinks in all components but the last.
func (m *Memory) Walk(ctx context.Context, path string) (client.Attr, error) {
	at, err := m.Stat(ctx, eggs.Root)
	if err != nil {
		return at, err
	}
	parts := strings.Split(path, "/")
	for hops := 0; len(parts) > 0; parts = parts[1:] {
		name := parts[0]
		if name == "" {
			continue
		}
		if !at.ID.IsDir() {
			return client.Attr{}, fail("Walk", at.ID, name, eggs.NotDir)
		}
		if name == "." {
			continue
		}
		if name == ".." {
			if at.Owner != 0 {
				if at, err = m.Stat(ctx, at.Owner); err != nil {
					return at, err
				}
			}
			continue
		}
		e, err := m.Lookup(ctx, at.ID, name)
		if err != nil {
			return client.Attr{}, err
		}
		if e.Attr.Symlink != "" && len(parts) > 1 {
			if hops++; hops > 40 {
				return client.Attr{}, fail("Walk", 0, path, eggs.Loop)
			}
			parts = append(append([]string{""}, strings.Split(e.Attr.Symlink, "/")...), parts[1:]...)
			if strings.HasPrefix(e.Attr.Symlink, "/") {
				if at, err = m.Stat(ctx, eggs.Root); err != nil {
					return at, err
				}
			}
			continue
		}
		at = *e.Attr
	}
	return at, nil
}
