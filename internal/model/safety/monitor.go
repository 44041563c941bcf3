package safety

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/wire"
)

// Limits of counting.
const (
	monitorEvery   = 2 * time.Second // between passes over the shards
	quickSpans     = 16              // spans of each shard that Report examines: all 256 take about 50 ms
	pageSpans      = 2000            // spans that the background pass examines at a time: about 20 ms
	throttleFactor = 4               // after a page it sleeps so many times as long, so it takes a fifth of a core

	// A node that restarts has blocks of a large part of all files. So for restartGrace the files that only its absence
	// affects are counted up to restartFiles, and beyond that the counts stay incomplete.
	restartGrace = 5 * time.Minute
	restartFiles = 10_000
)

// Shards are the shards that one node leads.
type Shards interface {
	// CountSafety answers from this node's replica. It returns nil if the node does not lead the shard.
	CountSafety(eggs.ShardID, *wire.CountSafety) *wire.SafetyPage
	// AssessSpans sends that verb to a shard once.
	AssessSpans(context.Context, eggs.ShardID) error
	// Topology returns the disks as the node sees them now.
	Topology() Topology
}

// Monitor counts the unsafe files of the shards that a node leads. A shard with few affected files is counted on
// request, so its numbers are current. The others are counted in the background. It is safe for concurrent use.
type Monitor struct {
	shards Shards
	log    *slog.Logger

	mu     sync.Mutex
	counts [eggs.Shards]*shardCount // of shards that are too large to count on request

	outage outage // only Pass uses it
}

// outage is a period with the same missing disks.
type outage struct {
	topology Topology
	began    time.Time
	large    bool // a pass has exceeded restartFiles
}

// shardCount is the result of a background pass.
type shardCount struct {
	safety   *wire.Safety
	topology Topology
	keep     time.Time // until when it is not repeated
}

// NewMonitor returns a monitor. Run starts its background work.
func NewMonitor(shards Shards, log *slog.Logger) *Monitor { return &Monitor{shards: shards, log: log} }

// Report sums the counts of the shards that the node leads.
func (m *Monitor) Report() *wire.Safety {
	sum, topology := &wire.Safety{}, m.shards.Topology()
	q := topology.Query(quickSpans)
	for id := range eggs.Shards {
		page := m.shards.CountSafety(eggs.ShardID(id), q)
		if page == nil {
			continue
		}
		if !page.End {
			m.mu.Lock()
			last := m.counts[id]
			m.mu.Unlock()
			if last != nil && last.topology.sameMissing(topology) {
				raise(page.Safety, last.safety)
			} else {
				page.Safety.Incomplete = 1
			}
		}
		Add(sum, page.Safety)
	}
	return sum
}

// Run makes passes until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	for backoff.Sleep(ctx, monitorEvery) {
		m.Pass(ctx)
	}
}

// Pass has each shard classify the spans that need it, and counts those that Report can't count at once. Only one
// goroutine may call it.
func (m *Monitor) Pass(ctx context.Context) {
	budget := restartFiles
	for i := 0; i < eggs.Shards && ctx.Err() == nil; i++ {
		id := eggs.ShardID(i)
		topology := m.shards.Topology()
		if !topology.sameMissing(m.outage.topology) {
			m.outage = outage{topology: topology, began: time.Now()}
		}
		q := topology.Query(quickSpans)
		page := m.shards.CountSafety(id, q)
		for page.GetAssess() {
			began := time.Now()
			if err := m.shards.AssessSpans(ctx, id); err != nil {
				m.log.Debug("spans were not classified", "shard", id, "err", err)
				break
			}
			if page = m.shards.CountSafety(id, q); page.GetAssess() && !throttle(ctx, began) {
				return
			}
		}
		var count *shardCount
		if page != nil && !page.End {
			count = m.recount(ctx, id, topology, &budget)
		}
		m.mu.Lock()
		m.counts[id] = count
		m.mu.Unlock()
	}
}

// recount returns the count of a shard that is too large for Report, nil if it has none. budget is what the pass has
// left of restartFiles.
func (m *Monitor) recount(ctx context.Context, id eggs.ShardID, topology Topology, budget *int) *shardCount {
	// With damaged or retired blocks, files may be unreadable that the totals don't show to be at risk.
	rest := m.shards.CountSafety(id, Topology{Gone: topology.Gone}.Query(quickSpans))
	if !rest.GetEnd() || affected(rest.Safety) > 0 {
		return m.countAll(ctx, id, topology, nil)
	}
	m.mu.Lock()
	last := m.counts[id]
	m.mu.Unlock()
	if last != nil && !last.topology.sameMissing(topology) {
		last = nil
	}
	restarting := topology.oneNodeDown() && time.Since(m.outage.began) < restartGrace
	switch {
	case restarting && m.outage.large, last != nil && time.Now().Before(last.keep):
		return last
	case restarting:
		return m.countAll(ctx, id, topology, budget)
	}
	return m.countAll(ctx, id, topology, nil)
}

// affected returns the number of files that lack a block.
func affected(s *wire.Safety) int {
	return int(s.GetLost().GetFiles() + s.GetUnavailable().GetFiles() + s.GetDegraded().GetFiles())
}

// countAll sums all pages of a shard. It returns nil if the leadership or the missing disks change meanwhile, or if it
// exceeds a budget of files.
func (m *Monitor) countAll(ctx context.Context, id eggs.ShardID, topology Topology, budget *int) *shardCount {
	sum, keep := &wire.Safety{}, time.Duration(0)
	for q := topology.Query(pageSpans); ; keep += monitorEvery {
		if budget != nil && *budget <= 0 {
			m.outage.large = true
			return nil
		}
		began := time.Now()
		page := m.shards.CountSafety(id, q)
		if page == nil {
			return nil
		}
		Add(sum, page.Safety)
		if budget != nil && page.End {
			*budget -= affected(page.Safety)
		} else if budget != nil {
			*budget -= pageSpans
		}
		if !throttle(ctx, began) || !m.shards.Topology().sameMissing(topology) {
			return nil
		}
		if page.End {
			return &shardCount{safety: sum, topology: topology, keep: time.Now().Add(keep)}
		}
		q.After = page.Next
	}
}

// throttle pauses in proportion to the work since began. It reports false if ctx ends first.
func throttle(ctx context.Context, began time.Time) bool {
	return backoff.Sleep(ctx, max(throttleFactor*time.Since(began), time.Millisecond))
}
