package cdc

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// hourlySchedule returns a request for a schedule of the root that keeps one snapshot.
func hourlySchedule() *wire.CdcRequest {
	return &wire.CdcRequest{Op: &wire.CdcRequest_ScheduleSnapshots{ScheduleSnapshots: &wire.SnapshotSchedule{
		Root: root, Periods: []*wire.ScheduledPeriod{{Name: "hourly", Keep: 1}},
	}}}
}

// TestPausedSnapshotter: while it is paused nothing expires, and a schedule neither creates nor prunes, not even in the
// epoch of a request. Both catch up afterwards.
func TestPausedSnapshotter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, newRealShards(t))
		c := w.group.at().cdc
		var paused atomic.Bool
		synctest.Wait()
		c.paused = paused.Load
		request := func(name string, life time.Duration) {
			op := &wire.MakeSnapshot{Root: root, Name: name, ExpireAfterNs: int64(life)}
			w.want(w.do(&wire.CdcRequest{Op: &wire.CdcRequest_MakeSnapshot{MakeSnapshot: op}}), eggs.Other)
		}
		check := func(when, want string) {
			t.Helper()
			time.Sleep(2 * clockCheck)
			got := ""
			snapshots, _ := c.LocalSnapshots()
			for _, s := range snapshots {
				got += s.Name + " "
			}
			if got != want {
				t.Fatalf("%s: the snapshots are %q, want %q", when, got, want)
			}
		}
		w.want(w.do(hourlySchedule()), eggs.Other)
		request("brief", time.Minute)
		check("at first", "brief hourly-20000101-0000 ")
		paused.Store(true)
		time.Sleep(time.Hour)
		open := &wire.CdcRequest_OpenSession{OpenSession: &wire.OpenSession{Client: 8}} // the first has expired
		w.session = w.until(&wire.CdcRequest{Op: open}).Session
		request("manual", 0)
		check("while paused", "brief hourly-20000101-0000 manual ")
		paused.Store(false)
		check("afterwards", "hourly-20000101-0100 manual ")
	})
}

// TestFailingScheduleBacksOff: a schedule that a shard refused at once was tried four times a second, and each attempt
// recalls all write-behind leases. A request learns that there is no space, in place of being repeated.
func TestFailingScheduleBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, newRealShards(t))
		var failed atomic.Int64
		synctest.Wait()
		w.group.at().cdc.attempted = func(_ time.Duration, err error) {
			if eggs.KindOf(err) == eggs.NoSpace {
				failed.Add(1)
			}
		}
		w.network.mu.Lock()
		w.before = func(int, *wire.ShardRequest) error { return eggs.E("test", eggs.NoSpace, "") }
		w.network.mu.Unlock()
		w.want(w.do(hourlySchedule()), eggs.Other)
		time.Sleep(time.Minute)
		if n := failed.Load(); n < 6 || n > 12 {
			t.Errorf("%d attempts failed in a minute", n)
		}
		op := &wire.CdcRequest_MakeSnapshot{MakeSnapshot: &wire.MakeSnapshot{Root: root, Name: "manual"}}
		if _, err := w.try(w.number(&wire.CdcRequest{Op: op})); eggs.KindOf(err) != eggs.NoSpace {
			t.Errorf("a request fails with %v", err)
		}
	})
}
