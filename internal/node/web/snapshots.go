package web

import "eggsfs/internal/client/health"

// snapshotsPanel shows the newest named snapshots, and the schedules that create none.
type snapshotsPanel struct {
	Text    string
	Newest  []health.SnapshotRow
	Failing []health.ScheduleRow
}

// snapshots returns nil if no node reports snapshots or schedules.
func (l *model) snapshots() *snapshotsPanel {
	s := health.Snapshots(l.st.Nodes)
	if s == nil {
		return nil
	}
	p := &snapshotsPanel{Text: health.SnapshotsText(s)}
	p.Newest, p.Failing = health.SnapshotRows(s, l.known.paths)
	return p
}
