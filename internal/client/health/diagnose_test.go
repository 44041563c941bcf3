package health

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

// scene is a cluster of three nodes with two disks each, of which each group has three replicas.
type scene struct {
	*diagnosis
	facts *wire.Facts
}

func sceneOf(nodes int) scene {
	s := scene{&diagnosis{Errors: map[uint64]error{}}, &wire.Facts{Version: 9, Replicas: 3}}
	routes := &wire.Routes{Leaders: make([]uint64, eggs.Groups)}
	s.Map = routes
	for g := range uint32(eggs.Groups) {
		s.facts.Groups = append(s.facts.Groups, &wire.PutReplicas{Group: g, Voters: []uint64{id(1), id(2), id(3)}})
		routes.Leaders[g] = id(1 + int(g)%3)
	}
	for n := 1; n <= nodes; n++ {
		addr := fmt.Sprintf("10.0.0.%d:3447", n)
		st := &wire.NodeStatus{Id: id(n), Address: addr, Ready: true, Facts: s.facts, Backup: &wire.BackupStatus{}}
		for g, l := range routes.Leaders {
			state := "follower"
			if l == id(n) {
				state = "leader"
			}
			st.Groups = append(st.Groups, &wire.GroupStatus{Group: uint32(g), State: state, Leader: l, Term: 5})
		}
		for d := range 2 {
			disk := id(10*n + d)
			s.facts.Disks = append(s.facts.Disks, &wire.DiskFact{Id: disk, Node: id(n), Class: 1})
			st.Disks = append(st.Disks, &wire.DiskStatus{
				Id: disk, Path: fmt.Sprint("/mnt/d", d), Class: 1, Capacity: 1 << 40, Free: 1 << 39, Writable: true,
			})
		}
		s.facts.Nodes = append(s.facts.Nodes, &wire.NodeFact{Id: id(n), Address: addr, Domain: addr, Roles: 7})
		routes.Nodes = append(routes.Nodes, &wire.RouteNode{Id: id(n), Address: addr, Alive: true})
		s.Nodes = append(s.Nodes, st)
	}
	return s
}

// addDisks gives each node more disks.
func (s scene) addDisks(count int) {
	for n, st := range s.Nodes {
		for range count {
			d := proto.CloneOf(st.Disks[0])
			d.Id = id(10*(n+1) + len(st.Disks))
			st.Disks = append(st.Disks, d)
			s.facts.Disks = append(s.facts.Disks, &wire.DiskFact{Id: d.Id, Node: st.Id, Class: d.Class})
		}
	}
}

// fixMap puts the disks that the nodes report into the cluster map. Only the first call has an effect.
func (s scene) fixMap() {
	if s.Map.Disks != nil {
		return
	}
	for _, f := range s.facts.Disks {
		for _, st := range s.Nodes {
			i := slices.IndexFunc(st.Disks, func(d *wire.DiskStatus) bool { return d.Id == f.Id && d.Error == "" })
			if i < 0 {
				continue
			}
			d, node := st.Disks[i], s.facts.Nodes[st.Id>>32-1]
			s.Map.Disks = append(s.Map.Disks, &wire.RouteDisk{
				Id: d.Id, Node: st.Id, Class: d.Class, Capacity: d.Capacity, Free: d.Free, Domain: node.Domain,
				Writable: d.Writable && d.ReadOnly == "" && !f.Draining && !f.NoWrite && !f.Retired && !node.Draining,
			})
		}
	}
}

func (s scene) run() {
	s.fixMap()
	for _, n := range s.Map.Nodes {
		n.Alive = !slices.Contains(s.Silent, eggs.NodeID(n.Id))
	}
	s.diagnosis.run()
}

// id is a node's or a disk's, of which the first eight digits tell which.
func id(n int) uint64 { return uint64(n) << 32 }

