package raftgroup

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/raft/raftlog"
)

const (
	// LongStall is how long a sync must take to be a fault, however slow the other nodes are. Load alone rarely
	// causes that.
	LongStall = 10 * time.Second

	// stallQuarantine is how long the log must work again before its node takes leaderships. A failing disk often
	// stalls several times in a row. Repeated stalls add flaps.trustDelay.
	stallQuarantine = 10 * time.Second

	// An idle log is probed, since a request may hang in a read of the state before it writes anything. Within these
	// bounds the probes take a thousandth of the device's time.
	minIdleProbe, maxIdleProbe = 2 * time.Second, 10 * time.Second
	idleProbeFactor            = 1000

	// minProbePause is the least time between probes that follow each other. Each costs a pass of the monitor.
	minProbePause = 10 * time.Millisecond
)

// logReport is what a node's pings say about its log, in four bits. The values from 1 to raftlog.RecentSyncs say that
// the log has just synced, and that an election would take it at most so many times Timers.Silent.
type logReport uint8

const (
	logUnproven logReport = 14 // it has not synced lately, or too slowly to win an election
	logStalled  logReport = 15 // a sync has been in progress for Timers.Silent
)

// replaces reports whether a node with this report should help to replace a leader whose log has stalled for so long.
func (r logReport) replaces(stalled time.Duration, t *Timers) bool {
	return r > 0 && r <= raftlog.RecentSyncs && stalled >= time.Duration(r)*t.Silent
}

// logWatch is the state of the detection of a stalled log. The package comment has the rules.
type logWatch struct {
	report      atomic.Uint32 // a logReport
	stalled     atomic.Int64  // LogHealth.Stalled
	quarantined atomic.Bool

	// superseded has, by group, a term in which this node no longer leads although its blocked raft may say so.
	superseded [eggs.Groups]atomic.Uint64

	// The rest belongs to the monitor.
	runsSince int64 // Host.now when this process last continued after it was stopped or starved
	stalledAt int64 // Host.now when the log was last seen stalled
	flaps     flaps
	warned    bool // an event has named the stall, and none its end
	slow      bool // an event has named the slow syncs
}

// LogHealth describes the device of Config.Dir.
type LogHealth struct {
	Stalled     time.Duration // how long the sync in progress has taken, if at least Timers.Silent; otherwise 0
	Quarantined bool          // the node takes no leaderships, because of a present or recent stall
	Slow        time.Duration // the mean time of a sync if syncs are persistently slow, otherwise 0
}

// LogHealth never waits for the device.
func (h *Host) LogHealth() LogHealth {
	w := &h.monitor.log
	return LogHealth{
		Stalled: time.Duration(w.stalled.Load()), Quarantined: w.quarantined.Load(), Slow: h.store.log.Latency().Slow,
	}
}

// watchLog measures the log, and vacates leaderships while it stalls. It returns whether the peers must be told at
// once, and when it wants to be called again.
func (mon *monitor) watchLog(groups []*Group, peers []*peer, now int64) (urgent bool, again int64) {
	h, w, t := mon.host, &mon.log, &mon.host.cfg.Timers
	latency := h.store.log.Latency()
	latency.Waiting = min(latency.Waiting, time.Duration(now-w.runsSince))
	report := reportOf(latency, t)
	var stalled time.Duration
	if report == logStalled {
		stalled = latency.Waiting
		w.stalledAt = now
	}
	w.stalled.Store(int64(stalled))
	changed := logReport(w.report.Swap(uint32(report))) != report
	asked := slices.ContainsFunc(peers, func(p *peer) bool { return p.logReport() == logStalled })
	wasQuarantined := w.quarantined.Load()
	interval, pause := probeInterval(latency, asked || wasQuarantined, t), t.Ping
	if asked && len(groups) > 0 && reportIsOutdated(latency, t) { // changes wait for a better one
		interval, pause = 0, max(latency.Current, latency.Waiting, minProbePause)
	}
	if len(groups) > 0 && latency.Age >= interval {
		h.store.log.Probe()
	}
	if stalled > 0 || wasQuarantined {
		mon.handleStall(groups, stalled, now)
	}
	mon.logEvents(stalled, latency.Slow, now)
	awaited := asked || stalled > 0
	return (changed && awaited) || w.quarantined.Load() != wasQuarantined, now + int64(pause)
}

