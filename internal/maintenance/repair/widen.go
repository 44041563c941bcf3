package repair

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/wire"
)

const (
	// widenEvery is how often shards below protocol 10 are asked for narrow spans when no disk has come: there may be
	// new ones, or free space on disks that were full.
	widenEvery = time.Minute
	// widenTries is how often a span is read again that others change.
	widenTries = 3
)

// widener finds spans that are narrower than their policy asks for, since there were too few disks when they were
// written, and rewrites them at that width when there are enough. Repair goes first. Nothing is persisted: shards
// have an index of such spans.
type widener struct {
	m        *Migrator
	index    *shapeWalker // from protocol 10 on; the next three fields are for earlier ones
	open     int          // disks that can take blocks
	grown    time.Time    // when that was last seen to grow
	shards   map[eggs.ShardID]*widenPass
	widened  atomic.Uint64 // spans
	notified uint64        // of them, those that an event has reported
}

// widenPass is what is known of a shard that is led here.
type widenPass struct {
	led      time.Time // since when, as far as was seen
	lastPass time.Time // when it was last asked
	left     backoff.Pause
}

// widening is what a client that can widen spans has in addition to client.Operator.
type widening interface {
	Widen(ctx context.Context, b *client.BlockSpan) error
}

func newWidener(m *Migrator) *widener {
	w := &widener{m: m, shards: make(map[eggs.ShardID]*widenPass)}
	w.index = &shapeWalker{m: m, what: "widened", improves: widens, span: w.span}
	return w
}

// Widen looks once at all narrow spans, and widens those for which there are disks. It returns how many; the error is
// why some could not be widened.
func (m *Migrator) Widen(ctx context.Context) (widened int, err error) {
	w := newWidener(m)
	for i := range eggs.Shards {
		if err = w.shard(ctx, eggs.ShardID(i)); err != nil {
			err = &eggs.Error{Op: "repair.Widen", Err: err}
			break
		}
	}
	return int(w.widened.Load()), err
}

// poll does what is due in the shards that this node leads.
func (w *widener) poll(ctx context.Context) {
	if indexed, _ := w.m.indexesShapes(ctx); indexed {
		w.index.poll(ctx)
	} else {
		w.pollNarrow(ctx)
	}
	if n := w.widened.Load(); n > w.notified {
		w.m.cfg.Event("info", fmt.Sprintf(
			"%d spans that were written with too few disks are as wide as their policy now", n-w.notified))
		w.notified = n
	}
}

// pollNarrow looks at all narrow spans of the shards that are due, also those for which there are too few disks.
func (w *widener) pollNarrow(ctx context.Context) {
	open := len(NewPlacement(w.m.c.Routes()).open)
	if open > w.open {
		w.grown = time.Now()
	}
	w.open = open
	for i := range eggs.Shards {
		id := eggs.ShardID(i)
		p := w.shards[id]
		switch {
		case !w.m.cfg.Leads(id):
			delete(w.shards, id)
			continue
		case p == nil:
			p = &widenPass{led: time.Now()}
			w.shards[id] = p
		}
		if !w.due(p, time.Now()) {
			continue
		}
		p.lastPass = time.Now()
		err := w.shard(ctx, id)
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			p.left = backoff.Pause{}
			continue
		}
		p.left = p.left.Double(time.Now(), retryFirst, retryLongest)
		w.m.log.Info("spans could not be widened", "shard", id, "err", err)
	}
}

// due reports whether a shard is to be asked: a moment after it is led here, a moment after disks were added, as more
// may follow, and periodically.
func (w *widener) due(p *widenPass, now time.Time) bool {
	if !p.left.Over(now) {
		return false
	}
	for _, t := range []time.Time{p.led, w.grown} {
		if t = t.Add(w.m.cfg.GrowthDelay); p.lastPass.Before(t) && !now.Before(t) {
			return true
		}
	}
	return now.Sub(p.lastPass) > widenEvery && now.Sub(p.led) > widenEvery
}

// shard widens the narrow spans of a shard for which there are disks. It continues after a file that fails, and returns
// why one did.
func (w *widener) shard(ctx context.Context, id eggs.ShardID) error {
	var failed error
	for v := (&wire.ListNarrow{Limit: page}); ; {
		ans, err := w.m.c.Query(ctx, &wire.ShardQuery{
			Shard: uint32(id), Query: &wire.ShardQuery_ListNarrow{ListNarrow: v},
		})
		if err != nil {
			return err
		}
		got := ans.GetListNarrow()
		n := len(got.GetFiles())
		if n == 0 {
			return failed
		}
		var group errgroup.Group
		group.SetLimit(w.m.cfg.Parallel)
		for _, s := range spanRanges(got) {
			group.Go(func() error { return w.m.eachIn(ctx, s, w.span) })
		}
		if err := group.Wait(); err != nil {
			failed = err
		}
		if got.End || ctx.Err() != nil {
			return failed
		}
		v = &wire.ListNarrow{Limit: page, After: got.Files[n-1], AfterOffset: got.Offsets[n-1]}
	}
}

// span widens one span, if there are disks for it. When repair gave it another block meanwhile, it tries again.
func (w *widener) span(ctx context.Context, b *client.BlockSpan) error {
	for range widenTries {
		if !NewPlacement(w.m.c.Routes()).Widens(b) {
			return nil
		}
		if err := w.m.awaitRepair(ctx); err != nil {
			return err
		}
		err := w.m.replace(ctx, b, replacement{widen: true})
		if err == nil {
			w.widened.Add(1)
		}
		if eggs.KindOf(err) != eggs.Conflict {
			return err
		}
		if b, err = w.m.reread(ctx, b); b == nil {
			return err
		}
	}
	return nil
}
