package salvage

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/spill"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// Groups is the state of a cluster that no node serves.
type Groups interface {
	View(eggs.GroupID) statestore.View
	Edit(eggs.GroupID, func(statestore.Tx))
}

// ReconcileLinks makes the hard links of all shards agree (invariant 56). They may not if the shards are of different
// moments, even in a backup: the removal of a link changes two shards without a transaction. The names decide:
//
//   - A current link is counted. If its stub is frozen already, it becomes an independent file.
//   - A stub without a current link is dropped, unless it is settled and a shard lists it as ended.
//   - A name that still owns the file of an anchor becomes its first link. If it is deleted, the link is refused.
//
// All links are then reported to their anchors again (invariant 66), since a report changes two shards, too.
//
// Its memory grows with the links that disagree. It sorts the others in temp.
func ReconcileLinks(ctx context.Context, groups Groups, temp *spill.Dir) error {
	r := &reconciler{ctx: ctx, groups: groups, temp: temp, names: map[uint64][]*wire.SurveyName{}}
	if err := r.reconcileCounts(); err != nil || !HasLinks(groups) {
		return err
	}
	for shard := range eggs.Shards {
		var err error
		groups.Edit(eggs.GroupID(shard), func(tx statestore.Tx) {
			err = raftshard.RescanLinks(tx, eggs.ShardID(shard))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *reconciler) reconcileCounts() error {
	if err := r.compare(); err != nil || len(r.named)+len(r.unnamed) == 0 {
		return err
	}
	if err := r.findNames(); err != nil {
		return err
	}
	r.completeFirstLinks()
	// Counting comes first, so that no anchor loses its last stub in between.
	err := r.edit(byStub(r.named), func(e raftshard.LinkEditor, l *link) error {
		l.counted = !l.ended && e.Count(l.stub, l.anchor)
		return nil
	})
	if err == nil {
		err = r.retarget()
	}
	if err != nil {
		return err
	}
	return r.edit(byStub(r.unnamed), func(e raftshard.LinkEditor, l *link) error {
		if len(r.names[l.first]) > 0 && e.RefuseFirst(l.stub, l.anchor) {
			return nil
		}
		return e.Drop(l.stub, l.anchor, len(r.names[l.stub]) > 0)
	})
}

// HasLinks reports whether any shard has an anchor. It takes one read of each.
func HasLinks(groups Groups) (has bool) {
	for shard := 0; shard < eggs.Shards && !has; shard++ {
		view := groups.View(eggs.GroupID(shard))
		has = raftshard.HasAnchors(view)
		view.Close()
	}
	return has
}

// link is a stub about which the shards disagree.
type link struct {
	stub, anchor uint64
	ended        bool
	first        uint64           // the anchor's first version, for an unnamed stub
	name         *wire.SurveyName // its current name, or the one that it gets
	counted      bool
}

type reconciler struct {
	ctx    context.Context
	groups Groups
	temp   *spill.Dir

	named, unnamed []*link                       // with and without a current link
	names          map[uint64][]*wire.SurveyName // the edges that own those stubs, and the first versions
}

func (r *reconciler) survey(q *wire.SurveyGroup, f func(*wire.Survey)) error {
	for q.Group = 0; q.Group < eggs.Shards; q.Group++ {
		view := r.groups.View(eggs.GroupID(q.Group))
		err := raftshard.SurveyWith(r.ctx, view, q, r.temp, func(s *wire.Survey) error {
			f(s)
			return nil
		})
		if view.Close(); err != nil {
			return err
		}
	}
	return nil
}

// compare finds the stubs about which the shards disagree.
func (r *reconciler) compare() error {
	facts := r.temp.Sorter()
	defer facts.Close()
	err := r.survey(&wire.SurveyGroup{Parts: raftshard.SurveyTree}, func(s *wire.Survey) {
		for _, l := range s.HardLinks {
			facts.Add(spill.Record{l.Stub, uint64(l.Kind), l.Anchor})
		}
	})
	for all := facts.Sorted(); err == nil && all.Valid; {
		stub := all.Record[0]
		var anchor [wire.SurveyLink_EDGE + 1]uint64 // by the kind of the record that names it
		for ; all.At(stub); all.Next() {
			anchor[all.Record[1]] = all.Record[2]
		}
		l := &link{stub: stub, anchor: anchor[wire.SurveyLink_EDGE], ended: anchor[wire.SurveyLink_ENDED] != 0}
		if l.anchor == 0 && !l.ended || l.ended && anchor[wire.SurveyLink_PENDING_STUB] != 0 {
			r.unnamed = append(r.unnamed, &link{stub: stub, anchor: slices.Max(anchor[:])})
		}
		if l.anchor != 0 && (l.ended || l.anchor != anchor[wire.SurveyLink_STUB]) {
			r.named = append(r.named, l)
		}
	}
	return cmp.Or(err, r.temp.Err())
}

func (r *reconciler) findNames() error {
	q := &wire.SurveyGroup{}
	for _, l := range r.unnamed {
		view := r.groups.View(eggs.InodeID(l.anchor).Shard().Group())
		l.first = raftshard.FirstVersion(view, l.anchor)
		view.Close()
	}
	for _, l := range slices.Concat(r.named, r.unnamed) {
		q.Find = append(q.Find, l.stub, l.first)
	}
	err := r.survey(q, func(s *wire.Survey) {
		for _, n := range s.Names {
			if !eggs.InodeID(n.Dir).IsAnchor() {
				r.names[n.Target] = append(r.names[n.Target], n)
			}
		}
	})
	for _, l := range r.named {
		l.name = r.currentName(l.stub)
	}
	return err
}

func (r *reconciler) currentName(id uint64) *wire.SurveyName {
	if i := slices.IndexFunc(r.names[id], func(n *wire.SurveyName) bool { return !n.Past }); i >= 0 {
		return r.names[id][i]
	}
	return nil
}

// completeFirstLinks gives a stub the name that still owns its anchor's file. If the stub were dropped, the collector
// would destroy that file with the anchor.
func (r *reconciler) completeFirstLinks() {
	r.unnamed = slices.DeleteFunc(r.unnamed, func(l *link) bool {
		if l.name = r.currentName(l.first); l.name == nil || len(r.names[l.stub]) > 0 {
			return false
		}
		delete(r.names, l.first)
		r.named = append(r.named, l)
		return true
	})
}

// retarget makes each name a link if its stub is counted, and an ordinary name otherwise.
func (r *reconciler) retarget() error {
	byDir := map[eggs.ShardID][]*link{}
	for _, l := range r.named {
		shard := eggs.InodeID(l.name.Dir).Shard()
		byDir[shard] = append(byDir[shard], l)
	}
	return r.edit(byDir, func(e raftshard.LinkEditor, l *link) error {
		if l.counted {
			return e.Retarget(l.name.Dir, l.name.Name, l.stub, l.anchor)
		}
		return e.Retarget(l.name.Dir, l.name.Name, l.name.Target, 0)
	})
}

func byStub(links []*link) map[eggs.ShardID][]*link {
	all := map[eggs.ShardID][]*link{}
	for _, l := range links {
		shard := eggs.InodeID(l.stub).Shard()
		all[shard] = append(all[shard], l)
	}
	return all
}

// edit calls f for each link with an editor of the shard under which it is listed.
func (r *reconciler) edit(links map[eggs.ShardID][]*link, f func(raftshard.LinkEditor, *link) error) (err error) {
	for _, shard := range slices.Sorted(maps.Keys(links)) {
		r.groups.Edit(shard.Group(), func(tx statestore.Tx) {
			err = raftshard.EditLinks(tx, shard, func(e raftshard.LinkEditor) error {
				for _, l := range links[shard] {
					if err := f(e, l); err != nil {
						return fmt.Errorf("hard link %v: %w", eggs.InodeID(l.stub), err)
					}
				}
				return nil
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}
