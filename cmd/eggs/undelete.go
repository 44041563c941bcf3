package main

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
	"eggsfs/internal/client/private"
	"eggsfs/internal/display"
	"eggsfs/internal/model/fileattr"
)

// undeleted is the outcome for one path in JSON.
type undeleted struct {
	pathField
	Kind       string `json:"kind"`
	Size       int64  `json:"size"`
	Unfinished bool   `json:"unfinished,omitempty"` // it was never published
	Error      string `json:"error,omitempty"`      // why it was not restored

	AsOf *time.Time `json:"as_of,omitempty"` // when it was published, if a newer version is lost
}

func undeleteCommand(o *options) *cobra.Command {
	var r client.Restore
	var at timeFlag
	cmd := &cobra.Command{
		Use: "undelete PATH…", Short: "restore deleted and replaced files and directories",
		Args: args(cobra.MinimumNArgs(1)),
		Long: `undelete restores the last deleted or replaced version of each PATH, along with any removed
parent directories; with -r also everything below it. It copies no data and needs no extra
space, because the content was retained. 'eggs snapshots' lists the available versions.

It does not overwrite an existing name: restore a replaced file with --as NAME, or with
--replace, which turns the newer file into an old version. A hard link, or an earlier version of
one, is restored as an independent file, and the other names stay as they are.

--at TIME restores the state at that time. Without it, -r restores everything that is
retained, including temporary files. To undo "rm -r", give a time just before it started.

The data of a killed program, or of a failed write or close, counts as an unfinished version.
To restore a different version, take its time from 'eggs snapshots'.
` + timeHelp + `
A version that the cluster knows to be lost is never restored: without --at, the newest intact
one is. --lost replaces each lost file at or below PATH by its newest intact version, as is
needed after the restore of an old backup.

Without a key, undelete copies from .snapshot with your own rights. The copy belongs to you,
counts against your limits, and shares the blocks of a large file. -r without --at undoes
the last removal: what one program has deleted without a pause. It restores no policies, and
no journal or lock file of a file that exists.

To restore from a named snapshot, use 'eggs snapshot restore'.

Restored paths are printed to standard output, and failures to standard error.

` + exitCodes,
		Example: `  eggs undelete /data/report.pdf
  eggs undelete --as report.old.pdf /data/report.pdf
  eggs undelete -r --at 18:30 --dry-run /home/me/project`,
		PreRunE: func(_ *cobra.Command, paths []string) error {
			if r.As != "" && len(paths) > 1 {
				return usageError{errors.New("undelete: --as is for one PATH")}
			}
			r.At = at.time
			return nil
		},
		RunE: func(cmd *cobra.Command, paths []string) error {
			if private.Options(&r).ReplaceLost {
				if err := refuseFlags(cmd, "with --lost", "at", "as"); err != nil {
					return err
				}
				r.Replace = true
			}
			return withClient(o, func(ctx context.Context, c *client.Client, paths []string) error {
				return o.undelete(ctx, c, paths, r)
			})(cmd, paths)
		},
	}
	f := cmd.Flags()
	f.Var(&at, "at", "restore the state at this past time")
	f.Var((*targetFlag)(&r.As), "as", "restore under this name, in the same directory")
	f.BoolVarP(&r.Recursive, "recursive", "r", false, "operate recursively")
	f.BoolVar(&r.Replace, "replace", false, "replace existing files, which become old versions")
	f.BoolVarP(&r.DryRun, "dry-run", "n", false, "print what would be restored, and change nothing")
	f.BoolVar(&private.Options(&r).ReplaceLost, "lost", false, "replace lost files by their newest intact versions")
	onMount := func(ctx context.Context, paths []string) error { return o.undeleteOnMount(ctx, paths, r) }
	return o.withoutKey(o.withUnfinished(cmd), o.onMounts(onMount), "lost", "unfinished")
}

