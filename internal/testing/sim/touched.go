package sim

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/lease"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// checkTouched checks that an entry has changed only names and attributes whose leases were recalled (35). It must be
// called before the store commits the entry.
func (r *replica) checkTouched(data []byte) {
	request := record[wire.ShardEntry](data).Request
	r.checkVolumes(request)
	asked := map[lease.Touch]bool{}
	for _, q := range append(request.GetSteps(), request) {
		for _, t := range lease.Touched(q.GetVerbs()) {
			asked[t] = true
			asked[lease.Touch{Inode: t.Inode}] = true
		}
	}
	named := map[uint64]bool{} // files that have got or lost a name for which the holders were asked
	for _, was := range r.store.undo {
		now, _ := r.store.Get(was.key)
		if t, changed := touchOf(was.key, was.value, now); changed && was.key[0] == 'e' && asked[t] {
			named[record[raftshard.EdgeRecord](now).Target] = true
			named[record[raftshard.EdgeRecord](was.value).Target] = true // a request may rename it and then replace it
		}
	}
	seen := map[string]bool{}
	for _, was := range r.store.undo {
		if seen[string(was.key)] {
			continue
		}
		seen[string(was.key)] = true
		now, _ := r.store.Get(was.key)
		t, changed := touchOf(was.key, was.value, now)
		if changed && was.key[0] == 'f' && named[t.Inode] {
			_, changed = touchOf(was.key, withCtimeOf(now, was.value), now)
		}
		if changed && !asked[t] && !asked[entryOfAnchor(was.key, now)] {
			r.g.w.fault(35, "entry %d of group %v changes %x %q, and no holder of a lease was asked: %v", r.applied,
				r.g.id, t.Inode, t.Name, request)
		}
	}
}

// withCtimeOf returns a file's record with the ctime of another. A rename changes only that, and clients cache it under
// the file's name, unless the file has hard links.
func withCtimeOf(other, file []byte) []byte {
	f := record[raftshard.FileRecord](file)
	if f.Anchor != 0 {
		return file
	}
	f.Ctime = record[raftshard.FileRecord](other).Ctime
	encoded, _ := f.MarshalVT() // it was just decoded
	return encoded
}

// entryOfAnchor returns the name under which clients cache a version of a file with hard links. For any other record it
// returns one that no request has.
func entryOfAnchor(key, value []byte) lease.Touch {
	t := lease.Touch{Name: eggs.AnchorName}
	if key[0] == 'f' {
		t.Inode = record[raftshard.FileRecord](value).Anchor
	}
	return t
}

// touchOf returns the leasable subject of a record, and whether it has changed.
func touchOf(key, was, now []byte) (t lease.Touch, changed bool) {
	switch key[0] {
	case 'e', 'd', 'f':
		t.Inode = u64(key[1:])
	}
	switch {
	case key[0] == 'e' && was == nil && eggs.InodeID(t.Inode).IsAnchor(): // the anchor is new
		return t, false
	case key[0] == 'e':
		t.Name = string(key[17:])
		return t, was == nil || now == nil ||
			record[raftshard.EdgeRecord](was).Target != record[raftshard.EdgeRecord](now).Target
	case was == nil || now == nil: // nobody knew it, or nobody has a name for it any more
		return t, false
	case key[0] == 'd':
		a, b := record[raftshard.DirectoryRecord](was), record[raftshard.DirectoryRecord](now)
		return t, a.Mode != b.Mode || a.Uid != b.Uid || a.Gid != b.Gid || a.Mtime != b.Mtime || a.Atime != b.Atime ||
			a.Ctime != b.Ctime || a.Owner != b.Owner || a.Names != b.Names || !sameXattrs(a.Xattrs, b.Xattrs) ||
			string(a.Policies) != string(b.Policies) || a.MaxBytes != b.MaxBytes || a.MaxFiles != b.MaxFiles
	case key[0] == 'f':
		a, b := record[raftshard.FileRecord](was), record[raftshard.FileRecord](now)
		if counted(a) != nil { // clients do not cache attributes under the id of a stub
			return t, false
		}
		return t, a.Anchor != b.Anchor || a.Mode != b.Mode || a.Uid != b.Uid || a.Gid != b.Gid || a.Size != b.Size ||
			a.Mtime != b.Mtime || a.Atime != b.Atime || a.Ctime != b.Ctime || string(a.Symlink) != string(b.Symlink) ||
			!sameXattrs(a.Xattrs, b.Xattrs)
	}
	return t, false
}

func sameXattrs(a, b []*raftshard.Xattr) bool {
	return slices.EqualFunc(a, b, func(a, b *raftshard.Xattr) bool {
		return a.Name == b.Name && string(a.Value) == string(b.Value)
	})
}
