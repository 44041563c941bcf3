package main

import (
	"fmt"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/jepsen/harness"
)

// outages are those that a cluster must survive.
var outages = []harness.Outage{
	{Nodes: 3, Gone: 1}, {Nodes: 3, Gone: 1, Cut: true}, {Nodes: 5, Gone: 2}, {Nodes: 5, Gone: 2, Cut: true},
}

func availabilityCommand() *cobra.Command {
	var trials, only int
	var out, bin string
	cmd := &cobra.Command{
		Use: "availability", Short: "measure the failover time after the loss of a minority of nodes",
		Args: cobra.NoArgs,
		Long: `availability kills or partitions one of three nodes and two of five, and measures the time until
every shard and the coordinator have acknowledged a write. Background clients write throughout;
all acknowledged writes must be present at the end.

Exit codes: 0 all groups recovered and nothing was lost, 1 otherwise, 2 it could not run.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if trials < 1 {
				return fmt.Errorf("availability: %d trials, must be 1 or more", trials)
			}
			to := cmd.OutOrStdout()
			table := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
			fmt.Fprintln(table, "OUTAGE\tTRIALS\tMEDIAN\tWORST\tWRITES ACKNOWLEDGED, ALL THERE\tOF UNKNOWN OUTCOME")
			for i, o := range outages {
				if only > 0 && i+1 != only {
					continue
				}
				a, err := harness.Available(cmd.Context(), bin, out, o, trials, to)
				if err != nil {
					fmt.Fprintf(to, "%s: %v\n", o, err)
					return errFailed
				}
				slices.Sort(a.Times)
				ms := func(d time.Duration) time.Duration { return d.Round(10 * time.Millisecond) }
				fmt.Fprintf(table, "%s\t%d\t%s\t%s\t%d\t%d\n", o, trials, ms(a.Times[trials/2]), ms(a.Times[trials-1]),
					a.Acked, a.Unknown)
			}
			return table.Flush()
		},
	}
	cmd.Flags().IntVar(&trials, "trials", 20, "trials per outage, at least 1")
	cmd.Flags().IntVar(&only, "only", 0, "one outage: 1 or 2 are one of three nodes, 3 or 4 two of five; 0 for all")
	cmd.Flags().StringVar(&out, "out", "run/availability", "folder of the clusters' data, removed in the end")
	addBinFlag(cmd, &bin)
	return cmd
}
