package snapshotcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/problems"
)

// rootFields are the directory of a snapshot or a schedule in JSON.
type rootFields struct {
	cli.PathField
	ID      string `json:"id"`
	Removed bool   `json:"removed,omitempty"` // the path is its last one

	root client.SnapshotRoot
}

func rootFieldsOf(r client.SnapshotRoot) rootFields {
	return rootFields{cli.FieldOf(r.Path), r.ID.String(), r.Removed, r}
}

// label is the directory in a table.
func (r rootFields) label() string {
	switch {
	case !r.Removed:
		return cli.Printed(r.Path)
	case r.Path == r.root.IDPath():
		return r.Path + " (removed)"
	}
	return cli.Printed(r.Path) + " (removed, " + r.root.IDPath() + ")"
}

// snapshotRow is a snapshot in `eggs snapshot list`.
type snapshotRow struct {
	Name string `json:"name"`
	rootFields
	Time    time.Time  `json:"time"`
	Expires *time.Time `json:"expires,omitempty"`
	Held    bool       `json:"held"`
	Key     string     `json:"key,omitempty"`    // the restricted key that created it
	Period  string     `json:"period,omitempty"` // of the schedule that created it

	Exclusive *spaceFields `json:"exclusive,omitempty"` // with --size
	lossFields

	snapshot client.NamedSnapshot
}

func snapshotRowOf(s client.NamedSnapshot, root client.SnapshotRoot) snapshotRow {
	return snapshotRow{
		Name: s.Name, rootFields: rootFieldsOf(root), Time: s.Time.Std().UTC(), Expires: cli.TimeUnlessZero(s.Expires),
		Held: s.Held, Key: s.Key, Period: s.Period, snapshot: s,
	}
}

// snapshotListing is the output of `eggs snapshot list`.
type snapshotListing struct {
	Snapshots []snapshotRow `json:"snapshots"` // by directory, from the oldest
	Schedules []scheduleRow `json:"schedules"`
	Total     *totalSpace   `json:"total,omitempty"` // with --size
}

func snapshotListCommand(o *cli.Options) *cobra.Command {
	var size, lost bool
	cmd := &cobra.Command{
		Use: "list [DIR]", Short: "list snapshots and schedules", Args: cli.Args(cobra.MaximumNArgs(1)),
		Long: `list shows the snapshots and schedules of DIR and of the directories above and below it, or
all that the key can see. OWNER is the key that created a snapshot. Times are in UTC.

Lines that begin with ! name the snapshots that have files which the cluster knows to be lost.
That search ends after 10 s, and is skipped for a key that is confined to a volume. --lost
always searches to the end, and lists the files.

--size adds the space that only each snapshot holds. A file that snapshots share counts only in
the totals that follow, for each directory and for the whole list.
` + snapshotSizeHelp + "\n\n" + snapshotDirHelp + "\n\n" + cli.ExitCodes,
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			l, err := listSnapshots(ctx, c, cli.OrRoot(a)[0])
			if err == nil && size {
				err = l.addSizes(ctx, c, cli.OrRoot(a)[0])
			}
			if err == nil {
				err = l.addLosses(ctx, c, lost)
			}
			switch {
			case err != nil:
				return err
			case o.JSON():
				return cli.PrintJSON(l)
			case len(l.Snapshots)+len(l.Schedules) == 0:
				o.Say("there are no named snapshots or schedules; 'eggs snapshot make DIR NAME' creates a snapshot")
				return nil
			}
			return l.print(cli.Stdout)
		}),
	}
	cmd.Flags().BoolVar(&size, "size", false, "show the space that only each snapshot holds, and the totals")
	cmd.Flags().BoolVar(&lost, "lost", false, "list the lost files of each snapshot")
	return cmd
}

