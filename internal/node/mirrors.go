package node

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/client/mirrors"
	"eggsfs/internal/display"
	"eggsfs/internal/metrics"
	"eggsfs/wire"
)

// Limits of what a node's status says about mirrors. 'eggs mirror list' and 'eggs snapshot list' show all.
const (
	mirrorsInStatus   = 20
	abandonedInStatus = 5
	mirrorErrorBytes  = 500 // enough for a message with its remedy
)

// mirrorSummary returns nil unless this node leads the coordinator, and there are mirrors or abandoned snapshots. It
// lists all mirrors, and sends no request.
func (n *Node) mirrorSummary() *wire.MirrorSummary {
	c := n.replicas.cdc.Load()
	if c == nil || !n.replicas.leadsCDC() {
		return nil
	}
	mirrors := c.LocalMirrors()
	snapshots, _ := c.LocalSnapshots()
	s := &wire.MirrorSummary{Time: int64(n.clock.Now())}
	summarizeMirrors(s, mirrors)
	summarizeAbandoned(s, mirrors, snapshots)
	if s.Count == 0 && s.Abandoned == 0 {
		return nil
	}
	return s
}

// abridgeMirrors limits the list of a summary, which may be nil, to what a status has.
func abridgeMirrors(s *wire.MirrorSummary) *wire.MirrorSummary {
	if len(s.GetMirrors()) > mirrorsInStatus {
		s.Mirrors = s.Mirrors[:mirrorsInStatus]
	}
	return s
}

// summarizeMirrors adds mirrors to a summary that has its time. It omits their tokens and sources, since the status
// page needs no key. The lagging ones come first, then those with a failure, each with the largest lag first.
func summarizeMirrors(s *wire.MirrorSummary, all []*wire.Mirror) {
	for _, m := range all {
		x := &wire.MirrorStatus{
			Volume: m.Volume, LagNs: int64(mirrors.Lag(m, eggs.Time(s.Time))), MaxLagNs: m.MaxLagNs,
			InRound: m.Round != "", Failed: uint32(len(m.Failed)), Error: mirrorError(m),
		}
		if health.IsLagging(x) {
			s.Lagging++
		}
		s.Count, s.Mirrors = s.Count+1, append(s.Mirrors, x)
	}
	rank := func(x *wire.MirrorStatus) int {
		switch {
		case health.IsLagging(x):
			return 0
		case x.Error != "" || x.Failed > 0:
			return 1
		}
		return 2
	}
	slices.SortStableFunc(s.Mirrors, func(a, b *wire.MirrorStatus) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.LagNs, a.LagNs))
	})
}

// mirrorError returns why a mirror makes no progress, as far as its record tells.
func mirrorError(m *wire.Mirror) string {
	switch {
	case m.State == wire.Mirror_STARTING:
		return "'eggs mirror follow' has not finished, so the volume may still be writable"
	case m.State == wire.Mirror_PROMOTING:
		return "'eggs mirror promote' has not finished"
	case len(m.Error) > mirrorErrorBytes:
		return strings.ToValidUTF8(m.Error[:mirrorErrorBytes], "") + "…"
	}
	return m.Error
}

// summarizeAbandoned adds the old snapshots of rounds to a summary that has its time. Those in a replica belong to its
// mirror, whose lag is reported instead. A hold declares that one is still needed, such as the base of a failback.
func summarizeAbandoned(s *wire.MirrorSummary, mirrors []*wire.Mirror, all []*wire.NamedSnapshot) {
	replicas := make(map[uint64]bool, len(mirrors))
	for _, m := range mirrors {
		replicas[m.Volume] = true
	}
	var old []*wire.NamedSnapshot
	for _, x := range all {
		if strings.HasPrefix(x.Name, "mirror-") && time.Duration(s.Time-x.Time) > metrics.MirrorAbandonedAfter &&
			x.Hold == wire.NamedSnapshot_NONE && !replicas[x.Volume] {
			old = append(old, x)
		}
	}
	slices.SortStableFunc(old, func(a, b *wire.NamedSnapshot) int { return cmp.Compare(a.Time, b.Time) })
	s.Abandoned = uint32(len(old))
	for _, x := range old[:min(len(old), abandonedInStatus)] {
		s.OldestAbandoned = append(s.OldestAbandoned, &wire.NamedSnapshot{Root: x.Root, Name: x.Name, Time: x.Time})
	}
}

// mirrorProblems reports the mirrors that lag. s may be nil. An abandoned snapshot is no problem of the cluster: it
// only retains space, and any client key can create one.
func mirrorProblems(s *wire.MirrorSummary) []*wire.Problem {
	if s.GetLagging() == 0 {
		return nil
	}
	return []*wire.Problem{{
		Code: "mirrors-lagging",
		What: fmt.Sprintf("the lag of %s is above the limit, at up to %s",
			display.Count(int(s.Lagging), "mirror"), display.Age(time.Duration(s.Mirrors[0].LagNs))),
		Doing: "a failover would lose the source's changes of that time; see 'eggs mirror list', and check that " +
			"'eggs mirror run' is running (docs/runbook/mirror-lagging.md)",
	}}
}

// measureMirrors gives the metrics of all mirrors if this node leads the coordinator, so one node exports them.
func (n *Node) measureMirrors(to metrics.Sink) {
	if !n.replicas.leadsCDC() {
		return
	}
	s := n.mirrorSummary()
	to.Value(metrics.MirrorAbandoned, float64(s.GetAbandoned()))
	if s.GetCount() == 0 {
		return
	}
	paths := map[uint64][]byte{}
	for _, v := range n.tasks.volumes.Load().Volumes() {
		paths[v.Id] = v.Path
	}
	for _, m := range s.Mirrors {
		id, path := eggs.InodeID(m.Volume).String(), display.Line(string(paths[m.Volume]))
		to.Value(metrics.MirrorLag, time.Duration(m.LagNs).Seconds(), id, path)
		to.Value(metrics.MirrorFailedFiles, float64(m.Failed), id, path)
		if m.MaxLagNs > 0 {
			to.Value(metrics.MirrorLagLimit, time.Duration(m.MaxLagNs).Seconds(), id, path)
		}
	}
}
