package sim

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/model/placement"
	"eggsfs/internal/model/safety"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// clusterMap returns the disks as a node sees them. Disks of nodes that are down take no blocks, nor do disks that are
// draining, retired or read-only.
func (n *node) clusterMap() *wire.Routes {
	shut := map[eggs.DiskID]bool{}
	for _, d := range n.facts().Disks {
		shut[eggs.DiskID(d.Id)] = d.NoWrite || d.Draining || d.Retired
	}
	r := &wire.Routes{}
	for i, x := range n.w.nodes {
		r.Nodes = append(r.Nodes, &wire.RouteNode{Id: uint64(2 + i), Alive: x.up()})
	}
	for _, d := range n.w.disks {
		r.Disks = append(r.Disks, &wire.RouteDisk{
			Id: uint64(d.id), Node: uint64(2 + d.node), Capacity: 1 << 40, Free: 1 << 39, Writable: !shut[d.id],
			Domain: domainOf(d.node),
		})
	}
	return r
}

// Choose implements raftshard.Blocks with the real choice of disks.
func (n *node) Choose(c raftshard.BlockChoice) ([]eggs.DiskID, error) {
	seen := n.clusterMap()
	name := n.w.seed.of('c', uint64(n.n), uint64(c.File), uint64(n.w.now()))
	disks, err := new(placement.Chooser).Choose(seen, placement.Want(c), rand.New(rand.NewPCG(name, 0)))
	if err == nil && len(c.Apart) == 0 && n.w.crowded(disks, seen, c.Blacklist) {
		n.w.fault(19, "a span of %v was put on %v, though there are other failure domains", c.Parity, disks)
	}
	if err == nil && len(c.Prefer)+len(c.Apart)+len(c.Blacklist) == 0 {
		n.w.count(disks, seen)
	}
	return disks, err
}

// leastChance is the probability below which a series of spans that leave out a disk is not taken for chance. Thousands
// of seeds have some 500,000 such series.
const leastChance = 1e-10

// count records the disks of a new span, and finds disks that are never chosen (47). All disks of a failure domain have
// the same free space, so each is as likely as the others.
func (w *World) count(span []eggs.DiskID, seen *wire.Routes) {
	usable := slices.DeleteFunc(slices.Clone(seen.Disks), func(d *wire.RouteDisk) bool {
		return !d.Writable || !seen.Nodes[d.Node-2].Alive
	})
	disks, chosen := map[string]float64{}, map[string]float64{}
	for _, d := range usable {
		disks[d.Domain]++
		if slices.Contains(span, eggs.DiskID(d.Id)) {
			chosen[d.Domain]++
		}
	}
	w.mu.Lock()
	var idle eggs.DiskID
	for _, d := range usable {
		id := eggs.DiskID(d.Id)
		if slices.Contains(span, id) {
			delete(w.idleChance, id)
			continue
		}
		w.idleChance[id] = cmp.Or(w.idleChance[id], 1) * (1 - chosen[d.Domain]/disks[d.Domain])
		if w.idleChance[id] < leastChance {
			idle = id
			delete(w.idleChance, id)
		}
	}
	w.mu.Unlock()
	if idle != 0 {
		w.fault(47, "disk %v has free space, and was left out of more spans in a row than chance explains", idle)
	}
}

// crowded reports whether a failure domain has more blocks of a span than necessary, as far as a cluster map shows.
func (w *World) crowded(span []eggs.DiskID, seen *wire.Routes, without []eggs.DiskID) bool {
	disks, has, most := map[string]int{}, map[string]int{}, 0
	for _, d := range seen.Disks {
		if d.Writable && seen.Nodes[d.Node-2].Alive && !slices.Contains(without, eggs.DiskID(d.Id)) {
			disks[d.Domain]++
		}
	}
	for _, d := range span {
		domain := domainOf(w.disk(d).node)
		has[domain]++
		most = max(most, has[domain])
	}
	return most > repair.FewestPerDomain(disks, len(span))
}

// Retired implements raftshard.Blocks.
func (n *node) Retired(id eggs.DiskID) bool {
	for _, d := range n.facts().Disks {
		if d.Id == uint64(id) && d.Retired {
			n.w.disk(id).dead.Store(true)
			return true
		}
	}
	return false
}

// writable reports whether a disk takes blocks, as far as the node knows.
func (n *node) writable(id eggs.DiskID) bool {
	return slices.ContainsFunc(n.clusterMap().Disks, func(d *wire.RouteDisk) bool {
		return d.Id == uint64(id) && d.Writable
	})
}

// topology tells the node's shards where the disks are.
func (n *node) topology() safety.Topology { return safety.NewTopology(nil, n.clusterMap()) }
