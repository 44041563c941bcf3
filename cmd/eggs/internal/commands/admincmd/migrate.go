package admincmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/maintenance/repair"
)

func migrateCommand(o *cli.Options) *cobra.Command {
	var disks []string
	var limit int64
	cmd := &cobra.Command{
		Use: "migrate", Short: "move blocks off draining and retired disks now", Args: cli.Args(cobra.NoArgs),
		Long: `migrate moves the blocks of retired and draining disks to other disks. It copies readable
blocks and rebuilds the others from parity. The nodes do this automatically; migrate does it
immediately, from this machine. The nodes erase the old blocks within a minute or two.
It can be interrupted and restarted at any time.

Exit codes: 0 all movable blocks were moved (a file under construction is moved once it is finished), 6 some
could not be moved; the others as in 'eggs help'.`,
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, _ []string) error {
			return migrate(ctx, o, c, disks, limit)
		}),
	}
	cmd.Flags().StringArrayVar(&disks, "disk", nil, "migrate only the disk with this id; can be repeated")
	cli.AddRateFlag(cmd, &limit, "bandwidth")
	return cmd
}

// migrate moves the blocks off the disks that are named, or off all that are leaving.
func migrate(ctx context.Context, o *cli.Options, c *client.Client, disks []string, limit int64) error {
	chosen, err := chooseLeaving(ctx, c, disks)
	if err != nil {
		return err
	}
	if len(chosen) == 0 {
		o.Say("no disk is leaving")
		return printMigrated(o, repair.SchedulerStats{}, repair.WorkerStats{})
	}
	worker := repair.NewWorker(c, repair.WorkerConfig{Rate: limit})
	scheduler := repair.NewScheduler(c, repair.AllShards{}, worker, repair.SchedulerConfig{})
	stop := cli.LogProgress(ctx, o, func(took time.Duration) string {
		return migrateLine(scheduler.Stats().Queued, worker.Stats(), took)
	})
	err = scheduler.Once(ctx, chosen)
	stop()
	st := worker.Stats()
	err = cmp.Or(err, printMigrated(o, scheduler.Stats(), st))
	o.Say("moved %s of %s, %d of them rebuilt", display.Count(st.Blocks, "block"), display.Count(st.Spans, "span"),
		st.Rebuilt)
	if err != nil {
		return cli.Partly(err)
	}
	return nil
}

// printMigrated prints the totals, if JSON is asked for.
func printMigrated(o *cli.Options, found repair.SchedulerStats, st repair.WorkerStats) error {
	if !o.JSON() {
		return nil
	}
	return cli.PrintJSON(map[string]uint64{
		"spans": st.Spans, "blocks": st.Blocks, "bytes": st.Bytes, "rebuilt": st.Rebuilt,
		"failed": found.Failed, "lost_spans": st.Lost,
	})
}

// chooseLeaving returns the disks named, or all that are leaving.
func chooseLeaving(ctx context.Context, c *client.Client, names []string) ([]eggs.DiskID, error) {
	facts, err := clusterfacts.Fetch(ctx, c)
	if err != nil {
		return nil, err
	}
	leaving := clusterfacts.LeavingDisks(facts)
	var out []eggs.DiskID
	for _, s := range names {
		n, err := eggs.ParseNodeID(s)
		if err != nil {
			return nil, cli.Usage(fmt.Errorf("--disk %s: not a disk's id", s))
		}
		if leaving[eggs.DiskID(n)] == clusterfacts.Stays {
			return nil, cli.Usage(fmt.Errorf(
				"--disk %s: it is neither draining, absent nor retired; run 'eggs disk drain %[1]s' first", s))
		}
		out = append(out, eggs.DiskID(n))
	}
	if names == nil {
		out = slices.Collect(maps.Keys(leaving))
	}
	slices.Sort(out)
	return out, nil
}

func migrateLine(queued int, st repair.WorkerStats, took time.Duration) string {
	s := fmt.Sprintf("%s to look at, %s moved, %s", display.Count(queued, "file"),
		display.Count(st.Blocks, "block"), humanize.IBytes(st.Bytes))
	if took > time.Second {
		s += fmt.Sprintf(" (%s/s)", humanize.IBytes(uint64(float64(st.Bytes)/took.Seconds())))
	}
	return s
}
