package snapshotcmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/treesync"
)

// temporaryExpiry ends the temporary snapshot of a diff that is killed. It also limits how long that diff can take.
const temporaryExpiry = time.Hour

var changeKinds = []treesync.Kind{
	treesync.Added, treesync.Modified, treesync.Attributes, treesync.Renamed, treesync.Removed,
}

// diffFlags select and format the output of `eggs snapshot diff`.
type diffFlags struct {
	null, dirs bool
	only       []string
}

func snapshotDiffCommand(o *cli.Options) *cobra.Command {
	var flags diffFlags
	cmd := &cobra.Command{
		Use: "diff DIR OLD [NEW]", Short: "list what has changed since a snapshot",
		Args: cli.Args(cobra.RangeArgs(2, 3)),
		Long: `diff compares DIR in the snapshots OLD and NEW, which may be those of a directory above it.
Without NEW it compares with the present, by a temporary snapshot that expires in an hour.
Paths are relative to DIR, and sorted.

  added       only NEW has the path
  modified    it leads to another file or a new version, even one with the same content
  attributes  mode, owner, ACL or extended attributes differ, or a file's mtime or link count
  renamed     the file or directory had another path, and may replace one
  removed     only OLD has the path

The text shows a rename once. JSON and --null have every path: the old one as removed, and all
below a renamed directory. --null leaves out directories, unless --dirs is given. Differences
do not affect the exit code.

` + cli.ExitCodes,
		Example: `  eggs snapshot diff /data before-run7

  # update a copy of mon to tue; hard links become separate files
  eggs snapshot diff -0 --dirs --only removed /data mon tue | (cd /copy && xargs -0 rm -rf --)
  eggs snapshot diff -0 --dirs --only added,modified,attributes,renamed /data mon tue |
    rsync -aAXI --from0 --files-from=- /mnt/data/.snapshot/tue/ /copy/`,
		PreRunE: func(_ *cobra.Command, a []string) error {
			return cmp.Or(flags.check(o), checkSnapshotNames(a[1:]...))
		},
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			changes, err := diffSnapshots(ctx, c, a[0], a[1:])
			if err != nil {
				return err
			}
			defer changes.Close()
			return flags.print(o, changes)
		}),
	}
	cmd.Flags().BoolVarP(&flags.null, "null", "0", false, "print only the paths, each followed by a NUL byte")
	cmd.Flags().BoolVar(&flags.dirs, "dirs", false, "with --null, also print directories")
	cmd.Flags().StringSliceVar(&flags.only, "only", nil, "print only these `KINDS`, such as added,modified,renamed")
	return cmd
}

func (f *diffFlags) check(o *cli.Options) error {
	for _, name := range f.only {
		if !slices.ContainsFunc(changeKinds, func(k treesync.Kind) bool { return k.String() == name }) {
			return cli.Usage(fmt.Errorf("--only %s: the kinds are %s", cli.Quoted(name),
				strings.Trim(fmt.Sprint(changeKinds), "[]")))
		}
	}
	switch {
	case f.null && o.JSON():
		return cli.Usage(errors.New("--null cannot be combined with JSON output"))
	case f.dirs && !f.null:
		return cli.Usage(errors.New("--dirs needs --null"))
	}
	return nil
}

func (f *diffFlags) selects(k treesync.Kind) bool {
	return len(f.only) == 0 || slices.Contains(f.only, k.String())
}

// treeIn returns what a snapshot has at a path of FindSnapshot. It is the zero Tree if there is nothing.
func treeIn(ctx context.Context, c *client.Client, s client.NamedSnapshot, below string) (treesync.Tree, error) {
	view := c.InSnapshot(s)
	a, err := view.Walk(ctx, below)
	if errors.Is(err, eggs.NotExist) || errors.Is(err, eggs.NotDir) {
		return treesync.Tree{}, nil
	}
	return treesync.Tree{View: view, Root: a.ID}, err
}

// diffSnapshots compares a path in two snapshots, or in one and the present.
func diffSnapshots(ctx context.Context, c *client.Client, p string, names []string) (*treesync.Changes, error) {
	var trees [2]treesync.Tree
	for i, name := range names {
		s, below, err := findSnapshot(ctx, c, p, name)
		if err != nil {
			return nil, err
		}
		if trees[i], err = treeIn(ctx, c, s, below); err != nil {
			return nil, cli.ErrorAt(p, err)
		}
		if len(names) == 1 {
			var remove func()
			if trees[1], remove, err = presentTree(ctx, c, s, below); err != nil {
				return nil, cli.SnapshotError(p, "cannot create a temporary snapshot of the present", err)
			}
			defer remove()
		}
	}
	if trees[0].Root == 0 && trees[1].Root == 0 {
		return nil, cli.ErrorAt(p, eggs.NotExist)
	}
	if !trees[0].Root.IsDir() && !trees[1].Root.IsDir() {
		return nil, cli.ErrorAt(p, eggs.NotDir)
	}
	changes, err := treesync.Diff(ctx, trees[0], trees[1], treesync.DiffOptions{})
	return changes, comparisonError(ctx, p, err)
}

