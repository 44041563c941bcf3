package monitorcmd

import (
	"context"
	"fmt"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// explained is what explain says of one file.
type explained struct {
	cli.PathField
	ID       string          `json:"id"`
	Size     int64           `json:"size_bytes"`
	Shard    int             `json:"shard"`
	Group    int             `json:"group"`
	Leader   string          `json:"leader"`
	Voters   []string        `json:"voters"`
	Spans    []explainedSpan `json:"spans"`
	Full     bool            `json:"full_redundancy"`
	Readable bool            `json:"readable"`
	// How many drives, or failure domains, can fail without loss, whichever they are.
	Disks   int      `json:"survives_disks"`
	Domains int      `json:"survives_domains"`
	Classes []string `json:"classes"` // as status counts them

	classes     safety.Classes
	sharesDrive bool // it would survive the loss of more disks if each were a drive
}

type explainedSpan struct {
	Offset  int64            `json:"offset"`
	Size    int64            `json:"size_bytes"`
	Parity  string           `json:"parity"`
	Good    int              `json:"good_blocks"`
	Disks   int              `json:"survives_disks"`
	Domains int              `json:"survives_domains"`
	Crowded bool             `json:"crowded"`          // a domain has more blocks of it than it must
	Wanted  string           `json:"wanted,omitempty"` // the parity that its policy asks for, when it has less
	Blocks  []explainedBlock `json:"blocks"`

	spare int // good blocks beyond those that reading needs
}

type explainedBlock struct {
	Block  string `json:"block"`
	Disk   string `json:"disk"`
	Node   string `json:"node"`
	Domain string `json:"domain"`
	State  string `json:"state"` // good, draining, out of reach, absent, retired, damaged; with --check missing, wrong
}

func explainCommand(o *cli.Options) *cobra.Command {
	var recursive, check, exit bool
	cmd := &cobra.Command{
		Use: "explain PATH|INODE", Short: "show a file's block placement and fault tolerance",
		Args: cli.Args(cobra.ExactArgs(1)),
		Long: `explain shows the shard, group and leader that hold a file's metadata; the disk, node,
failure domain and state of each block; and how many arbitrary disks or failure domains
can fail without data loss. The disks of a node that are on one drive count as one.
A span has less than full redundancy if one failure domain holds more of its blocks than the
current topology requires, or if it has fewer blocks than its policy specifies.
These figures are for the blocks: 'eggs status' has a note if the metadata
depends on one node or failure domain.

INODE is a file's id of 16 hexadecimal digits, as 'eggs node ok-to-stop' and --lost print it.
It also finds a file that only a snapshot or a copy keeps.

With -r it prints one line per file below PATH, and counts the files in the same classes as
'eggs status', which also counts deleted files kept in snapshots. With --check the disks
verify each block first. With --exit-code: 0 full redundancy, 1 reduced, 2 not readable.
Otherwise: ` + cli.ExitCodes,
		RunE: func(cmd *cobra.Command, a []string) error {
			p, err := fspath.Clean(a[0])
			if _, isID := cli.ParseFileID(a[0]); isID {
				p = a[0]
			} else if err != nil {
				return err
			}
			return cli.WithClient(o, func(ctx context.Context, c *client.Client, _ []string) error {
				all, err := explain(ctx, c, p, recursive, check)
				if err != nil {
					return err
				}
				if err := printAll(o, all, recursive); err != nil || !exit {
					return err
				}
				return worst(all)
			})(cmd, a)
		},
	}
	f := cmd.Flags()
	f.BoolVarP(&recursive, "recursive", "r", false, "explain all files below PATH")
	f.BoolVar(&check, "check", false, "verify each block on its disk")
	f.BoolVar(&exit, "exit-code", false, "exit with 0 for full redundancy, 1 for reduced, 2 for not readable")
	return cmd
}

// statPathOrID returns the attributes of what a path or a file's id names.
func statPathOrID(ctx context.Context, c *client.Client, p string) (client.Attr, error) {
	if id, ok := cli.ParseFileID(p); ok {
		return c.Stat(ctx, id)
	}
	return c.Walk(ctx, p)
}

// explain examines the file that has a path or an id, or all files below a path.
func explain(ctx context.Context, c *client.Client, p string, recursive, check bool) ([]*explained, error) {
	e := &explainer{c: c, check: check, reports: map[eggs.NodeID]*wire.NodeStatus{}}
	if err := e.load(ctx); err != nil {
		return nil, err
	}
	a, err := statPathOrID(ctx, c, p)
	if err != nil {
		return nil, err
	}
	all := []*explained{}
	add := func(p string, a client.Attr) error {
		x, err := e.file(ctx, p, a)
		if err == nil {
			all = append(all, x)
		}
		return err
	}
	switch {
	case recursive:
		err = cli.EachFile(ctx, c, p, a, add)
	case check && a.ID.IsDir():
		err = cli.WithAdvice(cli.ErrorAt(p, eggs.IsDir), "give -r to check the files below it")
	default:
		err = add(p, a)
	}
	return all, err
}

func printAll(o *cli.Options, all []*explained, recursive bool) error {
	switch {
	case o.JSON() && recursive:
		return cli.PrintJSON(all)
	case o.JSON():
		return cli.PrintJSON(all[0])
	case recursive:
		return printExplainedLines(all)
	}
	return printExplained(all[0])
}

// worst returns the error for --exit-code.
func worst(all []*explained) (err error) {
	for _, x := range all {
		switch {
		case !x.Readable:
			return cli.ExitWith(2)
		case !x.Full:
			err = cli.ExitWith(1)
		}
	}
	return err
}

// explainer holds the state of the cluster as of load.
type explainer struct {
	c         *client.Client
	check     bool
	leaving   map[eggs.DiskID]clusterfacts.Leaving
	groups    map[uint32]*wire.PutReplicas
	topology  safety.Topology
	domains   map[uint64]string // by disk
	survives  bool              // the disks are in enough failure domains for the cluster to survive the loss of one
	alive     map[uint64]bool
	placement *repair.Placement
	leaders   []uint64
	reports   map[eggs.NodeID]*wire.NodeStatus // of the nodes that were asked; nil if one has not answered
}

func (e *explainer) load(ctx context.Context) error {
	facts, err := clusterfacts.Fetch(ctx, e.c)
	if err != nil {
		return err
	}
	e.leaving = clusterfacts.LeavingDisks(facts)
	e.groups = map[uint32]*wire.PutReplicas{}
	for _, g := range facts.GetGroups() {
		e.groups[g.Group] = g
	}
	r := e.c.Routes()
	e.placement, e.topology = repair.NewPlacement(r), safety.NewTopology(facts, r)
	e.survives = len(facts.MemberDisks()) >= safety.SurvivingDomains
	e.domains, e.alive, e.leaders = map[uint64]string{}, map[uint64]bool{}, r.GetLeaders()
	for _, d := range r.GetDisks() {
		e.domains[d.Id] = d.Domain
	}
	for _, n := range r.GetNodes() {
		e.alive[n.Id] = n.Alive
	}
	return nil
}

func (e *explainer) file(ctx context.Context, p string, a client.Attr) (*explained, error) {
	shard := a.ID.Shard()
	g := uint32(shard.Group())
	x := &explained{
		PathField: cli.FieldOf(p), ID: a.ID.String(), Size: a.Size, Shard: int(shard), Group: int(g),
		Voters: []string{}, Classes: []string{}, Spans: []explainedSpan{}, Full: true, Readable: true,
	}
	if int(g) < len(e.leaders) {
		x.Leader = eggs.NodeID(e.leaders[g]).String()
	}
	voters, here := len(e.groups[g].GetVoters()), 0
	for _, v := range e.groups[g].GetVoters() {
		x.Voters = append(x.Voters, eggs.NodeID(v).String())
		if e.alive[v] {
			here++
		}
	}
	most := here - voters/2 - 1 // nodes that its metadata can lose
	x.Full = here == voters
	x.Readable = most >= 0
	x.Disks, x.Domains = max(most, 0), max(most, 0) // unless it has blocks
	if a.ID.Kind() != eggs.KindFile {
		return x, nil
	}
	for s, err := range repair.Spans(ctx, e.c, a.ID) {
		if err != nil {
			return nil, err
		}
		y, classes, err := e.span(ctx, s)
		if err != nil {
			return nil, err
		}
		x.classes = x.classes.With(classes)
		x.Full = x.Full && y.Good == len(y.Blocks) && !y.Crowded && y.Wanted == ""
		x.Readable = x.Readable && y.spare >= 0
		x.sharesDrive = x.sharesDrive || y.Disks < y.spare
		if len(x.Spans) == 0 {
			x.Disks, x.Domains = y.Disks, y.Domains
		}
		x.Disks, x.Domains = max(min(x.Disks, y.Disks), 0), min(x.Domains, y.Domains)
		x.Spans = append(x.Spans, y)
	}
	if x.classes&safety.BelowPolicy != 0 || x.classes&safety.AtRiskCrowded != 0 && e.survives {
		x.Full = false
	}
	for _, c := range safety.Shown {
		if x.classes&c.Bit != 0 {
			x.Classes = append(x.Classes, c.Name)
		}
	}
	return x, nil
}

func (x *explained) verdict() string {
	text := "full redundancy"
	switch {
	case x.classes&safety.Lost != 0:
		return "NOT READABLE: lost, too few blocks are left"
	case !x.Readable:
		return "NOT READABLE now"
	case !x.Full && x.classes&(safety.BelowPolicy|safety.Degraded) == safety.BelowPolicy:
		text = "DEGRADED, below policy"
	case !x.Full:
		text = "DEGRADED"
	case len(x.Spans) == 0:
		return fmt.Sprintf("stored in the metadata, which has %s and survives the loss of %s",
			display.Count(len(x.Voters), "replica"), display.Count(x.Domains, "node"))
	case x.Disks == 0 && !x.sharesDrive:
		return "no redundancy: its policy has no parity"
	}
	return text + ": " + x.tolerance()
}

// tolerance says what can fail without loss.
func (x *explained) tolerance() string {
	disks := "survives the loss of any " + display.Count(x.Disks, "disk")
	if x.sharesDrive {
		disks = "survives the loss of any " + display.Count(x.Disks, "drive")
	}
	switch {
	case len(x.Spans) == 0:
		return "its metadata survives the loss of " + display.Count(x.Domains, "more node")
	case x.Disks == 0 && x.sharesDrive:
		return "the loss of one drive can destroy it, since several of its disks are on that drive"
	case x.Disks == 0:
		return "the loss of one more disk can destroy it"
	case x.Domains == 0:
		return disks + ", but not of every failure domain"
	}
	return disks + ", or of any " + display.Count(x.Domains, "failure domain")
}

func printExplainedLines(all []*explained) error {
	full, sum := 0, &wire.Safety{}
	for _, x := range all {
		safety.Count(sum, x.classes, 1, uint64(x.Size))
		if x.Full {
			full++
		}
		fmt.Fprintf(cli.Stdout, "%s: %s\n", cli.Quoted(x.Path), x.verdict())
	}
	fmt.Fprintln(cli.Stdout, inspect.ClassCounts(sum))
	fmt.Fprintf(cli.Stdout, "%s, %d of them with full redundancy\n", display.Count(len(all), "file"), full)
	return nil
}

// lacks says why a span whose blocks are all good still has less than full redundancy.
func (s explainedSpan) lacks() string {
	text := ""
	if s.Crowded {
		text += ", crowded: other failure domains could take some"
	}
	if s.Wanted != "" {
		text += ", written while disks were missing: it becomes " + s.Wanted + " when there are enough"
	}
	return text
}

func printExplained(x *explained) error {
	fmt.Fprintf(cli.Stdout, "%s (inode %s, %s)\n", cli.Quoted(x.Path), x.ID, humanize.IBytes(uint64(x.Size)))
	fmt.Fprintf(cli.Stdout, "metadata: shard %d, group %d, led by %s, voters %v\n", x.Shard, x.Group, x.Leader,
		x.Voters)
	fmt.Fprintln(cli.Stdout, x.verdict())
	for _, s := range x.Spans {
		fmt.Fprintf(cli.Stdout, "\nspan at %d, %s, %s: %d of %d blocks good%s\n", s.Offset,
			humanize.IBytes(uint64(s.Size)),
			s.Parity, s.Good, len(s.Blocks), s.lacks())
		w := cli.NewTable(cli.Stdout, "")
		for i, b := range s.Blocks {
			fmt.Fprintf(w, "  %d\tblock %s\tdisk %s\tnode %s\tdomain %s\t%s\n",
				i, b.Block, b.Disk, b.Node, cli.Quoted(b.Domain), b.State)
		}
		if err := w.Flush(); err != nil {
			return err
		}
	}
	return nil
}
