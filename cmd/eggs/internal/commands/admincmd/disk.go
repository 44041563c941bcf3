package admincmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/membership"
	"eggsfs/wire"
)

func diskCommand(o *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use: "disk", Short: "list, add, drain and retire disks", Args: cli.Args(cobra.NoArgs),
		Long: `Specify a disk by its id or a prefix of it.

` + cli.ExitCodes,
	}
	cmd.AddCommand(
		diskListCommand(o), diskAddCommand(o), diskDrainCommand(o), diskNoWriteCommand(o), diskRetireCommand(o),
	)
	return cmd
}

type diskRow struct {
	ID       string `json:"id"`
	Node     string `json:"node"`
	Host     string `json:"host,omitempty"`
	Path     string `json:"path,omitempty"`
	Drive    string `json:"drive,omitempty"` // like the path, the last known one
	Served   bool   `json:"served"`          // if not, capacity, free space and blocks are unknown
	Class    string `json:"class"`
	State    string `json:"state"` // as DiskState of package membership returns it
	Capacity uint64 `json:"capacity_bytes"`
	Free     uint64 `json:"free_bytes"`
	Blocks   uint64 `json:"blocks"`
	Why      string `json:"why,omitempty"`
	Since    string `json:"since,omitempty"`  // retired or silent
	Absent   bool   `json:"absent,omitempty"` // it is not served, and its blocks are rebuilt until it returns

	OldestCheck *float64 `json:"oldest_check_seconds,omitempty"` // absent if the disk does not scrub itself
}

func diskRowOf(ctx context.Context, m *membership.View, f *wire.DiskFact) diskRow {
	r := diskRow{
		ID: eggs.DiskID(f.Id).String(), Node: eggs.NodeID(f.Node).String(), Class: display.Class(f.Class),
		State: m.DiskState(ctx, f), Why: f.Why, Host: m.Host(f.Node), Path: f.Path, Drive: f.Drive,
	}
	s := m.ServedDisk(f.Id)
	if s != nil {
		r.Served = true
		r.Path, r.Drive = s.Path, s.Drive
		r.Class = display.Class(s.Class) // the facts keep the class with which the disk was first served
		r.Capacity, r.Free, r.Blocks = s.Capacity, s.Free, s.Blocks
	}
	if scrub := s.GetScrub(); scrub != nil {
		r.OldestCheck = new(time.Duration(scrub.OldestNs).Truncate(time.Second).Seconds())
	}
	if b := m.FailedDisk(f.Id); s == nil && b != nil && !f.Retired {
		r.Path, r.Why = b.Path, client.PlainCause(b.Error)
		r.Drive = cmp.Or(r.Drive, b.Drive)
	}
	if s.GetReadOnly() != "" && !f.Retired {
		r.Why = client.PlainCause(s.ReadOnly)
	}
	if s == nil && m.NodeStatus(f.Node) == nil && !f.Retired {
		r.Why = cmp.Or(r.Why, "its node does not answer")
	}
	r.Absent = f.Absent && s == nil
	since := int64(0)
	switch {
	case f.Retired:
		since = f.RetiredAt
	case s == nil:
		since = f.SilentSince
	}
	if since != 0 {
		r.Since = eggs.Time(since).Std().UTC().Format(time.RFC3339)
	}
	return r
}

func diskListCommand(o *cli.Options) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use: "list", Short: "list disks with their state, block count and drive",
		Args: cli.Args(cobra.NoArgs),
		Long: `list shows every disk: its node, its state (ok, no-write, corrupting, read-only, draining,
drained, hung, not served) and the blocks on it. A "-" stands for what is unknown. --all includes
retired disks.

DRIVE and PATH are where the disk was last served, so they remain when it or its node fails.
DRIVE has the kernel's name, and the name in /dev/disk/by-id with model and serial number. Pull a
drive by its serial number: the kernel's name can change at a reboot. The cause of a failure
follows PATH. If the node does not answer, its drives may well be intact. "(absent)" marks a disk
that has been offline for retire-after: its blocks are rebuilt until it returns.

` + cli.ExitCodes,
		Example: "  eggs disk list --all | grep -v ' ok '     which drive to pull",
		RunE: withMembers(o, func(ctx context.Context, _ *client.Client, m *membership.View, _ []string) error {
			rows := []diskRow{}
			for _, f := range m.Facts.Disks {
				if all || !f.Retired {
					rows = append(rows, diskRowOf(ctx, m, f))
				}
			}
			warnStale(o, m)
			if o.JSON() {
				return cli.PrintJSON(rows)
			}
			return printDisks(cli.Stdout, rows)
		}),
	}
	cmd.Flags().BoolVar(&all, "all", false, "include retired disks")
	return cmd
}

