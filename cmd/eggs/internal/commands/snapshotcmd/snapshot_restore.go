package snapshotcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/spill"
)

const beforeRestoreExpiry = 7 * 24 * time.Hour

func snapshotRestoreCommand(o *cli.Options) *cobra.Command {
	var to string
	var dryRun bool
	cmd := &cobra.Command{
		Use: "restore PATH NAME", Short: "restore a tree or a file from a snapshot", Args: cli.Args(cobra.ExactArgs(2)),
		Long: `restore makes PATH what it was in the snapshot NAME, and removes what was added since. PATH is
a directory or a file in the snapshot, and need not exist any more. If it exists, restore first
creates the snapshot before-restore-TIME, which expires in a week: restore that to undo it.

With --to it changes nothing at PATH. DIR becomes a copy of a directory, and may hold only what
an earlier run has put there. A file is copied into DIR.

Restored files share the blocks of the snapshot's, so they need no free space and keep their
redundancy. They keep owners, modes, ACLs, extended attributes, times, holes and the hard links
among them. A file that is also linked outside PATH is never changed: its name gets a new file.
If a file of the snapshot cannot be read, that is an error, and the present one stays. Object
locks are not copied. Entries named .eggss3* are left alone, and so are volumes that were
created or removed since.

restore names each policy that has changed since the snapshot, and resets those at and below
PATH. It keeps a longer retention, a higher parity, quotas and the tag versions. Directories
that were removed or replaced also get their quotas.

restore is not atomic: stop the programs that write to PATH first. If the result would exceed a
quota, it restores nothing. Other errors are reported, and it continues. Running it again writes
only what still differs.

` + cli.ExitCodes,
		Example: `  eggs snapshot restore --dry-run /data/sub before-run7
  eggs snapshot restore --to /scratch/run7 /data before-run7`,
		PreRunE: func(_ *cobra.Command, a []string) error { return checkSnapshotNames(a[1]) },
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			r := &snapshotRestore{o: o, c: c, dryRun: dryRun, to: treesync.Destination{Client: c}}
			return r.run(ctx, a[0], a[1], to)
		}),
	}
	cmd.Flags().Var((*cli.TargetFlag)(&to), "to", "restore into `DIR` instead of in place")
	cli.AddDryRunFlag(cmd.Flags(), &dryRun, "list what would be done, and change nothing")
	cmd.Flags().BoolP("yes", "y", false, "accepted for scripts; restore never asks, since it can be undone")
	return cmd
}

// snapshotRestore is one run of `eggs snapshot restore`.
type snapshotRestore struct {
	o               *cli.Options
	c               *client.Client
	dryRun, inPlace bool

	source, present treesync.Tree
	to              treesync.Destination
	path            string                // of to
	before          *client.NamedSnapshot // nil unless it was created
	result          restoreResult
}

// restoreResult is the output of `eggs snapshot restore` in JSON. It counts files and directories.
type restoreResult struct {
	Created  int64  `json:"created"`
	Replaced int64  `json:"replaced"`
	Updated  int64  `json:"updated"`
	Removed  int64  `json:"removed"`
	Failed   int64  `json:"failed"`
	Before   string `json:"before,omitempty"` // the snapshot of what was there

	Policies []policyRow `json:"policies,omitempty"`
}

func (r *snapshotRestore) run(ctx context.Context, p, name, to string) error {
	s, below, err := findSnapshot(ctx, r.c, p, name)
	if err != nil {
		return err
	}
	switch r.source, err = treeIn(ctx, r.c, s, below); {
	case err != nil:
		return cli.ErrorAt(p, err)
	case r.source.Root == 0:
		return cli.WithAdvice(cli.ErrorAt(p, eggs.NotExist), "it is not in the snapshot "+name)
	case to != "":
		err = r.prepareCopy(ctx, to, path.Base(below))
	default:
		err = r.prepareInPlace(ctx, p, s, below)
	}
	if err != nil {
		return err
	}
	changes, err := treesync.DiffForRestore(ctx, r.c, r.present, r.source)
	if err != nil {
		return comparisonError(ctx, p, err)
	}
	defer changes.Close()
	if !r.inPlace && r.present.Root != 0 {
		if err := r.checkOnlyAdds(ctx, changes); err != nil {
			return err
		}
	}
	if r.dryRun {
		return r.list(ctx, changes)
	}
	if err = r.write(ctx, changes); r.inPlace && err == nil {
		err = r.reportSuspended(ctx)
	}
	return r.finish(ctx, name, err)
}

