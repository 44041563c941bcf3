package sim

import (
	"context"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
)

// nemesis deposes leaders, crashes nodes and skews clocks until ctx ends.
func (w *World) nemesis(ctx context.Context) {
	s := &stream{seed: w.seed, id: w.seed.of('n')}
	var repairs sync.WaitGroup
	defer repairs.Wait()
	longest := 120 * time.Millisecond
	if w.seed.hasSnapshots() { // an epoch needs all leaders at once
		longest <<= 2 + w.seed.of('N')%3
	}
	for backoff.Sleep(ctx, w.seed.between(time.Millisecond, longest, 'N', s.next())) {
		groups := w.all()
		g := groups[s.to(len(groups))]
		switch s.to(6) {
		case 0, 1:
			g = w.group(eggs.CDCGroup)
		case 2: // where clients use names that others lease
			g = w.group(pick(s, w.namesDirs).Shard().Group())
		}
		switch n := s.to(40); {
		case n < 30:
			var ignorance time.Duration
			if s.to(2) == 0 {
				ignorance = w.seed.between(time.Microsecond, 400*time.Millisecond, 'i', s.next())
			}
			gap := w.seed.between(time.Microsecond, 300*time.Millisecond, 'e', s.next())
			if s.to(3) == 0 { // as in a leadership transfer
				gap /= 50
			}
			if s.to(100) == 0 { // longer than a client waits
				gap = w.seed.between(time.Second, 40*time.Second, 'E', s.next())
			}
			g.mu.Lock()
			g.endLeadership(ignorance, gap)
			g.mu.Unlock()
		case n < 33: // one node at a time: there is always a majority
			node := w.nodes[s.to(nodes)]
			if !w.nodes[0].up() || !w.nodes[1].up() || !w.nodes[2].up() {
				continue
			}
			node.crash()
			down := w.seed.between(time.Millisecond, 3*time.Second, 'd', s.next())
			repairs.Go(func() {
				backoff.Sleep(ctx, down)
				node.restart()
			})
		default:
			w.wrongClock(s)
		}
	}
}

// wrongClock skews a node's clock by up to 10 s, the limit for a leader. In some runs a clock is briefly hours ahead,
// until the node notices.
func (w *World) wrongClock(s *stream) {
	n := w.nodes[s.to(nodes)]
	skew := int64(s.next()%20e9) - 10e9
	if w.clockLeaps && s.to(40) == 0 {
		skew += int64(2 * time.Hour)
		back := skew
		time.AfterFunc(w.seed.between(time.Millisecond, 50*time.Millisecond, 'b', s.next()), func() {
			n.skew.CompareAndSwap(back, 0)
		})
	}
	n.skew.Store(skew)
}
