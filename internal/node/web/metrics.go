package web

import (
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/metrics"
	"eggsfs/internal/model/placement"
	"eggsfs/wire"
)

// Measurer is a Reporter that has metrics which NodeStatus has not.
type Measurer interface {
	Measure(to metrics.Sink)
}

// measure gives the metrics of the node, of which most are in its status.
func (s *Server) measure(to metrics.Sink) {
	st := s.report.NodeStatus()
	measureStatus(to, st)
	if m, ok := s.report.(Measurer); ok {
		m.Measure(to)
	}
	// The verdict takes a request to every node. If all nodes reported it, a scrape would cost nodes² requests.
	if slices.ContainsFunc(st.Groups, func(g *wire.GroupStatus) bool { return g.Group == uint32(eggs.CDCGroup) }) {
		to.Value(metrics.Health, s.health())
		s.measureSafeSpace(to)
	}
}

// measureSafeSpace gives the space for large files under the root's policy.
func (s *Server) measureSafeSpace(to metrics.Sink) {
	st, err := s.cluster()
	if err != nil || len(st.Spans) == 0 {
		return
	}
	if o := placement.OutlookOf(st.Routes, st.Spans[len(st.Spans)-1]); o.IsSafe {
		to.Value(metrics.SafeFree, float64(o.Raw))
		to.Value(metrics.SafeCapacity, float64(o.Used+o.Raw))
	}
}

// health returns the exit code of 'eggs status --exit-code'.
func (s *Server) health() float64 {
	st, err := s.cluster()
	if err == nil && st.Health == client.Healthy { // otherwise a survey would read much, and change nothing
		st, err = s.fullStatus()
	}
	switch {
	case err != nil || st.Health == client.Unavailable:
		return 2
	case st.Health == client.Degraded:
		return 1
	}
	return 0
}

// lostNodes counts the nodes that were declared lost and are still voters of a group.
func lostNodes(facts *wire.Facts) (lost int) {
	for _, n := range facts.GetNodes() {
		votes := func(g *wire.PutReplicas) bool { return slices.Contains(g.Voters, n.Id) }
		if n.Lost && !n.Removed && slices.ContainsFunc(facts.Groups, votes) {
			lost++
		}
	}
	return lost
}

func measureStatus(to metrics.Sink, st *wire.NodeStatus) {
	to.Value(metrics.NodeReady, metrics.Truth(st.Ready))
	to.Value(metrics.Memory, float64(st.Memory))
	to.Value(metrics.GroupsHeld, float64(len(st.Groups)))
	to.Value(metrics.NarrowSpans, float64(st.NarrowSpans))
	to.Value(metrics.NodesLost, float64(lostNodes(st.Facts)))
	measureSafety(to, st.Safety)
	// Without a majority nobody replaces a dead leader, and its followers still name it.
	up := map[uint64]bool{st.Id: true}
	for _, m := range st.Members {
		up[m.Id] = up[m.Id] || m.State == "alive"
	}
	leads, leaderless := 0, 0
	for _, g := range st.Groups {
		if g.State == "leader" {
			leads++
		}
		if g.Leader == 0 || !up[g.Leader] {
			leaderless++
		}
		name := eggs.GroupID(g.Group).String()
		to.Value(metrics.ApplyLag, float64(g.Committed-min(g.Applied, g.Committed)), name)
		to.Value(metrics.Applied, float64(g.Applied), name)
	}
	to.Value(metrics.GroupsLed, float64(leads))
	to.Value(metrics.Leaderless, float64(leaderless))
	for _, d := range st.Disks {
		id := eggs.DiskID(d.Id).String()
		if d.Id == 0 {
			id = d.Path
		}
		to.Value(metrics.DiskCapacity, float64(d.Capacity), id)
		to.Value(metrics.DiskFree, float64(d.Free), id)
		to.Value(metrics.DiskBlocks, float64(d.Blocks), id)
		to.Value(metrics.DiskFailed, metrics.Truth(d.Error != "" || d.ReadOnly != "" || d.HungNs > 0), id)
		if s := d.Scrub; s != nil {
			to.Value(metrics.ScrubAge, time.Duration(s.OldestNs).Seconds(), id)
			to.Value(metrics.ScrubOverdue, metrics.Truth(s.Overdue), id)
		}
	}
	if st.Cdc != nil {
		to.Value(metrics.RunningTransact, float64(st.Cdc.Running))
		to.Value(metrics.QueuedTransact, float64(st.Cdc.Queued))
	}
}