// comparisonError words the failure of a walk through snapshots.
func comparisonError(ctx context.Context, p string, err error) error {
	switch {
	case err != nil && ctx.Err() != nil:
		return cli.Plain("interrupted", ctx.Err())
	case eggs.KindOf(err) == eggs.Stale:
		return cli.Plain(cli.Quoted(p)+": "+cli.CauseText(err, eggs.Stale), err)
	case cli.PathOf(err) != "":
		return err
	}
	return cli.ErrorAt(p, err)
}

// presentTree returns what is now at a path of a snapshot. That is in a temporary snapshot, which remove removes.
func presentTree(ctx context.Context, c *client.Client, s client.NamedSnapshot, below string) (
	t treesync.Tree, remove func(), err error,
) {
	remove = func() {}
	at, err := locate(ctx, c, s, below)
	if err != nil || at.present == nil {
		return t, remove, err
	}
	// An interrupt must not leave a snapshot that is created afterwards.
	ctx = context.WithoutCancel(ctx)
	name := "diff-" + strings.ToLower(rand.Text()[:12])
	temporary, err := c.MakeSnapshot(ctx, at.nearestDir(), name, client.SnapshotOptions{ExpireAfter: temporaryExpiry})
	if err != nil {
		return t, remove, err
	}
	remove = func() {
		if err := c.RemoveSnapshot(ctx, temporary); err != nil && !errors.Is(err, eggs.NotExist) {
			fmt.Fprintf(display.Stderr, "eggs: the snapshot %s stays until it expires: %s\n", name,
				cli.UserMessage(err))
		}
	}
	if t, err = at.treeIn(ctx, c, temporary); err != nil {
		remove()
	}
	return t, remove, err
}

// changeRow is a change in JSON.
type changeRow struct {
	Change string `json:"change"`
	cli.PathField
	Kind    string         `json:"kind"`
	Size    int64          `json:"size"`
	From    *cli.PathField `json:"from,omitempty"`    // of a renamed path
	To      *cli.PathField `json:"to,omitempty"`      // of a removed path whose file was renamed
	Implied bool           `json:"implied,omitempty"` // by the rename of its directory
}

func changeRowOf(c *treesync.Change) changeRow {
	node := cmp.Or(c.New, c.Old)
	row := changeRow{
		Change: c.Kind.String(), PathField: cli.FieldOf(cmp.Or(c.Path, ".")), Kind: node.ID.Kind().String(),
		Size: node.Size, Implied: c.Implied,
	}
	if c.OldPath != "" {
		row.From = new(cli.FieldOf(c.OldPath))
	}
	if c.NewPath != "" {
		row.To = new(cli.FieldOf(c.NewPath))
	}
	return row
}

func (f *diffFlags) print(o *cli.Options, changes *treesync.Changes) error {
	selected := func(yield func(treesync.Change, error) bool) {
		for c, err := range changes.All() {
			if (err != nil || f.selects(c.Kind)) && !yield(c, err) {
				return
			}
		}
	}
	switch {
	case o.JSON():
		return printJSONArray(selected, changeRowOf)
	case f.null:
		last := ""
		return printEach(cli.Stdout.Exact(), selected, func(out io.Writer, c *treesync.Change) {
			if p := cmp.Or(c.Path, "."); p != last && (f.dirs || !c.IsDir()) { // a change of type has its path twice
				fmt.Fprint(out, p, "\x00")
				last = p
			}
		})
	}
	return printEach(cli.Stdout, selected, func(out io.Writer, c *treesync.Change) {
		switch {
		case c.Implied, c.NewPath != "" && f.selects(treesync.Renamed):
		case c.Kind == treesync.Renamed:
			fmt.Fprintf(out, "%-10s  %s -> %s\n", c.Kind, cli.PathLabel(c.OldPath, c.IsDir()),
				cli.PathLabel(c.Path, c.IsDir()))
		default:
			fmt.Fprintf(out, "%-10s  %s\n", c.Kind, cli.PathLabel(c.Path, c.IsDir()))
		}
	})
}

// printBuffer is how many bytes printEach collects for one write.
const printBuffer = 64 << 10

// printEach prints a sequence that may not fit in memory.
func printEach[T any](to io.Writer, items iter.Seq2[T, error], print func(io.Writer, *T)) error {
	var buffer strings.Builder // whole items, so that no character is split before it is escaped
	flush := func() error {
		defer buffer.Reset()
		_, err := io.WriteString(to, buffer.String())
		return err
	}
	for item, err := range items {
		if err == nil && buffer.Len() >= printBuffer {
			err = flush()
		}
		if err != nil {
			return err
		}
		print(&buffer, &item)
	}
	return flush()
}

// printJSONArray is printEach for JSON, with one item on each line. After an error the array is not closed.
func printJSONArray[T, R any](items iter.Seq2[T, error], rowOf func(*T) R) error {
	to, separator := display.NewJSONWriter(cli.Stdout), "\n  "
	fmt.Fprint(to, "[")
	err := printEach(to, items, func(out io.Writer, item *T) {
		text, _ := json.Marshal(rowOf(item)) // rows consist of strings and numbers
		fmt.Fprintf(out, "%s%s", separator, text)
		separator = ",\n  "
	})
	if err == nil {
		_, err = fmt.Fprint(to, "\n]\n")
	}
	return err
}
