package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

func diskCommand(o *options) *cobra.Command {
	cmd := &cobra.Command{
		Use: "disk", Short: "list, add, drain and retire disks", Args: args(cobra.NoArgs),
		Long: `Specify a disk by its id or a prefix of it.

` + exitCodes,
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
	Class    string `json:"class"`
	State    string `json:"state"` // ok, no-write, read-only, draining, drained, not served or retired
	Capacity uint64 `json:"capacity_bytes"`
	Free     uint64 `json:"free_bytes"`
	Blocks   uint64 `json:"blocks"`
	Why      string `json:"why,omitempty"`
	Since    string `json:"since,omitempty"` // retired or silent

	OldestCheck *float64 `json:"oldest_check_seconds,omitempty"` // absent if the disk does not scrub itself
}

func (m *members) diskRow(f *wire.DiskFact) diskRow {
	r := diskRow{
		ID: eggs.DiskID(f.Id).String(), Node: eggs.NodeID(f.Node).String(), Class: display.Class(f.Class), State: "ok",
		Why: f.Why, Host: m.host(f.Node),
	}
	s := m.disks[f.Id]
	if s != nil {
		r.Path, r.Capacity, r.Free, r.Blocks = s.Path, s.Capacity, s.Free, s.Blocks
	}
	if scrub := s.GetScrub(); scrub != nil {
		r.OldestCheck = new(time.Duration(scrub.OldestNs).Truncate(time.Second).Seconds())
	}
	if b := m.failed[f.Id]; s == nil && b != nil && !f.Retired {
		r.Path, r.Why = b.Path, client.PlainCause(b.Error)
	}
	if s.GetReadOnly() != "" && !f.Retired {
		r.Why = client.PlainCause(s.ReadOnly)
	}
	since := int64(0)
	switch {
	case f.Retired:
		r.State, since = "retired", f.RetiredAt
	case s == nil:
		r.State, since = "not served", f.SilentSince
	case f.Draining && s.Blocks == 0:
		r.State = "drained"
	case f.Draining:
		r.State = "draining"
	case s.ReadOnly != "":
		r.State = "read-only"
	case f.NoWrite:
		r.State = "no-write"
	}
	if since != 0 {
		r.Since = eggs.Time(since).Std().UTC().Format(time.RFC3339)
	}
	return r
}

// listedDisk is diskRow with the state "drained" for a read-only disk that can be retired.
func listedDisk(ctx context.Context, c *client.Client, m *members, f *wire.DiskFact) diskRow {
	const limit = 5 * time.Second // the check asks every shard, and the list is needed most while one is down
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	r := m.diskRow(f)
	if r.State == "draining" && isUnneeded(ctx, c, m, eggs.DiskID(f.Id)) {
		r.State = "drained"
	}
	return r
}

// classNamed is the reverse of display.Class. It returns 0 for an unknown name.
func classNamed(name string) uint32 {
	for _, class := range []uint8{eggs.ClassHDD, eggs.ClassFlash} {
		if display.Class(uint32(class)) == name {
			return uint32(class)
		}
	}
	return 0
}

func diskListCommand(o *options) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "list disks with their state and block count",
		Args: args(cobra.NoArgs),
		Long: `list shows every disk: its node, its state (ok, no-write, read-only, draining, drained, not
served) and the blocks on it. --all includes retired disks.

` + exitCodes,
		RunE: withMembers(o, func(ctx context.Context, c *client.Client, m *members, _ []string) error {
			rows := []diskRow{}
			for _, f := range m.facts.Disks {
				if all || !f.Retired {
					rows = append(rows, listedDisk(ctx, c, m, f))
				}
			}
			m.warnStale(o)
			if o.json() {
				return printJSON(rows)
			}
			w := newTable(stdout, "DISK\tNODE\tCLASS\tSTATE\tBLOCKS\tFREE\tCAPACITY\tHOST\tPATH")
			for _, r := range rows {
				fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%d\t%s\t%s\t%s\t%s\n", r.ID, r.Node, r.Class,
					strings.TrimSpace(r.State+" "+r.Since), r.Blocks, humanize.IBytes(r.Free),
					humanize.IBytes(r.Capacity), display.Cell(r.Host),
					strings.TrimSpace(quoted(r.Path)+" "+display.Line(r.Why)))
			}
			return w.Flush()
		}),
	}
	cmd.Flags().BoolVar(&all, "all", false, "include retired disks")
	return cmd
}

