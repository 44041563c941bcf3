package filecmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/cmd/eggs/internal/keyless"
	"eggsfs/eggs"
	"eggsfs/internal/client/history"
	"eggsfs/internal/client/keys"
	"eggsfs/internal/client/undelete"
	"eggsfs/internal/spill"
)

// versionItem is one line of snapshots in JSON.
type versionItem struct {
	cli.PathField
	State     string     `json:"state"` // current, replaced, deleted, unfinished, elsewhere or erased
	Kind      string     `json:"kind"`
	ID        string     `json:"id"`
	Size      int64      `json:"size"`
	Since     time.Time  `json:"since"`
	Until     *time.Time `json:"until,omitempty"`      // when it was replaced or deleted
	KeptUntil *time.Time `json:"kept_until,omitempty"` // at least
	KeptLast  bool       `json:"kept_last,omitempty"`  // for longer, as one of the newest versions

	LockedUntil *time.Time `json:"locked_until,omitempty"` // the end of its object lock's retention period
	LegalHold   bool       `json:"legal_hold,omitempty"`

	// Under a budget it can be erased before KeptUntil. See inspect.BudgetLine.
	Budget        int64      `json:"budget_bytes,omitempty"` // the smallest one of the listed path
	CompleteSince *time.Time `json:"complete_since,omitempty"`

	Actor *inspect.ActorItem `json:"actor,omitempty"` // with --who

	SnapshotPath string `json:"snapshot_path,omitempty"` // without a key: where the mount shows an old version
}

func snapshotsCommand(o *cli.Options) *cobra.Command {
	var who bool
	cmd := &cobra.Command{
		Use: "snapshots PATH…", Short: "show deleted and replaced files, and until when they are kept",
		Args: cli.Args(cobra.MinimumNArgs(1)),
		Long: `snapshots lists the versions of a file: the size of each, when it was current, and until
when it is retained. For a directory, even a removed one, it lists the entries that were
deleted or replaced in it, and whatever had its name before. It reads no subdirectories:
'eggs undelete -r --dry-run DIR' lists the events in a whole tree.

  current     the current version
  replaced    another file replaced it; 'eggs undelete' restores it
  deleted     it was deleted, and the name is unused; 'eggs undelete' restores it
  unfinished  its writer was killed, its close failed, or another mount removed or replaced
              the file meanwhile: it was never visible, and 'eggs undelete' restores
              what was written
  elsewhere   it was renamed or restored: its content now has another name
  erased      its content is gone before its time, as under a budget

For a hard link it also lists the versions that were written through the file's other names;
the list of a directory omits them. The snapshot policy of the directory, or of the linked
file, sets the retention ('eggs policy'). A budget, the policy history, can erase versions
earlier: a note on standard error shows it, and since when the history is complete.
To read an old version: 'eggs cat --at TIME PATH', 'eggs ls --at TIME DIR'.

--who shows who deleted, moved or replaced each retained version. For a path in a removed or
moved tree, it begins with the top of that tree. The nodes verify the key; the rest is what
the client reports. A restricted key sees only what was done with that key. Of the
changes within a changeable file, only truncations have an actor. None is recorded for
unfinished files, or by nodes up to 0.3. Clients up to 0.3 report no user or job.

Without a key, it lists your own versions and those that .snapshot shows you, and JSON has
their paths there. It shows the actors that the mount's key sees, and only your own programs
and jobs.

For named snapshots, see 'eggs snapshot' and 'eggs snapshot list'.

` + cli.ExitCodes,
		Example: `  eggs snapshots /data/report.pdf
  eggs snapshots /data
  eggs snapshots --who /projects/run7/results.csv`,
	}
	cmd.Flags().BoolVar(&who, "who", false, "show who deleted, moved or replaced each version")
	run := cli.VersionsCommand(func(ctx context.Context, t cli.VersionTree, paths []string) error {
		return listVersions(ctx, o, t, paths, who, func(items iter.Seq[versionItem], dirs []string) error {
			err := printVersions(o, items, who)
			for _, dir := range dirs {
				o.Say("subdirectories were not read; this lists the events in the whole tree: %s",
					commandLine(commandPrefix(cmd), dir, "-r", "--dry-run"))
			}
			return err
		})
	})
	cmd.RunE = run.InCluster(o)
	return o.ThroughMount(cmd, run.OnMounts(o))
}

