// Package snapshotcmd is the command "eggs snapshot", which makes, schedules, compares and restores named snapshots.
package snapshotcmd

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/eggs"
	"eggsfs/internal/display"
)

// snapshotDirHelp describes how the directory of an existing snapshot is named.
const snapshotDirHelp = `A snapshot follows its directory when that is moved. A removed directory is named by its last
path. If several have had that path, write /@ID instead, as 'eggs snapshot list' shows.`

func Command(o *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use: "snapshot", Short: "create and manage named snapshots", Args: cli.Args(cobra.NoArgs),
		Long: `A named snapshot retains a directory tree as it was at one instant, with all attributes,
whatever policies and clients do later. It copies nothing. Read it with --at NAME, as in
'eggs ls --at NAME DIR', or on a mount in DIR/.snapshot/NAME.

'eggs snapshots' is another command: it lists the old versions that policies retain.

` + snapshotDirHelp + "\n\n" + cli.ExitCodes,
	}
	cmd.AddCommand(
		o.WithYesFlag(snapshotMakeCommand(o)),
		snapshotListCommand(o),
		o.WithYesFlag(snapshotRemoveCommand(o)),
		o.WithYesFlag(snapshotHoldCommand(o)),
		snapshotDiffCommand(o),
		snapshotRestoreCommand(o),
		o.WithYesFlag(snapshotScheduleCommand(o)),
	)
	return cmd
}

// checkSnapshotNames refuses a bad name as a mistake on the command line.
func checkSnapshotNames(names ...string) error {
	for _, name := range names {
		if err := eggs.CheckSnapshotName(name); err != nil {
			return cli.Usage(display.RootCause(err))
		}
	}
	return nil
}

// findSnapshot is client.FindSnapshot for a path and a name of the command line.
func findSnapshot(ctx context.Context, c *client.Client, p, name string) (
	s client.NamedSnapshot, below string, err error,
) {
	clean, err := fspath.Clean(p)
	if err == nil {
		err = checkSnapshotNames(name)
	}
	if err == nil {
		s, below, err = c.FindSnapshot(ctx, clean, name)
	}
	return s, below, cli.SnapshotError(p, "", err)
}

// snapshotOfDir is findSnapshot for a snapshot of the directory itself.
func snapshotOfDir(ctx context.Context, c *client.Client, p, name string) (client.NamedSnapshot, error) {
	s, below, err := findSnapshot(ctx, c, p, name)
	if err != nil || below == "/" {
		return s, err
	}
	roots, err := c.SnapshotRoots(ctx, s.Root)
	if err == nil {
		err = cli.Plain(fmt.Sprintf("%s: the snapshot %s belongs to %s, not to this directory",
			cli.Quoted(p), name, cli.Quoted(roots[s.Root].Path)), eggs.NotExist)
	}
	return client.NamedSnapshot{}, err
}

func snapshotMakeCommand(o *cli.Options) *cobra.Command {
	var expire cli.ExpiryFlag
	cmd := &cobra.Command{
		Use: "make DIR NAME", Short: "create a snapshot of a directory tree", Args: cli.Args(cobra.ExactArgs(2)),
		Long: `make creates a snapshot of DIR and everything below it. It has every file that was closed before,
and is crash-consistent across directories. Writers pause for a moment.

NAME begins with a letter, and has up to 128 letters, digits, '.', '_' and '-'. Names such as
daily-20261229-0000 are reserved for schedules. A client key can have 64 snapshots, and can
remove only its own. On a terminal, an expiry of less than an hour needs a confirmation.

` + cli.ExitCodes,
		Example: "  eggs snapshot make --expire 7d /data before-run7",
		PreRunE: func(_ *cobra.Command, a []string) error { return checkSnapshotNames(a[1]) },
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			dir, err := cli.ExistingDir(ctx, c, a[0])
			if err != nil {
				return err
			}
			life := time.Duration(expire)
			if err := o.ConfirmLosses(ctx, inspect.ExpiryLosses(a[0], a[1], life)...); err != nil {
				return err
			}
			s, err := c.MakeSnapshot(ctx, dir, a[1], client.SnapshotOptions{ExpireAfter: life})
			if err != nil {
				return cli.SnapshotError(a[0], a[1], err)
			}
			if s.MidRound {
				o.Warn("%s: a mirror's replica below it has only a part of a round in this snapshot. A snapshot of "+
					"the replica itself shows a finished round", cli.Quoted(a[0]))
			}
			if o.JSON() {
				return cli.PrintJSON(snapshotRowOf(s, client.SnapshotRoot{ID: dir, Path: a[0]}))
			}
			o.Say("snapshot %s of %s is created", s.Name, cli.Quoted(a[0]))
			if s.Expires != 0 {
				o.Say("it expires in %s, at %s", cli.DurationInWords(life),
					cli.FormatSeconds(cli.TimeUnlessZero(s.Expires)))
			}
			return nil
		}),
	}
	cmd.Flags().Var(&expire, "expire", "remove the snapshot after this time, such as 12h, 7d, 6mo or 1y")
	return cmd
}

