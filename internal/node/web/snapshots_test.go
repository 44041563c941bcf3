package web

import (
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestSnapshots: the page shows the newest snapshots and the failing schedules, and neither a name nor a path can add
// markup to it.
func TestSnapshots(t *testing.T) {
	const hour = int64(time.Hour)
	st := leaving()
	page := func() string {
		s := serverOf(surveys{shows{st: st}, new([]eggs.DiskID)})
		ask(s, "/", t.Context())
		<-s.shards.done
		return ask(s, "/", t.Context()).Body.String()
	}
	if strings.Contains(page(), "Named snapshots") {
		t.Error("a cluster without snapshots has a section about them")
	}
	st.Nodes[0].Snapshots = &wire.SnapshotSummary{
		Time: 100 * hour, Count: 40, Held: 1, Oldest: 4 * hour, Schedules: 3, Overdue: 1, Suspended: 1,
		Newest: []*wire.NamedSnapshot{{Root: 1, Name: "<img>", Time: 97 * hour}},
		Failing: []*wire.SnapshotSchedule{
			{Root: 1, Periods: []*wire.ScheduledPeriod{{Name: "hourly", Keep: 24, Last: 97 * hour}}},
			{Root: 2, Suspended: true, Periods: []*wire.ScheduledPeriod{{Name: "daily", Keep: 7}}},
		},
	}
	got := page()
	inOrder(t, got, "Named snapshots",
		"40 named snapshots, 1 held, the oldest created 4 days ago; 3 schedules, 1 overdue, 1 suspended",
		`$'/<img src=x>\n' hourly=24 ! overdue 3 h 0 min ago`,
		"/@"+eggs.InodeID(2).String()+" daily=7 ! suspended never",
		"<img>", `$'/<img src=x>\n' 3 h 0 min ago`)
	if strings.Contains(got, "<img") {
		t.Error("a name or a path is not escaped")
	}
}
