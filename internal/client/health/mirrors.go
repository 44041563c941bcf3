package health

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"eggsfs/internal/display"
	"eggsfs/wire"
)

// Mirrors returns the summary of the mirrors, or nil. Only the coordinator's leader reports one.
func Mirrors(nodes []*wire.NodeStatus) *wire.MirrorSummary {
	for _, n := range nodes {
		if n.Mirrors != nil {
			return n.Mirrors
		}
	}
	return nil
}

func (e *diagnosis) abandonedMirrors() {
	if n := Mirrors(e.Nodes).GetAbandoned(); n > 0 {
		e.warn(ofCluster(CodeMirrorAbandoned), "they retain space (docs/runbook/mirror-abandoned.md)",
			"mirrors have abandoned "+display.Count(int(n), "snapshot"))
	}
}

// IsLagging reports whether a mirror has a limit, and its lag is above that.
func IsLagging(m *wire.MirrorStatus) bool { return m.MaxLagNs > 0 && m.LagNs > m.MaxLagNs }

// MirrorsText returns the sentence that introduces the tables of a summary.
func MirrorsText(s *wire.MirrorSummary) string {
	var parts []string
	if s.Count > 0 {
		text := display.Count(int(s.Count), "mirror")
		if s.Lagging > 0 {
			text += fmt.Sprintf(", %d lagging", s.Lagging)
		}
		parts = append(parts, text)
	}
	if len(s.Mirrors) < int(s.Count) {
		parts = append(parts, fmt.Sprintf("these are %d of them, and 'eggs mirror list' shows all", len(s.Mirrors)))
	}
	if s.Abandoned > 0 {
		parts = append(parts, display.Count(int(s.Abandoned), "snapshot")+
			" left by mirrors more than seven days ago (docs/runbook/mirror-abandoned.md)")
	}
	return strings.Join(parts, "; ")
}

// MirrorRow describes a mirror. Its texts have no control characters.
type MirrorRow struct {
	Replica, Lag, Limit, State string
	Lagging                    bool
}

// MirrorRows returns the tables of a summary. paths is as for SnapshotRows.
func MirrorRows(s *wire.MirrorSummary, paths map[uint64]string) (mirrors []MirrorRow, abandoned []SnapshotRow) {
	for _, m := range s.Mirrors {
		row := MirrorRow{
			Replica: DirectoryName(paths, m.Volume), Lag: display.Age(time.Duration(m.LagNs)), Limit: "none",
			State: mirrorState(m), Lagging: IsLagging(m),
		}
		if m.MaxLagNs > 0 {
			row.Limit = display.Age(time.Duration(m.MaxLagNs))
		}
		mirrors = append(mirrors, row)
	}
	for _, x := range s.OldestAbandoned {
		abandoned = append(abandoned, snapshotRow(x, paths, s.Time))
	}
	return mirrors, abandoned
}

// mirrorState ends with the error, which may quote the other site.
func mirrorState(m *wire.MirrorStatus) string {
	var parts []string
	if IsLagging(m) {
		parts = append(parts, "lagging")
	}
	if m.InRound {
		parts = append(parts, "copying")
	}
	if m.Failed > 0 {
		parts = append(parts, display.Count(int(m.Failed), "failed file"))
	}
	if m.Error != "" {
		parts = append(parts, "failing: "+display.Line(m.Error))
	}
	return cmp.Or(strings.Join(parts, ", "), "following")
}