func reportOf(l raftlog.Latency, t *Timers) logReport {
	slowest := max(l.Slowest, l.Waiting)
	switch {
	case l.Waiting >= t.Silent:
		return logStalled
	case slowest >= t.Silent, l.Age >= t.Silent*3/4: // an older sync may precede a stall of all nodes
		return logUnproven
	}
	return logReport(1 + raftlog.RecentSyncs*slowest/t.Silent)
}

// reportIsOutdated reports whether the log has become faster than its report says. At that speed, raftlog.RecentSyncs
// probes correct the report.
func reportIsOutdated(l raftlog.Latency, t *Timers) bool {
	return reportOf(raftlog.Latency{Slowest: l.Current}, t) < reportOf(raftlog.Latency{Slowest: l.Slowest}, t)
}

// probeInterval returns how long the log may be idle before it is probed. needed says that a decision depends on it.
func probeInterval(l raftlog.Latency, needed bool, t *Timers) time.Duration {
	if needed && l.Current < t.Silent { // a probe that stalls would have the other nodes probe in turn, without end
		return t.Ping / 2
	}
	return min(max(idleProbeFactor*min(l.Current, maxIdleProbe), minIdleProbe), maxIdleProbe)
}

// logReport returns what p says about its log, or logUnproven without contact.
func (p *peer) logReport() logReport {
	if p == nil || !p.contact() {
		return logUnproven
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.says.log
}

// handleStall runs from the start of a stall to the end of its quarantine. stalled is 0 while the log works.
func (mon *monitor) handleStall(groups []*Group, stalled time.Duration, now int64) {
	w := &mon.log
	working := time.Duration(now - w.stalledAt)
	quarantineOver := working > stallQuarantine+w.flaps.trustDelay()
	for _, g := range groups {
		switch {
		case stalled > 0 && mon.commitsWithoutUs(g, stalled):
			if !w.quarantined.Swap(true) {
				w.flaps.record(now)
			}
			g.setVacated(true)
		case working > mon.host.cfg.Timers.Turn || quarantineOver: // no successor was elected
			g.setVacated(false)
		}
		l := g.leadership.Load()
		if l != nil && l.vacated.Load() && mon.host.leaders.get(g.id).term > l.term {
			w.superseded[g.id].Store(l.term)
			g.refresh()
		}
	}
	if quarantineOver {
		w.quarantined.Store(false)
	}
}

// commitsWithoutUs reports whether other voters, a majority of the group, can elect a leader in less time than this
// node's log has stalled.
func (mon *monitor) commitsWithoutUs(g *Group, stalled time.Duration) bool {
	m, able := g.members(), 0
	for _, n := range m.voters {
		if n != mon.host.cfg.Node && mon.peer(n).logReport().replaces(stalled, &mon.host.cfg.Timers) {
			able++
		}
	}
	return able >= m.quorum()
}

// setVacated announces that a group which this node leads has no leader, so that the other voters elect one, or takes
// that back. It does not need raft's goroutine, which may be blocked in a write.
func (g *Group) setVacated(vacated bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	l := g.leadership.Load()
	if l == nil || l.vacated.Swap(vacated) == vacated {
		return
	}
	row := leaderRow{term: l.term}
	if !vacated {
		row.node = g.host.cfg.Node
	}
	g.host.announce(g.id, row)
}

// logEvents tells the operator when a stall or slow syncs begin and end. Short stalls of all nodes are only load.
func (mon *monitor) logEvents(stalled, slow time.Duration, now int64) {
	w := &mon.log
	event := func(level, format string, a ...any) {
		mon.host.cfg.Event(level, "the data directory "+mon.host.cfg.Dir+" "+fmt.Sprintf(format, a...))
	}
	const stalls = "is stalled: a sync has been waiting for %v; %s (runbook: data-stalled)"
	rounded := stalled.Round(time.Second)
	switch quarantined := w.quarantined.Load(); {
	case !w.warned && quarantined:
		w.warned = true
		event("warn", stalls, rounded, "other nodes take over the leaderships")
	case !w.warned && stalled >= LongStall:
		w.warned = true
		event("warn", stalls, rounded, "changes wait, since no other nodes can take over")
	case w.warned && !quarantined && now-w.stalledAt > int64(stallQuarantine):
		w.warned = false
		event("info", "has been working again for %v", time.Duration(now-w.stalledAt).Round(time.Second))
	}
	switch {
	case slow > 0 && !w.slow:
		event("warn", "is slow: a sync takes %v on average (runbook: data-stalled)", slow.Round(time.Millisecond))
	case slow == 0 && w.slow:
		event("info", "is no longer slow")
	}
	w.slow = slow > 0
}
