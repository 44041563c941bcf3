package node

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/delta"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

func fakeRoutes(nodes, disks int) *wire.Routes {
	r := &wire.Routes{}
	for n := range uint64(nodes) {
		r.Nodes = append(r.Nodes, &wire.RouteNode{Id: n + 1, Alive: true})
		for d := range uint64(disks) {
			r.Disks = append(r.Disks, &wire.RouteDisk{
				Id: (n+1)*100 + d, Node: n + 1, Free: 1 << 40, Writable: true, Domain: fmt.Sprint("node", n+1),
			})
		}
	}
	return r
}

// TestChooseSpreads: the loss of one of three nodes must cost a 4+2 span at most two blocks, and no two blocks may
// share a disk.
func TestChooseSpreads(t *testing.T) {
	r := &router{Publisher: delta.NewPublisher(fakeRoutes(3, 10))}
	for range 200 {
		disks, err := r.Choose(raftshard.BlockChoice{Parity: eggs.Parity{D: 4, P: 2}, BlockSize: 1 << 20})
		if err != nil || len(disks) != 6 {
			t.Fatalf("%v, %v", disks, err)
		}
		seen, domain := map[eggs.DiskID]bool{}, map[eggs.DiskID]int{}
		for _, d := range disks {
			if seen[d] {
				t.Fatalf("disk %s twice", d)
			}
			seen[d] = true
			if domain[d/100]++; domain[d/100] > 2 {
				t.Fatalf("node %d has three blocks of one span", d/100)
			}
		}
	}
}

// TestStopReportsHandover: Stop used to succeed also when other nodes did not take the leaderships in time, so no
// script saw that requests had to wait for elections. It is no failure when no node can take them, as when a whole
// cluster stops.
func TestStopReportsHandover(t *testing.T) { synctest.Test(t, stopReportsHandover) }

func stopReportsHandover(t *testing.T) {
	left := eggs.E("test", eggs.Unavailable, "3 leaderships are left")
	for _, c := range []struct {
		say      string
		handover func(context.Context) error
		want     eggs.Kind
	}{
		{"all are taken", func(context.Context) error { return nil }, eggs.Other},
		{"no node can take them", func(context.Context) error { return left }, eggs.Other},
		{"other nodes are too slow", func(ctx context.Context) error { <-ctx.Done(); return left }, eggs.Timeout},
		{"it stops before it has groups", nil, eggs.Other},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		closed := false
		n := &Node{log: slog.New(slog.DiscardHandler), handover: c.handover}
		n.cancel = func() { closed = true }
		if err := n.Stop(ctx); eggs.KindOf(err) != c.want || (err != nil) != (c.want != eggs.Other) {
			t.Errorf("%s: %v", c.say, err)
		}
		if !closed {
			t.Errorf("%s: the node is not closed", c.say)
		}
		cancel()
	}
}

// TestRemovedFromCluster: a node that was removed or declared lost gets an error that says how to come back. Others
// get none.
func TestRemovedFromCluster(t *testing.T) {
	n := &Node{id: 5}
	for _, c := range []struct {
		fact *wire.NodeFact
		want string
	}{
		{&wire.NodeFact{Id: 5}, ""},
		{&wire.NodeFact{Id: 6, Removed: true}, ""},
		{&wire.NodeFact{Id: 5, Lost: true}, "declared lost"},
		{&wire.NodeFact{Id: 5, Lost: true, Removed: true}, "removed from the cluster"},
	} {
		err := n.removedFromCluster(&wire.Facts{Nodes: []*wire.NodeFact{c.fact}})
		if (err != nil) != (c.want != "") || err != nil && (!strings.Contains(err.Error(), c.want) ||
			!strings.Contains(err.Error(), "--join") || eggs.KindOf(err) != eggs.Permission) {
			t.Errorf("%v: %v", c.fact, err)
		}
	}
}
