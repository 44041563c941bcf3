package treesync

import (
	"cmp"
	"iter"
	"strings"
)

// Restrict keeps of the changes that undo a partial Apply only those at the paths of later. later are the changes from
// the new tree of that Apply to the tree of the next one. What both trees have in common thus stays in the destination.
func (s *Changes) Restrict(later *Changes) error {
	next, stop := iter.Pull(later.replacedPaths)
	defer stop()
	kept := s.temp.Strings()
	path, more := next()
	for record := range s.sorted.Sorted() {
		key := pathKey(record)
		for more && path < key {
			path, more = next()
		}
		c, differs := decode(record), more && path == key
		isInBoth := c.Old.ID != 0 && c.New.ID != 0
		switch {
		case c.Kind == Removed && c.IsDir():
			c.stays = !differs
			kept.Add(c.encode())
		case differs, isInBoth && (c.IsDir() || c.New.Linked): // Apply needs all present names of a linked file
			kept.Add(record)
		}
	}
	s.sorted.Close()
	s.sorted = kept
	return cmp.Or(s.temp.Err(), later.temp.Err())
}

// replacedPaths yields the pathKey of each change, unless both trees have a directory there.
func (s *Changes) replacedPaths(yield func(string) bool) {
	for record := range s.sorted.Sorted() {
		c := decode(record)
		staysDir := c.Old.ID.IsDir() && c.New.ID.IsDir()
		if c.Kind != unchanged && !staysDir && !yield(pathKey(record)) {
			return
		}
	}
}

// pathKey returns the part of a record by which it sorts.
func pathKey(record string) string { return record[:strings.Index(record, pathEnd)+len(pathEnd)] }
