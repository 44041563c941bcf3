package raftshard

import (
	"cmp"
	"sort"

	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// arena hands out zero values from blocks, for answers of thousands of items.
type arena[T any] struct {
	free []T
	size int
}

func newArena[T any](n int) *arena[T] { return &arena[T]{size: min(n, 512)} }

func (a *arena[T]) next() *T {
	if len(a.free) == 0 {
		a.free = make([]T, a.size)
	}
	p := &a.free[0]
	a.free = a.free[1:]
	return p
}

// attrOf returns the attributes of one inode, or nil.
func attrOf(r statestore.Reader, id eggs.InodeID) *wire.Attr {
	if id.IsDir() {
		d, ok := load[DirectoryRecord](r, key1(tableDirectory, id))
		if !ok {
			return nil
		}
		return dirAttr(r, id, d)
	}
	if v, ok := r.Get(key1(tableFile, id)); ok {
		if at := fileAttr(r, &wire.Attr{}, id, v); at != nil {
			return at
		}
	}
	t, ok := load[TransientRecord](r, key1(tableTransient, id))
	if !ok || t.File == nil {
		return nil
	}
	at := &wire.Attr{}
	fillFile(at, id, t.File)
	at.Transient = true
	return at
}

// scanAhead is how many records a walk over files skips to get to the next wanted one. With more, a lookup would
// have been cheaper.
const scanAhead = 8

// attrsOf returns the attributes of many inodes, nil for those that are not here. The files of a directory were
// mostly made together and have ids close to each other, so one walk in the order of ids is cheaper than a lookup
// for each.
func attrsOf(r statestore.Reader, ids []eggs.InodeID) []*wire.Attr {
	attrs := make([]*wire.Attr, len(ids))
	var order []int
	for i, id := range ids {
		if id.Kind() == eggs.KindFile || id.Kind() == eggs.KindSymlink {
			order = append(order, i)
		} else if id.IsDir() {
			attrs[i] = attrOf(r, id)
		}
	}
	sort.Slice(order, func(i, j int) bool { return ids[order[i]] < ids[order[j]] })
	w := walk{r: r, ids: ids, order: order, attrs: attrs, arena: newArena[wire.Attr](len(order))}
	for w.at < len(w.order) {
		w.run()
	}
	for _, i := range order {
		if attrs[i] == nil {
			attrs[i] = attrOf(r, ids[i]) // transient, or gone
		}
	}
	return attrs
}

// walk reads file records in the order of their ids.
type walk struct {
	r     statestore.Reader
	ids   []eggs.InodeID
	order []int // into ids, by increasing id
	at    int   // into order: the next wanted
	attrs []*wire.Attr
	arena *arena[wire.Attr]
}

// run walks from the next wanted id until the wanted ones get too rare.
func (w *walk) run() {
	passed := 0
	w.r.Scan(key1(tableFile, w.ids[w.order[w.at]]), []byte{tableFile + 1}, false,
		func(k, v []byte) bool {
			id := eggs.InodeID(u64(k[1:]))
			for w.at < len(w.order) && w.ids[w.order[w.at]] < id {
				w.at++ // not a linked file
			}
			found := false
			for w.at < len(w.order) && w.ids[w.order[w.at]] == id {
				w.attrs[w.order[w.at]] = fileAttr(w.r, w.arena.next(), id, v)
				w.at++
				found = true
			}
			if found {
				passed = 0
			} else {
				passed++
			}
			return w.at < len(w.order) && passed < scanAhead
		})
	if passed < scanAhead && w.at < len(w.order) {
		w.at = len(w.order) // the table ended
	}
}

// fileAttr returns the attributes of a linked file, usually in at, or nil if its record v cannot be read. Those of a
// stub are the current version's.
func fileAttr(r statestore.Reader, at *wire.Attr, id eggs.InodeID, v []byte) *wire.Attr {
	var f FileRecord
	if f.UnmarshalVT(v) != nil {
		return nil
	}
	if f.isStub() {
		return versionAttr(r, eggs.InodeID(f.Stub.Anchor), 0)
	}
	fillFile(at, id, &f)
	at.Atime, at.Home = f.accessTime(), f.home(id)
	if at.Home == 0 {
		at.Dir = f.FirstDir
	}
	if f.Anchor != 0 {
		fillLinks(r, at, f.Anchor)
	}
	return at
}

func fillFile(at *wire.Attr, id eggs.InodeID, f *FileRecord) {
	at.Id, at.Mode, at.Uid, at.Gid, at.Size = uint64(id), f.Mode, f.Uid, f.Gid, f.Size
	at.Mtime, at.Atime, at.Ctime, at.AccessChanged = f.Mtime, f.Atime, f.Ctime, f.AccessChanged
	at.Symlink, at.Xattrs = f.Symlink, xattrMap(f.Xattrs)
	at.Transient, at.Linking, at.Volume = f.Nameless, f.Linking, f.Volume
	if s := f.Stub; s.GetSource() != 0 {
		fileattr.AddFrozen(at, fileattr.Freeze{
			Source: eggs.InodeID(s.Source), Since: eggs.Time(s.Since), Rewritten: s.Rewritten,
		})
	}
	if s := f.Succession; s != nil {
		at.History, at.Successor, at.Sealed = s.history(), s.Successor, s.SealedFor != 0
	}
}

func dirAttr(r statestore.Reader, id eggs.InodeID, d *DirectoryRecord) *wire.Attr {
	at := &wire.Attr{
		Id: uint64(id), Mode: d.Mode, Uid: d.Uid, Gid: d.Gid,
		Mtime: d.Mtime, Atime: d.Atime, Ctime: d.visibleCtime(), AccessChanged: d.AccessChanged,
		Owner: d.Owner, Xattrs: xattrMap(d.Xattrs), Removed: removed(id, d),
		LastOwner: d.LastOwner, LastTime: d.LastTime, Released: d.Released, Links: 2 + d.Directories,
		Volume: d.Volume, Stored: d.Stored, Replica: d.Replica, ErasedUntil: d.ErasedUntil,
	}
	if u := total(d); u != (usage{}) || d.allRetained() != 0 {
		at.Usage = u.wire(0)
		at.Usage.Retained = d.allRetained()
	}
	if len(d.Policies) > 0 {
		at.Policies = &wire.Policies{}
		if at.Policies.UnmarshalVT(d.Policies) != nil {
			at.Policies = nil
		}
	}
	if id.IsAnchor() {
		fillAnchor(r, at, d)
	}
	if d.MaxBytes != 0 || d.MaxFiles != 0 {
		at.Policies = cmp.Or(at.Policies, &wire.Policies{})
		at.Policies.Quota = &wire.QuotaPolicy{MaxBytes: d.MaxBytes, MaxFiles: d.MaxFiles}
	}
	if d.MaxStored != 0 {
		if !isVolumeRoot(id, d) {
			at.Stored = total(d).bytes + d.allRetained()
		}
		at.Policies = cmp.Or(at.Policies, &wire.Policies{})
		at.Policies.Stored = &wire.StoredPolicy{MaxBytes: d.MaxStored}
	}
	if d.MaxHistory != 0 {
		at.Policies = cmp.Or(at.Policies, &wire.Policies{})
		at.Policies.History = &wire.HistoryPolicy{MaxBytes: d.MaxHistory}
	}
	if d.HasHomes {
		at.Policies = cmp.Or(at.Policies, &wire.Policies{})
		at.Policies.Shards = &wire.ShardsPolicy{PerSubdirectory: true}
	}
	return at
}

func xattrMap(all []*Xattr) map[string][]byte {
	if len(all) == 0 {
		return nil
	}
	m := make(map[string][]byte, len(all))
	for _, x := range all {
		m[x.Name] = x.Value
	}
	return m
}