// reportSuspended names the schedules of removed directories in the restored tree. The directories that a restore
// creates are new ones.
func (r *snapshotRestore) reportSuspended(ctx context.Context) error {
	schedules, err := r.c.SnapshotSchedules(ctx)
	if err != nil {
		return err
	}
	for _, s := range schedules {
		if !s.Suspended {
			continue
		}
		roots, err := r.c.SnapshotRoots(ctx, s.Root)
		if err != nil {
			return err
		}
		if root := roots[s.Root]; cli.IsAtOrBelow(root.Path, r.path) && root.Path != root.IDPath() {
			r.o.Say("the schedule of the removed directory %s is suspended: set one on the restored directory, and "+
				"run 'eggs snapshot schedule %s none'", cli.Quoted(root.Path), root.IDPath())
		}
	}
	return nil
}

func (r *snapshotRestore) prepareInPlace(ctx context.Context, p string, s client.NamedSnapshot, below string) error {
	if !r.dryRun {
		if err := undeleteRoot(ctx, r.c, s); err != nil {
			return cli.ErrorAt(p, err)
		}
	}
	at, err := locate(ctx, r.c, s, below)
	if err != nil {
		return cli.ErrorAt(p, err)
	}
	if fileattr.BelongsToGateway(at.path) {
		return cli.WithAdvice(cli.ErrorAt(p, eggs.Invalid), "it belongs to the S3 gateway: give --to DIR")
	}
	if err := at.checkParents(p); err != nil {
		return err
	}
	if err := r.noteInheritedPolicies(ctx, &at); err != nil {
		return err
	}
	r.inPlace, r.path, r.to.Name = true, at.path, at.name
	if r.dryRun {
		if len(at.missing) == 0 {
			r.to.Dir = at.dir
		}
		if at.present != nil {
			r.present = treesync.Tree{View: r.c, Root: at.present.ID}
		}
		return nil
	}
	if at.present != nil { // otherwise there is nothing to save, and its parent may be huge
		if err := r.snapshotBefore(ctx, &at); err != nil {
			const what = "nothing is restored, since no snapshot of the present can be created"
			return cli.SnapshotError(at.nearestDirPath(), what, err)
		}
		if r.present, err = at.treeIn(ctx, r.c, *r.before); err != nil {
			return cli.ErrorAt(p, err)
		}
	}
	r.to.Dir, err = at.createParents(ctx, r.c, r.source.View, r.notePolicy)
	return err
}

// snapshotBefore saves what a restore in place may overwrite.
func (r *snapshotRestore) snapshotBefore(ctx context.Context, at *livePlace) error {
	base := "before-restore-" + time.Now().UTC().Format("20060102-150405")
	for name, n := base, 2; ; name, n = fmt.Sprint(base, "-", n), n+1 {
		s, err := r.c.MakeSnapshot(ctx, at.nearestDir(), name, client.SnapshotOptions{ExpireAfter: beforeRestoreExpiry})
		if err == nil {
			r.before, r.result.Before = &s, name
			r.o.Say("snapshot %s keeps the present state of %s for a week", name, cli.Quoted(at.nearestDirPath()))
		}
		if !errors.Is(err, eggs.Exist) {
			return err
		}
	}
}

