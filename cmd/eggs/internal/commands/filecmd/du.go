package filecmd

import (
	"context"
	"fmt"
	"sort"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/internal/display"
	"eggsfs/internal/mount/mountctl"
)

// duLine is one line of du.
type duLine struct {
	cli.PathField
	inspect.UsageLine
	Deleted int64 `json:"deleted_bytes"` // also replaced and unfinished

	Limits *duLimits `json:"limits,omitempty"` // with --quotas, of a directory that has any
}

// duLimits are a directory's own limits, of which 0 is none. The line has the usage of all but MaxStored.
type duLimits struct {
	MaxBytes   uint64 `json:"max_bytes"`
	MaxFiles   uint64 `json:"max_files"` // including directories
	MaxStored  uint64 `json:"max_stored_bytes"`
	Stored     uint64 `json:"stored_bytes"`
	MaxHistory uint64 `json:"max_history_bytes"`
}

// limitsOf returns nil for a directory without limits.
func limitsOf(a *client.Attr) *duLimits {
	p := a.Policies
	l := duLimits{
		MaxBytes: p.GetQuota().GetMaxBytes(), MaxFiles: p.GetQuota().GetMaxFiles(),
		MaxStored: p.GetStored().GetMaxBytes(), MaxHistory: p.GetHistory().GetMaxBytes(),
	}
	if l == (duLimits{}) {
		return nil
	}
	l.Stored = uint64(a.Stored)
	return &l
}

// limitsText lists a line's limits in the words of 'eggs policy set', each with its use.
func (l *duLine) limitsText() string {
	if l.Limits == nil {
		return "-"
	}
	var parts []string
	add := func(name string, format func(used, limit uint64) string, used, limit uint64) {
		if limit != 0 {
			parts = append(parts, name+" "+format(used, limit))
		}
	}
	add("quota", display.BytesOfLimit, uint64(l.Bytes), l.Limits.MaxBytes)
	add("files", display.CountOfLimit, uint64(l.Files+l.Directories), l.Limits.MaxFiles)
	add("stored", display.BytesOfLimit, l.Limits.Stored, l.Limits.MaxStored)
	add("history", display.BytesOfLimit, uint64(l.Deleted), l.Limits.MaxHistory)
	return strings.Join(parts, ", ")
}

func fileUsage(p string, size int64) duLine {
	return duLine{PathField: cli.FieldOf(p), Bytes: size, Files: 1}
}

func dirUsage(p string, u mountctl.Usage) duLine {
	used := inspect.UsageLine{Bytes: u.Bytes, Files: u.Files, Directories: u.Directories}
	return duLine{PathField: cli.FieldOf(p), UsageLine: used, Deleted: u.Retained}
}

func duCommand(o *cli.Options) *cobra.Command {
	depth, sum, quotas := 1, false, false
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

--quotas adds the limits that are set on each directory itself, and how much of each is used.
It needs a key. 'eggs df DIR' also shows the limits of the directories above.

` + duWalkHelp + "\n\n" + cli.ExitCodes,
		Example: `  eggs du /home
  eggs du --quotas /home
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
			if quotas {
				if err := cli.RefuseFlags(cmd, "with --quotas", "retained", "by", "unread"); err != nil {
					return err
				}
			}
			return walk.check(cmd)
		},
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, paths []string) error {
			if walk != (duWalk{}) {
				return walk.run(ctx, o, c, cli.OrRoot(paths), depth)
			}
			return printUsage(ctx, o, c, cli.OrRoot(paths), depth, quotas)
		}),
	}
	cmd.Flags().IntVarP(&depth, "depth", "d", 1, "number of directory levels to show below each path")
	cmd.Flags().BoolVarP(&sum, "summary", "s", false, "show only a total for each path, like --depth 0")
	cmd.Flags().BoolVar(&quotas, "quotas", false, "also show the limits of each directory, and their use")
	walk.addFlags(cmd.Flags())
	cli.AddHumanFlag(cmd, new(bool), "print human-readable sizes (the default)")
	onMount := func(ctx context.Context, paths []string) error { return duOnMount(ctx, o, paths, depth) }
	return o.ThroughMount(cmd, o.OnMounts(onMount), "quotas", "retained", "by", "unread")
}

// printUsage prints the counters of directories, and with quotas their limits.
func printUsage(ctx context.Context, o *cli.Options, c *client.Client, paths []string, depth int, quotas bool) error {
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
	if !quotas {
		for i := range lines {
			lines[i].Limits = nil
		}
	}
	return printUsageLines(o, lines, quotas)
}

func printUsageLines(o *cli.Options, lines []duLine, quotas bool) error {
	if o.JSON() {
		return cli.PrintJSON(lines)
	}
	header := "SIZE\tFILES\tDIRECTORIES\tDELETED\t"
	if quotas {
		header += "LIMITS\t"
	}
	w := cli.NewTable(cli.Stdout, header+"PATH")
	for _, l := range lines {
		row := fmt.Sprintf("%s\t%s\t%s\t%s\t", humanize.IBytes(uint64(l.Bytes)), humanize.Comma(l.Files),
			humanize.Comma(l.Directories), humanize.IBytes(uint64(l.Deleted)))
		if quotas {
			row += l.limitsText() + "\t"
		}
		fmt.Fprintf(w, "%s%s\n", row, cli.Printed(l.Path))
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
	line := dirUsage(p, mountctl.UsageOf(a))
	line.Limits = limitsOf(a)
	return append(lines, line), nil
}
