package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/doctor"
	"eggsfs/internal/display"
)

// doctorTime bounds the checks of the cluster. Each check has a shorter limit on the time without progress.
const doctorTime = time.Minute

// stepTimeout limits each step of connecting to a node. A healthy node takes milliseconds. Tests raise it.
var stepTimeout = 3 * time.Second

// mountTable lists the mounts that doctor checks. Tests replace it.
var mountTable = "/proc/self/mountinfo"

func doctorCommand(o *options) *cobra.Command {
	cmd := &cobra.Command{
		Use: "doctor", Short: "diagnose network, configuration and host problems", Args: args(cobra.NoArgs),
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
				Addrs: strings.Split(o.cluster, ","), KeyFile: o.keyFile, MountTable: mountTable,
				StepTimeout: stepTimeout, ErrorText: userMessage,
			})
			if cmd.Context().Err() != nil {
				return cmd.Context().Err()
			}
			return o.printFindings(all)
		},
	}
	return cmd
}

// explainSilence replaces the error of a cluster that does not answer, if its first address has an MTU mismatch.
func (o *options) explainSilence(ctx context.Context, err error) error {
	addr, _, _ := strings.Cut(o.cluster, ",")
	found := doctor.Config{KeyFile: o.keyFile, StepTimeout: stepTimeout}.CheckMTU(ctx, addr)
	if len(found) == 0 {
		return err
	}
	return plainError{fmt.Sprintf("no node answers at %s: %s; %s", o.cluster, found[0].What, found[0].Do), err}
}

// printFindings prints what was found. It returns the exit code 1 if something fails.
func (o *options) printFindings(all []doctor.Finding) error {
	labels := map[doctor.State]string{doctor.OK: "ok  ", doctor.Warn: "WARN", doctor.Fail: "FAIL"}
	var err error
	for _, f := range all {
		if f.State == doctor.Fail {
			err = codeError{exitFailure}
		}
		if o.json() || o.quiet && f.State == doctor.OK {
			continue
		}
		fmt.Fprintf(stdout, "%s  %s\n", labels[f.State], display.Line(f.What))
		if f.Do != "" {
			fmt.Fprintf(stdout, "      %s\n", display.Line(f.Do))
		}
	}
	if o.json() {
		return cmp.Or(printJSON(all), err)
	}
	return err
}
