package gc

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/internal/gate"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/internal/model/retention"
	"eggsfs/wire"
)

// sweep is one collection of many directories, or a descent within one.
type sweep struct {
	*collection
	names    *names
	removals shardBatches[*wire.RemoveDirectory] // to be sent: removed directories that keep nothing
}

// collection is what a sweep shares with its descents.
type collection struct {
	g     *Collector
	tally *tally
	takes func(eggs.ShardID) bool
	// files gets the files that have lost their last name, and the hard links whose owning edges went with them.
	// nil: the rounds of their shards find them.
	files     func(ctx context.Context, ids []eggs.InodeID, links []removedLink) error
	workers   *treewalk.Workers                 // nil: directories are visited one at a time in each shard
	snapshots atomic.Pointer[retention.Checker] // see checker
	times     [eggs.Shards]groupTime

	mu          sync.Mutex
	unavailable [eggs.Shards]error // why a shard did not answer a request about hard links
	overBudget  []*wire.Attr       // see noteBudgets

	backupTimes [eggs.Shards]atomic.Pointer[[]*wire.BackupTime] // see backups

	postponed shardBatches[*wire.Verb] // to be sent: until when directories need no visit
}

// groupTime is the time of a group in a collection. Versions that ended later are not looked at.
type groupTime struct {
	mu  gate.Mutex // held during the request, so that concurrent visits send only one
	now eggs.Time
}

func newSweep(g *Collector, t *tally, takes func(eggs.ShardID) bool) *sweep {
	c := &collection{g: g, tally: t, takes: takes}
	return &sweep{collection: c, names: newNames()}
}

// directories collects the directories of a shard that are due, or selected by early.
func (s *sweep) directories(ctx context.Context, shard eggs.ShardID, early revisits) error {
	before := int64(s.g.cfg.Clock())
	if early.all {
		before = math.MaxInt64
	}
	if err := s.listed(ctx, shard, &wire.ListDirs{Limit: page, Due: true}); err != nil {
		return err
	}
	if err := s.listed(ctx, shard, &wire.ListDirs{Limit: page, Due: true, LeftBefore: before}); err != nil {
		return err
	}
	if !early.all && len(early.volumes) > 0 {
		list := &wire.ListDirs{Limit: page, Due: true, LeftBefore: math.MaxInt64, Volumes: early.volumes}
		if err := s.listed(ctx, shard, list); err != nil {
			return err
		}
	}
	return s.sendRemovals(ctx, shard) // other nodes' collectors may wait for it
}

// listed collects the directories that a shard lists.
func (s *sweep) listed(ctx context.Context, shard eggs.ShardID, list *wire.ListDirs) error {
	return s.eachListed(ctx, shard, list, func(dir eggs.InodeID, empty *wire.Attr) error {
		switch {
		case empty != nil: // the answer says all there is to know
			return s.emptyDir(ctx, empty)
		case s.g.left.Pauses(dir):
			return nil
		}
		return s.visit(ctx, dir, list.LeftBefore != 0)
	})
}

// eachListed calls f for each directory that a shard lists, and tallies its errors. empty is nil unless the directory
// is removed and retains nothing.
func (s *sweep) eachListed(
	ctx context.Context, shard eggs.ShardID, list *wire.ListDirs, f func(dir eggs.InodeID, empty *wire.Attr) error,
) error {
	for {
		ans, err := s.g.c.Query(ctx, &wire.ShardQuery{
			Shard: uint32(shard),
			Query: &wire.ShardQuery_ListDirs{ListDirs: list},
		})
		if err != nil {
			return err
		}
		dirs := ans.GetListDirs()
		s.noteBudgets(dirs.GetNearLimit())
		empty := dirs.GetEmpty()
		s.g.nearLimits.note(shard, list, dirs)
		for _, id := range dirs.GetIds() {
			dir := eggs.InodeID(id)
			if ctx.Err() != nil {
				return ctx.Err()
			}
			var attr *wire.Attr
			if len(empty) > 0 && empty[0].Id == id {
				attr, empty = empty[0], empty[1:]
			}
			s.tally.check(f(dir, attr))
		}
		if dirs.GetEnd() || len(dirs.GetIds()) == 0 {
			return nil
		}
		list.After = cmp.Or(dirs.GetNext(), dirs.Ids[len(dirs.Ids)-1])
	}
}

// visit collects one directory. early says that it may have been postponed.
func (s *sweep) visit(ctx context.Context, dir eggs.InodeID, early bool) error {
	now, err := s.now(ctx, dir.Shard())
	if err != nil {
		return err
	}
	h := &history{sweep: s, dir: dir, now: now, early: early}
	return bug.Contain(ctx, func() error { return h.collect(ctx) }) // a panic discards its unsent verbs
}

// now returns a group's time, by the clock of its leader. It is the same for all directories of a collection.
func (s *sweep) now(ctx context.Context, shard eggs.ShardID) (eggs.Time, error) {
	t := &s.times[shard]
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.now != 0 {
		return t.now, nil
	}
	if err := s.g.limit.Wait(ctx); err != nil {
		return 0, err
	}
	reply, err := s.g.c.Shard(ctx, shard)
	if err != nil {
		return 0, err
	}
	t.now = eggs.Time(reply.Time)
	return t.now, nil
}

// uncovered looks up the directories whose names no policy keeps, releases those that were removed, and returns the
// directories in which more may go now.
func (s *sweep) uncovered(ctx context.Context) ([]eggs.InodeID, error) {
	s.sendAllRemovals(ctx)
	expired := s.names.takeUnchecked()
	ids := make([]eggs.InodeID, len(expired))
	for i, x := range expired {
		ids[i] = x.target
	}
	attrs, err := s.g.c.StatMany(ctx, ids)
	if err != nil {
		return nil, err
	}
	if err := s.visitRemoved(ctx); err != nil {
		return nil, err
	}
	var release [eggs.Shards][]*wire.Verb
	for i, x := range expired {
		if s.names.checked(x, &attrs[i]) {
			shard := x.target.Shard()
			release[shard] = append(release[shard], &wire.Verb{Verb: &wire.Verb_ReleaseDirectory{
				ReleaseDirectory: &wire.ReleaseDirectory{
					Dir: uint64(x.target), Owner: uint64(x.dir), Time: int64(x.time),
				},
			}})
		}
	}
	for shard, verbs := range release {
		for part := range slices.Chunk(verbs, batch) {
			if _, err := s.g.change(ctx, eggs.ShardID(shard), part...); err != nil {
				return nil, err
			}
		}
	}
	return s.names.takeRevisits(s.takes), nil
}

// visitRemoved has the removed directories visited whose names a policy keeps.
func (s *sweep) visitRemoved(ctx context.Context) error {
	kept := s.names.takeUnvisited()
	ids := make([]eggs.InodeID, len(kept))
	for i, p := range kept {
		ids[i] = p.target
	}
	attrs, err := s.g.c.StatMany(ctx, ids)
	if err != nil {
		return err
	}
	for i, p := range kept {
		s.names.visitRemoved(p, &attrs[i])
	}
	return nil
}
