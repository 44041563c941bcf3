package repair

import (
	"context"
	"fmt"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/safety"
)

const (
	growthDelay  = 5 * time.Second        // after disks appeared: more may come
	balanceYield = 200 * time.Millisecond // between two checks whether repair has ended
)

// balancer finds spans with more blocks in a failure domain or on a node than must be there, such as those written
// while a node was down, and moves their blocks one by one. Each move takes a block from the span's fullest domain and
// leaves every other one less full than that, so it converges.
type balancer struct {
	m        *Migrator
	index    *shapeWalker
	scan     *fileScanner
	notified uint64 // spans that an event has reported
}

func newBalancer(m *Migrator) *balancer {
	index := &shapeWalker{m: m, what: "spread again", improves: spreadsBetter, span: m.spread, closed: true}
	return &balancer{m: m, index: index, scan: newFileScanner(m)}
}

// Balance moves blocks out of failure domains that hold too many, in all shards. It returns what was done when nothing
// more can be; the error is why some spans were left.
func (m *Migrator) Balance(ctx context.Context) (MigratorStats, error) {
	s := newBalancer(m)
	for i := range eggs.Shards {
		if err := s.shard(ctx, eggs.ShardID(i)); err != nil {
			return m.Stats(), &eggs.Error{Op: "repair.Balance", Err: err}
		}
	}
	return m.Stats(), nil
}

// shard balances the spans of one shard once.
func (s *balancer) shard(ctx context.Context, id eggs.ShardID) error {
	if indexed, _ := s.m.indexesShapes(ctx); !indexed {
		return s.scan.shard(ctx, id)
	}
	got, err := s.m.shapes(ctx, id)
	if err != nil {
		return err
	}
	if got.GetIncomplete() {
		return s.scan.shard(ctx, id)
	}
	_, err = s.index.walk(ctx, id, got, func(safety.Shape) bool { return true })
	return err
}

// poll does what is due in the shards that this node leads.
func (s *balancer) poll(ctx context.Context) {
	if indexed, known := s.m.indexesShapes(ctx); indexed {
		s.index.poll(ctx)
	} else if known {
		s.scan.poll(ctx)
	}
	if n := s.m.count.balanced.Load(); n > s.notified {
		s.m.cfg.Event("info",
			fmt.Sprintf("spread %d spans again over the failure domains that there are", n-s.notified))
		s.notified = n
	}
}

// spread moves blocks of a span for as long as that makes it better.
func (m *Migrator) spread(ctx context.Context, b *client.BlockSpan) error {
	moved := false
	defer func() {
		if moved {
			m.count.balanced.Add(1)
		}
	}()
	for range len(b.Blocks) {
		p := NewPlacement(m.c.Routes())
		mv, ok := p.move(b)
		if !ok || p.Widens(b) { // a span that is widened gets new places anyway
			return nil
		}
		if err := m.awaitRepair(ctx); err != nil {
			return err
		}
		avoid := append(mv.avoid, eggs.DiskID(b.Blocks[mv.at].Disk))
		err := m.replace(ctx, b, replacement{at: []int{mv.at}, avoid: avoid})
		if err != nil && eggs.KindOf(err) != eggs.Conflict {
			return err
		}
		moved = moved || err == nil
		if b, err = m.reread(ctx, b); b == nil {
			return err
		}
	}
	return nil
}