func (o *options) undelete(ctx context.Context, c *client.Client, paths []string, r client.Restore) error {
	lost, paths, err := avoidLostVersions(ctx, c, paths, &r)
	if err != nil {
		return err
	}
	out := undeleteReport{o: o, dryRun: r.DryRun}
	bare := false // the last restored entry is a directory without its content
	r.Each = func(p string, v client.Version, err error) {
		bare = err == nil && v.Target.IsDir() && v.Attr != nil && !r.Recursive
		u := undeleted{pathField: fieldOf(p), Kind: v.Target.Kind().String(), Unfinished: v.Unfinished()}
		if v.Attr != nil && !v.Target.IsDir() {
			u.Size = v.Attr.Size
		}
		if err == nil && lost.skipped == p {
			u.AsOf = new(v.From.Std().UTC())
			o.say("%s: newer content is lost; this version is of %s", quoted(p), formatChangeTime(u.AsOf))
		}
		out.add(u, nameTakenAdvice(p, v.Target, r, err))
	}
	for _, p := range paths {
		p, err := fspath.Clean(p)
		if err != nil {
			return err
		}
		if err := checkAs(ctx, c, p, r.As); err != nil {
			return err
		}
		reported, before := len(out.failed), out.restored
		bare = false
		err = c.Restore(ctx, p, r)
		switch {
		case errors.Is(err, eggs.NotExist) && len(out.failed) == reported && o.mounted.mistaken[p]:
			// Nothing is lost.
			out.failed = append(out.failed, plainError{quoted(p) + ": not a path in the cluster", err})
		case err != nil && len(out.failed) == reported:
			if at := pathOf(err); at != "" {
				p = at
			}
			out.failed = append(out.failed, nameTakenAdvice(p, 0, r, err))
		case err == nil && out.restored == before && !r.Recursive:
			o.explainNothingRestored(ctx, c, p)
		case bare:
			o.say("%s was restored empty: -r restores its contents", quoted(p))
		}
	}
	return out.finish()
}

// undeleteReport prints the outcomes of undelete.
type undeleteReport struct {
	o        *options
	dryRun   bool
	all      []undeleted // for JSON
	failed   []error
	restored int
}

func (r *undeleteReport) add(u undeleted, err error) {
	if err == nil {
		r.restored++
	} else {
		u.Error = userMessage(err)
		r.failed = append(r.failed, err)
	}
	if r.o.json() {
		r.all = append(r.all, u)
	} else if err == nil {
		fmt.Fprintln(stdout, printed(u.Path))
	}
	if u.Unfinished {
		r.o.say("%s: this version is unfinished, it was never published", quoted(u.Path))
	}
}

// finish prints the summary, and returns the failures.
func (r *undeleteReport) finish() error {
	if r.o.json() {
		if err := printJSONList(slices.Values(r.all)); err != nil {
			return err
		}
	}
	done, notDone := "restored", "failed"
	if r.dryRun {
		done, notDone = "would be restored", "would fail"
	}
	summary := display.Count(r.restored, "entry") + " " + done
	if len(r.failed) > 0 {
		summary += fmt.Sprintf(", %d %s", len(r.failed), notDone)
	}
	r.o.say("%s", summary)
	return allOf(r.restored+len(r.failed), r.failed)
}

// checkAs refuses a reserved name for what is restored at p. as may be empty.
func checkAs(ctx context.Context, c *client.Client, p, as string) error {
	if as != fileattr.SnapshotDir {
		return nil
	}
	return fspath.CheckNew(eggsfs.New(c).WithContext(ctx), path.Join(path.Dir(p), as)[1:])
}

// explainNothingRestored says that a path is there already, and how to restore the deleted entries of a directory.
func (o *options) explainNothingRestored(ctx context.Context, c *client.Client, p string) {
	more := ""
	if a, err := c.Walk(ctx, p); err == nil && a.ID.IsDir() {
		more = "; -r restores its deleted entries"
	}
	o.say("%s is there already%s", quoted(p), more)
}

// nameTakenAdvice adds to an error what to do if a name is taken. wanted is what should get the name, or 0 if that is a
// directory above it.
func nameTakenAdvice(p string, wanted eggs.InodeID, r client.Restore, err error) error {
	err = errorAt(p, err)
	switch {
	case errors.Is(err, eggs.IsDir):
		return withAdvice(err, "give --as NAME")
	case !errors.Is(err, eggs.Exist):
		return err
	case wanted == 0:
		return withAdvice(err, "another directory had the name before; restore that one with --as NAME")
	case r.As != "":
		return withAdvice(errorAt(path.Join(path.Dir(p), r.As), err), "give another NAME to --as")
	case wanted.IsDir():
		return withAdvice(err, "--replace is for files; give --as NAME")
	}
	return withAdvice(err, "give --as NAME or --replace")
}