// diskToChange returns the disk that a user names. It fails while nothing about disks can be changed.
func (m *members) diskToChange(id string) (*wire.DiskFact, error) {
	f, err := m.disk(id)
	if err == nil {
		err = m.checkCoordinator("eggs disk", id)
	}
	return f, err
}

func diskDrainCommand(o *options) *cobra.Command {
	var undo, noWait bool
	cmd := &cobra.Command{
		Use: "drain DISK", Short: "move all blocks off a disk, without downtime", Args: args(cobra.ExactArgs(1)),
		Long: `drain moves a disk's blocks to other disks and waits until it is empty; 'eggs disk retire'
then removes it permanently. A read-only or dead disk can't erase its blocks, so its drain ends
when no file needs them. Ctrl-C stops waiting, but the drain continues. --undo cancels the drain.

` + exitCodes,
		RunE: withMembers(o, func(ctx context.Context, c *client.Client, m *members, a []string) error {
			f, err := m.diskToChange(a[0])
			if err != nil {
				return err
			}
			if err := putDisk(ctx, c, &wire.DiskFact{Id: f.Id, Draining: !undo}, maskDiskDraining); err != nil {
				return err
			}
			if undo || noWait {
				o.sayDraining(ctx, c, "disk "+eggs.DiskID(f.Id).String(), !undo, eggs.DiskID(f.Id))
				return nil
			}
			return waitDrained(ctx, o, "disk "+eggs.DiskID(f.Id).String(), func() (drainLeft, error) {
				m, err := readMembers(ctx, c)
				if err != nil {
					return drainLeft{n: 1, text: err.Error(), stuck: func() string { return "" }}, nil
				}
				return leftOnDisk(ctx, c, m, eggs.DiskID(f.Id))
			})
		}),
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "cancel the drain")
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "return without waiting for the drain to finish")
	return cmd
}

func diskNoWriteCommand(o *options) *cobra.Command {
	var undo bool
	cmd := &cobra.Command{
		Use: "no-write DISK", Short: "stop placing new blocks on a disk", Args: args(cobra.ExactArgs(1)),
		Long: `no-write stops placing new blocks on a disk. Its existing blocks remain readable. --undo reverts it.

` + exitCodes,
		RunE: withMembers(o, func(ctx context.Context, c *client.Client, m *members, a []string) error {
			f, err := m.diskToChange(a[0])
			if err != nil {
				return err
			}
			if err := putDisk(ctx, c, &wire.DiskFact{Id: f.Id, NoWrite: !undo}, maskNoWrite); err != nil {
				return err
			}
			if undo {
				o.say("disk %s is no longer closed for new blocks", eggs.DiskID(f.Id))
			} else {
				o.say("disk %s is closed for new blocks", eggs.DiskID(f.Id))
			}
			return nil
		}),
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "allow new blocks again")
	return cmd
}

func diskRetireCommand(o *options) *cobra.Command {
	var loss lossFlags
	cmd := &cobra.Command{
		Use: "retire DISK", Short: "remove a disk from the cluster permanently", Args: args(cobra.ExactArgs(1)),
		Long: `retire removes a drained disk from the cluster (run 'eggs disk drain' first). It cannot be
undone: the disk's id is never reused, and a wiped disk gets a new one.
--lost retires a disk whose data is lost: its blocks are rebuilt from parity.

` + lossHelp + `

` + exitCodes,
		RunE: withMembers(o, func(ctx context.Context, c *client.Client, m *members, a []string) error {
			f, err := m.diskToChange(a[0])
			if err != nil {
				return err
			}
			why := "asked for, empty"
			if loss.lost {
				why = "asked for, declared lost"
			}
			switch id := eggs.DiskID(f.Id); {
			case f.Retired:
			case loss.lost:
				err = loss.confirm(ctx, o, c, m, "eggs disk retire --lost", id.String(), []eggs.DiskID{id})
			default:
				err = emptyDisk(ctx, c, "eggs disk retire", f.Id)
			}
			if err != nil {
				return err
			}
			if err := putDisk(ctx, c, &wire.DiskFact{Id: f.Id, Retired: true, Why: why}, maskRetired); err != nil {
				return err
			}
			o.say("disk %s is retired", eggs.DiskID(f.Id))
			return nil
		}),
	}
	loss.add(cmd, "the disk's data is lost: rebuild it from parity")
	return cmd
}
