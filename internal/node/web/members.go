package web

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

// members are the cluster's nodes and disks by the newest facts that a node reported. The pages show the
// same states as `eggs node list` and `eggs disk list`.
type members struct {
	health.Inventory
	facts   *wire.Facts
	nodes   map[uint64]*wire.NodeFact
	disks   map[uint64]*wire.DiskFact
	disksOf map[uint64][]*wire.DiskFact // by node
	reports map[uint64]*wire.NodeStatus // by node, if it responds
	served  map[uint64]*wire.DiskStatus // disks that a node which answers knows
	holds   map[uint64]int              // by node: groups that name it
	leads   map[uint64]int
	hosts   map[eggs.NodeID]string
}

func membersOf(st *client.ClusterStatus) *members {
	m := &members{
		nodes: map[uint64]*wire.NodeFact{}, disks: map[uint64]*wire.DiskFact{}, disksOf: map[uint64][]*wire.DiskFact{},
		reports: map[uint64]*wire.NodeStatus{}, served: map[uint64]*wire.DiskStatus{}, holds: map[uint64]int{},
		leads: map[uint64]int{}, hosts: st.Hosts(), facts: st.NewestFacts(),
		Inventory: health.InventoryOf(st.Routes, st.Nodes),
	}
	for _, n := range st.Nodes {
		m.reports[n.Id] = n
		for _, d := range n.Disks {
			if was := m.served[d.Id]; d.Id != 0 && (was == nil || was.Error != "") {
				m.served[d.Id] = d
			}
		}
	}
	for _, f := range m.facts.GetNodes() {
		m.nodes[f.Id] = f
	}
	for _, f := range m.facts.GetDisks() {
		m.disks[f.Id] = f
		m.disksOf[f.Node] = append(m.disksOf[f.Node], f)
	}
	for _, g := range m.facts.GetGroups() {
		all := slices.Concat(g.Voters, g.Learners, g.Leaving)
		slices.Sort(all)
		for _, n := range slices.Compact(all) {
			m.holds[n]++
		}
	}
	for _, l := range st.Routes.GetLeaders() {
		m.leads[l]++
	}
	return m
}

// blocks counts the blocks on a node's disks. If a disk is not served there may be more, and known is false.
func (m *members) blocks(node uint64) (blocks uint64, known bool) {
	known = true
	for _, d := range m.disksOf[node] {
		known = known && (d.Retired || m.served[d.Id] != nil)
	}
	for _, d := range m.reports[node].GetDisks() {
		blocks += d.Blocks
	}
	return blocks, known
}

// state returns a node's state in words, what is still on it if it is leaving, and whether an operator should look.
func (m *members) state(id uint64) (state, left string, bad bool) {
	f, report, replicas := m.nodes[id], m.reports[id], m.holds[id]
	blocks, known := m.blocks(id)
	switch {
	case f.GetRemoved():
		return "removed", "since " + dateTime(f.RemovedAt), false
	case f.GetLost() && replicas == 0:
		return "lost", "nothing of it is missing", false
	case f.GetLost():
		return "lost", display.Count(replicas, "replica") + " not replaced yet", true
	case report == nil && f.GetDraining():
		return "down, draining", display.Count(replicas, "replica") + " left", true
	case report == nil:
		return "down", "", true
	case f.GetDraining() && replicas == 0 && blocks == 0 && known:
		return "drained", "holds nothing", false
	case f.GetDraining():
		return "draining", leftText(uint64(replicas), blocks), false
	case report.DataStalled:
		return "stalled", "", true
	case !report.Ready:
		return "starting", "", true
	}
	return "ready", "", false
}

func leftText(replicas, blocks uint64) string {
	return display.Count(replicas, "replica") + " and " + display.Count(blocks, "block") + " left"
}

// removed lists the nodes that are no members any more.
func (m *members) removed() (all []string) {
	for _, f := range m.facts.GetNodes() {
		if f.Removed {
			all = append(all, fmt.Sprintf("%s (%s) since %s", display.ShortID(f.Id), f.Address, dateTime(f.RemovedAt)))
		}
	}
	return all
}

// ifDown returns a node if it does not answer, and otherwise 0.
func (m *members) ifDown(node uint64) uint64 {
	if m.reports[node] != nil {
		return 0
	}
	return node
}

