package node

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/gossip"
	"eggsfs/internal/node/datadir"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// Hung disks are closed while others can take the spans. Otherwise clients would fail with "no space" instead of waiting.
func TestHungDisksInRoutes(t *testing.T) {
	in := madeUpCluster(seed.Rand(t, 1), 3)
	var b routeBuilder
	for node, want := range []int{40, 80, 0} {
		in.view = &gossip.View{Nodes: slices.Clone(in.view.Nodes)}
		disks := slices.Clone(in.view.Nodes[node].Disks)
		for i := range disks {
			disks[i].Writable, disks[i].Hung, disks[i].Seeks = false, true, true
		}
		in.view.Nodes[node].Disks = disks
		routes := b.build(in)
		closed := slices.DeleteFunc(slices.Clone(routes.Disks), (*wire.RouteDisk).GetWritable)
		if len(closed) != want || !routes.Disks[0].Seeks {
			t.Errorf("with %d hung nodes %d disks are closed, want %d: %v", node+1, len(closed), want, routes.Disks[0])
		}
	}
}

func TestHangProblems(t *testing.T) {
	st := &wire.NodeStatus{Facts: &wire.Facts{Disks: []*wire.DiskFact{{Id: 3, Retired: true}}}, Disks: []*wire.DiskStatus{
		{Id: 1, Path: "/good"},
		{Id: 2, Path: "/hung", HungNs: int64(time.Minute)},
		{Id: 3, Path: "/retired", HungNs: int64(time.Minute)},
	}}
	if all := hangProblems("n", st); len(all) != 1 || !strings.Contains(all[0].What, "/hung") {
		t.Errorf("got %v", all)
	}
}

// One hanging disk used to keep its whole node from starting.
func TestStartLeavesOutHungDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin, answers := time.Now(), make(chan struct{})
		s := &diskSet{pings: pingDisks(t.Context(), []string{"good", "hung"}, func(path string) {
			if path == "hung" {
				<-answers
			}
		})}
		got := s.pings.answering([]string{"good", "hung"})
		if !slices.Equal(got, []string{"good"}) || time.Since(begin) != startPingLimit {
			t.Errorf("%v answer after %v", got, time.Since(begin))
		}
		if c := s.configOf(datadir.Disk{Path: "hung", ID: eggs.DiskID(7).String()}); c.Refuse == nil || c.Want != 7 {
			t.Errorf("it would be opened as %+v", c)
		}
		close(answers)
		if synctest.Wait(); len(s.pings.answering([]string{"hung"})) == 0 {
			t.Error("it is left out although it answers")
		}
	})
}
