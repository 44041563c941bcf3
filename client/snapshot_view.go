package client

import (
	"cmp"
	"context"
	"errors"
	"io"
	"sync/atomic"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// snapshotView reads a named snapshot. Unlike a timeView it omits nothing: once the snapshot is removed, a call either
// still has the whole answer, or fails with Kind Stale.
type snapshotView struct {
	readOnlyView
	snapshot NamedSnapshot
	removals atomic.Uint64 // of the last catalog that has listed the snapshot
}

var _ API = (*snapshotView)(nil)

// InSnapshot returns the read-only tree of a snapshot, whose root is "/". Attributes are those of the snapshot's
// instant, and directories have no Usage. The names of a file with hard links are ordinary entries with one Target.
// Calls fail with Kind Stale after the snapshot has been removed. It needs no Close.
func (c *Client) InSnapshot(s NamedSnapshot) API {
	return &snapshotView{readOnlyView: readOnlyView{c}, snapshot: s}
}

// ErrSnapshotRemoved is the cause of Kind Stale when a snapshot is removed while it is being read.
var ErrSnapshotRemoved = errors.New("the snapshot has been removed")

// SnapshotOf returns the snapshot that an API shows, if it is a result of InSnapshot or AtSnapshot.
func SnapshotOf(c API) (s NamedSnapshot, ok bool) {
	switch v := c.(type) {
	case *snapshotView:
		return v.snapshot, true
	case *placedView:
		return v.snapshot, true
	}
	return NamedSnapshot{}, false
}

// Root returns the snapshot's root.
func (v *snapshotView) Root() eggs.InodeID { return v.snapshot.Root }

// confirm fails with Kind Stale unless the snapshot is still listed.
func (v *snapshotView) confirm(ctx context.Context) error {
	s := v.snapshot
	catalog, err := v.c.catalog(ctx, &wire.ListNamedSnapshots{Roots: []uint64{uint64(s.Root)}, Name: s.Name})
	if err != nil {
		return err
	}
	if len(catalog.Snapshots) == 0 || catalog.Snapshots[0].Epoch != s.Epoch {
		return &eggs.Error{Name: s.Name, Kind: eggs.Stale, Err: ErrSnapshotRemoved}
	}
	v.removals.Store(catalog.Removals)
	return nil
}

// query sends a query of the snapshot's epoch. Another snapshot may keep that pinned while this one is freed.
func (v *snapshotView) query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	if v.snapshot.Epoch == 0 {
		return nil, eggs.E("", eggs.Invalid, "the snapshot has no epoch")
	}
	ans, err := v.c.Query(ctx, q)
	if ans.GetRemovals() > v.removals.Load() || eggs.KindOf(err) == eggs.Stale {
		if err := v.confirm(ctx); err != nil {
			return nil, err
		}
	}
	return ans, err
}

// Lookup finds an entry of the snapshot.
func (v *snapshotView) Lookup(ctx context.Context, dir eggs.InodeID, name string) (Entry, error) {
	e, err := v.lookup(ctx, dir, name)
	return e, fail("Lookup", dir, name, err)
}

func (v *snapshotView) lookup(ctx context.Context, dir eggs.InodeID, name string) (Entry, error) {
	if err := eggs.CheckName(name); err != nil {
		return Entry{}, err
	}
	ans, err := v.query(ctx, &wire.ShardQuery{Shard: uint32(dir.Shard()), Query: &wire.ShardQuery_Lookup{
		Lookup: &wire.Lookup{Dir: uint64(dir), Name: name, Epoch: v.snapshot.Epoch},
	}})
	if err != nil {
		return Entry{}, err
	}
	entries, err := v.entries(ctx, []*wire.Entry{ans.GetLookup()}, true)
	if err != nil {
		return Entry{}, err
	}
	return entries[0], nil
}

// ReadDir lists a directory of the snapshot.
func (v *snapshotView) ReadDir(ctx context.Context, dir eggs.InodeID, after uint64, limit int, attrs bool) (
	entries []Entry, owner eggs.InodeID, end bool, err error,
) {
	for {
		ans, err := v.query(ctx, &wire.ShardQuery{Shard: uint32(dir.Shard()), Query: &wire.ShardQuery_ReadDir{
			ReadDir: &wire.ReadDir{
				Dir: uint64(dir), After: after, Limit: uint32(max(limit, 1)), Attrs: attrs, Epoch: v.snapshot.Epoch,
			},
		}})
		page := ans.GetReadDir()
		if err == nil {
			entries, err = v.entries(ctx, page.GetEntries(), attrs)
		}
		if err != nil {
			return nil, 0, false, fail("ReadDir", dir, "", err)
		}
		if len(entries) > 0 || page.GetEnd() {
			if dir != v.snapshot.Root {
				owner = eggs.InodeID(page.GetOwner())
			}
			return entries, owner, page.GetEnd(), nil
		}
		after = page.GetNext() // this page has no entry of that time, but a later one may
	}
}