// sentence begins a text with a capital letter.
func sentence(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

// nodeRow is a node in a table.
type nodeRow struct {
	ID, Short, Link, Host, Address, Domain, State, Version string

	Left           string // what is still on it if it is leaving
	Bad            bool   // an operator should look at it
	Leads, Holds   int
	Memory, Up     string
	Disks, Serve   int // those that are not retired; of them, those that serve
	Fill           int // percentage of its disks' capacity
	Free, capacity uint64
	HasSpace       bool
	IsUnknown      bool // its space
}

// Space says how much of a node's disks is free.
func (r nodeRow) Space() string { return spaceText(r.Free, r.capacity) }

func (m *members) node(top string, n health.Member, now time.Time) nodeRow {
	id := n.ID
	row := nodeRow{
		ID: eggs.NodeID(id).String(), Short: display.ShortID(id), Link: top + "node/" + eggs.NodeID(id).String(),
		Address: n.Address, Domain: n.Domain, Leads: m.leads[id], Holds: m.holds[id], Host: m.hosts[eggs.NodeID(id)],
		Free: n.Free, capacity: n.Capacity, Fill: health.Fill(n.Free, n.Capacity), HasSpace: n.Capacity > 0,
		IsUnknown: n.SpaceIsUnknown,
	}
	row.State, row.Left, row.Bad = m.state(id)
	for _, d := range m.disksOf[id] {
		if d.Retired {
			continue
		}
		row.Disks++
		if s := m.served[d.Id]; s != nil && s.Error == "" {
			row.Serve++
		}
	}
	s := n.Report
	if s == nil {
		return row
	}
	if m.IsPartial {
		row.Disks, row.Serve = len(s.Disks), 0
		for _, d := range s.Disks {
			if d.Error == "" {
				row.Serve++
			}
		}
	}
	row.Version, row.Holds, row.Memory = s.Version, len(s.Groups), humanize.IBytes(s.Memory)
	row.Up = display.Age(now.Sub(eggs.Time(s.Started).Std()))
	return row
}

// diskRow is a disk in a table.
type diskRow struct {
	ID, Short, Link, Path, Drive, Node, NodeLink, Host string

	State   string // "ok" when there is nothing to say
	Why     string // and since when
	Fill    int    // per cent
	Space   string
	Blocks  string // "" if unknown
	Checked string // the age of its oldest check; "" if unknown
	Bad     bool   // an operator should look at it
	Serves  bool
	rank    int // those with the highest are shown first
}

// What comes first in a list of disks.
const (
	rankFine = iota
	rankRetired
	rankLeaving // or closed for writing
	rankDown    // with its node, which is the problem
	rankFull    // or slow
	rankFailed
)

// disksAt returns the disks that a node serves, then its silent ones. retired counts its retired disks that no node
// serves.
func (m *members) disksAt(top string, id uint64) (rows []diskRow, retired int) {
	for _, d := range m.reports[id].GetDisks() {
		rows = append(rows, m.disk(top, d.Id, d, id))
	}
	for _, f := range m.disksOf[id] {
		switch {
		case m.served[f.Id] != nil:
		case f.Retired:
			retired++
		default:
			rows = append(rows, m.disk(top, f.Id, nil, id))
		}
	}
	return rows, retired
}

// disk describes a disk. d is nil when no node that answers knows it.
func (m *members) disk(top string, id uint64, d *wire.DiskStatus, node uint64) diskRow {
	f := m.disks[id]
	row := diskRow{
		Path: cmp.Or(d.GetPath(), f.GetPath()), Drive: cmp.Or(d.GetDrive(), f.GetDrive()),
		State: "ok", Node: display.ShortID(node), Host: m.hosts[eggs.NodeID(node)],
		NodeLink: top + "node/" + eggs.NodeID(node).String(), Serves: d != nil && d.Error == "",
		Fill: health.Fill(d.GetFree(), d.GetCapacity()), Space: spaceText(d.GetFree(), d.GetCapacity()),
	}
	if row.Serves {
		row.Blocks = humanize.Comma(int64(d.Blocks))
	}
	if s := d.GetScrub(); s != nil {
		row.Checked = display.Age(time.Duration(s.OldestNs)) + " ago"
	}
	if id != 0 { // else it could not be read
		row.ID, row.Short = eggs.DiskID(id).String(), display.ShortID(id)
		row.Link = top + "disk/" + row.ID
	}
	leaves := f.GetDraining() || m.nodes[node].GetDraining()
	switch {
	case f.GetRetired():
		row.State, row.Why, row.Serves, row.rank = "retired", dateTime(f.RetiredAt)+": "+f.Why, false, rankRetired
	case d == nil:
		row.State, row.Why, row.Bad, row.rank = "silent", "no live node serves it", true, rankFailed
		if f.GetSilentSince() != 0 {
			row.State = "silent since " + timeOfDay(f.SilentSince)
			row.Why += " since " + dateTime(f.SilentSince)
		}
		if m.reports[node] == nil {
			row.rank = rankDown
		}
	case d.Error != "":
		row.State, row.Why, row.Bad, row.rank = "failed", client.PlainCause(d.Error), true, rankFailed
	case d.HungNs > 0:
		row.State, row.Why, row.Bad, row.rank = "hung", "it does not answer", true, rankFailed
	case d.ReadOnly != "":
		row.State, row.Why, row.Bad, row.rank = "read-only", client.PlainCause(d.ReadOnly), true, rankFailed
	case leaves:
		row.State = "drained"
		if d.Blocks > 0 {
			row.State = fmt.Sprintf("draining, %d left", d.Blocks)
		}
		if f.GetDraining() { // else its node is what drains
			row.rank = rankLeaving
		}
	case d.Corrupting:
		row.State, row.Why, row.Bad, row.rank = "corrupting", "it has corrupted many blocks", true, rankFailed
	case f.GetNoWrite():
		row.State, row.rank = "no-write", rankLeaving
	case !d.Writable:
		row.State, row.Why, row.Bad, row.rank = "slow", "nothing is written to it for now", true, rankFull
	case d.Free == 0:
		row.State, row.Bad, row.rank = "full", true, rankFull
	case d.Scrub.GetOverdue():
		row.State, row.Why, row.Bad, row.rank = "scrub overdue", d.Scrub.Error, true, rankLeaving
	}
	return row
}

func spaceText(free, capacity uint64) string {
	if capacity == 0 {
		return ""
	}
	return humanize.IBytes(free) + " free of " + humanize.IBytes(capacity)
}

func timeOfDay(ns int64) string { return eggs.Time(ns).Std().Local().Format("15:04:05") }

func dateTime(ns int64) string { return eggs.Time(ns).Std().Local().Format(time.DateTime) }
