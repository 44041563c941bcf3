package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/usage"
	"eggsfs/internal/metrics"
	"eggsfs/internal/model/retention"
	"eggsfs/wire"
)

// Limits of what a node reports about named snapshots.
const (
	// The snapshots and the schedules that its status lists. 'eggs snapshot' lists all.
	newestInStatus  = 5
	failingInStatus = 10
	// failureEventInterval is the least time between two events about failed attempts, which would displace all others.
	failureEventInterval = 10 * time.Minute
)

// snapshotsPaused returns why no snapshot may expire and no schedule may run, or "". The collector pauses then, too.
func (n *Node) snapshotsPaused() string {
	switch {
	case n.dir.Identity().Lineage.IsDrill():
		return "the cluster is a restore drill"
	case n.isHeld():
		return "the cluster was restored, and garbage collection is not resumed yet"
	case n.clock.Verdict().Pauses():
		return "the clock of a node is wrong"
	}
	return ""
}

// snapshotAttempts records this node's attempts to create snapshots. It is safe for concurrent use.
type snapshotAttempts struct {
	event func(level, text string)

	mu       sync.Mutex
	outcome  attemptsOutcome
	warned   time.Time // of the last event about a failure
	reported bool      // no attempt has succeeded since then
}

// attemptsOutcome is how many attempts have failed, and how the last one went.
type attemptsOutcome struct {
	failures uint64
	pause    time.Duration
	err      string
}

// record implements cdc.Config.Attempted. A series of failures is one event, and its end is another.
func (a *snapshotAttempts) record(pause time.Duration, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.outcome.pause, a.outcome.err = pause, ""
	if err == nil {
		if a.reported {
			a.event("info", "snapshots are created again")
		}
		a.reported = false
		return
	}
	a.outcome.failures, a.outcome.err = a.outcome.failures+1, err.Error()
	if !a.reported && time.Since(a.warned) >= failureEventInterval {
		a.warned, a.reported = time.Now(), true
		a.event("warn", "an attempt to create snapshots failed: "+a.outcome.err)
	}
}

func (a *snapshotAttempts) get() attemptsOutcome {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.outcome
}

// snapshotSummary returns nil unless this node leads the coordinator, and there are snapshots or schedules. It sends no
// request.
func (n *Node) snapshotSummary() *wire.SnapshotSummary {
	c := n.replicas.cdc.Load()
	if c == nil || !n.replicas.leadsCDC() {
		return nil
	}
	snapshots, schedules := c.LocalSnapshots()
	if len(snapshots) == 0 && len(schedules) == 0 {
		return nil
	}
	s := &wire.SnapshotSummary{
		Time: int64(n.clock.Now()), Paused: n.snapshotsPaused(), Error: n.tasks.attempts.get().err,
	}
	summarizeSnapshots(s, snapshots)
	summarizeSchedules(s, schedules)
	return s
}

// summarizeSnapshots adds snapshots to a summary. It omits their keys, since the status page needs none.
func summarizeSnapshots(s *wire.SnapshotSummary, all []*wire.NamedSnapshot) {
	var newest []*wire.NamedSnapshot
	for _, x := range all {
		if s.Count++; s.Count == 1 || x.Time < s.Oldest {
			s.Oldest = x.Time
		}
		if x.Hold != wire.NamedSnapshot_NONE {
			s.Held++
		}
		at := len(newest)
		for at > 0 && newest[at-1].Epoch < x.Epoch {
			at--
		}
		if at < newestInStatus {
			newest = slices.Insert(newest[:min(len(newest), newestInStatus-1)], at, x)
		}
	}
	for _, x := range newest {
		s.Newest = append(s.Newest, &wire.NamedSnapshot{
			Root: x.Root, Name: x.Name, Epoch: x.Epoch, Time: x.Time, Expires: x.Expires, Hold: x.Hold,
		})
	}
}

// summarizeSchedules adds schedules to a summary that has its time.
func summarizeSchedules(s *wire.SnapshotSummary, all []*wire.SnapshotSchedule) {
	var overdue, suspended []*wire.SnapshotSchedule
	now := eggs.Time(s.Time)
	for _, x := range all {
		if x.Suspended {
			suspended = append(suspended, x)
			continue
		}
		for _, p := range x.Periods {
			s.DelayNs = max(s.DelayNs, int64(now-retention.Due(p)))
		}
		if slices.ContainsFunc(x.Periods, func(p *wire.ScheduledPeriod) bool { return retention.Overdue(p, now) }) {
			overdue = append(overdue, x)
		}
	}
	s.Schedules, s.Overdue, s.Suspended = uint32(len(all)), uint32(len(overdue)), uint32(len(suspended))
	s.Failing = slices.Concat(overdue, suspended)[:min(len(overdue)+len(suspended), failingInStatus)]
}

// scheduleProblems reports the schedules that create no snapshots. s may be nil.
func scheduleProblems(s *wire.SnapshotSummary) (all []*wire.Problem) {
	if s.GetOverdue() > 0 {
		doing := "the coordinator is trying to create them"
		if s.Paused != "" {
			doing = "schedules are paused: " + s.Paused
		} else if s.Error != "" {
			doing += "; the last failure: " + s.Error
		}
		all = append(all, &wire.Problem{
			Code: "snapshots-overdue",
			What: fmt.Sprintf("the snapshots of %s are overdue, by up to %s",
				display.Count(int(s.Overdue), "schedule"), display.Age(time.Duration(s.DelayNs))),
			Doing: doing,
		})
	}
	if s.GetSuspended() > 0 {
		all = append(all, &wire.Problem{
			Code: "snapshots-suspended",
			What: fmt.Sprintf("the snapshots of %s are suspended, because the directory was removed",
				display.Count(int(s.Suspended), "schedule")),
			Doing: "its existing snapshots stay; undelete the directory, or remove the schedule " +
				"(docs/runbook/snapshot-overdue.md)",
		})
	}
	return all
}

// measureSnapshots gives the metrics of named snapshots if this node leads the coordinator, so one node exports them.
func (n *Node) measureSnapshots(to metrics.Sink) {
	if !n.replicas.leadsCDC() {
		return
	}
	s, attempts := cmp.Or(n.snapshotSummary(), &wire.SnapshotSummary{}), n.tasks.attempts.get()
	to.Value(metrics.Snapshots, float64(s.Count))
	if s.Count > 0 {
		to.Value(metrics.SnapshotAge, time.Duration(max(s.Time-s.Oldest, 0)).Seconds())
	}
	to.Value(metrics.Schedules, float64(s.Schedules))
	to.Value(metrics.SchedulesOverdue, float64(s.Overdue))
	to.Value(metrics.SchedulesSuspended, float64(s.Suspended))
	to.Value(metrics.ScheduleDelay, time.Duration(s.DelayNs).Seconds())
	to.Value(metrics.SnapshotFailures, float64(attempts.failures))
	to.Value(metrics.SnapshotPause, attempts.pause.Seconds())
}

// Paths implements web.Surveyor.
func (n *Node) Paths(ctx context.Context, dirs []uint64) map[uint64]string {
	return usage.DisplayPaths(ctx, n.client, dirs)
}
