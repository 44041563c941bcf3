package web

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/wire"
)

// runID identifies a node between two restarts.
type runID struct {
	node    uint64
	started eggs.Time
}

// run is the last report of a node's work between two restarts.
type run struct {
	runID
	minutes  []*wire.Minute
	reported time.Time
}

// workHistory keeps the runs that were seen in the last hour, so that the charts keep the past of a node that has
// stopped or restarted. It sees the nodes only when a page or a monitor asks for the status: if every node polled all
// others, that would cost nodes² requests. It is safe for concurrent use.
type workHistory struct {
	mu   sync.Mutex
	runs map[runID]run
}

func (h *workHistory) record(now time.Time, nodes []*wire.NodeStatus) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.runs == nil {
		h.runs = map[runID]run{}
	}
	maps.DeleteFunc(h.runs, func(_ runID, r run) bool { return now.Sub(r.reported) > hourMinutes*time.Minute })
	for _, n := range nodes {
		id := runID{n.Id, eggs.Time(n.Started)}
		h.runs[id] = run{id, n.Minutes, now}
	}
}

func (h *workHistory) all() []run {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Collect(maps.Values(h.runs))
}

// missingWork says whose work the charts lack. It returns "" if they are complete.
func (l *model) missingWork() string {
	return strings.TrimSpace(l.silentWork() + " " + l.lostWork(l.m.Nodes))
}

// lostWork names those of some nodes that have restarted within the hour. A node forgets its work then, and this one
// knows only what it has happened to ask for.
func (l *model) lostWork(nodes []health.Member) string {
	var restarted []health.Member
	var last int64
	for _, n := range nodes {
		started := n.Report.GetStarted()
		joined := l.m.nodes[n.ID].GetJoined()
		joinedEarlier := joined != 0 && joined < started
		hasRunBefore := joinedEarlier || l.m.IsPartial
		if hasRunBefore && l.now.Sub(eggs.Time(started).Std()) < hourMinutes*time.Minute {
			restarted, last = append(restarted, n), max(last, started)
		}
	}
	if len(restarted) == 0 {
		return ""
	}
	return sentence(health.NameNodes(restarted)) + " restarted, so the charts may be incomplete before " +
		eggs.Time(last).Std().Local().Format("15:04") + "."
}

// silentWork says since when the charts lack the nodes that do not answer.
func (l *model) silentWork() string {
	silent := l.m.Down()
	if len(silent) == 0 {
		return ""
	}
	reported := map[uint64]time.Time{}
	for _, r := range l.runs {
		if r.reported.After(reported[r.node]) {
			reported[r.node] = r.reported
		}
	}
	first := slices.MinFunc(silent, func(a, b health.Member) int { return reported[a.ID].Compare(reported[b.ID]) }).ID
	if reported[first].IsZero() {
		return sentence(health.NotAnswering(silent)) + ", so the charts are incomplete for the whole hour."
	}
	from := reported[first].Local().Format("15:04")
	return sentence(health.NotAnswering(silent)) + ", so the charts are incomplete from " + from + " on."
}