// entries converts a page, and replaces its hard links by their versions.
func (v *snapshotView) entries(ctx context.Context, page []*wire.Entry, attrs bool) ([]Entry, error) {
	all := make([]Entry, len(page))
	var ask []eggs.InodeID
	var asked []*Entry
	for i, w := range page {
		if all[i] = entryOf(w); all[i].Attr == nil && (attrs || w.Anchor != 0) {
			ask, asked = append(ask, all[i].Target), append(asked, &all[i])
		} else if all[i].Attr != nil {
			v.adjust(all[i].Attr)
		}
	}
	got, err := v.statMany(ctx, ask)
	if err != nil {
		return nil, err
	}
	for i, e := range asked {
		if got[i].ID == 0 {
			return nil, &eggs.Error{Inode: e.Target, Name: e.Name, Err: eggs.E("", eggs.Corrupt,
				"the snapshot "+v.snapshot.Name+" lists an inode that is missing")}
		}
		e.Target, e.Attr, e.Anchor = got[i].ID, &got[i], 0
	}
	return all, nil
}

// adjust hides what leads out of the snapshot.
func (v *snapshotView) adjust(a *Attr) {
	a.HiddenAnchor = a.Anchor
	if a.Anchor = 0; a.ID == v.snapshot.Root {
		a.Owner = 0
	}
}

// Stat returns the attributes that an inode has in the snapshot.
func (v *snapshotView) Stat(ctx context.Context, id eggs.InodeID) (Attr, error) {
	a, err := v.stat(ctx, id)
	return a, fail("Stat", id, "", err)
}

func (v *snapshotView) stat(ctx context.Context, id eggs.InodeID) (Attr, error) {
	all, err := v.statMany(ctx, []eggs.InodeID{id})
	if err != nil {
		return Attr{}, err
	}
	if all[0].ID == 0 {
		return Attr{}, eggs.NotExist
	}
	return all[0], nil
}

// StatMany returns ID 0 for inodes that did not exist at the snapshot's instant.
func (v *snapshotView) StatMany(ctx context.Context, ids []eggs.InodeID) ([]Attr, error) {
	all, err := v.statMany(ctx, ids)
	return all, fail("StatMany", 0, "", err)
}

func (v *snapshotView) statMany(ctx context.Context, ids []eggs.InodeID) ([]Attr, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	all, err := statByShard(ctx, ids, v.statShard)
	if err != nil {
		return nil, err
	}
	missing := false
	for i := range all {
		v.adjust(&all[i])
		missing = missing || all[i].ID == 0
	}
	if missing { // a file is destroyed by the shard of its edge, which alone knows the clearance
		return all, v.confirm(ctx)
	}
	return all, nil
}

func (v *snapshotView) statShard(ctx context.Context, shard eggs.ShardID, ids []uint64) ([]*wire.Attr, error) {
	ans, err := v.query(ctx, &wire.ShardQuery{
		Shard: uint32(shard), Query: &wire.ShardQuery_Stat{Stat: &wire.Stat{Ids: ids, Epoch: v.snapshot.Epoch}},
	})
	return ans.GetStat().GetAttrs(), err
}

// Open opens a file of the snapshot for reading.
func (v *snapshotView) Open(ctx context.Context, id eggs.InodeID) (Reader, error) {
	r, err := v.c.open(ctx, id, nil)
	if err != nil {
		return nil, v.explain(ctx, id, err)
	}
	return snapshotReader{r.(reader), v, id}, nil
}

// explain replaces the error of a file that was freed with the snapshot. Callers would skip it as deleted meanwhile, or
// report it as lost.
func (v *snapshotView) explain(ctx context.Context, id eggs.InodeID, err error) error {
	if k := eggs.KindOf(err); k != eggs.NotExist && k != eggs.Stale && k != eggs.IO {
		return err
	}
	return cmp.Or(fail("Read", id, "", v.confirm(ctx)), err)
}

// snapshotReader reads a file that the collector may free once its snapshot is removed.
type snapshotReader struct {
	reader
	v  *snapshotView
	id eggs.InodeID
}

func (r snapshotReader) ReadAt(p []byte, off int64) (int, error) {
	n, err := r.reader.ReadAt(p, off)
	if err != nil && err != io.EOF {
		err = r.v.explain(context.Background(), r.id, err)
	}
	return n, err
}

func (r snapshotReader) View(p []byte, off int64) (*View, error) {
	view, err := r.reader.View(p, off)
	if err != nil {
		err = r.v.explain(context.Background(), r.id, err)
	}
	return view, err
}

// Walk finds the inode of a path from the snapshot's root.
func (v *snapshotView) Walk(ctx context.Context, path string) (Attr, error) {
	return walk(ctx, v, v.snapshot.Root, path)
}
