package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/internal/settings/unitflag"
	"eggsfs/jepsen/harness"
)

func mirrorCommand() *cobra.Command {
	const stagger = 3 * time.Second
	var f flags
	cmd := &cobra.Command{
		Use: "mirror", Short: "run a mirror between two sites under faults, and promote it", Args: cobra.NoArgs,
		Long: `mirror starts two clusters, writers on one and "eggs mirror run" at the other. It partitions the
sites, kills and pauses nodes and the mirror, and then promotes the replica under load: with odd
seeds during a partition, and with every other pair of seeds while the mirror is paused. Every
third seed continues with a failback and a planned switchover. It needs root.

Exit codes: 0 all passed, 1 something failed, 2 it could not run.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s := &series{flags: &f, out: cmd.OutOrStdout(), do: harness.RunMirror}
			s.command = func(o harness.Options) string {
				return fmt.Sprintf("eggsjepsen mirror --nodes %d --seed %d --pace %s", o.Nodes, o.Seed, o.Pace)
			}
			return s.runAll(cmd.Context(), stagger)
		},
	}
	l := cmd.Flags()
	l.SortFlags = false
	l.IntVar(&f.o.Nodes, "nodes", 1, "servers at each site, 1 to 9")
	l.Uint64Var(&f.o.Seed, "seed", 1, "seed of the faults and the operations")
	l.StringVar(&f.o.Out, "out", "run/mirror", "folder of the report")
	addBinFlag(cmd, &f.o.Bin)
	unitflag.Duration(l, &f.o.Pace, "pace", 60*time.Millisecond, "mean pause of each writer between operations")
	l.BoolVar(&f.o.Keep, "keep", false, "keep the data of a run that has passed")
	l.IntVar(&f.jobs, "jobs", 1, "concurrent runs")
	l.IntVar(&f.runs, "runs", 1, "runs, each with the next seed, in folders by seed below --out")
	return cmd
}
