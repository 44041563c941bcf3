package memcluster

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// Publish sends a new cluster map to all subscribers.
func (w *World) Publish() {
	w.mu.Lock()
	defer w.mu.Unlock()
	r := &wire.Routes{Cluster: uint64(w.Cluster), Version: 1, Protocol: w.spoken(), LowSpace: w.routes.GetLowSpace()}
	if w.routes != nil {
		r.Version = w.routes.Version + 1
	}
	for _, n := range w.Nodes {
		r.Nodes = append(r.Nodes, &wire.RouteNode{
			Id: uint64(n.ID), Address: n.Addr,
			Alive: n.up(), Domain: n.ID.String(),
		})
	}
	for _, d := range w.order {
		if w.states[d.ID] == "absent" || w.states[d.ID] == "lost" {
			continue
		}
		disk := &wire.RouteDisk{
			Id: uint64(d.ID), Node: uint64(d.Node.ID), Class: uint32(d.class),
			Capacity: 1 << 40, Free: 1 << 39, Writable: w.states[d.ID] == "", Domain: d.Node.ID.String(),
		}
		if w.states[d.ID] == "full" {
			disk.Free, disk.Writable = 0, true
		}
		r.Disks = append(r.Disks, disk)
	}
	for g := range w.leaders {
		r.Leaders = append(r.Leaders, uint64(w.Nodes[w.leaders[g]].ID))
		r.Terms = append(r.Terms, r.Version)
	}
	w.routes = r
	close(w.changed)
	w.changed = make(chan struct{})
}

// Nobody leads a group without a majority.
const Nobody = -1

// Lead makes a node the leader of a group, or Nobody. Clients learn of it at the next Publish.
func (w *World) Lead(g eggs.GroupID, node int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.leaders[g] = node
}

// Leader returns the index of the node that leads a group.
func (w *World) Leader(g eggs.GroupID) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.leaders[g]
}

// Routes returns the cluster map. With Changed it makes a World a client.Router.
func (w *World) Routes() *wire.Routes {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.routes
}

// Changed is closed at the next Publish.
func (w *World) Changed() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.changed
}

// Topology returns the node and the state of each disk, and the parity of the default policy.
func (w *World) Topology() safety.Topology {
	routes := &wire.Routes{Nodes: w.Routes().Nodes, Disks: w.Routes().Disks}
	perDomain := make([]int, len(w.Nodes))
	for _, d := range w.Disks() {
		perDomain[d.Node.index]++
	}
	routes.SetDefaults(perDomain)
	t := safety.NewTopology(nil, routes)
	w.mu.Lock()
	defer w.mu.Unlock()
	for d, state := range w.states {
		t.Leaving[d] = state == "draining" || isRetired(state)
		if state == "absent" {
			t.Down = append(t.Down, d)
		}
		if state == "lost" {
			t.Gone = append(t.Gone, d)
		}
	}
	slices.Sort(t.Down)
	slices.Sort(t.Gone)
	return t
}
