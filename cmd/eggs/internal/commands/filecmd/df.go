package filecmd

import (
	"context"
	"fmt"
	"io"
	"path"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/internal/client/health"
	"eggsfs/internal/display"
	"eggsfs/internal/mount/mountctl"
)

type dfReport struct {
	Paths []dfLine         `json:"paths"`
	Disks health.DiskSpace `json:"disks"`
}

// dfLine is the space of one directory, in bytes of file content.
type dfLine struct {
	cli.PathField
	Used      int64              `json:"used_bytes"`
	Deleted   int64              `json:"deleted_bytes"` // as in duLine
	Available int64              `json:"available_bytes"`
	Expansion float64            `json:"expansion"`       // bytes on disks for one byte of a large file
	Quota     *inspect.QuotaLine `json:"quota,omitempty"` // if it leaves less than the disks do

	Budgets []inspect.BudgetLine `json:"budgets,omitempty"` // nearest first
}

func dfCommand(o *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use: "df [PATH…]", Short: "show how much space is used and available", Args: cli.Args(cobra.ArbitraryArgs),
		Long: `df shows for each directory (default /) the size of the files in it and below it, and how much
more can be written to it. Both are bytes of file content. The available space is what fits in
the directory's layout for large files and survives the loss of a node or rack, or what a quota
leaves if that is less. If closed or draining disks make such files impossible, it is all that
fits. For a file, df shows its directory. DELETED has the deleted, replaced and unfinished
files that are retained, which count only against the limit stored.
A line "history" shows each budget for them, and since when it has erased none of them early.

The last line shows the raw space of the disks. Their used space includes parity, snapshots,
the reserve, and other data on the same file systems. Disks that share a file system divide
its space among them. Read-only and retired disks have none.

` + cli.ExitCodes,
		Example: "  eggs df\n  eggs df /home/ann /scratch\n  eggs df -o json | jq '.paths[0].available_bytes'",
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			if o.JSON() {
				return cli.RefuseFlags(cmd, "with -o json", cli.HumanFlag)
			}
			return nil
		},
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, paths []string) error {
			r := dfReport{Disks: health.DiskSpaceOf(c.Routes())}
			for _, p := range cli.OrRoot(paths) {
				line, err := df(ctx, c, p)
				if err != nil {
					return err
				}
				r.Paths = append(r.Paths, line)
			}
			return printSpace(o, r)
		}),
	}
	cli.AddHumanFlag(cmd, new(bool), "print human-readable sizes (the default)")
	onMount := func(ctx context.Context, paths []string) error { return dfOnMount(ctx, o, paths) }
	return o.ThroughMount(cmd, o.OnMounts(onMount))
}

func printSpace(o *cli.Options, r dfReport) error {
	if o.JSON() {
		return cli.PrintJSON(r)
	}
	return r.print(cli.Stdout)
}

func df(ctx context.Context, c *client.Client, p string) (dfLine, error) {
	p, dir, err := cli.WalkTo(ctx, c, p)
	if err == nil && !dir.ID.IsDir() {
		p, dir, err = cli.WalkTo(ctx, c, path.Dir(p))
	}
	if err != nil {
		return dfLine{}, err
	}
	space, err := c.StatFSIn(ctx, dir.ID)
	if err != nil {
		return dfLine{}, cli.ErrorAt(p, err)
	}
	quotas, err := inspect.QuotasOf(ctx, c, p, dir.ID)
	if err != nil {
		return dfLine{}, cli.ErrorAt(p, err)
	}
	line := dfLineOf(p, mountctl.UsageOf(&dir), space, quotas)
	line.Budgets, err = inspect.BudgetsOf(ctx, c, p, dir.ID)
	return line, cli.ErrorAt(p, err)
}

func dfLineOf(p string, used mountctl.Usage, space client.StatFS, quotas []inspect.QuotaLine) dfLine {
	line := dfLine{
		PathField: cli.FieldOf(p), Used: used.Bytes, Available: space.Available(),
		Expansion: space.Expansion, Deleted: used.Retained,
	}
	for _, q := range quotas {
		left := line.Available
		if q.MaxBytes > 0 {
			left = max(q.MaxBytes-q.Used.Bytes, 0)
		}
		if q.MaxStored > 0 {
			left = min(left, max(q.MaxStored-q.Stored, 0))
		}
		if q.MaxFiles > 0 && q.Used.Files+q.Used.Directories >= q.MaxFiles {
			left = 0
		}
		if left < line.Available {
			line.Available, line.Quota = left, &q
		}
	}
	return line
}

func (r dfReport) print(out io.Writer) error {
	w := cli.NewTable(out, "USED\tAVAILABLE\tDELETED\tLIMITED BY\tPATH")
	var budgets []inspect.BudgetLine
	for _, l := range r.Paths {
		budgets = append(budgets, l.Budgets...)
		limit := fmt.Sprintf("disks (%.3gx with parity)", l.Expansion)
		if l.Quota != nil {
			limit = "quota of " + cli.Quoted(l.Quota.Path)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", humanize.IBytes(uint64(max(l.Used, 0))),
			humanize.IBytes(uint64(l.Available)), humanize.IBytes(uint64(l.Deleted)), limit, cli.Printed(l.Path))
	}
	fmt.Fprintln(w)
	for _, note := range inspect.BudgetNotes(budgets) {
		fmt.Fprintln(w, note)
	}
	d := r.Disks
	fmt.Fprintf(w, "%s: %s used, %s free of %s\n", display.Count(d.Count, "disk"), humanize.IBytes(d.Capacity-d.Free),
		humanize.IBytes(d.Free), humanize.IBytes(d.Capacity))
	return w.Flush()
}
