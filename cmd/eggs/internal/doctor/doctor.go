// Package doctor has the checks of 'eggs doctor': the key file, the connection to each address, the nodes' reports, and
// the nodes and mounts on this machine. The checks are read-only and work while the cluster is unreachable. They return
// findings, and print nothing.
//
// The problems that 'eggs status' lists come from package health; this package only repeats them.
package doctor

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/nodeaddr"
)

// State is the severity of a finding.
type State string

// The states of a finding.
const (
	OK   State = "ok"
	Warn State = "warn" // it works, but something may go wrong
	Fail State = "fail" // something does not work
)

// Finding is one result of a check. Its JSON is the output of 'eggs doctor'.
type Finding struct {
	State State  `json:"state"`
	What  string `json:"what"`
	Do    string `json:"do,omitempty"`
}

// findings are those of one check.
type findings []Finding

func (f *findings) add(state State, do, what string, a ...any) {
	*f = append(*f, Finding{state, fmt.Sprintf(what, a...), do})
}

// Config says what to examine. All fields but KeyFile are required.
type Config struct {
	Addrs       []string           // of nodes, as HOST:PORT
	KeyFile     string             // "": the default one
	MountTable  string             // a file in the format of /proc/self/mountinfo
	StepTimeout time.Duration      // of each step of connecting to a node
	ErrorText   func(error) string // words an error of the cluster for the user
}

// Examine runs all checks. Those of this machine need to know the cluster's addresses first.
func Examine(ctx context.Context, cfg Config) []Finding {
	var cluster, paths findings
	addrs := cfg.Addrs
	connections, clients := make([]findings, len(addrs)), make([]*client.Client, len(addrs))
	key, usable := cfg.checkKey()
	var wg sync.WaitGroup
	for i, addr := range addrs {
		wg.Go(func() { connections[i], clients[i] = cfg.checkConnection(ctx, addr, usable) })
	}
	wg.Wait()
	var own nodeaddr.Cluster
	for _, c := range clients {
		if c == nil {
			continue
		}
		defer c.Close()
		if own == nil {
			wg.Go(func() { cluster = cfg.checkCluster(ctx, c) })
			wg.Go(func() { paths = cfg.checkPaths(ctx, c.Routes().GetNodes()) })
			own = nodeaddr.ClusterOf(c.Routes(), addrs)
		}
	}
	machine := slices.Concat(checkLimits("/proc", own), checkFuse("/dev/fuse", "/etc/fuse.conf"),
		checkMounts(cfg.MountTable, own))
	wg.Wait()
	all := key
	for _, w := range connections {
		for _, f := range w {
			if slices.Contains(paths, f) {
				continue
			}
			if f.State == Fail && cluster != nil {
				f.State = Warn // another address answers, which is enough
			}
			all = append(all, f)
		}
	}
	return slices.Concat(all, paths, cluster, machine)
}