func snapshotRemoveCommand(o *cli.Options) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use: "remove DIR NAME…", Short: "remove snapshots", Args: cli.Args(cobra.MinimumNArgs(2)),
		Long: `remove removes snapshots of DIR itself, never those of a directory above it. This cannot be
undone. The nodes then free what only these snapshots have retained. On a terminal it asks first.

--dry-run shows how much space that is.
` + snapshotSizeHelp + "\n\n" + snapshotDirHelp + "\n\n" + cli.ExitCodes,
		Example: "  eggs snapshot remove /data before-run7",
		PreRunE: func(_ *cobra.Command, a []string) error { return checkSnapshotNames(a[1:]...) },
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			p, names := a[0], a[1:]
			if _, err := fspath.Clean(p); err != nil {
				return err
			}
			if dryRun {
				return printRemovalSize(ctx, o, c, p, names)
			}
			return removeSnapshots(ctx, o, c, p, names)
		}),
	}
	cli.AddDryRunFlag(cmd.Flags(), &dryRun, "show the space that would be freed, and remove nothing")
	return cmd
}

// removeSnapshots asks once for all snapshots, and continues after one that fails.
func removeSnapshots(ctx context.Context, o *cli.Options, c *client.Client, p string, names []string) error {
	var found []client.NamedSnapshot
	var losses []string
	var failed []error
	for _, name := range names {
		s, err := snapshotOfDir(ctx, c, p, name)
		if err != nil {
			failed = append(failed, err)
			continue
		}
		found = append(found, s)
		if !s.Held { // otherwise the removal is refused
			losses = append(losses, fmt.Sprintf("%s: what only the snapshot %s of %s retains can't be restored "+
				"after this", cli.Quoted(p), name, cli.FormatSeconds(cli.TimeUnlessZero(s.Time))))
		}
	}
	if err := o.ConfirmLosses(ctx, losses...); err != nil {
		return err
	}
	for _, s := range found {
		if err := c.RemoveSnapshot(ctx, s); err != nil {
			failed = append(failed, cli.SnapshotError(p, s.Name, err))
			continue
		}
		o.Say("snapshot %s of %s is removed", s.Name, cli.Quoted(p))
	}
	return cli.AllOf(len(names), failed)
}

func snapshotHoldCommand(o *cli.Options) *cobra.Command {
	var undo bool
	cmd := &cobra.Command{
		Use: "hold DIR NAME", Short: "protect a snapshot from removal and expiry", Args: cli.Args(cobra.ExactArgs(2)),
		Long: `hold protects a snapshot of DIR: it cannot be removed, does not expire, and its schedule does
not prune it. Only the cluster key can release a hold that was set with the cluster key.
A snapshot whose expiry has passed is removed as soon as its hold is released. On a terminal,
--undo asks first.

` + snapshotDirHelp + "\n\n" + cli.ExitCodes,
		Example: "  eggs snapshot hold /data daily-20261229-0000",
		PreRunE: func(_ *cobra.Command, a []string) error { return checkSnapshotNames(a[1]) },
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			s, err := snapshotOfDir(ctx, c, a[0], a[1])
			if err != nil {
				return err
			}
			state := "held"
			var losses []string
			if undo {
				state = "not held"
				losses = inspect.ReleaseLosses(a[0], s, time.Now())
			}
			hold := func() error { return cli.SnapshotError(a[0], a[1], c.HoldSnapshot(ctx, s, !undo)) }
			if err := o.Unprotect(ctx, losses, hold); err != nil {
				return err
			}
			o.Say("snapshot %s of %s is %s", s.Name, cli.Quoted(a[0]), state)
			return nil
		}),
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "release the hold")
	return cmd
}
