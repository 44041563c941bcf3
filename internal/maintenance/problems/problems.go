// Package problems completes the list of a cluster's problems, from which `eggs status`, the status page, the health
// metric and notifications all come.
//
// Package health finds those that the nodes' reports show. This package adds those that take queries of the shards.
package problems

import (
	"context"
	"maps"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/wire"
)

// queryTimeout is how long a part of a survey may make no progress. It covers an election.
const queryTimeout = 10 * time.Second

// Status returns the status of a cluster with all its problems.
func Status(ctx context.Context, c *client.Client) (*client.ClusterStatus, error) {
	st, err := c.ClusterStatus(ctx)
	if err != nil {
		return nil, err
	}
	return Survey(ctx, c, st, LeavingDisks(st)).AddTo(st), nil
}

// LeavingDisks returns the disks whose blocks move to others, in order.
func LeavingDisks(st *client.ClusterStatus) []eggs.DiskID {
	return slices.Sorted(maps.Keys(clusterfacts.LeavingDisks(st.NewestFacts())))
}

// Findings are what only the shards know.
type Findings struct {
	Problems []*wire.Problem
	Notes    []string
	Left     map[eggs.DiskID]repair.Left // on the leaving disks; nil if it could not be counted
}

// Survey queries the shards, unless some have no majority. leaving may omit disks that are known to be empty.
func Survey(ctx context.Context, c *client.Client, st *client.ClusterStatus, leaving []eggs.DiskID) (f Findings) {
	if !st.NoMajority() {
		f.addLeavingDisks(ctx, c, st, leaving)
		f.addMovedSchedules(ctx, c, st)
	}
	return f
}

// AddTo returns a copy of a status that has the findings too.
func (f Findings) AddTo(st *client.ClusterStatus) *client.ClusterStatus {
	all := *st
	all.Problems = slices.Concat(st.Problems, f.Problems)
	all.Notes = slices.Concat(st.Notes, f.Notes)
	if len(f.Problems) > 0 && all.Health == client.Healthy {
		all.Health = client.Degraded
	}
	return &all
}
