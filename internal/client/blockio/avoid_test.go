package blockio

import (
	"log/slog"
	"math/rand/v2"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/client/rpc"
	"eggsfs/wire"
)

// fixedRouter is a Router whose map never changes.
type fixedRouter struct{ routes wire.Routes }

func (r *fixedRouter) Routes() *wire.Routes     { return &r.routes }
func (r *fixedRouter) Changed() <-chan struct{} { return nil }

// TestSlowDisksOfManyNodes: reads avoid the slow disks of one node only. If they avoided every slow disk, a busy
// cluster would reconstruct data that it could read.
func TestSlowDisksOfManyNodes(t *testing.T) {
	r := &fixedRouter{}
	for node := uint64(1); node <= 3; node++ {
		r.routes.Nodes = append(r.routes.Nodes, &wire.RouteNode{Id: node, Alive: true})
		r.routes.Disks = append(r.routes.Disks,
			&wire.RouteDisk{Id: 10 * node, Node: node}, &wire.RouteDisk{Id: 10*node + 1, Node: node})
	}
	c := New(Config{RPC: rpc.New(rpc.Config{Router: r, Random: rand.Uint64}), Logger: slog.New(slog.DiscardHandler)})
	for _, d := range r.routes.Disks {
		id := eggs.DiskID(d.Id)
		for n := range 3 {
			if c.avoid.unreadable(id) {
				t.Fatalf("disk %s is avoided after %d reads", id, n)
			}
			c.lostHedge(id)
		}
		if got, want := c.avoid.unreadable(id), d.Node == 1; got != want {
			t.Errorf("disk %s of node %d is avoided: %t", id, d.Node, got)
		}
	}
}
