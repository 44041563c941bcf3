package health

import (
	"fmt"
	"strings"
	"time"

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

// SnapshotsText returns the sentence that introduces the tables of a summary.
func SnapshotsText(s *wire.SnapshotSummary) string {
	text := display.Count(int(s.Count), "named snapshot")
	if s.Held > 0 {
		text += fmt.Sprintf(", %d held", s.Held)
	}
	if s.Count > 0 {
		text += ", the oldest created " + ago(s.Time, s.Oldest)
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

// SnapshotRow describes a named snapshot. Its texts have no control characters.
type SnapshotRow struct{ Name, Directory, Created string }

// ScheduleRow describes a schedule that creates no snapshots. Its texts have no control characters.
type ScheduleRow struct{ Directory, Periods, State, Last string }

// SnapshotRows returns the tables of a summary. paths has those of Directories that are known.
func SnapshotRows(s *wire.SnapshotSummary, paths map[uint64]string) (newest []SnapshotRow, failing []ScheduleRow) {
	for _, x := range s.Newest {
		newest = append(newest, snapshotRow(x, paths, s.Time))
	}
	for _, x := range s.Failing {
		row := ScheduleRow{Directory: DirectoryName(paths, x.Root), State: "overdue", Last: "never"}
		if x.Suspended {
			row.State = "suspended"
		}
		if last := LastScheduled(x); last != 0 {
			row.Last = ago(s.Time, last)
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

func snapshotRow(x *wire.NamedSnapshot, paths map[uint64]string, now int64) SnapshotRow {
	return SnapshotRow{display.Quote(x.Name), DirectoryName(paths, x.Root), ago(now, x.Time)}
}

func ago(now, t int64) string { return display.Age(time.Duration(now-t)) + " ago" }