// prepareCopy resolves --to. name is that of the source.
func (r *snapshotRestore) prepareCopy(ctx context.Context, to, name string) error {
	dir, err := cli.ExistingDir(ctx, r.c, to)
	r.path, r.to.Dir = to, dir
	switch isDir := r.source.Root.IsDir(); {
	case isDir && errors.Is(err, eggs.NotExist):
		r.to.Dir, r.to.Name, err = cli.NewEntryAt(ctx, r.c, to)
	case err != nil:
	case isDir:
		r.present = treesync.Tree{View: r.c, Root: dir}
	default:
		r.path, r.to.Name = path.Join(to, name), name
		e, err := r.c.Lookup(ctx, dir, name)
		if err == nil {
			r.present = treesync.Tree{View: r.c, Root: e.Attr.ID}
		} else if !errors.Is(err, eggs.NotExist) {
			return cli.ErrorAt(r.path, err)
		}
	}
	return err
}

func (r *snapshotRestore) applyOptions(dryRun bool) treesync.ApplyOptions {
	return treesync.ApplyOptions{
		Source: r.c, Content: treesync.SharedSpans{Client: r.c}, DryRun: dryRun, FlattenVolumes: !r.inPlace,
	}
}

// checkOnlyAdds refuses a copy that would change or remove a file, since no snapshot saves that.
func (r *snapshotRestore) checkOnlyAdds(ctx context.Context, changes *treesync.Changes) error {
	work, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	o := r.applyOptions(true)
	o.AcceptLost = true // the run itself reports these files
	o.Failed = func(p string, err error) error { return cli.ErrorAt(path.Join(r.path, p), err) }
	o.Done = func(a treesync.Action) {
		if a.Op == treesync.Replace || a.Op == treesync.Remove || a.Op == treesync.Update && !a.IsDir {
			stop(cli.WithAdvice(cli.ErrorAt(path.Join(r.path, a.Path), eggs.Exist),
				"--to changes and removes no file: choose a new or empty directory"))
		}
	}
	return comparisonError(ctx, r.path, treesync.Apply(work, changes, r.to, o))
}

// apply runs Apply, and prints its failures as they occur, to out if that is not nil.
func (r *snapshotRestore) apply(ctx context.Context, changes *treesync.Changes, o treesync.ApplyOptions, out io.Writer,
) error {
	work, failed := cli.FailuresIn(ctx)
	failed.Out = out
	done := o.Done
	o.Done = func(a treesync.Action) {
		failed.Add(work, nil)
		done(a)
	}
	o.PolicyDiffers = func(d treesync.PolicyDifference) {
		d.Path = path.Join(r.path, d.Path)
		r.notePolicy(d)
	}
	o.Failed = func(p string, err error) error {
		r.result.Failed++
		if err = cli.ErrorAt(path.Join(r.path, p), err); eggs.KindOf(err) == eggs.NoSpace {
			return cli.Partly(err) // unlike a quota, removals would free nothing
		}
		failed.Add(work, err)
		return nil
	}
	if err := treesync.Apply(work, changes, r.to, o); err != nil && work.Err() == nil {
		failed.Stop(nil)
		if _, worded := err.(cli.PartlyError); worded {
			return err
		}
		return comparisonError(ctx, r.path, err)
	}
	return failed.End(work, 1, nil)
}

// write restores, and shows the progress.
func (r *snapshotRestore) write(ctx context.Context, changes *treesync.Changes) error {
	shown := cli.NewTally(r.o)
	defer shown.Stop()
	var out io.Writer
	if shown.Bars != nil {
		out = shown.Bars
	} else {
		defer cli.LogProgress(ctx, r.o, shown.Text)()
	}
	counts := map[treesync.Op]*int64{
		treesync.Keep: new(int64), treesync.Create: &r.result.Created, treesync.Replace: &r.result.Replaced,
		treesync.Update: &r.result.Updated, treesync.Remove: &r.result.Removed,
	}
	o := r.applyOptions(false)
	o.Planned = func(files, bytes int64) {
		shown.Want(files, bytes)
		shown.Counted()
	}
	o.Done = func(a treesync.Action) {
		switch *counts[a.Op]++; {
		case a.IsDir || a.Op == treesync.Remove:
		case a.Op == treesync.Keep || a.Op == treesync.Update:
			shown.Skip(a.Size)
		default:
			shown.Add(1, a.Size)
		}
	}
	return r.apply(ctx, changes, o, out)
}

