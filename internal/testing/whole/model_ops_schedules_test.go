package whole

import (
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/retention"
	"eggsfs/internal/testing/wait"
)

// Schedules. A monthly one creates a snapshot at once, and prunes only its own.
func init() {
	op := operation{name: "monthly-schedule", by: operator, notIn: focusedSeeds, do: (*model).scheduleMonthly}
	features = append(features, feature{operations: []operation{op}})
}

// scheduleMonthly runs a schedule once, beside a user's snapshot with a name of the same form. Both then take part in
// the operations on snapshots.
func (m *model) scheduleMonthly() {
	dir := pick(m, modelDirs)
	root := m.dirs[dir]
	m.touched = []string{}
	usersName := retention.ScheduledName(retention.Monthly, 0)
	isScheduled := func(s client.NamedSnapshot) bool { return s.Period == retention.Monthly }
	for name, s := range m.snapshots { // the model knows snapshots by name
		if name == usersName || isScheduled(s.NamedSnapshot) {
			m.dropSnapshot(s)
		}
	}
	for len(m.snapshots) > maxSnapshots-2 {
		m.dropSnapshot(m.someSnapshot())
	}
	m.makeSnapshot(root, usersName, dir, dir)
	m.must(m.client.ScheduleSnapshots(m.ctx, root, client.SnapshotPeriod{Name: retention.Monthly, Keep: 1}))
	var period client.SnapshotPeriod
	wait.Until(m.t, "the schedule has run", func() bool {
		schedules, err := m.client.SnapshotSchedules(m.ctx, root)
		m.must(err)
		period = schedules[0].Periods[0]
		return period.Last != 0
	})
	year, month, _ := time.Unix(0, int64(period.Last)).UTC().Date()
	if want := eggs.TimeOf(time.Date(year, month+1, 1, 0, 0, 0, 0, time.UTC)); period.Due != want {
		m.failf("the next snapshot of %s is due at %v, and should be at %v", dir, period.Due, want)
	}
	m.must(m.client.ScheduleSnapshots(m.ctx, root))
	listed, err := m.client.NamedSnapshots(m.ctx, root)
	m.must(err)
	i := slices.IndexFunc(listed, isScheduled)
	if i < 0 {
		m.failf("the schedule of %s has created none of %v", dir, listed)
	}
	m.copyTree(listed[i], dir, dir)
}
