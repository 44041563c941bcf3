package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/settings/units"
)

// snapshotDirHelp describes how the directory of an existing snapshot is named.
const snapshotDirHelp = `A snapshot follows its directory when that is moved. A removed directory is named by its last
path. If several have had that path, write /@ID instead, as 'eggs snapshot list' shows.`

func snapshotCommand(o *options) *cobra.Command {
	cmd := &cobra.Command{
		Use: "snapshot", Short: "create and manage named snapshots", Args: args(cobra.NoArgs),
		Long: `A named snapshot retains a directory tree as it was at one instant, with all attributes,
whatever policies and clients do later. It copies nothing. Read it with --at NAME, as in
'eggs ls --at NAME DIR', or on a mount in DIR/.snapshot/NAME.

'eggs snapshots' is another command: it lists the old versions that policies retain.

` + snapshotDirHelp + "\n\n" + exitCodes,
	}
	cmd.AddCommand(
		o.withYesFlag(snapshotMakeCommand(o)),
		snapshotListCommand(o),
		o.withYesFlag(snapshotRemoveCommand(o)),
		o.withYesFlag(snapshotHoldCommand(o)),
		snapshotDiffCommand(o),
		snapshotRestoreCommand(o),
		o.withYesFlag(snapshotScheduleCommand(o)),
	)
	return cmd
}

// checkSnapshotNames refuses a bad name as a mistake on the command line.
func checkSnapshotNames(names ...string) error {
	for _, name := range names {
		if err := eggs.CheckSnapshotName(name); err != nil {
			return usageError{display.RootCause(err)}
		}
	}
	return nil
}

// snapshotError words an error about a snapshot or a schedule with the path of the command line, and without ids.
func snapshotError(p, name string, err error) error {
	kind := eggs.KindOf(err)
	if err == nil || isUsage(err) || !pathKinds[kind] && kind != eggs.TooLarge && kind != eggs.Version {
		return errorAt(p, err)
	}
	why := causeText(err, kind)
	if why == "" {
		return errorAt(p, err)
	}
	if name != "" {
		why = name + ": " + why
	}
	return plainError{quoted(p) + ": " + why, err}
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
	return s, below, snapshotError(p, "", err)
}

// snapshotOfDir is findSnapshot for a snapshot of the directory itself.
func snapshotOfDir(ctx context.Context, c *client.Client, p, name string) (client.NamedSnapshot, error) {
	s, below, err := findSnapshot(ctx, c, p, name)
	if err != nil || below == "/" {
		return s, err
	}
	roots, err := c.SnapshotRoots(ctx, s.Root)
	if err == nil {
		err = plainError{fmt.Sprintf("%s: the snapshot %s belongs to %s, not to this directory",
			quoted(p), name, quoted(roots[s.Root].Path)), eggs.NotExist}
	}
	return client.NamedSnapshot{}, err
}

// existingDir returns the directory that a path leads to now.
func existingDir(ctx context.Context, c *client.Client, p string) (eggs.InodeID, error) {
	a, err := fspath.Attr(eggsfs.New(c).WithContext(ctx), p)
	if err == nil && !a.ID.IsDir() {
		err = errorAt(p, eggs.NotDir)
	}
	return a.ID, err
}

// expiryFlag is the flag --expire.
type expiryFlag time.Duration

func (f *expiryFlag) Type() string { return "AGE" }

func (f *expiryFlag) String() string {
	if *f == 0 {
		return ""
	}
	return time.Duration(*f).String()
}

func (f *expiryFlag) Set(text string) error {
	d, err := units.ParseDuration(text)
	if err != nil {
		return err
	}
	if d == 0 {
		return errors.New("must be a positive duration, such as 12h or 7d")
	}
	*f = expiryFlag(d)
	return nil
}

