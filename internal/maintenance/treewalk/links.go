package treewalk

import (
	"context"
	"fmt"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// link visits the file of a hard link, whose stub is e.ID. With Snapshots the file's old versions follow. They belong
// to its remaining names, or if it has none, to the removed ones.
func (w Walker) link(ctx context.Context, e Entry, anchor eggs.InodeID) error {
	stub := e.ID
	if e.Attr == nil {
		a, err := w.Client.Stat(ctx, stub)
		if err != nil {
			return unlessGone(err)
		}
		e.Attr = &a
	}
	counted := e.Attr.ID != stub // otherwise the link is removed, and its stub is an independent file
	if counted {
		e.ID, e.Anchor, e.Stub, e.Ended = e.Attr.ID, anchor, stub, e.Snapshot
		e.Since = 0
	}
	if err := w.Visit(e); err != nil || !w.Snapshots {
		return err
	}
	if !counted {
		if a, err := w.Client.Stat(ctx, anchor); err != nil || !a.Removed {
			return unlessGone(err)
		}
	}
	return w.anchorVersions(ctx, Entry{Dir: e.Dir, Path: e.Path, Anchor: anchor, Stub: stub}, e.ID)
}

// anchorVersions visits the versions in e.Anchor under the name of e, except for one.
func (w Walker) anchorVersions(ctx context.Context, e Entry, visited eggs.InodeID) error {
	versions, err := w.Client.AllVersions(ctx, e.Anchor, eggs.AnchorName)
	for _, v := range versions {
		if v.Target == visited || v.Attr == nil || !Keeps(e.Anchor, v) {
			continue
		}
		e.ID, e.Attr, e.Snapshot, e.Since = v.Target, v.Attr, v.To != 0, v.From
		if err := w.Visit(e); err != nil {
			return err
		}
	}
	return unlessGone(err)
}

// Unnamed visits the retained versions of all files whose hard links are all removed. No path leads to them once their
// directories have stopped retaining the links. Entry.Dir is the anchor, and Entry.Path only a description.
func (w Walker) Unnamed(ctx context.Context) error {
	return Anchors(ctx, w.Client, func(a *client.Attr) error {
		if !a.Removed {
			return nil
		}
		return w.anchorVersions(ctx, Entry{Dir: a.ID, Anchor: a.ID, Path: fmt.Sprint("deleted linked file ", a.ID)}, 0)
	})
}

// Anchors calls f with each anchor of the cluster.
func Anchors(ctx context.Context, c client.Operator, f func(*client.Attr) error) error {
	for shard := range uint32(eggs.Shards) {
		for list, end := (&wire.ListDirs{After: uint64(eggs.MakeAnchorID(0)), Limit: pageSize}), false; !end; {
			ans, err := c.Query(ctx, &wire.ShardQuery{Shard: shard, Query: &wire.ShardQuery_ListDirs{ListDirs: list}})
			if err != nil {
				return err
			}
			var ids []eggs.InodeID
			for _, id := range ans.GetListDirs().GetIds() {
				ids, list.After = append(ids, eggs.InodeID(id)), id
			}
			attrs, err := c.StatMany(ctx, ids)
			for i := 0; err == nil && i < len(attrs); i++ {
				if attrs[i].ID != 0 {
					err = f(&attrs[i])
				}
			}
			if err != nil {
				return err
			}
			end = ans.GetListDirs().GetEnd() || len(ids) == 0
		}
	}
	return nil
}

// Links returns all that an anchor knows of its links. It needs protocol 18.
func Links(ctx context.Context, c client.Operator, anchor eggs.InodeID) (*wire.Links, error) {
	all := &wire.Links{}
	for after := uint64(0); !all.End; {
		list := &wire.ListLinks{Anchor: uint64(anchor), After: after, Limit: pageSize}
		ans, err := c.Query(ctx, &wire.ShardQuery{
			Shard: uint32(anchor.Shard()), Query: &wire.ShardQuery_ListLinks{ListLinks: list},
		})
		if err != nil {
			return nil, err
		}
		got := ans.GetListLinks()
		for _, l := range got.GetLinks() {
			all.Links, after = append(all.Links, l), l.Stub
		}
		all.End = got.GetEnd() || len(got.GetLinks()) == 0
		all.Incomplete, all.Former = all.Incomplete || got.GetIncomplete(), got.GetFormer()
	}
	return all, nil
}

func unlessGone(err error) error {
	if eggs.KindOf(err) == eggs.NotExist {
		return nil
	}
	return err
}

// LinkDirs returns the directories in which an anchor knows that it has names, or has had some, each once.
func LinkDirs(ctx context.Context, c client.Operator, anchor eggs.InodeID) (dirs []eggs.InodeID, _ error) {
	links, err := Links(ctx, c, anchor)
	for _, l := range links.GetLinks() {
		dirs = append(dirs, eggs.InodeID(l.Dir))
	}
	for _, f := range links.GetFormer() {
		dirs = append(dirs, eggs.InodeID(f.Dir))
	}
	slices.Sort(dirs)
	return slices.DeleteFunc(slices.Compact(dirs), func(dir eggs.InodeID) bool { return dir == 0 }), err
}
