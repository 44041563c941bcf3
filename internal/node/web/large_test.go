package web

import (
	"fmt"
	"math"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

const (
	largeNodes = 100
	largeDisks = 20 // of each
)

func madeUpID(i int) uint64 { return uint64(i+1) * 0x9e3779b97f4a7c15 }

// large is a made-up cluster of 100 nodes with 2,000 disks. Node 40 and 41 are down, node 70 drains, and every 150th
// disk has failed.
func large(now time.Time) *client.ClusterStatus {
	const tb = 1_000_000_000_000
	facts := &wire.Facts{Version: 7, Protocol: 3}
	st := &client.ClusterStatus{
		Cluster: 0x3fa2b1c04d5e6f70, Health: client.Degraded, Routes: &wire.Routes{Leaders: make([]uint64, eggs.Groups)},
	}
	for g := range eggs.Groups {
		r := &wire.PutReplicas{Group: uint32(g)}
		for i := range 3 {
			r.Voters = append(r.Voters, madeUpID((g+i*33)%largeNodes))
		}
		facts.Groups = append(facts.Groups, r)
		st.Routes.Leaders[g] = r.Voters[0]
		if g%largeNodes == 40 || g%largeNodes == 41 {
			st.Routes.Leaders[g] = r.Voters[1]
		}
	}
	for i := range largeNodes {
		id, address := madeUpID(i), fmt.Sprintf("10.0.%d.%d:3447", i/20, 10+i%20)
		domain := fmt.Sprintf("rack %d", i/20)
		facts.Nodes = append(facts.Nodes, &wire.NodeFact{Id: id, Address: address, Domain: domain, Draining: i == 70})
		st.Routes.Nodes = append(st.Routes.Nodes, &wire.RouteNode{Id: id, Address: address, Domain: domain, Alive: true})
		n := &wire.NodeStatus{
			Id: id, Address: address, Domain: domain, Version: "0.2.0", Ready: true, Facts: facts, Memory: 900 << 20,
			Started: now.Add(-40 * 24 * time.Hour).UnixNano(), Minutes: madeUpMinutes(i, now), CpuSeconds: 500_000,
			Events: []*wire.Event{{Time: now.Add(-time.Duration(i) * time.Hour).UnixNano(), Level: "info", Text: "placed 3 replicas in 2s"}},
		}
		for g := i % 50; g < eggs.Groups; g += 33 {
			n.Groups = append(n.Groups, &wire.GroupStatus{Group: uint32(g), Applied: 1e6, Committed: 1e6})
		}
		for j := range largeDisks {
			k := i*largeDisks + j
			d := &wire.DiskStatus{
				Id: madeUpID(1000 + k), Path: fmt.Sprintf("/mnt/d%02d", j), Node: id, Capacity: 16 * tb, Writable: true,
				Free: uint64((5 + float64(k%31)/20) * tb), Blocks: 400_000 + uint64(k),
			}
			facts.Disks = append(facts.Disks, &wire.DiskFact{Id: d.Id, Node: id, Class: uint32(eggs.ClassHDD)})
			if k%150 == 149 {
				d.Error, d.Capacity, d.Free, d.Writable = "input/output error", 0, 0, false
			}
			n.Disks = append(n.Disks, d)
		}
		if i == 40 || i == 41 {
			st.Silent = append(st.Silent, eggs.NodeID(id))
			st.Problems = append(st.Problems, &wire.Problem{
				What: fmt.Sprintf("node %s at %s does not answer: connection refused; it is down since %s", display.ShortID(id),
					address, dateTime(now.Add(-7*time.Minute).UnixNano())),
				Doing: fmt.Sprintf("restart it, or run 'eggs node remove --lost %s' if it is permanently lost; other nodes lead "+
					"its groups meanwhile, and data on its 20 disks is reconstructed on read", display.ShortID(id)),
			})
			continue
		}
		st.Nodes = append(st.Nodes, n)
	}
	for _, n := range st.Nodes {
		for _, d := range n.Disks {
			if d.Error != "" {
				st.Problems = append(st.Problems, &wire.Problem{
					What: fmt.Sprintf("disk %s (%s) of node %s does not serve: %s", d.Path, display.ShortID(d.Id), display.ShortID(n.Id), d.Error),
					Doing: "its data is reconstructed on read; repair the disk, or retire it ('eggs disk retire --lost') " +
						"and put an empty disk in its place and restart the node, or start it without this one",
				})
			}
		}
	}
	return st
}

// madeUpMinutes is an hour of work that grows, with a busy quarter.
func madeUpMinutes(node int, now time.Time) (all []*wire.Minute) {
	for i := range hourMinutes + 1 {
		busy := 1 + 0.4*math.Sin(float64(i)/7) + 0.1*math.Sin(float64(i*i+node))
		if i > 30 && i < 45 {
			busy *= 1.8
		}
		m := &wire.Minute{
			Number: now.Unix()/60 - hourMinutes + int64(i), Queries: uint64(40_000 * busy), Changes: uint64(9_000 * busy),
			SlowestQueries: uint64(700 * busy), SlowestChanges: uint64(4_000 * busy * busy),
			Read: uint64(2e9 * busy), Written: uint64(6e8 * busy),
		}
		if i == 33 && node == 3 {
			m.Failed = 12
		}
		all = append(all, m)
	}
	return all
}
