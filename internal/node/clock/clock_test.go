package clock

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/raft/mesh"
	"eggsfs/internal/raft/raftgroup"
	"eggsfs/wire"
)

// A wrong result stops a healthy node from leading, or lets a node lead whose clock makes everything expire at once.
func TestCompareClocks(t *testing.T) {
	const h = time.Hour
	for _, c := range []struct {
		what  string
		ahead []time.Duration
		was   bool
		want  Verdict
	}{
		{"alone", nil, false, Verdict{}},
		{"one other that agrees", []time.Duration{time.Second}, false, Verdict{}},
		{"one other that does not", []time.Duration{h}, false, Verdict{unsure: true}},
		{"we are an hour behind two", []time.Duration{h, h}, false, Verdict{off: true, by: -h}},
		{"we are an hour ahead of two", []time.Duration{-h, -h}, false, Verdict{off: true, by: h}},
		{"another one is off", []time.Duration{h, 0}, false, Verdict{others: 1}},
		{"all three differ and we are in the middle", []time.Duration{h, -h}, false, Verdict{others: 2}},
		{"all three differ and we are last", []time.Duration{h, 2 * h}, false, Verdict{
			off: true, by: -h, others: 1,
		}},
		{"two against two", []time.Duration{0, h, h}, false, Verdict{unsure: true}},
		{"two of five are off", []time.Duration{0, h, 0, -h}, false, Verdict{others: 2}},
		{"nine and a half seconds are right", []time.Duration{9500e6, 9500e6}, false, Verdict{}},
		{"but not enough to be trusted again", []time.Duration{9500e6, 9500e6}, true, Verdict{
			off: true, by: -9500e6,
		}},
		{"nearer than nine it is", []time.Duration{8500e6, 8500e6}, true, Verdict{}},
	} {
		if got := compareClocks(c.ahead, nil, c.was); got != c.want {
			t.Errorf("%s: %+v, want %+v", c.what, got, c.want)
		}
	}
}

// TestStorageClocks: the clocks of storage nodes outvote a metadata node's, but a wrong one pauses no collector while
// a majority agrees.
func TestStorageClocks(t *testing.T) {
	const h = time.Hour
	if v := compareClocks([]time.Duration{0, 0}, []time.Duration{h, 0}, false); v.Pauses() {
		t.Errorf("one storage node is wrong: %+v", v)
	}
	if v := compareClocks(nil, []time.Duration{h, h}, false); !v.off {
		t.Errorf("the only metadata node is wrong: %+v", v)
	}
	if v := compareClocks([]time.Duration{h}, []time.Duration{0, 0}, false); v.off || !v.Pauses() {
		t.Errorf("another metadata node is wrong: %+v", v)
	}
}

// The status must report wrong clocks, and while one is wrong the collector must pause.
func TestClockProblems(t *testing.T) {
	clock := &Clock{node: eggs.NodeID(0x1234567890abcdef)}
	for _, c := range []struct {
		v      Verdict
		words  string
		pauses bool
	}{
		{Verdict{}, "", false},
		{Verdict{off: true, by: time.Hour}, "1h0m0s ahead", true},
		{Verdict{off: true, by: -time.Minute}, "1m0s behind", true},
		{Verdict{unsure: true}, "nobody can tell", true},
		{Verdict{others: 1}, "", true},
	} {
		p := clock.clockProblem(c.v)
		if (p == nil) != (c.words == "") || p != nil && !strings.Contains(p.What, c.words) {
			t.Errorf("%+v: %v, want %q", c.v, p, c.words)
		}
		if c.v.Pauses() != c.pauses {
			t.Errorf("%+v pauses: %v", c.v, c.v.Pauses())
		}
	}
}

// fakeGroups records whether the node abstains from elections.
type fakeGroups struct{ abstains atomic.Bool }

func (g *fakeGroups) Abstain(on bool)                { g.abstains.Store(on) }
func (g *fakeGroups) Handover(context.Context) error { return nil }
func (g *fakeGroups) Stats() raftgroup.Stats         { return raftgroup.Stats{} }

