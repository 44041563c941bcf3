package health

import (
	"maps"
	"slices"

	"github.com/dustin/go-humanize/english"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/model/placement"
	"eggsfs/wire"
)

// Inventory is the nodes of a cluster with their disks and space, as the status page and eggs status show them. It
// includes the nodes that are down.
type Inventory struct {
	Nodes []Member
	// IsPartial is set if no node has the facts, which takes a majority. Nodes without replicas may then be missing.
	IsPartial bool

	Free, Capacity uint64 // bytes of all nodes whose space is known
}

// Member is a node of an Inventory.
type Member struct {
	ID              uint64
	Address, Domain string           // "" if they are unknown
	Report          *wire.NodeStatus // nil if it does not answer
	IsLost          bool

	// Disks are those of its report, or else as the cluster map has them last.
	Disks          []*wire.DiskStatus
	Free, Capacity uint64
	SpaceIsUnknown bool // it may have disks of which no report is left
}

// InventoryOf returns the inventory by a cluster map, and the reports of the nodes that answer.
func InventoryOf(routes *wire.Routes, reports []*wire.NodeStatus) (inv Inventory) {
	e := &diagnosis{Input: Input{Map: routes, Nodes: reports}}
	e.indexReports()
	inv.IsPartial = len(e.facts.Groups) == 0
	lastReported := map[uint64][]*wire.DiskStatus{}
	for _, d := range ExpectedDisks(routes).Disks {
		if e.served[d.Id] == nil {
			lastReported[d.Node] = append(lastReported[d.Node], &wire.DiskStatus{
				Id: d.Id, Node: d.Node, Class: d.Class, Capacity: d.Capacity, Free: d.Free, Writable: d.Writable,
			})
		}
	}
	hasDisks := map[uint64]bool{}
	for _, d := range e.facts.Disks {
		hasDisks[d.Node] = hasDisks[d.Node] || !d.Retired
	}
	for _, d := range routes.GetDisks() {
		delete(hasDisks, d.Node) // the map tells which
	}
	for _, n := range e.members() {
		m := Member{ID: n.Id, Address: n.Address, Domain: n.Domain, Report: e.reports[n.Id]}
		m.IsLost, m.Disks = e.node(n.Id).GetLost(), m.Report.GetDisks()
		if m.Report == nil {
			m.Disks = lastReported[n.Id]
			m.SpaceIsUnknown = len(m.Disks) == 0 && (inv.IsPartial || hasDisks[n.Id])
		}
		for _, c := range spaceByClass([]*wire.NodeStatus{{Disks: m.Disks}}) {
			m.Free, m.Capacity = m.Free+c.Free, m.Capacity+c.Capacity
		}
		inv.Free, inv.Capacity = inv.Free+m.Free, inv.Capacity+m.Capacity
		inv.Nodes = append(inv.Nodes, m)
	}
	return inv
}

// members returns the nodes of the cluster map that are not removed. Without facts, that lacks the nodes that have not
// been met since the start, and the voters of the replicas follow.
func (e *diagnosis) members() (all []*wire.RouteNode) {
	voters := map[uint64]bool{}
	if len(e.facts.Groups) == 0 {
		for _, g := range e.replicas() {
			for _, v := range g.Voters {
				voters[v] = true
			}
		}
	}
	for _, n := range e.Map.GetNodes() {
		delete(voters, n.Id)
		if !e.node(n.Id).GetRemoved() { // the node that has sent the map may not know that yet
			all = append(all, n)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(voters)) {
		all = append(all, &wire.RouteNode{Id: id})
	}
	return all
}

// ExpectedDisks returns a cluster map without those disks of dead nodes that would take no blocks on their return, such
// as the retired ones of a lost node.
func ExpectedDisks(routes *wire.Routes) *wire.Routes {
	expected := &wire.Routes{
		Nodes: routes.GetNodes(), MemberDisks: routes.GetMemberDisks(), MemberDomains: routes.GetMemberDomains(),
	}
	for d, isUp := range placement.DisksFor(routes, eggs.SpanClass{Class: eggs.ClassAny}) {
		if isUp || d.Writable || d.Paused {
			expected.Disks = append(expected.Disks, d)
		}
	}
	return expected
}

// Down returns the nodes that do not answer, and are expected to.
func (inv Inventory) Down() []Member {
	return slices.DeleteFunc(slices.Clone(inv.Nodes), func(m Member) bool { return m.Report != nil || m.IsLost })
}

// NameNodes names one node, or counts several.
func NameNodes(some []Member) string {
	if len(some) == 1 {
		return "node " + display.ShortID(some[0].ID)
	}
	return count(len(some), "node")
}

// NotAnswering says that some nodes do not answer.
func NotAnswering(some []Member) string {
	return NameNodes(some) + english.PluralWord(len(some), " does not answer", " do not answer")
}

// SpaceNotes says what the sums have of the nodes that are down.
func (inv Inventory) SpaceNotes() (notes []string) {
	var counted, unknown []Member
	for _, m := range inv.Down() {
		if m.SpaceIsUnknown {
			unknown = append(unknown, m)
		} else if m.Capacity > 0 {
			counted = append(counted, m)
		}
	}
	if len(counted) > 0 {
		notes = append(notes, NotAnswering(counted)+": the last reported space counts meanwhile, as in df")
	}
	if len(unknown) > 0 {
		notes = append(notes, NotAnswering(unknown)+": the space there is unknown, and is not counted")
	}
	return notes
}

// PartialNote describes Inventory.IsPartial.
const PartialNote = "nodes and disks may be missing here: the list of members needs a majority"
