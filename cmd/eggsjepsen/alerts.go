package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"eggsfs/jepsen/harness"
)

func alertsCommand() *cobra.Command {
	var only []string
	var rules, out, bin string
	cmd := &cobra.Command{
		Use: "alerts", Short: "inject the fault behind each alert, and check which alerts fire",
		Args: cobra.NoArgs,
		Long: `alerts starts a three-node cluster for each fault, scrapes its metrics twice a few seconds
apart, and uses promtool to evaluate which alerts fire if that state lasts for hours. Each fault
must raise its own alerts and no others. It needs root and Debian's prometheus package.

Exit codes: 0 all passed, 1 something failed, 2 it could not run.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			wrong, err := harness.RaiseAlerts(cmd.Context(), bin, out, rules, only, cmd.OutOrStdout())
			if err != nil {
				return err
			}
			if wrong > 0 {
				fmt.Fprintf(cmd.OutOrStdout(), "%d faults raised other alerts than they should\n", wrong)
				return errFailed
			}
			return nil
		},
	}
	l := cmd.Flags()
	l.StringSliceVar(&only, "fault", nil, "names of faults (default: all)")
	l.StringVar(&rules, "rules", "packaging/prometheus/eggsfs.rules.yml", "file with the alerting rules")
	l.StringVar(&out, "out", "run/alerts", "folder for the nodes' logs and temporary data")
	addBinFlag(cmd, &bin)
	return cmd
}
