package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"eggsfs/blockd"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/wire"
)

// lastMinutes is how many minutes a node remembers: what the charts of its status page show.
const lastMinutes = 60

// minutes are what a node did in each of the last minutes.
type minutes struct {
	mu     sync.Mutex
	number int64          // of the minute that is not over
	before work           // all that was done before it
	over   []*wire.Minute // the latest last; none is changed any more
}

// watchMinutes ends each minute when it is over, and samples the disks' calls and space.
func (n *Node) watchMinutes(ctx context.Context) {
	var disks []*wire.RouteDisk
	var policy eggs.SpanPolicy
	for {
		now := n.clock.Now().Std()
		n.stats.lastMinutes(now, n.blocks)
		n.stats.calls.sample(time.Now(), n.blocks.Stats())
		if n.web != nil && n.enrolment.done.Load() { // before that, the routes lack the other nodes
			routes := n.router.Routes()
			if !slices.Equal(routes.Disks, disks) { // an idle cluster needs no forecast, and gets no request
				disks, policy = routes.Disks, n.rootSpans(ctx, policy)
			}
			n.web.RecordSpace(time.Now(), routes, policy)
		}
		if !backoff.Sleep(ctx, now.Truncate(time.Minute).Add(time.Minute).Sub(now)) {
			return
		}
	}
}

// rootSpans returns the root's span policy, or the last known one if its shard does not answer soon.
func (n *Node) rootSpans(ctx context.Context, last eggs.SpanPolicy) eggs.SpanPolicy {
	const patience = 5 * time.Second // well within the minute
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	p, err := n.client.Policies(ctx, eggs.Root)
	if err != nil {
		return last
	}
	return p.Span
}

// lastMinutes returns what the node did in each of the last minutes. The last one is not over.
func (s *stats) lastMinutes(now time.Time, blocks *blockd.Server) []*wire.Minute {
	done := s.workDone(blocks)
	m := &s.minutes
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.at(now.Unix()/60, done)
}

// at is lastMinutes in a minute, when done is all that was done so far. mu is held.
func (m *minutes) at(number int64, done work) []*wire.Minute {
	if m.number == 0 {
		m.number = number
	}
	present := minuteOf(m.number, m.before, done)
	if number > m.number { // a clock that was set back makes one minute longer
		if present != nil {
			m.over = append(m.over, present)
		}
		m.number, m.before, present = number, done, nil
	}
	for len(m.over) > 0 && m.over[0].Number <= number-lastMinutes {
		m.over = m.over[1:]
	}
	all := m.over[:len(m.over):len(m.over)]
	if present != nil {
		all = append(all, present)
	}
	return all
}

// minuteOf returns what was done in a minute, or nil if that is nothing.
func minuteOf(number int64, before, after work) *wire.Minute {
	queries, changes := after.queries.Since(before.queries), after.changes.Since(before.changes)
	m := &wire.Minute{
		Number: number, Queries: queries.Total(), Changes: changes.Total(), Failed: after.failed - before.failed,
		SlowestQueries: uint64(queries.Slowest(100).Microseconds()),
		SlowestChanges: uint64(changes.Slowest(100).Microseconds()),
		Read:           after.read - before.read, Written: after.written - before.written,
	}
	if m.Queries+m.Changes+m.Read+m.Written == 0 {
		return nil
	}
	return m
}
