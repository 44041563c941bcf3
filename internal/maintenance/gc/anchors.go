package gc

import (
	"context"
	"maps"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/wire"
)

// A tree does not contain the anchors of its hard links. So the collection of a tree follows the links that it meets.

// noteRemovedLink keeps a link whose owning snapshot edge is about to be removed, for followRemovedLinks.
func (t *tree) noteRemovedLink(dir eggs.InodeID, e *wire.SnapshotEdge) {
	t.removedLinks[dir.Shard()] = append(t.removedLinks[dir.Shard()], &wire.EndedLink{Stub: e.Target, Anchor: e.Anchor})
	t.linkShards[eggs.InodeID(e.Target).Shard()] = true
}

// followRemovedLinks makes sure that the anchors no longer count the removed links, and collects them.
func (t *tree) followRemovedLinks(ctx context.Context) error {
	byShard, anchors := t.removedLinks, map[eggs.InodeID]bool{}
	t.removedLinks = map[eggs.ShardID][]*wire.EndedLink{}
	for _, shard := range slices.Sorted(maps.Keys(byShard)) {
		t.finishLinks(ctx, shard, byShard[shard])
		for _, l := range byShard[shard] {
			anchors[eggs.InodeID(l.Anchor)] = true
		}
	}
	for _, anchor := range slices.Sorted(maps.Keys(anchors)) {
		if err := t.followLink(ctx, anchor, 0); err != nil {
			return err
		}
	}
	return nil
}

// followLink collects the anchor of a link. stub is 0 if the link is removed.
func (t *tree) followLink(ctx context.Context, anchor, stub eggs.InodeID) (err error) {
	goes := true
	if p := t.g.only; p != nil && p.dir == 0 {
		return nil // allAnchors takes it
	} else if p != nil {
		goes, err = p.hasAllNames(ctx, anchor, stub)
	}
	if err == nil && goes {
		err = t.visit(ctx, anchor, true)
	}
	if refused(err) {
		return nil // another collector was faster
	}
	return err
}

// destroyUnshared destroys the versions that only the removed links kept. A frozen stub shares the spans of a version,
// which becomes transient with the last such stub. Its id is not known, so this takes all that is due in those shards.
func (t *tree) destroyUnshared(ctx context.Context) error {
	var due dueFiles
	for shard, has := range t.linkShards {
		if !has {
			continue
		}
		if _, err := t.g.transients(ctx, eggs.ShardID(shard), &due, t.destroyed); err != nil {
			return err
		}
	}
	return t.g.destroyAll(ctx, due.take(1), t.destroyed)
}

// allAnchors collects the anchors of all shards, including those to which no name leads any more.
func (t *tree) allAnchors(ctx context.Context) error {
	for shard := range eggs.Shards {
		first, err := t.g.listTransient(ctx, eggs.ShardID(shard), 0)
		if err == nil {
			err = t.endedLinks(ctx, eggs.ShardID(shard), first.GetEndedLinks())
		}
		if err != nil {
			return err
		}
	}
	return treewalk.Anchors(ctx, t.g.c, func(anchor *client.Attr) error {
		if err := t.visit(ctx, anchor.ID, true); !refused(err) {
			return err
		}
		return nil
	})
}

// maxPurgedLinks bounds the links that a Purge remembers: about 100 bytes each.
const maxPurgedLinks = 10 * maxTracked

// hasAllNames notes a link, and reports whether its anchor has old versions and no names but those noted. The versions
// are the history of every name, so a name elsewhere keeps them, also one that is removed and retained.
func (p *Purge) hasAllNames(ctx context.Context, anchor, stub eggs.InodeID) (bool, error) {
	ans, err := p.c.Query(ctx, &wire.ShardQuery{
		Shard: uint32(anchor.Shard()),
		Query: &wire.ShardQuery_ListSnapshots{ListSnapshots: &wire.ListSnapshots{
			Dir: uint64(anchor), Name: eggs.AnchorName, Before: 1<<63 - 1, Limit: 2,
		}},
	})
	if err != nil {
		return false, err
	}
	names, got := 0, ans.GetListSnapshots()
	if !got.GetDir().GetRemoved() {
		if len(got.GetEdges()) < 2 {
			return false, nil
		}
		current, err := p.c.Stat(ctx, eggs.InodeID(got.Edges[1].Target))
		if err != nil {
			return false, err
		}
		names = int(current.Links)
	}
	if stub != 0 && p.links[anchor] == nil {
		p.links[anchor] = map[eggs.InodeID]bool{}
	}
	found := p.links[anchor]
	if stub != 0 && !found[stub] && p.noted < maxPurgedLinks {
		found[stub] = true
		p.noted++
	}
	if len(found) < names || got.GetRemovedLinks() > 0 {
		return false, nil
	}
	p.noted -= len(found)
	delete(p.links, anchor)
	return true, nil
}
