package web

import (
	"cmp"
	"fmt"
	"html/template"
	"maps"
	"slices"
	"strings"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

// fact is a line of what a node or disk is.
type fact struct{ Name, Value, Link string }

// detail is the page of a node or a disk.
type detail struct {
	view
	Kind, ID, State, Why string // Kind is node or disk

	Bad      bool
	Facts    []fact
	Problems []problem
	Tasks    []taskRow
	Repair   string
	HasSpace bool
	Fill     int // per cent
	Space    string

	Charts  []chart
	Missing string // what the charts lack
	Metrics []metricsRow
	Disks   []diskRow
	Retired int // disks that no node serves
	Events  events
}

// about adds the problems and tasks that name a node or disk. down is a node that does not answer, or 0. The problems
// that name it count too, also in their remedy.
func (l *model) about(d *detail, id, down uint64) {
	name := display.ShortID(id)
	d.Problems = l.group(slices.DeleteFunc(slices.Clone(l.st.Problems), func(p *wire.Problem) bool {
		namesDown := down != 0 && strings.Contains(p.What+p.Doing, display.ShortID(down))
		return !strings.Contains(p.What, name) && !namesDown
	}), func(p *wire.Problem) string { return p.Doing })
	for _, t := range l.tasks {
		if strings.Contains(t.What, name) {
			d.Tasks = append(d.Tasks, taskRow{l.linked(t.What), template.HTML(template.HTMLEscapeString(t.Until))})
		}
	}
}

// node describes one of nodeIDs.
func (l *model) node(id uint64) *detail {
	f := l.m.nodes[id]
	n := health.Member{ID: id, Address: f.GetAddress(), Domain: f.GetDomain()} // it may have been removed
	if i := slices.IndexFunc(l.m.Nodes, func(m health.Member) bool { return m.ID == id }); i >= 0 {
		n = l.m.Nodes[i]
	}
	row := l.m.node(l.Top, n, l.now)
	d := &detail{
		view: l.view, Kind: "Node", ID: row.ID, State: row.State, Why: row.Left, Bad: row.Bad,
		HasSpace: row.HasSpace, Fill: row.Fill, Space: row.Space(),
	}
	d.add("Host", row.Host)
	d.add("Address", row.Address)
	d.add("Failure domain", row.Domain)
	if f.GetJoined() != 0 {
		d.add("Joined", dateTime(f.Joined))
	}
	if s := l.m.reports[id]; s != nil {
		l.answers(d, s, row)
	} else {
		if !l.m.IsPartial {
			d.add("Groups", fmt.Sprintf("holds %d", row.Holds))
		}
		d.add("The other nodes", l.seen(id))
	}
	l.about(d, id, l.m.ifDown(id))
	d.Disks, d.Retired = l.m.disksAt(l.Top, id)
	sortDisks(d.Disks)
	return d
}

// answers adds what a node says about itself.
func (l *model) answers(d *detail, s *wire.NodeStatus, row nodeRow) {
	d.add("Version", row.Version)
	d.add("Up", fmt.Sprintf("%s, since %s", row.Up, dateTime(s.Started)))
	d.add("Groups", fmt.Sprintf("leads %d, holds %d", row.Leads, row.Holds))
	d.add("Memory", row.Memory)
	if up := l.now.Sub(eggs.Time(s.Started).Std()).Seconds(); up > 0 {
		used := time.Duration(s.CpuSeconds * float64(time.Second))
		d.add("CPU", fmt.Sprintf("%s, on average %.1f %% of one core", display.Age(used), 100*s.CpuSeconds/up))
	}
	d.add("Status page", s.Http)
	h := hourOf(slices.DeleteFunc(slices.Clone(l.runs), func(r run) bool { return r.node != s.Id }), l.now)
	d.Charts, d.Metrics = h.charts(), h.table()
	d.Missing = l.lostWork([]health.Member{{ID: s.Id, Report: s}})
	d.Events = l.events([]*wire.NodeStatus{s})
}

// seen says what the others think of a node that does not answer.
func (l *model) seen(id uint64) string {
	states, since := map[string]int{}, int64(0)
	for _, n := range l.st.Nodes {
		for _, m := range n.Members {
			if m.Id == id {
				states[m.State]++
				since = max(since, m.Since)
			}
		}
	}
	if len(states) == 0 {
		return "do not know it"
	}
	text := "have it as " + counts(states)
	if since != 0 {
		text += ", since " + dateTime(since)
	}
	return text
}

// disk describes a disk; nil when the cluster never had it.
func (l *model) disk(id uint64) *detail {
	f, s := l.m.disks[id], l.m.served[id]
	if f == nil && s == nil {
		return nil
	}
	node := cmp.Or(s.GetNode(), f.GetNode())
	row := l.m.disk(l.Top, id, s, node)
	d := &detail{
		view: l.view, Kind: "Disk", ID: row.ID, State: row.State, Why: row.Why, Bad: row.Bad,
		HasSpace: s.GetCapacity() > 0, Fill: row.Fill, Space: row.Space,
	}
	d.Facts = append(d.Facts, fact{"Node", row.Node, row.NodeLink})
	d.add("Host", row.Host)
	d.add("Path", row.Path)
	d.add("Drive", row.Drive)
	d.add("Class", display.Class(max(f.GetClass(), s.GetClass())))
	d.add("Blocks", row.Blocks)
	d.add("Oldest check", row.Checked)
	if left, ok := l.known.Left[eggs.DiskID(id)]; ok {
		d.add("Not moved yet", fmt.Sprintf("%s%s of %s", left.Accuracy, display.Count(left.Blocks, "block"),
			display.Count(left.Files, "file")))
	}
	l.about(d, id, l.m.ifDown(node))
	return d
}

func (d *detail) add(name, value string) {
	if value != "" {
		d.Facts = append(d.Facts, fact{Name: name, Value: value})
	}
}

// find returns the one id that begins so, as commands take ids, or says why there is none.
func find(kind, name string, ids []uint64) (found uint64, why string) {
	ids = slices.DeleteFunc(ids, func(id uint64) bool { return !strings.HasPrefix(eggs.NodeID(id).String(), name) })
	slices.Sort(ids)
	n := len(slices.Compact(ids))
	switch n {
	case 0:
		return 0, fmt.Sprintf("This cluster has no %s whose id is or starts with %s.", kind, name)
	case 1:
		return ids[0], ""
	}
	return 0, fmt.Sprintf("The ids of %d %ss begin with %s: give more of it.", n, kind, name)
}

// nodeIDs lists the current and former nodes. It may repeat ids.
func (l *model) nodeIDs() []uint64 {
	ids := slices.Collect(maps.Keys(l.m.nodes))
	for _, n := range l.m.Nodes {
		ids = append(ids, n.ID)
	}
	return ids
}

// diskIDs lists the current and former disks. It may repeat ids.
func (l *model) diskIDs() []uint64 {
	return slices.AppendSeq(slices.Collect(maps.Keys(l.m.disks)), maps.Keys(l.m.served))
}
