package raftlog

import (
	"slices"
	"sync"
	"time"
)

// RecentSyncs is how many syncs Latency.Slowest covers: about as many as an election and its first entry need.
const RecentSyncs = 8

// Syncs are persistently slow when three quarters of those in a period take longer than slowSync, and until fewer than
// half do.
const (
	slowSync    = 5 * time.Millisecond // more than flash needs, and less than one revolution of a hard disk
	periodTime  = time.Minute          // at least; longer than a burst of another program's writes
	periodSyncs = 16                   // at least; an idle log has few
)

// probeRetry is the pause after a failed probe. Each attempt may cost a failing device an error recovery.
const probeRetry = 10 * time.Second

// Latency describes how fast the journal's device is. A sync is a commit or a probe.
type Latency struct {
	Waiting time.Duration // how long the sync in progress has taken; 0 without one
	Age     time.Duration // since the last successful sync ended
	Current time.Duration // the shorter of the last two syncs, since a single slow one says little
	Slowest time.Duration // the longest of the last RecentSyncs
	Slow    time.Duration // the mean of the last period if syncs are persistently slow, otherwise 0
}

// Latency never waits for the device.
func (l *Log) Latency() Latency { return l.latency.read() }

// Probe has the journal written and synced in the background, unless a sync is in progress or a probe has just
// failed. It changes no content. Latency has the result.
func (l *Log) Probe() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.committing || l.closed || l.broken.Load() != nil || time.Now().Before(l.probeAfter) {
		return
	}
	l.committing = true
	go func() {
		l.latency.begin()
		if err := l.hooked(l.options.Commit, l.journal.probe); err != nil { // no record is affected
			if l.probeAfter.IsZero() {
				l.log.Warn("a test write to the Raft journal failed; check its device",
					"dir", l.journal.dir, "err", err)
			}
			l.probeAfter = time.Now().Add(probeRetry)
		} else {
			l.probeAfter = time.Time{}
			l.latency.synced()
		}
		l.latency.end()
		l.mu.Lock()
		more := l.keepCommitting()
		l.mu.Unlock()
		if more {
			l.commitRest()
		}
	}()
}

// latencyMeter times the committer. It is safe for concurrent use.
type latencyMeter struct {
	mu     sync.Mutex
	began  time.Time // of the sync in progress, or zero
	ended  time.Time
	recent [RecentSyncs]time.Duration // newest first
	period syncPeriod
	slow   time.Duration
}

// syncPeriod counts the syncs since a time.
type syncPeriod struct {
	began     time.Time
	all, slow int
	sum       time.Duration
}

func (m *latencyMeter) begin() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.began = time.Now()
}

func (m *latencyMeter) end() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.began = time.Time{}
}

// synced records a sync, and begins the next one: a large batch needs several.
func (m *latencyMeter) synced() {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	took := now.Sub(m.began)
	m.began, m.ended = now, now
	copy(m.recent[1:], m.recent[:])
	m.recent[0] = took

	p := &m.period
	if p.all == 0 {
		p.began = now
	}
	p.all++
	p.sum += took
	if took > slowSync {
		p.slow++
	}
	if p.all < periodSyncs || now.Sub(p.began) < periodTime {
		return
	}
	staysSlow := m.slow > 0 && 2*p.slow >= p.all
	m.slow = 0
	if staysSlow || 4*p.slow >= 3*p.all {
		m.slow = p.sum / time.Duration(p.all)
	}
	*p = syncPeriod{}
}

func (m *latencyMeter) read() Latency {
	m.mu.Lock()
	defer m.mu.Unlock()
	x := Latency{
		Age: time.Since(m.ended), Current: slices.Min(m.recent[:2]), Slowest: slices.Max(m.recent[:]), Slow: m.slow,
	}
	if !m.began.IsZero() {
		x.Waiting = time.Since(m.began)
	}
	return x
}