// listSnapshots returns the snapshots and schedules at, above and below a path, which need not exist any more.
func listSnapshots(ctx context.Context, c *client.Client, p string) (snapshotListing, error) {
	l := snapshotListing{Snapshots: []snapshotRow{}, Schedules: []scheduleRow{}}
	paths, err := spellings(ctx, c, p)
	if err != nil {
		return l, err
	}
	snapshots, err := c.NamedSnapshots(ctx)
	if err != nil {
		return l, err
	}
	schedules, err := c.SnapshotSchedules(ctx)
	if err != nil {
		return l, err
	}
	var ids []eggs.InodeID
	for _, s := range snapshots {
		ids = append(ids, s.Root)
	}
	for _, s := range schedules {
		ids = append(ids, s.Root)
	}
	roots, err := c.SnapshotRoots(ctx, ids...)
	if err != nil {
		return l, err
	}
	related := func(r client.SnapshotRoot) bool {
		return slices.ContainsFunc(paths, func(p string) bool {
			return cli.IsAtOrBelow(p, r.Path) || cli.IsAtOrBelow(r.Path, p) || cli.IsAtOrBelow(p, r.IDPath())
		})
	}
	for _, s := range snapshots {
		if related(roots[s.Root]) {
			l.Snapshots = append(l.Snapshots, snapshotRowOf(s, roots[s.Root]))
		}
	}
	unscheduled, err := problems.UnscheduledPaths(ctx, c, schedules, roots)
	if err != nil {
		return l, err
	}
	for _, s := range schedules {
		row := scheduleRowOf(s, roots[s.Root])
		former, left := unscheduled[s.Root]
		if left {
			row.Unscheduled = new(cli.FieldOf(former.Path))
		}
		if related(roots[s.Root]) || left && related(former) {
			l.Schedules = append(l.Schedules, row)
		}
	}
	slices.SortStableFunc(l.Snapshots, func(a, b snapshotRow) int { return strings.Compare(a.Path, b.Path) })
	slices.SortStableFunc(l.Schedules, func(a, b scheduleRow) int { return strings.Compare(a.Path, b.Path) })
	if len(l.Snapshots)+len(l.Schedules) == 0 {
		_, err = cli.ExistingDir(ctx, c, p)
	}
	return l, err
}

// spellings returns the paths under which SnapshotRoots may know the directory at p: p with the symlinks of its
// existing part resolved, and p itself, since a symlink may have replaced a removed directory.
func spellings(ctx context.Context, c *client.Client, p string) ([]string, error) {
	p, err := fspath.Clean(p)
	if err != nil {
		return nil, err
	}
	fsys := eggsfs.New(c).WithContext(ctx)
	for head := p; ; head = cmp.Or(head[:strings.LastIndexByte(head, '/')], "/") {
		name, err := fsys.EvalSymlinks(head)
		if err == nil {
			return []string{path.Join("/", name, p[len(head):]), p}, nil
		}
		if head == "/" || !errors.Is(err, eggs.NotExist) && !errors.Is(err, eggs.NotDir) && !errors.Is(err, eggs.Loop) {
			return nil, cli.ErrorAt(p, err)
		}
	}
}

func (l snapshotListing) print(out io.Writer) error {
	if len(l.Snapshots) > 0 {
		err := printSnapshots(out, l.Snapshots)
		printLosses(out, l.Snapshots)
		if err == nil && l.Total != nil {
			err = l.Total.print(out)
		}
		if err != nil || len(l.Schedules) == 0 {
			return err
		}
		fmt.Fprintln(out)
	}
	return printSchedules(out, l.Schedules)
}

func printSnapshots(out io.Writer, rows []snapshotRow) error {
	header := "NAME\tCREATED\tEXPIRES\tHOLD\tOWNER\tDIRECTORY"
	if rows[0].Exclusive != nil {
		header = strings.Replace(header, "\t", "\tSIZE\t", 1)
	}
	w := cli.NewTable(out, header)
	for _, r := range rows {
		hold, owner := "-", cmp.Or(cli.Printed(r.Key), "(cluster)")
		if r.Held {
			hold = "held"
		}
		if r.Period != "" {
			owner = "(schedule)"
		}
		name := r.Name
		if r.Exclusive != nil {
			name += "\t" + r.Exclusive.size()
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", name, cli.FormatSeconds(&r.Time), cli.FormatSeconds(r.Expires), hold,
			owner, r.label())
	}
	return w.Flush()
}
