package fstest

import (
	"sort"

	"eggsfs/client"
	"eggsfs/eggs"
)

// At returns a read-only view of the tree at a time.
func (m *Memory) At(t eggs.Time) client.API {
	m.s.mu.Lock()
	defer m.s.mu.Unlock()
	frozen := &store{inodes: map[eggs.InodeID]*inode{}, next: m.s.next, last: m.s.last, frozen: true}
	for id, n := range m.s.inodes {
		c := &inode{attr: n.copyAttr(), data: n.data, past: map[string][]Version{}}
		if id.IsDir() {
			c.entries = n.at(t)
			c.attr.Removed = false
			c.attr.Mtime, c.attr.Ctime = min(c.attr.Mtime, t), min(c.attr.Ctime, t)
		}
		frozen.inodes[id] = c
	}
	return &Memory{frozen}
}

// at returns the entries of a directory at a time.
func (n *inode) at(t eggs.Time) (list []*edge) {
	was := map[string]*edge{}
	for name, versions := range n.past {
		for _, v := range versions {
			if v.Time <= t {
				was[name] = &edge{name, eggs.NameHash(name), v.Target, v.Time}
			}
		}
	}
	for _, e := range n.entries {
		if e.time <= t {
			was[e.name] = e
		}
	}
	for _, e := range was {
		if e.target != 0 {
			list = append(list, e)
		}
	}
	sort.Slice(list, func(i, j int) bool {
		a, b := list[i], list[j]
		return a.cursor < b.cursor || a.cursor == b.cursor && a.name < b.name
	})
	return list
}
