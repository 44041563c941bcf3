package cdc

import (
	"fmt"
	"slices"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/model/retention"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// Limits of schedules. Their snapshots count against no other limit, so that they are never refused.
const (
	// maxScheduled snapshots are retained by one schedule: as maxSnapshotsOfRoot.
	maxScheduled = 512
	// maxAllScheduled snapshots are retained by all schedules together: as maxSnapshots.
	maxAllScheduled = 100_000
	// maxSchedules are in one answer, at some 130 bytes each, and their paths.
	maxSchedules = 10_000
	// maxSchedulePathBytes keeps the paths in that answer below 5 MiB. A schedule works without its path, so a longer
	// one is left out.
	maxSchedulePathBytes = 512
)

const scheduleOp = "cdc.ScheduleSnapshots"

func validateSchedule(s *wire.SnapshotSchedule) *wire.Error {
	if id := eggs.InodeID(s.GetRoot()); !id.Valid() || !id.IsDir() {
		return refusal(scheduleOp, eggs.NotDir, s.GetRoot(), "", "")
	}
	for i, p := range s.Periods {
		if !retention.IsPeriod(p.GetName()) || p.Keep == 0 || findPeriod(s.Periods[:i], p.Name) != nil {
			return refusal(scheduleOp, eggs.Invalid, s.Root, "", "a schedule names some of "+
				strings.Join(retention.Periods, ", ")+", each once, and keeps at least one snapshot of each")
		}
	}
	if n := kept(s); n > maxScheduled {
		return refusal(scheduleOp, eggs.TooLarge, s.Root, "", fmt.Sprintf(
			"the schedule keeps %d snapshots, and the limit is %d", n, maxScheduled))
	}
	return nil
}

func findPeriod(all []*wire.ScheduledPeriod, name string) *wire.ScheduledPeriod {
	if i := slices.IndexFunc(all, func(p *wire.ScheduledPeriod) bool { return p.Name == name }); i >= 0 {
		return all[i]
	}
	return nil
}

// kept returns how many snapshots a schedule retains.
func kept(s *wire.SnapshotSchedule) (n int) {
	for _, p := range s.GetPeriods() {
		n += int(p.Keep)
	}
	return n
}

// schedule replaces a directory's schedule. It removes no snapshot.
func (a *applier) schedule(op *wire.SnapshotSchedule) *wire.Error {
	c := a.snapshots()
	var old *wire.SnapshotSchedule
	if i, found := retention.ScheduleIndex(c, op.Root); found {
		old = c.Schedules[i]
	}
	total := kept(op) - kept(old)
	for _, s := range c.Schedules {
		total += kept(s)
	}
	switch {
	case len(op.Periods) == 0 && old == nil:
		return refusal(scheduleOp, eggs.NotExist, op.Root, "", "the directory has no schedule")
	case len(op.Periods) > 0 && !known(a.tx, op.Root):
		return refusal(scheduleOp, eggs.NotExist, op.Root, "", "")
	case old == nil && len(c.Schedules) >= maxSchedules:
		return refusal(scheduleOp, eggs.TooLarge, op.Root, "", fmt.Sprintf(
			"the cluster has %d schedules, which is the limit", maxSchedules))
	case total > maxAllScheduled:
		return refusal(scheduleOp, eggs.TooLarge, op.Root, "", fmt.Sprintf(
			"all schedules together would keep %d snapshots, and the limit is %d", total, maxAllScheduled))
	}
	s := &wire.SnapshotSchedule{Root: op.Root, Volume: a.volumeOf(op.Root)}
	if a.version >= wire.SchedulePathVersion && len(op.Path) <= maxSchedulePathBytes {
		s.Path = op.Path
	}
	for _, name := range retention.Periods {
		if p := findPeriod(op.Periods, name); p != nil {
			period := &wire.ScheduledPeriod{Name: name, Keep: p.Keep, Since: int64(a.now)}
			if was := findPeriod(old.GetPeriods(), name); was != nil {
				period.Last, period.Since = was.Last, was.Since
			}
			s.Periods = append(s.Periods, period)
		}
	}
	a.putSchedule(s)
	return nil
}

// canRun reports whether a schedule creates the snapshots that are due.
func canRun(state statestore.Reader, c *wire.SnapshotCatalog, s *wire.SnapshotSchedule) bool {
	return known(state, s.Root) && !awaitsRound(state, c, s.Volume)
}

// runSchedules gives the periods that are due a snapshot in the epoch that this entry commits.
func (a *applier) runSchedules() {
	now := eggs.Time(a.committed)
	due := func(p *wire.ScheduledPeriod) bool { return retention.Due(p) <= now }
	for _, old := range slices.Clone(a.snapshots().Schedules) {
		if !slices.ContainsFunc(old.Periods, due) || !canRun(a.tx, a.snapshots(), old) || a.isRemovedRoot(old.Root) {
			continue
		}
		s := &wire.SnapshotSchedule{}
		decode(encode(old), s)
		for _, p := range s.Periods {
			if !due(p) {
				continue
			}
			a.makeScheduled(s.Root, p.Name, now)
			p.Last = int64(now)
			a.prune(s.Root, p)
		}
		a.putSchedule(s)
	}
}

// makeScheduled creates a period's snapshot. A user's snapshot may have the name of a monthly one, which then gets a
// suffix.
func (a *applier) makeScheduled(root uint64, period string, now eggs.Time) {
	name := retention.ScheduledName(period, now)
	s := a.newSnapshot(root, name)
	s.Monthly = period == retention.Monthly
	for n := 2; ; n++ {
		other := findSnapshot(a.snapshots(), root, s.Name)
		if other == nil {
			a.putSnapshot(s)
			return
		}
		if retention.PeriodOf(other) == period { // the schedule was removed and set again within a minute
			return
		}
		s.Name = fmt.Sprint(name, "-", n)
	}
}

// prune removes the oldest snapshots of a period. Their names sort by time.
func (a *applier) prune(root uint64, p *wire.ScheduledPeriod) {
	own := slices.DeleteFunc(slices.Clone(retention.OfRoot(a.snapshots().Snapshots, root)),
		func(s *wire.NamedSnapshot) bool {
			return retention.PeriodOf(s) != p.Name || s.Hold != wire.NamedSnapshot_NONE
		})
	for _, s := range own[:max(len(own)-int(p.Keep), 0)] {
		a.dropSnapshot(s)
	}
}
