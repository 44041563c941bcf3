package gc

import (
	"context"
	"maps"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

// A tree does not contain the anchors of its hard links. So the collection of a tree follows the links that it meets.

// removedLink is a link whose owning snapshot edge is removed.
type removedLink struct {
	shard eggs.ShardID // of its directory
	ended *wire.EndedLink
}

// followRemovedLinks makes sure that the anchors no longer count the removed links, and collects them.
func (t *tree) followRemovedLinks(ctx context.Context, links []removedLink) error {
	byShard, anchors := map[eggs.ShardID][]*wire.EndedLink{}, map[eggs.InodeID]bool{}
	for _, l := range links {
		byShard[l.shard] = append(byShard[l.shard], l.ended)
		anchors[eggs.InodeID(l.ended.Anchor)] = true
	}
	for _, shard := range slices.Sorted(maps.Keys(byShard)) {
		t.finishLinks(ctx, shard, byShard[shard])
	}
	for _, anchor := range slices.Sorted(maps.Keys(anchors)) {
		if err := t.followLink(ctx, anchor, 0); err != nil {
			return err
		}
	}
	return nil
}

// followLink collects the anchor of a link, or notes it for purgeAnchors. stub is 0 if the link is removed.
func (t *tree) followLink(ctx context.Context, anchor, stub eggs.InodeID) (err error) {
	switch p := t.g.only; {
	case p == nil:
		err = t.visit(ctx, anchor, true)
	case p.dir != 0: // otherwise allAnchors takes it
		t.foundMu.Lock()
		defer t.foundMu.Unlock()
		p.links.Add(spill.Record{uint64(anchor), uint64(stub), p.pass})
		t.hasLinks = true
	}
	if refused(err) {
		return nil // another collector was faster
	}
	return err
}

// purgeAnchors collects those anchors of this pass of which the purge has met all names.
func (t *tree) purgeAnchors(ctx context.Context) error {
	p := t.g.only
	links, pass := p.links, p.pass
	defer links.Close()
	p.links, p.pass = p.temp.Sorter(), pass+1
	for r := links.Sorted(); r.Valid; {
		anchor, met := r.Record[0], false
		var stubs []uint64
		for ; r.At(anchor); r.Next() {
			if met = met || r.Record[2] == pass; r.Record[1] != 0 {
				stubs = append(stubs, r.Record[1])
			}
		}
		if stubs = slices.Compact(stubs); met {
			done, err := t.purgeAnchor(ctx, eggs.InodeID(anchor), uint64(len(stubs)))
			if err != nil && !refused(err) {
				return err
			} else if done {
				continue
			}
		}
		for _, stub := range stubs {
			p.links.Add(spill.Record{anchor, stub, pass})
		}
	}
	return p.temp.Err()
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

// purgeAnchor collects the old versions of an anchor that has no more names than were found. The versions
// are the history of every name, so a name elsewhere keeps them, also one that is removed and retained.
func (t *tree) purgeAnchor(ctx context.Context, anchor eggs.InodeID, found uint64) (done bool, _ error) {
	ans, err := t.g.c.Query(ctx, &wire.ShardQuery{
		Shard: uint32(anchor.Shard()),
		Query: &wire.ShardQuery_ListSnapshots{ListSnapshots: &wire.ListSnapshots{
			Dir: uint64(anchor), Name: eggs.AnchorName, Before: 1<<63 - 1, Limit: 2,
		}},
	})
	if err != nil {
		return false, err
	}
	names, got := uint64(0), ans.GetListSnapshots()
	if !got.GetDir().GetRemoved() {
		if len(got.GetEdges()) < 2 {
			return true, nil
		}
		current, err := t.g.c.Stat(ctx, eggs.InodeID(got.Edges[1].Target))
		if err != nil {
			return false, err
		}
		names = current.Links
	}
	if found < names || got.GetRemovedLinks() > 0 {
		return false, nil
	}
	return true, t.visit(ctx, anchor, true)
}
