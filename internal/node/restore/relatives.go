package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"eggsfs/cdc"
	"eggsfs/eggs"
	"eggsfs/internal/node/datadir"
	"eggsfs/wire"
)

// Prober asks the process at an address who it is. A probe.Prober implements it.
type Prober interface {
	StatusAt(ctx context.Context, addr string) (*wire.NodeStatus, error)
	NodeAt(ctx context.Context, addr string) (node eggs.NodeID, stalled bool)
}

// related reports whether a node belongs to an ancestor, or to another cluster that descends from one. A drill has no
// disks and no clients, and does not count.
func related(l *datadir.Lineage, st *wire.NodeStatus) bool {
	return !st.Lineage.GetDrill() && slices.ContainsFunc(
		slices.Concat(st.Lineage.GetAncestors(), []uint64{st.Cluster}),
		func(id uint64) bool { return slices.Contains(l.Ancestors, eggs.ClusterID(id).String()) })
}

// descendant returns the lineage of a cluster that is restored from a backup with these records.
func descendant(records *cdc.Records, drill bool) *wire.Lineage {
	parent := records.Cluster.Lineage
	l := &wire.Lineage{Ancestors: slices.Concat(parent.GetAncestors(), []uint64{records.Cluster.Id}), Drill: drill}
	for _, n := range records.Nodes {
		if !n.Removed && n.Address != "" {
			l.Addresses = append(l.Addresses, n.Address)
		}
	}
	if parent.GetDrill() { // the disks are with the cluster that the drill was made from
		l.Addresses = slices.Clone(parent.Addresses)
	}
	slices.Sort(l.Addresses)
	l.Addresses = slices.Compact(l.Addresses)
	for _, d := range records.Disks {
		l.Disks = append(l.Disks, d.Id)
	}
	return l
}

// checkRelativesStopped fails with Kind InUse if a node of a related cluster answers at one of the addresses, or a
// server that can't be distinguished from one. own is the cluster that asks.
func checkRelativesStopped(
	ctx context.Context, p Prober, l *datadir.Lineage, own eggs.ClusterID, addrs []string,
) error {
	found := make([]string, len(addrs))
	var asking sync.WaitGroup
	for i, addr := range addrs {
		asking.Go(func() {
			st, err := p.StatusAt(ctx, addr)
			cluster := eggs.ClusterID(st.GetCluster())
			switch {
			case st != nil && cluster == own:
			case st != nil && slices.Contains(l.Ancestors, cluster.String()):
				found[i] = fmt.Sprintf("a node of cluster %s answers at %s", cluster, addr)
			case err == nil && related(l, st):
				found[i] = fmt.Sprintf("a node of cluster %s, which is a restore of the same cluster, answers at %s",
					cluster, addr)
			case err != nil && st != nil, errors.Is(err, eggs.Permission), errors.Is(err, eggs.Version):
				found[i] = fmt.Sprintf("a server answers at %s and may be one of its nodes (%s)",
					addr, eggs.KindOf(err))
			}
		})
	}
	asking.Wait()
	if err := ctx.Err(); err != nil {
		return err
	}
	if found = slices.DeleteFunc(found, func(s string) bool { return s == "" }); len(found) == 0 {
		return nil
	}
	return eggs.E("", eggs.InUse, "the cluster of the backup still runs: "+strings.Join(found, "; "))
}

// checkNoneStalled fails with Kind InUse if a process at one of the addresses accepts connections and does not answer.
// That may be a node of the old cluster, which would resume beside the restored one. Adoption of disks does not check
// this: by then it may be a node of the restored cluster that is starting.
func checkNoneStalled(ctx context.Context, p Prober, addrs []string) error {
	stalled := make([]string, len(addrs))
	var asking sync.WaitGroup
	for i, addr := range addrs {
		asking.Go(func() {
			if _, is := p.NodeAt(ctx, addr); is {
				stalled[i] = addr
			}
		})
	}
	asking.Wait()
	stalled = slices.DeleteFunc(stalled, func(s string) bool { return s == "" })
	if len(stalled) == 0 || ctx.Err() != nil {
		return ctx.Err()
	}
	return eggs.E("", eggs.InUse, "a process accepts connections but does not answer at "+strings.Join(stalled, ", ")+
		": it may be a stalled node of the backup's cluster. Nothing was changed. Stop it first, or, if it is "+
		"unrelated, give --restore-ignore ADDRESS (restore.md in the runbook)")
}
