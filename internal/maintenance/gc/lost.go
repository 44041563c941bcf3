package gc

import (
	"context"
	"math"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// LostVersion is an old version whose content is lost.
type LostVersion struct {
	Dir  eggs.InodeID // which may be removed, or an anchor
	Name string
	Time eggs.Time // when the version got the name
	Size int64
}

// Discard says which old versions DiscardLost removes.
type Discard struct {
	IsLost    func(context.Context, *client.Attr) (bool, error)
	Discarded func(LostVersion) // is called for each version that is gone
}

// DiscardLost collects the old versions of all directories whose content is lost, whatever the policies keep. It leaves
// the other versions of their names. Kind Permission if named snapshots or object locks keep some.
func (g *Collector) DiscardLost(ctx context.Context, d Discard) (Report, error) {
	const op = "gc.DiscardLost"
	g = NewCollector(g.cfg)
	g.discards = true
	var files tally
	r, err := g.collectTree(ctx, &files, func(t *tree) error {
		p := &lostPass{tree: t, Discard: d, dropped: map[eggs.InodeID]LostVersion{}}
		t.files = p.noteNameless
		return p.run(ctx)
	})
	r.Add(files.report())
	if err != nil {
		return r, &eggs.Error{Op: op, Err: err}
	}
	return r, r.err(op)
}

// lostPass is one call of DiscardLost.
type lostPass struct {
	*tree
	Discard
	dropped map[eggs.InodeID]LostVersion // by file: the edges whose removal its shard has not confirmed yet
}

// run reads all directories that have old versions: the due ones, and the postponed ones.
func (p *lostPass) run(ctx context.Context) error {
	for shard := range eggs.Shards {
		for _, leftBefore := range []int64{0, math.MaxInt64} {
			list := &wire.ListDirs{Limit: page, Due: true, LeftBefore: leftBefore}
			err := p.eachListed(ctx, eggs.ShardID(shard), list, func(dir eggs.InodeID, empty *wire.Attr) error {
				if empty != nil {
					return nil
				}
				return p.readDir(ctx, dir)
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *lostPass) readDir(ctx context.Context, dir eggs.InodeID) (err error) {
	h := &history{sweep: p.sweep, dir: dir, outOfOrder: true}
	if h.now, err = p.now(ctx, dir.Shard()); err != nil {
		return err
	}
	return h.eachPage(ctx, func(got *wire.SnapshotEdges) error {
		if got.GetDir().GetRemoved() {
			h.removed = got.Dir.Ctime
		}
		var ofShortNames []*wire.SnapshotEdge
		for edges := range byName(got.GetEdges()) {
			if len(edges) < longName {
				ofShortNames = append(ofShortNames, edges...)
				continue
			}
			err := h.readLongName(ctx, edges[0], func(edges []*wire.SnapshotEdge, _ bool) error {
				return p.discard(ctx, h, edges[:len(edges)-1]) // the last is current, a marker, or on the next page
			})
			if err != nil {
				return err
			}
		}
		return p.discard(ctx, h, ofShortNames)
	})
}

// discard removes the lost old versions among some edges of a directory.
func (p *lostPass) discard(ctx context.Context, h *history, edges []*wire.SnapshotEdge) error {
	defer clear(p.dropped)
	edges = slices.DeleteFunc(slices.Clone(edges), func(e *wire.SnapshotEdge) bool { return !isOldVersion(e) })
	ids := make([]eggs.InodeID, len(edges))
	for i, e := range edges {
		ids[i] = eggs.InodeID(e.Target)
	}
	attrs, err := p.g.c.StatMany(ctx, ids)
	if err != nil {
		return err
	}
	for i, e := range edges {
		if attrs[i].ID == 0 { // another collector was faster
			continue
		}
		if err := p.dropIfLost(ctx, h, e, &attrs[i]); err != nil && eggs.KindOf(err) != eggs.NotExist {
			return err
		}
	}
	return h.send(ctx)
}

func (p *lostPass) dropIfLost(ctx context.Context, h *history, e *wire.SnapshotEdge, file *client.Attr) error {
	if lost, err := p.IsLost(ctx, file); !lost {
		return err
	}
	retained, clearance, err := h.retained(ctx, e)
	if err != nil || h.locked(e) || retained {
		return err
	}
	p.dropped[eggs.InodeID(e.Target)] = LostVersion{h.dir, e.Name, eggs.Time(e.Time), file.Size}
	_, err = h.drop(ctx, e, clearance)
	return err
}

// noteNameless reports the versions whose edges are gone, and has their files destroyed.
func (p *lostPass) noteNameless(ctx context.Context, ids []eggs.InodeID, links []removedLink) error {
	for _, id := range ids {
		if v, ok := p.dropped[id]; ok {
			p.Discarded(v)
		}
	}
	return p.addNameless(ctx, ids, links)
}