// listVersions calls show with the versions of some paths, and those paths that are directories. The versions of each
// are sorted, in a temporary file if they are many. Then it notes the budgets of the paths.
func listVersions(
	ctx context.Context, o *cli.Options, t cli.VersionTree, paths []string, who bool,
	show func(iter.Seq[versionItem], []string) error,
) (failed error) {
	var keyNames map[uint64]string
	if who && t.Client != nil {
		if keyNames, failed = keys.Names(ctx, t.Client); failed != nil {
			return failed
		}
	}
	dir := spill.New(ctx, spill.Config{Optional: true})
	lines := dir.Strings() // argument, path, NUL, number, JSON
	defer lines.Close()
	var allBudgets []inspect.BudgetLine
	var dirs []string
	for i, p := range paths {
		p, err := t.Clean(p)
		if err != nil {
			return err
		}
		budgets, budgetErr := inspect.BudgetsAt(ctx, t, p)
		allBudgets = append(allBudgets, budgets...)
		isDir, err := undelete.List(ctx, t, p, who, func(v undelete.Listed) {
			item := versionItemOf(v.Path, v.Item)
			item.Budget, item.CompleteSince = inspect.SmallestBudget(budgets), inspect.CompleteSince(budgets)
			if who {
				item = item.withActor(v.Item, keyNames)
			}
			if in, ok := v.In.(*keyless.Dir); ok && v.To != 0 && !v.Erased && item.Exact == nil {
				item.SnapshotPath = in.PathAt(v.LastInstant(), string(v.Name))
			}
			text, err := json.Marshal(item)
			failed = cmp.Or(failed, err)
			lines.Add(fmt.Sprintf("%08x%s\x00%016x\x00%s", i, item.Path, lines.Len(), text))
		})
		if err != nil {
			noteBudgets(o, budgets) // they may have erased all its versions
			return t.ErrorAt("find", p, err)
		}
		if isDir {
			dirs = append(dirs, p)
		}
		if budgetErr != nil {
			inspect.WarnOfUnknownBudget(o, p, budgetErr)
		}
	}
	if err := cmp.Or(failed, dir.Err()); err != nil {
		return err
	}
	err := show(func(yield func(versionItem) bool) {
		for line := range lines.Sorted() {
			var item versionItem
			failed = json.Unmarshal([]byte(line[strings.LastIndexByte(line, 0)+1:]), &item)
			item.Path = cmp.Or(string(item.Exact), item.Path)
			if failed != nil || !yield(item) {
				return
			}
		}
	}, dirs)
	noteBudgets(o, allBudgets)
	return cmp.Or(err, failed, dir.Err())
}

// noteBudgets also prints beside JSON, since an empty list has no place for them.
func noteBudgets(o *cli.Options, budgets []inspect.BudgetLine) {
	if o.Quiet {
		return
	}
	for _, note := range inspect.BudgetNotes(budgets) {
		o.Warn("%s", note)
	}
}

func versionItemOf(p string, v history.Item) versionItem {
	x := versionItem{
		PathField: cli.FieldOf(p), State: v.State, Kind: v.Target.Kind().String(), ID: v.Target.String(), Size: v.Size,
		Since: v.From.Std().UTC(), LegalHold: v.Lock.LegalHold,
	}
	if v.Erased {
		x.State = "erased"
	}
	if v.Lock.Until != 0 {
		x.LockedUntil = new(v.Lock.Until.Std().UTC())
	}
	if v.To != 0 {
		x.Until, x.KeptUntil, x.KeptLast = new(v.To.Std().UTC()), new(v.KeptUntil.Std().UTC()), v.KeptLast
	}
	return x
}

// alignedRows of a table are in memory at a time, and have the same column widths.
const alignedRows = 10_000

// printVersions prints any number of versions in bounded memory, with who as the table of their actors.
func printVersions(o *cli.Options, items iter.Seq[versionItem], who bool) error {
	if o.JSON() {
		return cli.PrintJSONList(items)
	}
	header, cells := "STATE\tSIZE\tSINCE\tUNTIL\tKEPT UNTIL\tPATH", versionItem.cells
	if who {
		header, cells = "STATE\tWHEN\tKEY\tHOST\tUSER\tPROGRAM\tJOB\tPATH", versionItem.actorCells
	}
	w, rows, lacksActor := cli.NewTable(cli.Stdout, header), 0, false
	for i := range items {
		p := cli.Printed(i.Path)
		if i.Kind == eggs.KindDirectory.String() {
			p += "/"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\n", i.State, cells(i), p)
		lacksActor = lacksActor || i.Actor == nil
		rows++
		if rows%alignedRows == 0 {
			_ = w.Flush() // stdout remembers an error
		}
	}
	if rows == 0 {
		o.Say("nothing was deleted or replaced directly there, or nothing of it is kept")
		return nil
	}
	err := w.Flush()
	if who && lacksActor {
		o.Say("some actors are not recorded, or not visible to this key: see 'eggs snapshots --help'")
	}
	return err
}

// cells returns the columns SIZE, SINCE, UNTIL and KEPT UNTIL.
func (i versionItem) cells() string {
	size, kept := humanize.IBytes(uint64(i.Size)), "-"
	if i.Kind == eggs.KindDirectory.String() {
		size = "-"
	}
	if i.KeptUntil != nil && i.State != "erased" {
		kept = i.KeptUntil.Format(time.RFC3339)
	}
	if i.KeptLast {
		kept += " or a newer one"
	}
	if i.LegalHold {
		kept += " (legal hold)"
	} else if i.LockedUntil != nil {
		kept += " (locked until " + i.LockedUntil.Format(time.RFC3339) + ")"
	}
	return fmt.Sprintf("%s\t%s\t%s\t%s", size, cli.FormatChangeTime(&i.Since), cli.FormatChangeTime(i.Until), kept)
}