// finish prints the result of write.
func (r *snapshotRestore) finish(ctx context.Context, name string, err error) error {
	n := &r.result
	changed := n.Created+n.Replaced+n.Updated+n.Removed > 0
	wasRefused := eggs.KindOf(err) == eggs.Quota && !changed && n.Failed == 0
	switch {
	case wasRefused && r.before != nil && r.c.RemoveSnapshot(ctx, *r.before) == nil:
		r.o.Say("%s is unchanged, so %s is removed again", cli.Quoted(r.path), n.Before)
		n.Before = ""
	case err != nil || changed:
		r.o.Say("%s: %d created, %d replaced, %d updated, %d removed, %d failed", cli.Quoted(r.path),
			n.Created, n.Replaced, n.Updated, n.Removed, n.Failed)
	case r.before != nil && r.c.RemoveSnapshot(ctx, *r.before) == nil: // otherwise it expires
		r.o.Say("%s is as in %s already, so %s is removed again", cli.Quoted(r.path), name, n.Before)
		n.Before = ""
	default:
		r.o.Say("%s is as in %s already", cli.Quoted(r.path), name)
	}
	// After a failure, that snapshot may have the only readable version of a file.
	if err == nil && r.before != nil && n.Replaced+n.Removed > 0 {
		r.o.Say("to free the replaced files early, remove the snapshot %s and run 'eggs gc --now %s'", n.Before,
			display.ShellWord(r.path))
	}
	if ctx.Err() != nil {
		r.o.Say("the same command again restores what is missing")
	}
	if r.o.JSON() {
		if err := cli.PrintJSON(n); err != nil {
			return err
		}
	}
	return err
}

// actionRow is a line of `eggs snapshot restore --dry-run` in JSON.
type actionRow struct {
	Action string `json:"action"`
	cli.PathField
	Directory bool `json:"directory,omitempty"`
}

// list prints the actions of a dry run in the order of their paths.
func (r *snapshotRestore) list(ctx context.Context, changes *treesync.Changes) error {
	temp := spill.New(ctx, spill.Config{})
	actions := temp.Strings() // path, 0, operation, and a slash for a directory
	defer actions.Close()
	o := r.applyOptions(true)
	o.Done = func(a treesync.Action) {
		if record := a.Path + "\x00" + a.Op.String(); a.IsDir {
			actions.Add(record + "/")
		} else if a.Op != treesync.Keep {
			actions.Add(record)
		}
	}
	failure := r.apply(ctx, changes, o, nil)
	if failure != nil && r.result.Failed == 0 {
		return failure
	}
	rows := func(yield func(actionRow, error) bool) {
		for record := range actions.Sorted() {
			p, op, _ := strings.Cut(record, "\x00")
			op, isDir := strings.CutSuffix(op, "/")
			if !yield(actionRow{op, cli.FieldOf(path.Join(r.path, p)), isDir}, nil) {
				return
			}
		}
		if err := temp.Err(); err != nil {
			yield(actionRow{}, err)
		}
	}
	if r.o.JSON() {
		return cmp.Or(printJSONArray(rows, func(row *actionRow) *actionRow { return row }), failure)
	}
	return cmp.Or(printEach(cli.Stdout, rows, func(out io.Writer, row *actionRow) {
		fmt.Fprintf(out, "%-7s  %s\n", row.Action, cli.PathLabel(row.Path, row.Directory))
	}), failure)
}