// TestWrongClockAbstains: a node leads no group while two others agree on another time, and leads again afterwards.
func TestWrongClockAbstains(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var groups fakeGroups
		var ahead atomic.Int64
		c := New(1, "", slog.New(slog.DiscardHandler), func(string, string) {})
		go c.Watch(t.Context(), Cluster{
			Groups: &groups, Stored: func() eggs.Time { return 0 },
			Plan: func() mesh.Plan {
				return mesh.Plan{Metadata: true, Clocks: map[eggs.NodeID]bool{2: true, 3: true}}
			},
			Ping: func(context.Context, eggs.NodeID) (*wire.Pong, error) {
				return &wire.Pong{Clock: int64(eggs.TimeOf(time.Now())) + ahead.Load()}, nil
			},
		})
		for _, d := range []time.Duration{0, time.Hour, 0} {
			ahead.Store(int64(d))
			time.Sleep(2 * clockEvery)
			synctest.Wait()
			if wrong := d != 0; groups.abstains.Load() != wrong || (c.Problem(nil) != nil) != wrong {
				t.Errorf("others are %v ahead: abstains %v, problem %v", d, groups.abstains.Load(), c.Problem(nil))
			}
		}
	})
}

// TestChooseTime: a time that is ahead expires old versions, and one that is behind dates deletions in the past.
func TestChooseTime(t *testing.T) {
	const day, now = eggs.Time(24 * time.Hour), eggs.Time(1e18)
	const year = 365 * day
	for _, c := range []struct {
		what             string
		others           []eggs.Time
		previous, stored eggs.Time
	}{
		{"one of two is ahead in a new cluster", []eggs.Time{now + year}, 0, 0},
		{"one of two is ahead after a long shutdown", []eggs.Time{now + day}, 0, now - year},
		{"one of two is before the newest entry", []eggs.Time{now - year}, 0, now - day},
		{"one of two goes back in an idle cluster", []eggs.Time{now - day}, now, now - year},
		{"a shard is a little ahead", []eggs.Time{now + year}, 0, now + day},
		{"a shard is ahead of both", []eggs.Time{now + day}, 0, now + year},
		{"a majority overrules the earlier choice", []eggs.Time{now, now - day}, now - day, now - day},
	} {
		if got := chooseTime(append(c.others, now), c.previous, c.stored); got != now {
			t.Errorf("%s: the time is off by %v", c.what, time.Duration(got-now))
		}
	}
}

// TestAgreedTimeOutlastsSilence: a node must not return to its wrong clock when pings fail, since it may still lead.
func TestAgreedTimeOutlastsSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var silent, removed atomic.Bool
		c := New(1, "", slog.New(slog.DiscardHandler), func(string, string) {})
		go c.Watch(t.Context(), Cluster{
			Groups: &fakeGroups{}, Stored: func() eggs.Time { return 0 },
			Plan: func() mesh.Plan {
				if removed.Load() {
					return mesh.Plan{Metadata: true}
				}
				return mesh.Plan{Metadata: true, Clocks: map[eggs.NodeID]bool{2: true}}
			},
			Ping: func(context.Context, eggs.NodeID) (*wire.Pong, error) {
				if silent.Load() {
					return nil, eggs.Timeout
				}
				return &wire.Pong{Clock: int64(eggs.TimeOf(time.Now().Add(-time.Hour)))}, nil
			},
		})
		want := func(when string, behind time.Duration) {
			time.Sleep(2 * clockHold)
			if got := time.Since(c.Now().Std()); got != behind {
				t.Errorf("%s, the time is %v behind the node's clock, want %v", when, got, behind)
			}
		}
		want("while the other node answers", time.Hour)
		silent.Store(true)
		want("while it is silent", time.Hour)
		removed.Store(true)
		want("after its removal", 0)
	})
}

// TestMeet: a node gets no raft connection before a comparison, and needs no further ping for the next connection.
func TestMeet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(1, "", slog.New(slog.DiscardHandler), func(string, string) {})
		right := eggs.TimeOf(time.Now().Add(-time.Hour))
		meet := func(failure error) error {
			return c.Meet(t.Context(), Cluster{
				Stored: func() eggs.Time { return 0 },
				Ping: func(context.Context, eggs.NodeID) (*wire.Pong, error) {
					return &wire.Pong{Clock: int64(right)}, failure
				},
			}, 2)
		}
		if meet(eggs.Timeout) == nil {
			t.Error("a node may connect without a comparison")
		}
		for _, failure := range []error{nil, eggs.Timeout} {
			if err := meet(failure); err != nil || c.Now() != right {
				t.Errorf("the time is off by %v: %v", time.Duration(c.Now()-right), err)
			}
		}
	})
}
