package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/internal/display"
)

// doctorTime bounds the checks of the cluster. Each check has a shorter time of its own.
const doctorTime = 10 * time.Second

// The states of a finding.
const (
	fine  = "ok"
	warns = "warn" // it works, but something may go wrong
	fails = "fail" // something does not work
)

// finding is what a check of doctor found.
type finding struct {
	State string `json:"state"`
	What  string `json:"what"`
	Do    string `json:"do,omitempty"`
}

// findings are those of one check.
type findings []finding

func (f *findings) add(state, do, what string, a ...any) {
	*f = append(*f, finding{state, fmt.Sprintf(what, a...), do})
}

func doctorCommand(o *options) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use: "doctor", Short: "diagnose network, configuration and host problems", Args: args(cobra.NoArgs),
		Long: `doctor checks what 'eggs status' cannot: the key file; connectivity from this machine to each
address in --cluster, step by step; the nodes' advertised addresses and gossip connectivity;
clocks and versions; full disks; and, on this machine, resource limits of nodes, FUSE prerequisites
and hung mounts. It is read-only, takes a few seconds and works even if the cluster is unreachable.
If the cluster answers, nodes and mounts with the addresses of other clusters are left out.
Each line starts with ok, WARN or FAIL, and advice follows below it. -q omits the ok lines.

Exit codes: 0 no check failed, 1 a check failed, 2 usage.`,
		Example: "  eggs doctor -q\n  eggs doctor -o json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if asJSON && !o.json() {
				if err := refuseFlags(cmd, "with --json", "output"); err != nil {
					return err
				}
				o.output = "json"
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), doctorTime)
			defer cancel()
			all := o.examine(ctx)
			if cmd.Context().Err() != nil {
				return cmd.Context().Err()
			}
			return o.printFindings(all)
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "the same as -o json")
	return cmd
}

// examine runs all checks. Those of this machine need to know the cluster's addresses first.
func (o *options) examine(ctx context.Context) findings {
	var cluster findings
	addrs := strings.Split(o.cluster, ",")
	connections, clients := make([]findings, len(addrs)), make([]*client.Client, len(addrs))
	key, usable := o.checkKey()
	var wg sync.WaitGroup
	for i, addr := range addrs {
		wg.Go(func() { connections[i], clients[i] = o.checkConnection(ctx, addr, usable) })
	}
	wg.Wait()
	var own clusterAddresses
	for _, c := range clients {
		if c == nil {
			continue
		}
		defer c.Close()
		if own == nil {
			wg.Go(func() { cluster = checkCluster(ctx, c) })
			own = addressesOf(c.Routes(), addrs)
		}
	}
	machine := slices.Concat(checkLimits("/proc", own), checkFuse("/dev/fuse", "/etc/fuse.conf"),
		checkMounts(mountTable, own))
	wg.Wait()
	all := key
	for _, w := range connections {
		for _, f := range w {
			if f.State == fails && cluster != nil {
				f.State = warns // another address answers, which is enough
			}
			all = append(all, f)
		}
	}
	return slices.Concat(all, cluster, machine)
}

// printFindings prints what was found. It returns the exit code 1 if something fails.
func (o *options) printFindings(all findings) error {
	labels := map[string]string{fine: "ok  ", warns: "WARN", fails: "FAIL"}
	var err error
	for _, f := range all {
		if f.State == fails {
			err = codeError{exitFailure}
		}
		if o.json() || o.quiet && f.State == fine {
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
