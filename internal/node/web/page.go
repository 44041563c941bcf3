package web

import (
	"cmp"
	"fmt"
	"html/template"
	"maps"
	"regexp"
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

// Limits of the first page. The others are folded or summed, so that it can be read, and is small, however large the
// cluster is.
const (
	maxEvents   = 8  // shown
	oldEvents   = 30 // folded
	maxNodes    = 12 // shown; the others are folded
	maxDisks    = 24 // listed; /disks has all
	maxProblems = 5  // shown; the others are folded
	maxFolded   = 40 // problems; 'eggs status' has all
	maxAlike    = 4  // problems with the same remedy that are shown
)

// view is what every page has.
type view struct {
	Title, Cluster, Taken string

	Top    string // the relative path of the first page: a proxy may serve the pages below some path
	Health string

	Partial string // why the tables of nodes and disks are incomplete

	// These are for the banner that says that the page is old.
	Self  string     // the node that serves it
	Peers []peerPage // some other nodes

	hosts display.Hosts
}

// model is the cluster at one moment, as the pages show it.
type model struct {
	view
	st    *client.ClusterStatus
	m     *members
	now   time.Time
	known surveyed
	tasks []task
	runs  []run
	self  uint64 // the node that serves the page
}

func newModel(st *client.ClusterStatus, now time.Time, top string) *model {
	l := &model{
		Cluster: st.Cluster.String(), Taken: taken(now), Top: top, Health: st.Health,
		Title: "EggsFS " + st.Cluster.String(), hosts: st.Hosts(),
		st: st, m: membersOf(st), now: now,
	}
	if l.m.IsPartial {
		l.Partial = sentence(health.PartialNote) + "."
	}
	return l
}

// survey adds what the shards said, and the tasks in progress.
func (l *model) survey(known surveyed, p *estimator) {
	l.known, l.tasks = known, l.m.tasks(l.st, known.Left)
	p.update(l.now, l.tasks)
	l.Title = l.Health + " · " + l.Title
}

// page is what the first page shows.
type page struct {
	view
	Reason   template.HTML // why the cluster is healthy, degraded or unavailable
	Main     *problem      // of which Reason is the first
	Problems []problem     // the next ones
	Folded   []problem
	Left     int // problems that are not shown
	Tasks    []taskRow
	Repair   string // what this node has repaired

	Warnings []warningRow
	Backup   template.HTML // the last automatic one; empty if a warning says that there are none

	Safety  safetyPanel
	Charts  []chart
	Missing string // whose work the charts lack
	Metrics []metricsRow
	Space   spacePanel

	Volumes   *volumesPanel
	Snapshots *snapshotsPanel
	Mirrors   *mirrorsPanel

	Nodes     nodesPanel
	Disks     []diskRow
	DisksAre  string
	DisksGone string
	Groups    groupsSum
	Events    events
}

type nodesPanel struct {
	Shown, Others []nodeRow // the others are folded
	OthersAre     string
	Removed       []string
}

// problem is what is wrong, and what is done about it. Problems with the same remedy are one.
type problem struct {
	What  []template.HTML
	More  []template.HTML // that are folded
	Doing template.HTML
}

type warningRow struct{ What, Doing template.HTML }

type taskRow struct{ What, Until template.HTML }

// events are what happened lately, the latest first.
type events struct{ Recent, Older []eventRow }

type eventRow struct {
	Time, Node, Link string
	Warn             bool
	Text             template.HTML
}

func (l *model) page() page {
	p := page{view: l.view, Safety: l.safety()}
	p.Volumes, p.Snapshots, p.Mirrors = l.volumes(), l.snapshots(), l.mirrors()
	l.problems(&p)
	for _, w := range l.st.Warnings {
		p.Warnings = append(p.Warnings, warningRow{l.linked(w.What), l.remedy(w.Code, w.Doing)})
	}
	if !slices.ContainsFunc(l.st.Warnings, func(w *wire.Problem) bool { return w.Code == health.CodeNoBackups }) {
		p.Backup = l.linked(health.LastBackup(l.m.Inventory, l.now))
	}
	h := hourOf(l.runs, l.now)
	p.Charts, p.Metrics, p.Missing = h.charts(), h.table(), l.missingWork()
	p.Nodes = l.nodes()
	l.disks(&p)
	p.Groups = l.groupsSum()
	p.Events = l.events(l.st.Nodes)
	return p
}

// problems sorts what is wrong and the tasks in progress. A task that is also a problem is shown once.
func (l *model) problems(p *page) {
	until := map[string]string{}
	for _, t := range l.tasks {
		until[t.key] = t.Until
	}
	reported := map[string]bool{}
	all := l.group(l.st.Problems, func(w *wire.Problem) string {
		key := taskKey(w.Code, w.Subject)
		reported[key] = true
		if end := until[key]; end != "" && w.Doing != "" {
			return w.Doing + "; " + end
		}
		return w.Doing
	})
	for _, t := range l.tasks {
		if !reported[t.key] {
			p.Tasks = append(p.Tasks, taskRow{l.linked(t.What), template.HTML(template.HTMLEscapeString(t.Until))})
		}
	}
	if len(all) > 0 {
		p.Main, p.Reason = &all[0], all[0].What[0]
		if health.OnlyWritesFail(l.st.Problems) {
			p.Reason += "; reading and deleting work"
		}
		all[0].What = all[0].What[1:]
		all = all[1:]
	} else {
		led := l.led()
		p.Reason = template.HTML(fmt.Sprintf("%d of %d groups have a leader, and no node or disk is missing",
			led, eggs.Groups))
	}
	p.Problems = all[:min(len(all), maxProblems-1)]
	all = all[len(p.Problems):]
	p.Folded = all[:min(len(all), maxFolded)]
	p.Left = len(all) - len(p.Folded)
}

// group puts problems with the same remedy together, in the order of the first of each.
func (l *model) group(all []*wire.Problem, doing func(*wire.Problem) string) (groups []problem) {
	at := map[template.HTML]int{}
	for _, w := range all {
		remedy, what := l.remedy(w.Code, doing(w)), l.linked(w.What)
		i, ok := at[remedy]
		switch {
		case !ok || w.Doing == "":
			at[remedy] = len(groups)
			groups = append(groups, problem{What: []template.HTML{what}, Doing: remedy})
		case len(groups[i].What) < maxAlike:
			groups[i].What = append(groups[i].What, what)
		default:
			groups[i].More = append(groups[i].More, what)
		}
	}
	return groups
}

// idInText finds the ids of nodes and disks in a sentence. That of a disk may stand in brackets behind its path.
var idInText = regexp.MustCompile(`\b(node|disk) ([0-9a-f]{8,16})\b|\(([0-9a-f]{8})\)`)

// linked returns a sentence in which each id and each page of the runbook is a link, and each node has its host name.
func (v *view) linked(text string) template.HTML {
	text = v.hosts.Annotate(text)
	var b strings.Builder
	end := 0
	for _, m := range idInText.FindAllStringSubmatchIndex(text, -1) {
		kind, from, to := "disk", m[6], m[7]
		if m[2] >= 0 {
			kind, from, to = text[m[2]:m[3]], m[4], m[5]
		}
		id := text[from:to]
		b.WriteString(template.HTMLEscapeString(text[end:from]))
		fmt.Fprintf(&b, `<a href="%s%s/%s">%s</a>`, v.Top, kind, id, id)
		end = to
	}
	b.WriteString(template.HTMLEscapeString(text[end:]))
	return template.HTML(v.linkRunbook(b.String()))
}

// nodes lists those first that need attention, then those that are leaving.
func (l *model) nodes() nodesPanel {
	rank := func(r nodeRow) int {
		switch {
		case r.Bad:
			return 0
		case r.Serve < r.Disks:
			return 1
		case r.Left != "":
			return 2
		}
		return 3
	}
	var all []nodeRow
	for _, n := range l.m.Nodes {
		all = append(all, l.m.node(l.Top, n, l.now))
	}
	slices.SortStableFunc(all, func(a, b nodeRow) int { return cmp.Compare(rank(a), rank(b)) })
	shown := len(all)
	if shown > maxNodes+maxNodes/2 { // folding a few is no gain
		shown = maxNodes
	}
	p := nodesPanel{Shown: all[:shown], Others: all[shown:], Removed: l.m.removed()}
	states := map[string]int{}
	for _, r := range p.Others {
		states[r.State]++
	}
	p.OthersAre = counts(states)
	return p
}

// counts says how many there are of each state, most first.
func counts(states map[string]int) string {
	var all []string
	mostFirst := func(a, b string) int { return cmp.Or(states[b]-states[a], cmp.Compare(a, b)) }
	for _, s := range slices.SortedFunc(maps.Keys(states), mostFirst) {
		all = append(all, fmt.Sprintf("%s %s", humanize.Comma(int64(states[s])), s))
	}
	return strings.Join(all, ", ")
}

// disks lists those that need attention or are leaving. It leaves out those of nodes that are down, where the node is
// the problem.
func (l *model) disks(p *page) {
	all, retired := l.allDisks()
	p.DisksAre = sumOfDisks(all)
	p.Disks = slices.DeleteFunc(all, func(d diskRow) bool { return d.rank < rankLeaving || d.rank == rankDown })
	p.Disks = p.Disks[:min(len(p.Disks), maxDisks)]
	if retired > 0 {
		p.DisksGone = fmt.Sprintf("Retired, and not served any more: %s.", display.Count(retired, "disk"))
	}
}

// allDisks returns the sorted disks of all nodes. retired counts the retired ones that no node serves.
func (l *model) allDisks() (all []diskRow, retired int) {
	for _, n := range l.m.Nodes {
		rows, gone := l.m.disksAt(l.Top, n.ID)
		all = append(all, rows...)
		retired += gone
	}
	sortDisks(all)
	return all, retired
}

// sortDisks puts those first that need attention, then the fullest.
func sortDisks(all []diskRow) {
	slices.SortStableFunc(all, func(a, b diskRow) int {
		return cmp.Or(cmp.Compare(b.rank, a.rank), cmp.Compare(b.Fill, a.Fill))
	})
}

// sumOfDisks says how many disks are in which state, and how full they are.
func sumOfDisks(all []diskRow) string {
	states := map[string]int{}
	least, most := 100, 0
	for _, d := range all {
		word, _, _ := strings.Cut(d.State, " since")
		word, _, _ = strings.Cut(word, ",")
		states[word]++
		if d.Serves {
			least, most = min(least, d.Fill), max(most, d.Fill)
		}
	}
	if len(all) == 0 {
		return "No node reports a disk"
	}
	if least > most { // none serves
		return counts(states)
	}
	return counts(states) + "; " + fillRange(least, most)
}

// events lists what happened lately on some nodes.
func (l *model) events(nodes []*wire.NodeStatus) events {
	all := display.FoldDisks(health.Events(nodes))
	slices.Reverse(all)
	today := l.now.Local().Format(time.DateOnly)
	var rows []eventRow
	for _, e := range all[:min(len(all), maxEvents+oldEvents)] {
		when := strings.TrimPrefix(dateTime(int64(e.Time)), today+" ")
		rows = append(rows, eventRow{
			Time: when, Node: display.ShortID(e.Node), Link: l.Top + "node/" + e.Node.String(),
			Warn: e.Level != "info", Text: l.linked(e.Text),
		})
	}
	late := min(len(rows), maxEvents)
	return events{rows[:late], rows[late:]}
}

func taken(now time.Time) string { return now.Local().Format("15:04:05 MST") }
