package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

// Snapshots returns the summary of the named snapshots, or nil. Only the coordinator's leader reports one.
func Snapshots(nodes []*wire.NodeStatus) *wire.SnapshotSummary {
	for _, n := range nodes {
		if n.Snapshots != nil {
			return n.Snapshots
		}
	}
	return nil
}

// SnapshotRoots returns the directories that a summary names, each once. s may be nil.
func SnapshotRoots(s *wire.SnapshotSummary) (roots []uint64) {
	for _, x := range s.GetNewest() {
		roots = append(roots, x.Root)
	}
	for _, x := range s.GetFailing() {
		roots = append(roots, x.Root)
	}
	slices.Sort(roots)
	return slices.Compact(roots)
}

// SnapshotsText returns the sentence that introduces the tables of a summary.
func SnapshotsText(s *wire.SnapshotSummary) string {
	text := display.Count(int(s.Count), "named snapshot")
	if s.Held > 0 {
		text += fmt.Sprintf(", %d held", s.Held)
	}
	if s.Count > 0 {
		text += ", the oldest created " + ago(s, s.Oldest)
	}
	text += "; " + display.Count(int(s.Schedules), "schedule")
	if s.Overdue > 0 {
		text += fmt.Sprintf(", %d overdue", s.Overdue)
	}
	if s.Suspended > 0 {
		text += fmt.Sprintf(", %d suspended", s.Suspended)
	}
	if s.Paused != "" {
		text += "; schedules and expiry are paused: " + display.Line(s.Paused)
	}
	return text
}

// SnapshotRow describes one of the newest snapshots. Its texts have no control characters.
type SnapshotRow struct{ Name, Directory, Created string }

// ScheduleRow describes a schedule that creates no snapshots. Its texts have no control characters.
type ScheduleRow struct{ Directory, Periods, State, Last string }

// SnapshotRows returns the tables of a summary. A directory that is not in paths is named by its id, in the form
// that 'eggs snapshot' accepts.
func SnapshotRows(s *wire.SnapshotSummary, paths map[uint64]string) (newest []SnapshotRow, failing []ScheduleRow) {
	directory := func(id uint64) string {
		if path, ok := paths[id]; ok {
			return display.Quote(path)
		}
		return "/@" + eggs.InodeID(id).String()
	}
	for _, x := range s.Newest {
		newest = append(newest, SnapshotRow{display.Quote(x.Name), directory(x.Root), ago(s, x.Time)})
	}
	for _, x := range s.Failing {
		row := ScheduleRow{Directory: directory(x.Root), State: "overdue", Last: "never"}
		if x.Suspended {
			row.State = "suspended"
		}
		if last := LastScheduled(x); last != 0 {
			row.Last = ago(s, last)
		}
		var periods []string
		for _, p := range x.Periods {
			periods = append(periods, fmt.Sprintf("%s=%d", display.Line(p.Name), p.Keep))
		}
		row.Periods = strings.Join(periods, " ")
		failing = append(failing, row)
	}
	return newest, failing
}

// LastScheduled returns when a schedule last created a snapshot, or 0.
func LastScheduled(s *wire.SnapshotSchedule) (last int64) {
	for _, p := range s.Periods {
		last = max(last, p.Last)
	}
	return last
}

func ago(s *wire.SnapshotSummary, t int64) string {
	return display.Age(time.Duration(s.Time-t)) + " ago"
}
