package node

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestSnapshotSummaryIsBounded: the summary counts everything and lists little. It has no key's name, since the status
// page shows it to anybody.
func TestSnapshotSummaryIsBounded(t *testing.T) {
	const hour = int64(time.Hour)
	s := &wire.SnapshotSummary{Time: 1000 * hour}
	var snapshots []*wire.NamedSnapshot
	var schedules []*wire.SnapshotSchedule
	for i := range uint64(100) {
		epoch := 1 + (i*37+50)%100
		snapshots = append(snapshots, &wire.NamedSnapshot{
			Epoch: epoch, Time: int64(epoch), Key: 7, KeyName: "secret", Hold: wire.NamedSnapshot_Hold(i % 2),
		})
		last := []int64{1000, 999, 998, 997}[i%4] * hour // the third has missed its second just now
		schedules = append(schedules, &wire.SnapshotSchedule{
			Root: i, Suspended: i < 8, Periods: []*wire.ScheduledPeriod{{Name: "hourly", Last: last}},
		})
	}
	summarizeSnapshots(s, snapshots)
	summarizeSchedules(s, schedules)
	var epochs []uint64
	for _, x := range s.Newest {
		epochs = append(epochs, x.Epoch)
	}
	if s.Count != 100 || s.Held != 50 || s.Oldest != 1 || !slices.Equal(epochs, []uint64{100, 99, 98, 97, 96}) ||
		s.Schedules != 100 || s.Suspended != 8 || s.Overdue != 23 || s.DelayNs != 2*hour ||
		len(s.Failing) != failingInStatus || s.Failing[0].Root != 11 || strings.Contains(s.String(), "key") {
		t.Errorf("the summary is %v", s)
	}
}

// TestFailedAttemptsAreFewEvents: a series of failures is one event, and attempts that fail and succeed in turn don't
// flood the events either.
func TestFailedAttemptsAreFewEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var levels []string
		a := &snapshotAttempts{event: func(level, _ string) { levels = append(levels, level) }}
		failure := errors.New("shard 7 has no leader")
		for range 1000 {
			a.record(time.Second, failure)
			time.Sleep(10 * time.Second)
		}
		for range 100 {
			a.record(time.Millisecond, nil)
			a.record(time.Second, failure)
			time.Sleep(time.Second)
		}
		want := attemptsOutcome{1100, time.Second, failure.Error()}
		if fmt.Sprint(levels) != "[warn info warn info]" || a.get() != want {
			t.Errorf("the events are %v, and the outcome is %v", levels, a.get())
		}
	})
}

// TestEpochStepsInMetrics: each kind of step has a name, and none counts as a failed request. One failed attempt would
// count 256 times, which on a quiet cluster raises the alert that requests fail.
func TestEpochStepsInMetrics(t *testing.T) {
	if len(methods) > maxMethods {
		t.Fatalf("there are %d methods: raise maxMethods", len(methods))
	}
	var r requests
	for kind, want := range []string{"epoch_flush", "epoch_start", "epoch_confirm", "epoch_unpin"} {
		method := methodOf(&wire.ShardRequest{Epoch: &wire.EpochStep{Kind: wire.EpochStep_Kind(kind)}})
		r.count(t.Context(), method, time.Second, &wire.ShardReply{Error: wire.ErrorOf(eggs.Timeout)}, nil)
		r.count(t.Context(), method, time.Second, nil, eggs.Unavailable)
		took, failed := r.took[method].Counts(), r.failed[method].Load()
		if methods[method].name != want || took.Total() != 2 || failed != 0 {
			t.Errorf("%s is %s, with %d requests and %d failures", want, methods[method].name, took.Total(), failed)
		}
	}
	for _, unknown := range []wire.EpochStep_Kind{-7, 1000} {
		if method := methodOf(&wire.ShardRequest{Epoch: &wire.EpochStep{Kind: unknown}}); method != 0 {
			t.Errorf("a step of kind %d has place %d", unknown, method)
		}
	}
}
