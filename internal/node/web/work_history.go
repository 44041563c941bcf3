package web

import (
	"maps"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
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

// missingWork says whose work the charts lack, and since when. It returns "" if all nodes answer.
func (l *model) missingWork() string {
	silent := l.m.silent(l.st)
	if len(silent) == 0 {
		return ""
	}
	reported := map[eggs.NodeID]time.Time{}
	for _, r := range l.runs {
		if id := eggs.NodeID(r.node); r.reported.After(reported[id]) {
			reported[id] = r.reported
		}
	}
	first := slices.MinFunc(silent, func(a, b eggs.NodeID) int { return reported[a].Compare(reported[b]) })
	if reported[first].IsZero() {
		return silentText(silent) + ", so the charts are incomplete for the whole hour."
	}
	from := reported[first].Local().Format("15:04")
	return silentText(silent) + ", so the charts are incomplete from " + from + " on."
}
