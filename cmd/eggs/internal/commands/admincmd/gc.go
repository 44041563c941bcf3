package admincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/space"
)

func gcCommand(o *cli.Options) *cobra.Command {
	var transient string
	var now, lost, yes bool
	cmd := &cobra.Command{
		Use: "gc [DIR | --now PATH… | --lost | [--now] --transient ID]", Short: "reclaim the space of deleted files",
		Args: func(cmd *cobra.Command, a []string) error {
			if lost {
				return cmp.Or(cli.RefuseFlags(cmd, "with --lost", "now", "transient"), cli.Args(cobra.NoArgs)(cmd, a))
			}
			if now && transient == "" {
				return cli.Args(cobra.MinimumNArgs(1))(cmd, a)
			}
			return cli.Args(cobra.MaximumNArgs(1))(cmd, a)
		},
		Long: `gc frees what the snapshot policies no longer retain: old versions and removed directories
in DIR and below; with --transient, one expired transient file; with neither, all garbage
in the cluster. The nodes also do this automatically, with some delay.

--now frees everything that was deleted or replaced at PATH and below, regardless of the
policies, even if PATH itself was removed. This cannot be undone. It prints the amount and
asks for confirmation, which --yes skips. Current files are not affected. With --transient it
frees a file that is still under construction, such as one left by a killed program; a
program that is still writing the file fails.

--lost frees the old versions whose content is lost, in the whole cluster, and names each. It
asks like --now, and refuses while a disk is away. The confirmation of a restore runs it.

What a named snapshot retains stays: gc frees the rest, names the snapshots, and exits with 5.
'eggs du --retained' shows both amounts by directory, and changes nothing.

The old versions of a file with hard links belong to all of its names. --now frees them only
if none of its names, current or retained, is outside the given paths.

A disk that is read-only or down keeps its blocks until it works again. gc frees the other disks,
and counts those blocks as deferred. It fails if it has to leave a file.

` + cli.ExitCodes,
		Example: "  rm -r /mnt/scratch/run7 && eggs gc --now /scratch/run7",
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			g := gc.NewCollector(gc.Config{Client: c})
			var r gc.Report
			var err error
			switch {
			case lost:
				r, err = collectLost(ctx, o, c, yes)
			case now && transient == "":
				r, err = collectNow(ctx, o, c, g, a, yes)
			default:
				r, err = collect(ctx, c, g, a, transient, now)
			}
			if !lost && r.Retained && !r.Locked && eggs.KindOf(err) == eggs.Permission {
				err = cli.WithAdvice(err, "named snapshots retain some of it: see 'eggs snapshot list'")
			}
			if o.JSON() {
				err = cmp.Or(err, cli.PrintJSON(r))
			} else if err == nil || r.Any() || r.Retained {
				o.Say("%s", r)
			}
			return err
		}),
	}
	cmd.Flags().Var((*cli.TargetFlag)(&transient), "transient",
		"free one transient file, by id (see transient-files)")
	cmd.Flags().BoolVar(&now, "now", false, "also free the old versions of PATH that policies retain; cannot be undone")
	cmd.Flags().BoolVar(&lost, "lost", false, "free the old versions whose content is lost; cannot be undone")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "with --now or --lost: do not ask for confirmation")
	return cmd
}

func collect(ctx context.Context, c *client.Client, g *gc.Collector, a []string, transient string, now bool) (
	gc.Report, error,
) {
	switch {
	case transient != "" && len(a) > 0:
		return gc.Report{}, cli.Usage(errors.New("gc: give a directory or --transient, not both"))
	case transient != "":
		n, err := strconv.ParseUint(transient, 16, 64)
		if err != nil {
			return gc.Report{}, cli.Usage(fmt.Errorf("--transient %s: not an id", transient))
		}
		if now {
			if err := c.Discard(ctx, eggs.InodeID(n)); err != nil {
				return gc.Report{}, err
			}
			inspect.NoticeGC(ctx, c, "--now", []string{"--transient", transient})
		}
		return g.CollectTransient(ctx, eggs.InodeID(n))
	case len(a) == 1:
		dir, err := fspath.Attr(eggsfs.New(c).WithContext(ctx), a[0])
		if errors.Is(err, eggs.NotExist) {
			return gc.Report{}, cli.WithAdvice(cli.ErrorAt(a[0], err),
				"if it was removed, 'eggs gc --now "+display.ShellWord(a[0])+"' frees its space")
		}
		if err != nil {
			return gc.Report{}, err
		}
		return g.CollectDir(ctx, dir.ID)
	}
	return g.CollectAll(ctx)
}

func collectNow(ctx context.Context, o *cli.Options, c *client.Client, g *gc.Collector, paths []string, yes bool) (
	sum gc.Report, err error,
) {
	var names []inspect.PurgeTarget
	for _, p := range paths {
		n, err := inspect.PurgeTargetOf(ctx, c, p)
		if err != nil {
			return sum, err
		}
		names = append(names, n)
	}
	defer sayStranded(ctx, o, c, names)
	loss, err := inspect.CountSpace(ctx, o, &space.Counter{Client: c, Past: true}, names...)
	if err != nil || !announcePurge(o, loss) {
		return sum, err
	}
	if !yes {
		if err := confirm(ctx, "--now", "Free it permanently?"); err != nil {
			return sum, err
		}
	}
	inspect.NoticeGC(ctx, c, "--now", paths)
	purge := g.NewPurge()
	defer purge.Close()
	for _, n := range names {
		r, failed := purge.Collect(ctx, n.Dir, n.Name)
		sum.Add(r)
		if err = cmp.Or(err, cli.ErrorAt(n.Path, failed)); failed != nil && !r.Retained && !r.Locked {
			break // what has to stay at one path does not keep the others from being freed
		}
	}
	return sum, err
}

// confirm asks the user at the terminal, and fails unless the answer is yes.
func confirm(ctx context.Context, flag, question string) error {
	if !term.IsTerminal(int(os.Stdin.Fd())) {
		return cli.Usage(fmt.Errorf("gc %s: cannot ask for confirmation here: give --yes", flag))
	}
	agreed, err := cli.AskYesNo(ctx, question)
	if err == nil && !agreed {
		return errors.New("nothing was freed")
	}
	return err
}
