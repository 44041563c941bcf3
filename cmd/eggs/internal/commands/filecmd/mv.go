package filecmd

import (
	"context"
	"errors"
	"path"

	"github.com/spf13/cobra"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/eggs"
)

func mvCommand(o *cli.Options) *cobra.Command {
	var noReplace bool
	cmd := &cobra.Command{
		Use: "mv FROM TO", Short: "rename a file, symlink or directory", Args: cli.Args(cobra.ExactArgs(2)),
		Long: `mv renames FROM to TO, or moves it into TO if that is a directory.
A file that is replaced becomes an old version. The rename is atomic: the name
always exists, and a reader sees either the old content or the new.
A directory moves in one step, regardless of its size.
If FROM and TO are hard links to one file, FROM is removed.
FROM must not end in "." or "..", and may have a final slash only if it is a directory.
Nothing moves between volumes: use 'eggs cp' and 'eggs rm'.
If a directory inherits weaker policies at TO, such as a shorter retention, that is
reported on standard error, and needs a confirmation on a terminal.

` + cli.ExitCodes,
		PreRunE: func(_ *cobra.Command, a []string) error { return fspath.CheckNoDots(a[0]) },
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			losses, err := moveLosses(ctx, c, a[0], a[1])
			if err != nil && !cli.PathKinds[eggs.KindOf(err)] { // move explains a bad path
				return err
			}
			return o.Unprotect(ctx, losses, func() error {
				return move(eggsfs.New(c).WithContext(ctx), a[0], a[1], noReplace)
			})
		}),
	}
	cmd.Flags().BoolVarP(&noReplace, "no-replace", "n", false, "fail if TO exists")
	return o.WithYesFlag(cmd)
}

// moveLosses describes the protection that a directory loses under its new parent. The old versions of a file stay
// where they are.
func moveLosses(ctx context.Context, c *client.Client, from, to string) ([]string, error) {
	from, dir, err := cli.WalkTo(ctx, c, from)
	if err != nil || !dir.ID.IsDir() || dir.IsVolume() || dir.ID == c.Root() {
		return nil, err
	}
	fsys := eggsfs.New(c).WithContext(ctx)
	name, err := fspath.Destination(fsys, to, path.Base(from))
	if err != nil {
		return nil, err
	}
	parent, err := fspath.Attr(fsys, path.Dir("/"+name))
	if err != nil || parent.Volume != dir.Volume {
		return nil, err
	}
	was, err := c.Policies(ctx, dir.ID)
	if err != nil {
		return nil, err
	}
	inherited, err := c.Policies(ctx, parent.ID)
	if err != nil {
		return nil, err
	}
	oldBudgets, err := inspect.BudgetsOf(ctx, c, from, dir.ID)
	if err != nil {
		return nil, err
	}
	newBudgets, err := inspect.BudgetsOf(ctx, c, path.Dir("/"+name), parent.ID)
	if err != nil {
		return nil, err
	}
	losses := inspect.BudgetLosses(from, inspect.SmallestBudget(oldBudgets), inspect.SmallestBudget(newBudgets),
		dir.Retained)
	return append(inspect.PolicyLosses(from, was, dir.Policies.Over(inherited)), losses...), nil
}

func move(fsys *eggsfs.FS, from, to string, noReplace bool) error {
	old, err := fspath.SourceName(fsys, from)
	if err != nil {
		return err
	}
	name, err := fspath.Destination(fsys, to, path.Base(old))
	if err != nil {
		return err
	}
	rename := fsys.Rename
	if noReplace {
		rename = fsys.RenameExclusive
	}
	err = rename(old, name)
	var e *eggs.Error
	switch {
	case errors.As(err, &e) && e.Kind == eggs.Loop && e.Err == nil: // with a cause it is a loop of symlinks
		return cli.WithAdvice(cli.ErrorAt(from, err), "a directory can't go into itself")
	case errors.Is(err, eggs.NotExist):
		return cli.ErrorAt(from, err)
	}
	return cli.ErrorAt(to, err)
}
