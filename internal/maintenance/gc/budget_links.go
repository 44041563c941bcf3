package gc

import (
	"context"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/wire"
)

// A version of a linked file counts once, on its anchor or on its last name. But the anchor and each removed link hold
// its blocks, so a budget has to erase them together.

// isFreeLink reports whether an edge is a removed link that counts nothing.
func isFreeLink(e *wire.SnapshotEdge) bool { return e.Anchor != 0 && e.Retained == 0 }

// withoutFreeLinks removes the free links, which go with their content, and in no order of their own.
func withoutFreeLinks(versions []erasable) []erasable {
	return slices.DeleteFunc(versions, func(v erasable) bool { return isFreeLink(v.edge) })
}

// eraseAnchor precedes the erase of an edge. If that was a file's last name, it erases the file's versions, to which
// nothing would lead afterwards.
func (p *budgetPass) eraseAnchor(ctx context.Context, d *budgetDir, e *wire.SnapshotEdge) error {
	anchor := eggs.InodeID(e.Anchor)
	if anchor == 0 || isFreeLink(e) || p.anchors[anchor] {
		return nil
	}
	p.anchors[anchor] = true
	return p.walk(ctx, append(slices.Clip(d.path), anchor))
}

// eraseFreeLinks erases the free links that ended until a time, and whose content the pass has erased.
func (p *budgetPass) eraseFreeLinks(ctx context.Context, d *budgetDir, versions []erasable, until eggs.Time) error {
	var chosen []erasable
	for _, v := range versions {
		anchor := &history{sweep: p.sweep, dir: eggs.InodeID(v.edge.Anchor)}
		if _, hasLost := p.anchors[anchor.dir]; !hasLost || !isFreeLink(v.edge) || v.ended > until {
			continue
		}
		then := int64(v.ended) - 1
		edges, _, err := anchor.edgesSince(ctx, eggs.AnchorName, then)
		if err != nil && eggs.KindOf(err) != eggs.NotExist {
			return err
		}
		if len(edges) == 0 || edges[0].Time > then || edges[0].Target == 0 || isErased(edges[0]) {
			chosen = append(chosen, v)
		}
	}
	return p.erase(ctx, d, chosen)
}

// hasLinkOutside reports whether a directory outside the tree may retain the versions of an anchor.
func (p *budgetPass) hasLinkOutside(ctx context.Context, anchor eggs.InodeID) (bool, error) {
	links, err := treewalk.Links(ctx, p.g.c, anchor)
	if err != nil || links.Incomplete {
		return true, err
	}
	var dirs []eggs.InodeID
	for _, l := range links.Links {
		dirs = append(dirs, eggs.InodeID(l.Dir))
	}
	for _, f := range links.Former {
		dirs = append(dirs, eggs.InodeID(f.Dir))
	}
	for range maxDepth { // all rise one level at a time
		slices.Sort(dirs)
		dirs = slices.DeleteFunc(slices.Compact(dirs), func(id eggs.InodeID) bool { return id == p.root || id == 0 })
		if len(dirs) == 0 {
			return false, nil
		}
		attrs, err := p.g.c.StatMany(ctx, dirs)
		if err != nil {
			return true, err
		}
		for i := range attrs { // one that has been collected retains nothing, and has no parent
			if attrs[i].ID == eggs.Root || attrs[i].IsVolume() {
				return true, nil
			}
			dirs[i] = parentOf(&attrs[i])
		}
	}
	return true, nil
}