// kill makes nodes be down. The first of the other nodes leads what they led.
func (s scene) kill(nodes ...int) {
	gone := func(id uint64) bool { return slices.Contains(nodes, int(id>>32)) }
	s.Nodes = slices.DeleteFunc(s.Nodes, func(n *wire.NodeStatus) bool { return gone(n.Id) })
	for _, n := range nodes {
		s.Silent = append(s.Silent, eggs.NodeID(id(n)))
		s.Errors[id(n)] = &eggs.Error{Op: "client.NodeStatus", Kind: eggs.Unavailable, Err: &net.OpError{
			Op: "dial", Err: syscall.ECONNREFUSED,
		}}
		for _, st := range s.Nodes {
			st.Members = append(st.Members, &wire.MemberStatus{Id: id(n), State: "dead", Since: int64(time.Hour)})
		}
	}
	if len(s.Nodes) < 2 {
		return // the remaining nodes still report the old leaders
	}
	for _, st := range s.Nodes {
		for _, g := range st.Groups {
			if gone(g.Leader) {
				g.Leader, g.Term = s.Nodes[0].Id, 6
				if st == s.Nodes[0] {
					g.State = "leader"
				}
			}
		}
	}
}

// dropReplicas deletes a node's replicas of some groups. The node then reports that it is not ready.
func (s scene) dropReplicas(node int, groups ...uint32) {
	st := s.Nodes[node-1]
	st.Groups = slices.DeleteFunc(st.Groups, func(g *wire.GroupStatus) bool { return slices.Contains(groups, g.Group) })
	st.Problems = []*wire.Problem{{What: fmt.Sprintf(
		"node %s is not ready: group %d has this node as a voter, but its replica is missing", display.ShortID(st.Id), groups[0])}}
}

func (s scene) disk(n, d int) *wire.DiskStatus { return s.Nodes[n-1].Disks[d] }
func (s scene) lose(n, d int) {
	s.Nodes[n-1].Disks = slices.Delete(s.Nodes[n-1].Disks, d, d+1)
}

