package main

import (
	"context"
	"fmt"
	"sort"
	"text/tabwriter"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs/client"
)

// usageLine is how much is in a directory and below it.
type usageLine struct {
	Bytes       int64 `json:"bytes"`
	Files       int64 `json:"files"`
	Directories int64 `json:"directories"`
}

func (u *usageLine) String() string {
	return fmt.Sprintf("%s (%s bytes) in %s files, %s directories", humanize.IBytes(uint64(u.Bytes)),
		humanize.Comma(u.Bytes), humanize.Comma(u.Files), humanize.Comma(u.Directories))
}

// duLine is one line of du.
type duLine struct {
	pathField
	usageLine
}

func duCommand(o *options) *cobra.Command {
	depth, sum := 1, false
	cmd := &cobra.Command{
		Use: "du [PATH…]", Short: "show how much is in directories and below them", Args: args(cobra.ArbitraryArgs),
		Long: `du shows how many bytes, files and directories are below each PATH, and below the
directories in it. It asks the directories, which know, and looks at no file: it takes as
long for ten files as for a billion.

Bytes are those of files' contents, without parity, and of symlinks' targets. Snapshots do
not count. What changes shows in the directory itself at once, and in those above it about a
second later for each level, up to five where files are written all the time.

` + exitCodes,
		Example: "  eggs du /home\n  eggs du -s /home /scratch\n  eggs du -d 3 -o json / | jq 'sort_by(.bytes)'",
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.checkHumanFlag(cmd); err != nil {
				return err
			}
			if depth < 0 {
				return usageError{fmt.Errorf("--depth %d: must not be negative", depth)}
			}
			if sum && depth > 0 {
				return refuseFlags(cmd, "with --summary", "depth")
			}
			return nil
		},
		RunE: withClient(o, func(ctx context.Context, c *client.Client, paths []string) error {
			if len(paths) == 0 {
				paths = []string{"/"}
			}
			if sum {
				depth = 0
			}
			lines := []duLine{}
			for _, p := range paths {
				p, a, err := walkTo(ctx, c, p)
				if err != nil {
					return err
				}
				if lines, err = du(ctx, c, p, &a, depth, lines); err != nil {
					return err
				}
			}
			if o.json() {
				return printJSON(lines)
			}
			w := tabwriter.NewWriter(stdout, 0, 1, 2, ' ', 0)
			fmt.Fprintln(w, "SIZE\tFILES\tDIRECTORIES\tPATH")
			for _, l := range lines {
				fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", humanize.IBytes(uint64(l.Bytes)), humanize.Comma(l.Files),
					humanize.Comma(l.Directories), printed(l.Path))
			}
			return w.Flush()
		}),
	}
	cmd.Flags().IntVarP(&depth, "depth", "d", 1, "show so many levels of directories below each path")
	cmd.Flags().BoolVarP(&sum, "summary", "s", false, "each path by itself, as --depth 0")
	addHumanFlag(cmd, new(bool), "sizes with units, which is the default")
	return cmd
}

// du appends a line for each directory below p, up to a depth, and then one for p, as du(1) does.
func du(ctx context.Context, c *client.Client, p string, a *client.Attr, depth int, lines []duLine) ([]duLine, error) {
	if !a.ID.IsDir() {
		return append(lines, duLine{fieldOf(p), usageLine{Bytes: a.Size, Files: 1}}), nil
	}
	if depth > 0 {
		below, err := c.Subdirectories(ctx, a.ID)
		if err != nil {
			return nil, err
		}
		sort.Slice(below, func(i, j int) bool { return below[i].Name < below[j].Name })
		for _, e := range below {
			if lines, err = du(ctx, c, pathIn(p, e.Name), e.Attr, depth-1, lines); err != nil {
				return nil, err
			}
		}
	}
	return append(lines, duLine{fieldOf(p), usageLine{a.Usage.Bytes, a.Usage.Files, a.Usage.Directories}}), nil
}
