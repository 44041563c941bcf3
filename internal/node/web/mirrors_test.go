package web

import (
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestMirrors: the page shows the mirrors and the abandoned snapshots. Neither a path nor an error of the other site
// can add markup to it, and that site's nodes get no links.
func TestMirrors(t *testing.T) {
	const hour = int64(time.Hour)
	st := leaving()
	page := func() string {
		s := serverOf(surveys{shows{st: st}, new([]eggs.DiskID)})
		ask(s, "/", t.Context())
		<-s.shards.done
		return ask(s, "/", t.Context()).Body.String()
	}
	if strings.Contains(page(), "Mirrors") {
		t.Error("a cluster without mirrors has a section about them")
	}
	st.Nodes[0].Mirrors = &wire.MirrorSummary{
		Time: 200 * hour, Count: 2, Lagging: 1, Abandoned: 1,
		Mirrors: []*wire.MirrorStatus{
			{Volume: 1, LagNs: 3 * hour, MaxLagNs: hour, Error: "node 5eed5eed: <img src=y>\n"},
			{Volume: 2, LagNs: hour, MaxLagNs: hour},
		},
		OldestAbandoned: []*wire.NamedSnapshot{{Root: 3, Name: "mirror-<img>", Time: 8 * hour}},
	}
	got := page()
	inOrder(t, got, "Mirrors", "2 mirrors, 1 lagging; 1 snapshot left by mirrors",
		`$'/<img src=x>\n' 3 h 0 min 1 h 0 min ! lagging, failing: node 5eed5eed: <img src=y>\n`,
		"/@"+eggs.InodeID(2).String()+" 1 h 0 min 1 h 0 min following",
		"mirror-<img> /@"+eggs.InodeID(3).String()+" 8 days ago")
	if strings.Contains(got, "<img") || strings.Contains(got, "node/5eed5eed") {
		t.Error("a name, a path or an error has become markup")
	}
}
