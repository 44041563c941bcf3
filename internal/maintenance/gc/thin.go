package gc

import (
	"context"
	"slices"
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/model/retention"
	"eggsfs/wire"
)

// longName is the number of edges from which a name is thinned by separate queries. What lists the names of a directory
// has the oldest edges of such a name only.
const longName = page

// thinned remembers up to which minute long names have been thinned out, so that their later visits cost what is new.
type thinned struct {
	mu sync.Mutex
	to map[nameOf]thinnedTo
}

type thinnedTo struct {
	minute  eggs.Time
	backups []*wire.BackupTime // whose versions were spared
}

type nameOf struct {
	dir  eggs.InodeID
	name string
}

// get returns the minute at which to go on, given the present backups.
func (t *thinned) get(n nameOf, backups []*wire.BackupTime) eggs.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	minute := t.to[n].minute
	for _, old := range t.to[n].backups {
		if !slices.ContainsFunc(backups, func(b *wire.BackupTime) bool { return b.First == old.First }) {
			minute = min(minute, eggs.Time(old.First-old.First%int64(eggs.ThinTo)))
		}
	}
	return minute
}

func (t *thinned) set(n nameOf, to thinnedTo) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.to == nil || len(t.to) >= maxTracked {
		t.to = make(map[nameOf]thinnedTo)
	}
	t.to[n] = to
}

// thinning goes through the edges of one name, from the oldest.
type thinning struct {
	*history
	replacedBy eggs.Time // versions that were replaced later are not due

	afterThin bool      // the last edge was thin
	to        eggs.Time // there is nothing left to do before this minute
	done      bool      // none of the later edges is due
	left      bool      // a named snapshot has kept one that is due
}

// thin removes thin versions of a name, see the package's comment, and returns the edges that stay.
func (h *history) thin(ctx context.Context, edges []*wire.SnapshotEdge) ([]*wire.SnapshotEdge, error) {
	t := &thinning{history: h, replacedBy: h.now - eggs.Time(eggs.ThinAfter)}
	switch {
	case h.g.only != nil || len(edges) == 0 || edges[0].Current:
		return edges, nil
	case len(edges) >= longName:
		return edges, t.long(ctx, nameOf{h.dir, edges[0].Name}, eggs.Time(edges[0].Time))
	case !slices.ContainsFunc(edges, func(e *wire.SnapshotEdge) bool { return e.Thin }):
		return edges, nil
	}
	return t.remove(ctx, edges)
}

// long thins out a name whose oldest edge is of that time, page by page.
func (t *thinning) long(ctx context.Context, name nameOf, oldest eggs.Time) error {
	backups, err := t.backups(ctx, t.dir.Shard())
	if err != nil {
		return err
	}
	before := t.unsure
	t.unsure = false
	since := max(oldest, t.g.thinned.get(name, backups))
	if spared := backupIn(backups, oldest, since); spared != nil {
		t.awaitBackup(spared)
	}
	for end := false; !end && !t.done; {
		edges, last, err := t.edgesSince(ctx, name.name, int64(since))
		if err != nil {
			return err
		}
		if _, err := t.remove(ctx, edges); err != nil {
			return err
		}
		if end = last; !end {
			since = eggs.Time(edges[len(edges)-1].Time) // when that one ended is not known yet
		}
	}
	if err := t.send(ctx); err != nil {
		return err
	}
	if !t.unsure && !t.left { // all that was to go is gone
		t.g.thinned.set(name, thinnedTo{t.to, backups})
	}
	t.unsure = t.unsure || before
	return nil
}

// thinnedOut returns which of successive edges go once they are due. It reads the attributes of those that are due,
// and of their successors up to one that stays.
func (t *thinning) thinnedOut(ctx context.Context, edges []*wire.SnapshotEdge) ([]bool, error) {
	out := retention.ThinnedOut(edges, t.afterThin)
	var ids []eggs.InodeID
	afterDue, end := false, 0
	for i, e := range edges {
		due := out[i] && eggs.Time(edges[i+1].Time) <= t.replacedBy
		if due || afterDue {
			end = i + 1
			if e.Target != 0 {
				ids = append(ids, eggs.InodeID(e.Target))
			}
		}
		afterDue = due || afterDue && out[i]
	}
	if len(ids) == 0 {
		return out, nil
	}
	attrs, err := t.g.c.StatMany(ctx, ids)
	if err != nil {
		return nil, err
	}
	contents := make(map[eggs.InodeID]retention.Content, len(ids))
	for i := range attrs {
		if a := &attrs[i]; !a.Transient { // otherwise another collector was faster
			contents[ids[i]] = retention.Content{Size: a.Size, Complete: a.Versioning.Partial.Complete}
		}
	}
	retention.SpareContent(edges[:end], out[:end], func(id eggs.InodeID) retention.Content { return contents[id] })
	return out, nil
}

// remove removes thin versions among successive edges. It leaves the last one, as it does not know when that ended.
func (t *thinning) remove(ctx context.Context, edges []*wire.SnapshotEdge) (stay []*wire.SnapshotEdge, err error) {
	t.thins = true
	defer func() { t.thins = false }()
	out, err := t.thinnedOut(ctx, edges)
	if err != nil {
		return nil, err
	}
	for i, e := range edges {
		if i == len(edges)-1 {
			return append(stay, e), nil
		}
		ended := eggs.Time(edges[i+1].Time)
		t.to = ended - ended%eggs.Time(eggs.ThinTo)
		t.afterThin = e.Thin
		if !out[i] || t.anchor.policyEndsIn(eggs.Time(e.Time), ended) {
			stay = append(stay, e)
			continue
		}
		if ended > t.replacedBy {
			t.mayGoAt(ended + eggs.Time(eggs.ThinAfter))
			t.done = true
			return append(stay, edges[i:]...), nil
		}
		backups, err := t.backups(ctx, t.dir.Shard())
		if err != nil {
			return nil, err
		}
		if spared := backupIn(backups, eggs.Time(e.Time), ended); spared != nil {
			t.awaitBackup(spared)
			stay = append(stay, e)
			continue
		}
		retained, clearance, err := t.retained(ctx, e)
		if err != nil {
			return nil, err
		}
		if retained {
			t.left = true
			stay = append(stay, e)
			continue
		}
		gone, err := t.drop(ctx, e, clearance)
		if err != nil {
			return nil, err
		}
		if !gone {
			t.unsure = true
			stay = append(stay, e)
		}
	}
	return stay, nil
}