// TestDiagnosis: each problem is reported once, by its cause, with what to do, and only when it is one, since an
// operator does what it says. A status once said "healthy" while two of six disks were missing, and "171 of 257 groups
// have no leader" next to "257 of 257 groups have a leader".
func TestDiagnosis(t *testing.T) {
	for _, row := range []struct {
		what   string
		nodes  int
		change func(s scene)
		health string
		// want has for each problem words of it and, after "→", of what to do.
		want []string
	}{
		{"all is well", 3, func(scene) {}, Healthy, nil},
		{"a node is down, and its disks with it", 3, func(s scene) { s.kill(3) }, Degraded, []string{
			"node 00000003 at 10.0.0.3:3447 does not answer: connection refused; it is down since → " +
				"'eggs node remove --lost 00000003' if it is permanently lost; … its 2 disks",
			"written as 2+2 for now: 4+2 needs 6 disks with free space, and there are 4 (2 on nodes that are down)",
		}},
		{"the only node that holds the protocol is down", 4, func(s scene) {
			s.kill(3)
			s.facts.Protocol = 2
			for _, n := range s.facts.Nodes {
				n.Protocol = 3
			}
			s.facts.Nodes[2].Protocol = 2
		}, Degraded, []string{"node 00000003 → remove --lost … switches the cluster from protocol 2 to 3"}},
		{"the node that lost its data came back as another", 4, func(s scene) {
			s.kill(3)
			s.Nodes[2].Address = "10.0.0.3:3447"
		}, Degraded, []string{"node 00000003 → node 00000004 answers at its address now"}},
		{"most nodes are down", 3, func(s scene) { s.kill(2, 3) }, Unavailable, []string{
			"257 of 257 groups have no majority → start node 00000002 at 10.0.0.2:3447, node 00000003",
			"node 00000002 → start it: groups need it for a majority",
			"node 00000003 → start it: groups need it for a majority",
		}},
		{"the first node is back after a power cut, and has heard of nothing yet", 3, func(s scene) {
			s.kill(2, 3)
			s.Nodes[0].Facts = nil
			for _, g := range s.Nodes[0].Groups {
				g.State, g.Leader, g.Voters = "candidate", 0, []uint64{id(1), id(2), id(3)}
			}
			s.Map.Nodes, s.Silent = s.Map.Nodes[:1], nil
		}, Unavailable, []string{"257 of 257 groups have no majority → start node 00000002, node 00000003;"}},
		{"a voter has no replica", 3, func(s scene) { s.dropReplicas(3, 0, 4) }, Degraded, []string{
			"2 groups have a voter without a replica: node 00000003 lacks 0, 4 → the coordinator removes these voters",
		}},
		{"most voters have no replica", 3, func(s scene) {
			s.dropReplicas(2, 0)
			s.dropReplicas(3, 0, 4)
		}, Unavailable, []string{
			"1 group has no majority, because voters have no replica: node 00000002 lacks 0; node 00000003 lacks 0 → " +
				"replica-missing.md",
			"1 group has a voter without a replica: node 00000003 lacks 4",
		}},
		{"one voter has no replica, and another is down", 3, func(s scene) {
			s.dropReplicas(2, 0)
			s.kill(3)
		}, Unavailable, []string{
			"1 of 257 groups has no majority → start node 00000003 at 10.0.0.3:3447;",
			"1 group has a voter without a replica: node 00000002 lacks 0",
			"node 00000003 → start it: groups need it for a majority",
		}},
		{"a node answered before a replica moved to it", 3, func(s scene) {
			s.dropReplicas(3, 0)
			s.Nodes[2].Problems = nil
			s.Nodes[2].Facts = &wire.Facts{Version: 8, Groups: []*wire.PutReplicas{{Voters: []uint64{id(1), id(2)}}}}
		}, Healthy, nil},
		{"a group elects", 3, func(s scene) {
			for _, n := range s.Nodes {
				n.Groups[7].State, n.Groups[7].Leader = "candidate", 0
				n.Problems = []*wire.Problem{{What: "node " + display.ShortID(n.Id) + " is not ready: group 7 has no leader"}}
			}
		}, Unavailable, []string{"1 of 257 groups has no leader"}},
		{"this client can't reach a node, and the others can", 3, func(s scene) {
			s.kill(3)
			s.Errors[id(3)] = eggs.E("wire.Dial", eggs.Timeout, "")
			for _, n := range s.Nodes {
				n.Members[0].State = "alive"
			}
		}, Degraded, []string{
			"node 00000003 at 10.0.0.3:3447 does not answer: timed out → it may have just stopped; if it is not " +
				"reported as down within a minute, the network path from here to it is broken",
		}},
		{"a node was left on an old release", 3, func(s scene) {
			s.kill(3)
			s.Errors[id(3)] = eggs.E("wire.Hello", eggs.Version, "the node is of release 0.8")
			for _, n := range s.Nodes {
				n.Members[0].State = "alive"
			}
		}, Degraded, []string{
			"node 00000003 at 10.0.0.3:3447 does not answer: protocol version → restart it with the release that " +
				"the other nodes run: the node is of release 0.8",
		}},
		{"a firewall lets no UDP through to one node", 3, func(s scene) {
			for _, n := range s.Nodes[:2] {
				n.Members = append(n.Members, &wire.MemberStatus{Id: id(3), State: "alive", TcpOnly: true})
			}
		}, Degraded, []string{
			"UDP is blocked between node 00000003 at 10.0.0.3:3447 and 2 other nodes, and TCP is not → open UDP port 3447",
		}},
		{"it lets none through between two nodes", 3, func(s scene) {
			s.Nodes[0].Members = append(s.Nodes[0].Members, &wire.MemberStatus{Id: id(3), State: "dead", TcpOnly: true})
		}, Degraded, []string{
			"UDP is blocked between node 00000001 at 10.0.0.1:3447 and node 00000003 at 10.0.0.3:3447, and TCP is not",
		}},
		{"nor between any", 3, func(s scene) {
			for i, n := range s.Nodes {
				n.Members = append(n.Members, &wire.MemberStatus{Id: id(1 + (i+1)%3), State: "alive", TcpOnly: true})
			}
		}, Degraded, []string{"UDP is blocked between all 3 nodes"}},
		{"a node has died just now", 3, func(s scene) {
			s.kill(3)
			s.RootSpans = eggs.SpanPolicy{{MaxSize: 1 << 20, Parity: eggs.Parity{D: 2, P: 1}}}
			s.Nodes[0].Members[0].State, s.Nodes[1].Members[0].State = "alive", "alive"
		}, Degraded, []string{"node 00000003 at 10.0.0.3:3447 does not answer: connection refused → restart it"}},
		{"a node was started without one of its disks", 3, func(s scene) {
			s.lose(2, 1)
			s.facts.Disks[3].SilentSince = int64(time.Hour)
		}, Degraded, []string{
			"disk 00000015 of node 00000002 is missing → restart the node with --disk for each of its disks",
			"written as 3+2 for now: 4+2 needs 6 disks with free space, and there are 5 (1 not served)",
		}},
		{"the node knows the disk that it was not started with", 4, func(s scene) {
			*s.disk(2, 1) = wire.DiskStatus{
				Id: id(21), Path: "/mnt/d1", Error: "not among the disks that the node was started with (--disk)",
			}
		}, Degraded, []string{"disk /mnt/d1 (00000015) of node 00000002 is missing: not among → restart the node with --disk"}},
		{"a disk is missing, and there are enough others", 4, func(s scene) {
			s.lose(2, 1)
			s.facts.Disks[3].SilentSince = int64(time.Hour)
		}, Degraded, []string{"disk 00000015 of node 00000002 is missing → --disk … rebuilt after 1h offline … retire --lost"}},
		{"a disk has moved, and its old node still has the path", 3, func(s scene) {
			s.Nodes[1].Disks = append(s.Nodes[1].Disks, &wire.DiskStatus{Id: s.disk(1, 0).Id, Error: "unmounted"})
		}, Healthy, nil},
		{"a node has a copy of another node's disk", 3, func(s scene) {
			s.Nodes[1].Disks = append(s.Nodes[1].Disks, &wire.DiskStatus{Path: "/mnt/d9", Error: "it is a copy of disk 1"})
		}, Degraded, []string{"disk /mnt/d9 of node 00000002 does not serve: it is a copy → do not retire the original"}},
		{"a disk fails, and its path is all that is known", 3, func(s scene) {
			*s.disk(2, 0) = wire.DiskStatus{
				Path:  "/mnt/d0",
				Error: "blockd.Open: disk.Open /mnt/d0: disk.Lock: open /mnt/d0/lock: input/output error",
			}
		}, Degraded, []string{
			"disk /mnt/d0 of node 00000002 does not serve: open /mnt/d0/lock: input/output error → repair the disk",
			"written as 3+2",
		}},
		{"a disk is retired, and still there", 3, func(s scene) {
			s.facts.Disks[0].Retired, s.facts.Disks[0].Why = true, "silent since noon"
		}, Degraded, []string{"disk /mnt/d0 (0000000a) of node 00000001 was retired (silent since noon)"}},
		{"a disk was retired as asked for", 3, func(s scene) {
			s.facts.Disks[0].Retired, s.facts.Disks[0].Why = true, "asked for, empty"
		}, Healthy, nil},
		{"one disk of six is full", 3, func(s scene) { s.disk(1, 0).Free = 1 << 20 }, Degraded, []string{
			"there are 5 (1 full) → 'eggs gc --now PATH', or add disks",
		}},
		{"one disk of six hangs", 3, func(s scene) {
			s.disk(1, 0).Writable, s.disk(1, 0).HungNs = false, int64(time.Minute)
		}, Degraded, []string{"there are 5 (1 not answering) → check the disks that don't answer, or add disks"}},
		{"one disk of six is read-only", 3, func(s scene) {
			s.disk(1, 0).Writable, s.disk(1, 0).ReadOnly = false, "input/output error"
		}, Degraded, []string{"there are 5 (1 read-only) → repair the read-only disks, or add disks"}},
		{"spans wait to be widened", 3, func(s scene) { s.Nodes[0].NarrowSpans, s.Nodes[1].NarrowSpans = 7, 5 }, Degraded, []string{
			"12 spans of files have fewer blocks than their policy asks for → at full width",
		}},
		{"all disks are full", 3, func(s scene) {
			for _, n := range s.Nodes {
				n.Disks[0].Writable, n.Disks[1].Free = false, 0
			}
		}, Unavailable, []string{"files that are not inline can't be written: 4+2 needs 6 disks … there are 0 (6 full)"}},
		{"one disk has free space, and small files need no parity", 3, func(s scene) {
			s.RootSpans = eggs.SpanPolicy{
				{MaxSize: 128 << 10, Parity: eggs.Parity{D: 1}}, {MaxSize: 1 << 20, Parity: eggs.Parity{D: 4, P: 2}},
			}
			for i, n := range s.Nodes {
				n.Disks[0].Writable, n.Disks[1].Free = i == 0, 0
			}
		}, Unavailable, []string{"files over 128 KiB can't be written: 4+2 needs 6 disks … there is 1 (5 full)"}},
		{"a disk drains and no other can take its blocks", 3, func(s scene) { s.facts.Disks[0].Draining = true }, Degraded, []string{
			"there are 5 (1 draining or closed for writing) → cancel the drain or undo no-write, or add disks",
		}},
		{"the root asks for less", 3, func(s scene) {
			s.kill(3)
			s.RootSpans = eggs.SpanPolicy{{MaxSize: 1 << 20, Parity: eggs.Parity{D: 2, P: 1}}}
		}, Degraded, []string{"node 00000003"}},
		{"a node is declared lost and can't be replaced", 3, func(s scene) {
			s.kill(3)
			s.facts.Nodes[2].Lost = true
			s.facts.Disks[4].Retired, s.facts.Disks[5].Retired = true, true
		}, Degraded, []string{"node 00000003 is lost, and its 257 replicas can't be replaced → join another node"}},
		{"a node can't drain", 3, func(s scene) {
			s.facts.Nodes[0].Draining = true
			s.RootSpans = eggs.SpanPolicy{{MaxSize: 1 << 20, Parity: eggs.Parity{D: 2, P: 1}}}
		}, Degraded, []string{
			"node 00000001 can't drain → --undo 00000001",
			"new files don't survive the loss of a node → cancel the drain",
		}},
		{"nodes of the last release say the same in their own words", 3, func(s scene) {
			s.kill(3)
			s.RootSpans = eggs.SpanPolicy{{MaxSize: 1 << 20, Parity: eggs.Parity{D: 2, P: 1}}}
			s.Nodes[0].Problems = []*wire.Problem{
				{What: "node 00000003 (10.0.0.3:3447) is down since 12:00:00"},
				{What: "257 groups have fewer replicas up than they should"},
				{What: "the clock of node 00000001 is 1h0m0s ahead of the others'"},
			}
			s.Nodes[1].Problems = s.Nodes[0].Problems
		}, Degraded, []string{"node 00000003 at", "the clock"}},
	} {
		s := sceneOf(row.nodes)
		row.change(s)
		s.run()
		said := ""
		for i, p := range s.Problems {
			if len(s.facts.Disks) == 6 && strings.Contains(p.Doing, "and rebuilt") {
				t.Errorf("%s: the coordinator retires no disk while a span needs all", row.what)
			}
			said += fmt.Sprintf("\n  %s\n    → %s", p.What, p.Doing)
			if i < len(row.want) && !says(p, row.want[i]) {
				said += fmt.Sprintf("\n    lacks %q", row.want[i])
				t.Fail()
			}
		}
		if s.State != row.health || len(s.Problems) != len(row.want) || t.Failed() {
			t.Fatalf("%s: %s, want %s with %d problems%s", row.what, s.State, row.health, len(row.want), said)
		}
		for g, l := range s.Routes.Leaders {
			if l != 0 && (!s.up(l) || strings.Contains(said, "257 of 257")) {
				t.Fatalf("%s: node %x leads group %d, and can't", row.what, l, g)
			}
		}
	}
}

// says reports whether a problem has all the words, in order. The words after the arrow are of what to do.
func says(p *wire.Problem, words string) bool {
	what, action, _ := strings.Cut(words, " → ")
	for text, want := range map[string]string{p.What: what, p.Doing: action} {
		for w := range strings.SplitSeq(want, " … ") {
			_, rest, found := strings.Cut(text, w)
			if !found {
				return false
			}
			text = rest
		}
	}
	return true
}
