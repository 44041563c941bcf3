package filecmd

import (
	"context"
	"fmt"
	"sort"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/internal/mount/mountctl"
)

// duLine is one line of du.
type duLine struct {
	cli.PathField
	inspect.UsageLine
	Deleted int64 `json:"deleted_bytes"` // also replaced and unfinished
}

func fileUsage(p string, size int64) duLine {
	return duLine{PathField: cli.FieldOf(p), UsageLine: inspect.UsageLine{Bytes: size, Files: 1}}
}

func dirUsage(p string, u mountctl.Usage) duLine {
	used := inspect.UsageLine{Bytes: u.Bytes, Files: u.Files, Directories: u.Directories}
	return duLine{cli.FieldOf(p), used, u.Retained}
}

func duCommand(o *cli.Options) *cobra.Command {
	depth, sum := 1, false
	var walk duWalk
	cmd := &cobra.Command{
		Use: "du [PATH…]", Short: "show what takes space, by directory, owner or age",
		Args: cli.Args(cobra.ArbitraryArgs),
		Long: `du shows the bytes, files and directories below each PATH and below its subdirectories.
It reads counters that the directories maintain and visits no files, so its run time does
not depend on the number of files.

Bytes count file contents, without parity, and symlink targets.
DELETED has the deleted, replaced and unfinished files that are retained. SIZE does not.
Each name of a file with hard links counts, at the size last linked or written through it.
A change shows in its own directory immediately, and propagates upwards at about one second
per level, or up to five under continuous writes.

` + duWalkHelp + "\n\n" + cli.ExitCodes,
		Example: `  eggs du /home
  eggs du -s /home /scratch
  eggs du -d 3 -o json / | jq 'sort_by(.bytes)'
  eggs du --retained /
  eggs du --by owner /projects
  eggs du --unread 180d /projects`,
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.CheckHumanFlag(cmd); err != nil {
				return err
			}
			if depth < 0 {
				return cli.Usage(fmt.Errorf("--depth %d: must not be negative", depth))
			}
			if sum && depth > 0 {
				if err := cli.RefuseFlags(cmd, "with --summary", "depth"); err != nil {
					return err
				}
				depth = 0
			}
			return walk.check(cmd)
		},
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, paths []string) error {
			if walk != (duWalk{}) {
				return walk.run(ctx, o, c, cli.OrRoot(paths), depth)
			}
			return printUsage(ctx, o, c, cli.OrRoot(paths), depth)
		}),
	}
	cmd.Flags().IntVarP(&depth, "depth", "d", 1, "number of directory levels to show below each path")
	cmd.Flags().BoolVarP(&sum, "summary", "s", false, "show only a total for each path, like --depth 0")
	walk.addFlags(cmd.Flags())
	cli.AddHumanFlag(cmd, new(bool), "print human-readable sizes (the default)")
	onMount := func(ctx context.Context, paths []string) error { return duOnMount(ctx, o, paths, depth) }
	return o.ThroughMount(cmd, o.OnMounts(onMount), "retained", "by", "unread")
}

// printUsage prints the counters of directories.
func printUsage(ctx context.Context, o *cli.Options, c *client.Client, paths []string, depth int) error {
	lines := []duLine{}
	for _, p := range paths {
		p, a, err := cli.WalkTo(ctx, c, p)
		if err != nil {
			return err
		}
		if lines, err = du(ctx, c, p, &a, depth, lines); err != nil {
			return err
		}
	}
	return printUsageLines(o, lines)
}

func printUsageLines(o *cli.Options, lines []duLine) error {
	if o.JSON() {
		return cli.PrintJSON(lines)
	}
	w := cli.NewTable(cli.Stdout, "SIZE\tFILES\tDIRECTORIES\tDELETED\tPATH")
	for _, l := range lines {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", humanize.IBytes(uint64(l.Bytes)), humanize.Comma(l.Files),
			humanize.Comma(l.Directories), humanize.IBytes(uint64(l.Deleted)), cli.Printed(l.Path))
	}
	return w.Flush()
}

// du appends a line for each directory below p, up to a depth, and then one for p, as du(1) does.
func du(ctx context.Context, c *client.Client, p string, a *client.Attr, depth int, lines []duLine) ([]duLine, error) {
	if !a.ID.IsDir() {
		return append(lines, fileUsage(p, a.Size)), nil
	}
	if depth > 0 {
		below, err := c.Subdirectories(ctx, a.ID)
		if err != nil {
			return nil, err
		}
		sort.Slice(below, func(i, j int) bool { return below[i].Name < below[j].Name })
		for _, e := range below {
			if lines, err = du(ctx, c, fspath.Join(p, e.Name), e.Attr, depth-1, lines); err != nil {
				return nil, err
			}
		}
	}
	return append(lines, dirUsage(p, mountctl.UsageOf(a))), nil
}