func snapshotMakeCommand(o *options) *cobra.Command {
	var expire expiryFlag
	cmd := &cobra.Command{
		Use: "make DIR NAME", Short: "create a snapshot of a directory tree", Args: args(cobra.ExactArgs(2)),
		Long: `make creates a snapshot of DIR and everything below it. It has every file that was closed before,
and is crash-consistent across directories. Writers pause for a moment.

NAME begins with a letter, and has up to 128 letters, digits, '.', '_' and '-'. Names such as
daily-20261229-0000 are reserved for schedules. A client key can have 64 snapshots, and can
remove only its own. On a terminal, an expiry of less than an hour needs a confirmation.

` + exitCodes,
		Example: "  eggs snapshot make --expire 7d /data before-run7",
		PreRunE: func(_ *cobra.Command, a []string) error { return checkSnapshotNames(a[1]) },
		RunE: withClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			dir, err := existingDir(ctx, c, a[0])
			if err != nil {
				return err
			}
			life := time.Duration(expire)
			if err := o.confirmLosses(ctx, expiryLosses(a[0], a[1], life)...); err != nil {
				return err
			}
			s, err := c.MakeSnapshot(ctx, dir, a[1], client.SnapshotOptions{ExpireAfter: life})
			if err != nil {
				return snapshotError(a[0], a[1], err)
			}
			if s.MidRound {
				o.warn("%s: a mirror's replica below it has only a part of a round in this snapshot. A snapshot of "+
					"the replica itself shows a finished round", quoted(a[0]))
			}
			if o.json() {
				return printJSON(snapshotRowOf(s, client.SnapshotRoot{ID: dir, Path: a[0]}))
			}
			o.say("snapshot %s of %s is created", s.Name, quoted(a[0]))
			if s.Expires != 0 {
				o.say("it expires in %s, at %s", durationInWords(life), formatSeconds(timeUnlessZero(s.Expires)))
			}
			return nil
		}),
	}
	cmd.Flags().Var(&expire, "expire", "remove the snapshot after this time, such as 12h, 7d, 6mo or 1y")
	return cmd
}

func snapshotRemoveCommand(o *options) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use: "remove DIR NAME…", Short: "remove snapshots", Args: args(cobra.MinimumNArgs(2)),
		Long: `remove removes snapshots of DIR itself, never those of a directory above it. This cannot be
undone. The nodes then free what only these snapshots have retained. On a terminal it asks first.

--dry-run shows how much space that is.
` + snapshotSizeHelp + "\n\n" + snapshotDirHelp + "\n\n" + exitCodes,
		Example: "  eggs snapshot remove /data before-run7",
		PreRunE: func(_ *cobra.Command, a []string) error { return checkSnapshotNames(a[1:]...) },
		RunE: withClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			p, names := a[0], a[1:]
			if _, err := fspath.Clean(p); err != nil {
				return err
			}
			if dryRun {
				return o.printRemovalSize(ctx, c, p, names)
			}
			return o.removeSnapshots(ctx, c, p, names)
		}),
	}
	addDryRunFlag(cmd.Flags(), &dryRun, "show the space that would be freed, and remove nothing")
	return cmd
}

// removeSnapshots asks once for all snapshots, and continues after one that fails.
func (o *options) removeSnapshots(ctx context.Context, c *client.Client, p string, names []string) error {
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
				"after this", quoted(p), name, formatSeconds(timeUnlessZero(s.Time))))
		}
	}
	if err := o.confirmLosses(ctx, losses...); err != nil {
		return err
	}
	for _, s := range found {
		if err := c.RemoveSnapshot(ctx, s); err != nil {
			failed = append(failed, snapshotError(p, s.Name, err))
			continue
		}
		o.say("snapshot %s of %s is removed", s.Name, quoted(p))
	}
	return allOf(len(names), failed)
}

func snapshotHoldCommand(o *options) *cobra.Command {
	var undo bool
	cmd := &cobra.Command{
		Use: "hold DIR NAME", Short: "protect a snapshot from removal and expiry", Args: args(cobra.ExactArgs(2)),
		Long: `hold protects a snapshot of DIR: it cannot be removed, does not expire, and its schedule does
not prune it. Only the cluster key can release a hold that was set with the cluster key.
A snapshot whose expiry has passed is removed as soon as its hold is released. On a terminal,
--undo asks first.

` + snapshotDirHelp + "\n\n" + exitCodes,
		Example: "  eggs snapshot hold /data daily-20261229-0000",
		PreRunE: func(_ *cobra.Command, a []string) error { return checkSnapshotNames(a[1]) },
		RunE: withClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			s, err := snapshotOfDir(ctx, c, a[0], a[1])
			if err != nil {
				return err
			}
			state := "held"
			var losses []string
			if undo {
				state = "not held"
				losses = releaseLosses(a[0], s, time.Now())
			}
			hold := func() error { return snapshotError(a[0], a[1], c.HoldSnapshot(ctx, s, !undo)) }
			if err := o.unprotect(ctx, losses, hold); err != nil {
				return err
			}
			o.say("snapshot %s of %s is %s", s.Name, quoted(a[0]), state)
			return nil
		}),
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "release the hold")
	return cmd
}
