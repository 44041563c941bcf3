package toolcmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/doctor"
	"eggsfs/internal/display"
)

// doctorTime bounds the checks of the cluster. Each check has a shorter limit on the time without progress.
const doctorTime = time.Minute

func doctorCommand(o *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use: "doctor", Short: "diagnose network, configuration and host problems", Args: cli.Args(cobra.NoArgs),
		Long: `doctor checks what 'eggs status' cannot: the key file; connectivity from this machine to each
address in --cluster, step by step; whether this machine reaches each node's advertised address,
also with large packets (an MTU mismatch); gossip connectivity;
clocks and versions; full disks; and, on this machine, resource limits of nodes, FUSE prerequisites
and hung mounts. It is read-only, takes a few seconds and works even if the cluster is unreachable.
If the cluster answers, nodes and mounts with the addresses of other clusters are left out.
Each line starts with ok, WARN or FAIL, and advice follows below it. -q omits the ok lines.

Exit codes: 0 no check failed, 1 a check failed, 2 usage.`,
		Example: "  eggs doctor -q\n  eggs doctor -o json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), doctorTime)
			defer cancel()
			all := doctor.Examine(ctx, doctor.Config{
				Addrs: strings.Split(o.Cluster, ","), KeyFile: o.KeyFile, MountTable: cli.MountTable,
				StepTimeout: cli.StepTimeout, ErrorText: cli.UserMessage,
			})
			if cmd.Context().Err() != nil {
				return cmd.Context().Err()
			}
			return printFindings(o, all)
		},
	}
	return cmd
}

// printFindings prints what was found. It returns the exit code 1 if something fails.
func printFindings(o *cli.Options, all []doctor.Finding) error {
	labels := map[doctor.State]string{doctor.OK: "ok  ", doctor.Warn: "WARN", doctor.Fail: "FAIL"}
	var err error
	for _, f := range all {
		if f.State == doctor.Fail {
			err = cli.ExitWith(cli.ExitFailure)
		}
		if o.JSON() || o.Quiet && f.State == doctor.OK {
			continue
		}
		fmt.Fprintf(cli.Stdout, "%s  %s\n", labels[f.State], display.Line(f.What))
		if f.Do != "" {
			fmt.Fprintf(cli.Stdout, "      %s\n", display.Line(f.Do))
		}
	}
	if o.JSON() {
		return cmp.Or(cli.PrintJSON(all), err)
	}
	return err
}
