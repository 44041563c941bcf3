package raftshard

import (
	"sort"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// readByName lists current entries in byte order of their names.
func (a *query) readByName(v *wire.ReadDir) error {
	dir, d, err := a.dir(v.Dir)
	if err != nil {
		return err
	}
	out := &wire.Entries{Owner: d.Owner, ByName: true}
	limit := listLimit(v.Limit)
	switch {
	case d.Ordered == allOrdered:
		a.indexedNames(dir, v.AfterName, limit, out)
	case d.Entries <= sortedDir:
		a.sortedNames(dir, v.AfterName, limit, out)
	default:
		out.ByName = false
	}
	if v.Attrs {
		a.fillAttrs(out)
	}
	a.answer.Answer = &wire.ShardAnswer_ReadDir{ReadDir: out}
	return nil
}

// indexedNames reads names from the directory's index.
func (a *query) indexedNames(dir eggs.InodeID, from string, limit int, out *wire.Entries) {
	size := 0
	out.End = true
	a.r.Scan(append(orderKey(dir, from), 0), after(key1(tableOrder, dir)), false, func(k, _ []byte) bool {
		if len(out.Entries) >= limit || size > maxAnswer {
			out.End = false
			return false
		}
		name := string(k[9:])
		if name[len(name)-1] == '/' {
			name = name[:len(name)-1]
		}
		hash := eggs.NameHash(name)
		if e, ok := load[EdgeRecord](a.r, nameKey(tableEdge, dir, hash, name)); ok {
			out.Entries = append(out.Entries, entryOf(e, name, hash))
		}
		size += entryOverhead + len(name) + attrOverhead
		return true
	})
}

// sortedNames reads all names of a small directory and keeps those that are asked for.
func (a *query) sortedNames(dir eggs.InodeID, from string, limit int, out *wire.Entries) {
	all := out.Entries
	a.r.Scan(key1(tableEdge, dir), after(key1(tableEdge, dir)), false, func(k, val []byte) bool {
		_, hash, name := splitNameKey(k)
		var e EdgeRecord
		if e.UnmarshalVT(val) == nil && orderName(string(name), e.Target) > from {
			all = append(all, entryOf(&e, string(name), hash))
		}
		return true
	})
	sort.Slice(all, func(i, j int) bool {
		return orderName(all[i].Name, all[i].Target) < orderName(all[j].Name, all[j].Target)
	})
	out.End = len(all) <= limit
	out.Entries = all[:min(len(all), limit)]
}
