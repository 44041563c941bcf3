package retention

import (
	"context"
	"slices"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

func dirID(n uint64) uint64 { return uint64(eggs.MakeInodeID(eggs.KindDirectory, 100+n)) }

func in(dir, first, last uint64) []*wire.Presence {
	return []*wire.Presence{{Dir: dir, First: first, Last: last}}
}

// TestCheck: a snapshot retains what was below its root at its epoch, wherever that is before and after.
func TestCheck(t *testing.T) {
	root, home, scratch, moved, volume, loop := uint64(eggs.Root), dirID(1), dirID(2), dirID(3), dirID(4), dirID(5)
	anchor, collected := uint64(eggs.MakeAnchorID(1)), dirID(6)
	parents := map[uint64][]*wire.Presence{
		home: in(root, 1, 5), scratch: in(root, 1, 5), volume: in(root, 1, 5), loop: in(loop, 1, 5),
		moved: append(in(home, 1, 1), in(scratch, 2, 5)...),
	}
	queries := 0
	c := NewChecker(&wire.SnapshotCatalog{Closed: 4, Removals: 7, Snapshots: []*wire.NamedSnapshot{
		{Root: home, Name: "one", Epoch: 1},
		{Root: home, Name: "two", Epoch: 2},
		{Root: volume, Name: "three", Epoch: 3, Volume: volume},
	}}, func(_ context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
		queries++
		stat := &wire.Attrs{Attrs: []*wire.Attr{{Presences: parents[q.GetStat().Ids[0]]}}}
		return &wire.ShardAnswer{Removals: 8, Answer: &wire.ShardAnswer_Stat{Stat: stat}}, nil
	})
	for _, x := range []struct {
		what      string
		presences []*wire.Presence
		want      string
	}{
		{"the newest snapshot of the directory", in(home, 1, 4), "two"},
		{"between its snapshots and the next epoch", in(home, 3, 4), ""},
		{"outside the tree", in(scratch, 1, 4), ""},
		{"in a directory that has moved out", in(moved, 1, 4), "one"},
		{"in it only after the move", in(moved, 2, 4), ""},
		{"a file that has moved out", append(in(home, 1, 1), in(scratch, 2, 5)...), "one"},
		{"at an epoch that is open", in(scratch, 4, 5), "undecided"},
		{"in a collected directory", in(collected, 1, 4), ""},
		{"in a loop of an abandoned epoch", in(loop, 1, 4), ""},
		{"in any directory", in(0, 1, 4), "three"},
		{"in an anchor of no volume", in(anchor, 1, 4), "two"},
	} {
		v, err := c.Check(t.Context(), x.presences)
		require.NoError(t, err)
		got := v.Snapshot.GetName()
		if v.Undecided {
			got = "undecided"
		}
		if cleared := v.Clearance.GetEpoch() == 4 && v.Clearance.Removals == 8; got != x.want || cleared != (got == "") {
			t.Errorf("%s: got %+v, want %q", x.what, v, x.want)
		}
	}
	v, err := c.CheckDirectory(t.Context(), &wire.Attr{Id: home, Presences: parents[home]})
	if err != nil || v.Snapshot.GetName() != "two" || v.Clearance != nil {
		t.Errorf("a removed root: %+v, %v", v, err)
	}
	if queries != 6 {
		t.Errorf("%d queries for 6 directories", queries)
	}
}

// TestFetch: the pages of a listing are all of one version, and Refresh reads none while that stays the same.
func TestFetch(t *testing.T) {
	versions := []uint64{1, 2, 2, 2, 2, 2} // of each answer
	query := func(_ context.Context, q *wire.CdcQuery) (*wire.CdcAnswer, error) {
		list, page := q.GetListNamedSnapshots(), &wire.SnapshotCatalog{Version: versions[0]}
		if versions = versions[1:]; list.UnlessVersion != page.Version {
			page.Snapshots, page.More = []*wire.NamedSnapshot{{Epoch: 10*page.Version + uint64(list.Skip)}}, list.Skip < 2
		}
		return &wire.CdcAnswer{Catalog: page}, nil
	}
	c, err := Refresh(t.Context(), query, nil)
	if err != nil || c.Version != 2 || len(c.Snapshots) != 3 || !slices.Equal(Pinned(c.Snapshots), []uint64{20, 21, 22}) {
		t.Fatalf("got %v, %v", c, err)
	}
	if again, err := Refresh(t.Context(), query, c); err != nil || again != c {
		t.Errorf("got %v, %v", again, err)
	}
}

// TestTimes: periods end at their boundaries in UTC, and a snapshot when its period has made enough newer ones.
func TestTimes(t *testing.T) {
	at := func(day, hour, minute int) eggs.Time {
		return eggs.TimeOf(time.Date(2026, 12, day, hour, minute, 0, 0, time.UTC))
	}
	last := at(23, 10, 30) // a Wednesday
	for name, want := range map[string][2]eggs.Time{
		"hourly": {at(23, 11, 0), at(23, 12, 0)}, "daily": {at(24, 0, 0), at(25, 0, 0)},
		"weekly": {at(28, 0, 0), at(35, 0, 0)}, Monthly: {at(32, 0, 0), at(63, 0, 0)},
	} {
		p := &wire.ScheduledPeriod{Name: name, Keep: 2, Last: int64(last)}
		if Due(p) != want[0] || Overdue(p, want[1]) || !Overdue(p, want[1]+eggs.Time(11*time.Minute)) {
			t.Errorf("%s is due at %v, or overdue at another time", name, Due(p))
		}
		c := NewChecker(&wire.SnapshotCatalog{
			Schedules: []*wire.SnapshotSchedule{{Root: 1, Periods: []*wire.ScheduledPeriod{p}}},
		}, nil)
		s := &wire.NamedSnapshot{Root: 1, Name: ScheduledName(name, last), Time: int64(last), Monthly: name == Monthly}
		if PeriodOf(s) != name || ReservedFor(name+"-backup") != "" || c.Ends(s) != want[1] {
			t.Errorf("%s ends at %v", s.Name, c.Ends(s))
		}
		if s.Hold = wire.NamedSnapshot_BY_KEY; c.Ends(s) != 0 || c.Ends(&wire.NamedSnapshot{Root: 1, Expires: 5}) != 5 {
			t.Errorf("a held snapshot ends, or another does not expire")
		}
	}
}