func printDisks(out io.Writer, rows []diskRow) error {
	w := cli.NewTable(out, "DISK\tNODE\tCLASS\tSTATE\tBLOCKS\tFREE\tCAPACITY\tHOST\tDRIVE\tPATH")
	for _, r := range rows {
		numbers := "-\t-\t-"
		if r.Served {
			numbers = fmt.Sprintf("%d\t%s\t%s", r.Blocks, humanize.IBytes(r.Free), humanize.IBytes(r.Capacity))
		}
		if r.Absent {
			r.Why += " (absent)"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", r.ID, r.Node, r.Class,
			strings.TrimSpace(r.State+" "+r.Since), numbers, display.Cell(r.Host), cmp.Or(display.Line(r.Drive), "-"),
			strings.TrimSpace(display.Cell(r.Path)+" "+display.Line(r.Why)))
	}
	return w.Flush()
}

// diskToChange returns the disk that a user names. It fails while nothing about disks can be changed.
func diskToChange(m *membership.View, id string) (*wire.DiskFact, error) {
	f, err := m.FindDisk(id)
	if err == nil {
		err = explainRefusal("eggs disk", id, m.CheckCoordinator())
	}
	return f, err
}

func diskDrainCommand(o *cli.Options) *cobra.Command {
	var undo, noWait bool
	cmd := &cobra.Command{
		Use: "drain DISK", Short: "move all blocks off a disk, without downtime", Args: cli.Args(cobra.ExactArgs(1)),
		Long: `drain moves a disk's blocks to other disks and waits until it is empty; 'eggs disk retire'
then removes it permanently. A read-only or dead disk can't erase its blocks, so its drain ends
when no file needs them. Ctrl-C stops waiting, but the drain continues. --undo cancels the drain.

` + cli.ExitCodes,
		RunE: withMembers(o, func(ctx context.Context, c *client.Client, m *membership.View, a []string) error {
			f, err := diskToChange(m, a[0])
			if err != nil {
				return err
			}
			if err := m.DrainDisk(ctx, f, !undo); err != nil {
				return err
			}
			id := eggs.DiskID(f.Id)
			if !undo {
				warnOfRisk(ctx, o, m, "disk "+id.String(), id)
			}
			if undo || noWait {
				sayDraining(ctx, o, m, "disk "+id.String(), !undo, id)
				return nil
			}
			return waitDrained(ctx, o, c, "disk "+id.String(), func(m *membership.View) (membership.Remainder, error) {
				return m.DiskRemainder(ctx, id)
			})
		}),
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "cancel the drain")
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "return without waiting for the drain to finish")
	return cmd
}

func diskNoWriteCommand(o *cli.Options) *cobra.Command {
	var undo bool
	cmd := &cobra.Command{
		Use: "no-write DISK", Short: "stop placing new blocks on a disk", Args: cli.Args(cobra.ExactArgs(1)),
		Long: `no-write stops placing new blocks on a disk. Its existing blocks remain readable. --undo reverts it.

` + cli.ExitCodes,
		RunE: withMembers(o, func(ctx context.Context, _ *client.Client, m *membership.View, a []string) error {
			f, err := diskToChange(m, a[0])
			if err != nil {
				return err
			}
			if err := m.SetNoWrite(ctx, f, !undo); err != nil {
				return err
			}
			if undo {
				o.Say("disk %s is no longer closed for new blocks", eggs.DiskID(f.Id))
			} else {
				o.Say("disk %s is closed for new blocks", eggs.DiskID(f.Id))
			}
			return nil
		}),
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "allow new blocks again")
	return cmd
}

func diskRetireCommand(o *cli.Options) *cobra.Command {
	var loss lossFlags
	cmd := &cobra.Command{
		Use: "retire DISK", Short: "remove a disk from the cluster permanently", Args: cli.Args(cobra.ExactArgs(1)),
		Long: `retire removes a drained disk from the cluster (run 'eggs disk drain DISK' first). It cannot be
undone: the disk's id is never reused, and a wiped disk gets a new one.
--lost retires a disk whose data is lost: its blocks are rebuilt from parity.

` + lossHelp + `

` + cli.ExitCodes,
		RunE: withMembers(o, func(ctx context.Context, _ *client.Client, m *membership.View, a []string) error {
			f, err := diskToChange(m, a[0])
			if err != nil {
				return err
			}
			id := eggs.DiskID(f.Id).String()
			if loss.lost {
				err = explainRefusal("eggs disk retire --lost", id, m.RetireLostDisk(ctx, f, loss.options(o)))
			} else {
				err = explainRefusal("eggs disk retire", id, m.RetireDisk(ctx, f))
			}
			if err != nil {
				return err
			}
			o.Say("disk %s is retired", id)
			return nil
		}),
	}
	loss.add(cmd, "the disk's data is lost: rebuild it from parity")
	return cmd
}
