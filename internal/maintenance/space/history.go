package space

import (
	"context"
	"slices"
	"sync/atomic"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/wire"
)

// history counts the snapshot edges of one directory.
type history struct {
	*count
	dir      eggs.InodeID
	path     string
	isTarget bool        // only one name is counted, and path is that of the name
	keeps    atomic.Bool // a purge would leave one of the edges
}

// addAll counts all names except for targets. It returns the directory, with its presences if it is removed.
func (h *history) addAll(ctx context.Context) (*wire.Attr, error) {
	return edgesIn(ctx, h.Client, h.dir, h.targets, h.add)
}

// add counts a page of edges, and the directories that were removed under them.
func (h *history) add(ctx context.Context, page *wire.SnapshotEdges) error {
	page.Edges = slices.DeleteFunc(page.Edges, (*wire.SnapshotEdge).GetCurrent)
	return h.workers.Run(ctx, func(ctx context.Context, g *treewalk.Group) error {
		return h.versions(ctx, page, func(e *wire.SnapshotEdge, a *client.Attr, retained bool) error {
			if retained {
				h.keeps.Store(true)
			}
			switch {
			case a == nil:
			case a.ID.IsDir():
				return g.Go(func() error { return unlessGone(h.addRemoved(ctx, e)) })
			default:
				return h.addFile(ctx, e, a, retained)
			}
			return nil
		})
	})
}

func (h *history) addFile(ctx context.Context, e *wire.SnapshotEdge, a *client.Attr, retained bool) error {
	l := link{anchor: eggs.InodeID(e.Anchor), kind: deletedLink}
	if retained {
		l.kind = retainedLink
	} else if l.anchor == 0 && a.Frozen.Source != 0 {
		source, err := h.Client.Stat(ctx, a.Frozen.Source)
		if unlessGone(err) != nil {
			return err
		}
		l = link{anchor: source.Anchor, kind: restoredLink}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	r := h.rows.at(h.path, h.Depth)
	r.addUpwards(pastFile(a, retained))
	if l.anchor != 0 {
		l.row = r.index
		h.links.Add(l.record())
	}
	return nil
}

func pastFile(a *client.Attr, retained bool) Sums {
	if retained {
		return Sums{Retained: Tally{1, a.Size}}
	}
	return Sums{Deleted: Tally{1, a.Size}}
}

// addRemoved counts a removed directory, and what it keeps.
func (h *history) addRemoved(ctx context.Context, e *wire.SnapshotEdge) error {
	below := &history{count: h.count, dir: eggs.InodeID(e.Target), path: h.path}
	if !h.isTarget {
		below.path += "/" + e.Name
	}
	dir, err := below.addAll(ctx)
	if err != nil {
		return err
	}
	if !below.keeps.Load() && len(dir.GetPresences()) > 0 {
		checker, err := h.checker()
		if err != nil {
			return err
		}
		v, err := checker.CheckDirectory(ctx, dir)
		if err != nil {
			return err
		}
		below.keeps.Store(v.Stays())
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if below.keeps.Load() {
		h.keeps.Store(true)
		h.report.RetainedDirs++
	} else {
		h.report.DeletedDirs++
	}
	return nil
}

// versions calls visit with each edge of a page that is no deletion marker. a is nil unless the edge keeps its inode.
func (n *count) versions(
	ctx context.Context, page *wire.SnapshotEdges,
	visit func(e *wire.SnapshotEdge, a *client.Attr, retained bool) error,
) error {
	edges := slices.DeleteFunc(page.Edges, func(e *wire.SnapshotEdge) bool { return e.Target == 0 })
	n.examined.Add(int64(len(edges)))
	ids := make([]eggs.InodeID, len(edges))
	for i, e := range edges {
		ids[i] = eggs.InodeID(e.Target)
	}
	attrs, err := n.Client.StatMany(ctx, ids)
	if err != nil {
		return err
	}
	for i, e := range edges {
		a := &attrs[i]
		v := client.Version{Target: ids[i], From: eggs.Time(e.Time), To: eggs.Time(page.Now), Owned: e.Owned, Attr: a}
		if a.ID == 0 || a.Transient || !treewalk.Keeps(eggs.InodeID(page.Dir.GetId()), v) {
			a = nil
		}
		retained, err := n.isRetained(ctx, e, eggs.Time(page.Now))
		if err == nil {
			err = visit(e, a, retained)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// isRetained reports whether an object lock or a named snapshot keeps an edge.
func (n *count) isRetained(ctx context.Context, e *wire.SnapshotEdge, now eggs.Time) (bool, error) {
	if locked := e.ObjectLock.AsObjectLock().Protects(now); locked || len(e.Presences) == 0 {
		return locked, nil
	}
	checker, err := n.checker()
	if err != nil {
		return false, err
	}
	v, err := checker.Check(ctx, e.Presences)
	return v.Stays(), err
}
