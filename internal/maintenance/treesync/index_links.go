package treesync

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

// locate has all directories listed in which the anchors of x.found had names at the newer snapshot. A name that only
// the older one has is in a changed directory. The anchors' places are only hints: the count of names proves them
// complete. A name that has left its place since the snapshot is in a directory that has changed since.
func (x *changeIndex) locate(ctx context.Context) error {
	maps.Copy(x.located, x.found)
	anchors, err := x.mayBeInTree(ctx, slices.Sorted(maps.Keys(x.found)))
	clear(x.found)
	if err = cmp.Or(err, x.spend(ctx, len(anchors)*linkCost)); err != nil {
		return err
	}
	hints := x.temp.Sorter()
	defer hints.Close()
	for _, id := range anchors {
		dirs, err := treewalk.LinkDirs(ctx, x.interval.Client(), id)
		if err != nil {
			return err
		}
		for _, dir := range dirs {
			hints.Add(spill.Record{uint64(dir)})
		}
	}
	if err := x.findNames(ctx, anchors, hints); err != linksChanged {
		return err
	}
	err = x.interval.LaterChanges(ctx, x.volume, func(page *wire.InodeChanges) error {
		for _, dir := range page.Dirs {
			hints.Add(spill.Record{dir})
		}
		return x.spend(ctx, costOf(page))
	})
	if err != nil {
		return err
	}
	return x.findNames(ctx, anchors, hints)
}

// findNames adds the directories among hints that have names of the anchors. It fails with linksChanged unless those
// are all of their names.
func (x *changeIndex) findNames(ctx context.Context, anchors []eggs.InodeID, hints *spill.Sorter) error {
	met, names, dirs := map[eggs.InodeID]uint64{}, map[eggs.InodeID]uint64{}, x.temp.Sorter()
	defer dirs.Close()
	for hint := range hints.Distinct(1) {
		for page, err := range client.EntryPages(ctx, x.newer.View, eggs.InodeID(hint[0][0]), pageEntries, true) {
			if errors.Is(err, eggs.NotExist) {
				break
			}
			if err = cmp.Or(err, x.spend(ctx, len(page))); err != nil {
				return err
			}
			for _, e := range page {
				if anchor := anchorOf(e.Attr); x.located[anchor] {
					met[anchor]++
					names[anchor] = namesOf(e.Attr)
					dirs.Add(hint[0])
				}
			}
		}
	}
	if slices.ContainsFunc(anchors, func(id eggs.InodeID) bool { return met[id] == 0 || met[id] != names[id] }) {
		return linksChanged
	}
	return x.addAncestors(ctx, dirs)
}

// anchorOf returns the anchor of a file of a snapshot, or 0.
func anchorOf(a *client.Attr) eggs.InodeID {
	if a == nil {
		return 0
	}
	return a.HiddenAnchor
}
