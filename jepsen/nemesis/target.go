package nemesis

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/procs"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/lossy"
)

// Target is the cluster that faults are injected into.
type Target struct {
	Cluster *cluster.Cluster
	Client  *client.Client // to find leaders with; not one of the workloads'
	Disks   []*lossy.FS    // by node; nil without
	Drives  []NodeDrives   // by node; nil without
	Untimed bool           // faults don't limit the duration of single operations
	Mounts  []*cluster.Mount
	Clocks  []string // files of clock offsets, by node; nil without
	// Releasing is locked, by mount, to keep the workloads from releasing their locks and closing their files.
	Releasing []sync.RWMutex
	// AwaitProgress waits, for a limited time, until each stream has done a transfer that began after since.
	// It may be nil.
	AwaitProgress func(ctx context.Context, since time.Time)

	mu          sync.Mutex
	damagedNode int          // the only node whose data may be damaged, from 1; 0: not chosen yet
	replaced    bool         // a node has lost all its blocks in this run
	temporary   map[int]bool // nodes that joined for a while, by index
	repairing   sync.Mutex

	linksRestored time.Time // when the last of linkKinds was healed; they run one at a time

	// Of operator mistakes, which run one at a time.
	spare       *cluster.Node // the machine of clones
	cloneServed bool
}

// leaveAlone keeps other faults away from a node.
func (t *Target) leaveAlone(n *cluster.Node) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.temporary == nil {
		t.temporary = map[int]bool{}
	}
	t.temporary[n.Index] = true
}

// alive returns the nodes that faults may hit, in random order.
func (t *Target) alive(rng *rand.Rand) []*cluster.Node {
	t.mu.Lock()
	temporary := maps.Clone(t.temporary)
	t.mu.Unlock()
	var some []*cluster.Node
	for _, n := range t.Cluster.Nodes() {
		if !n.Removed() && !temporary[n.Index] {
			some = append(some, n)
		}
	}
	rng.Shuffle(len(some), func(i, j int) { some[i], some[j] = some[j], some[i] })
	return some
}

// aliveNodes is alive with the nodes' numbers in the network.
func (t *Target) aliveNodes(rng *rand.Rand) (order []int) {
	for _, n := range t.alive(rng) {
		order = append(order, n.Index)
	}
	return order
}

// leader returns the node that leads a group, as far as the client knows.
func (t *Target) leader(g eggs.GroupID) (*cluster.Node, error) {
	routes := t.Client.Routes()
	leaders := routes.GetLeaders()
	if int(g) < len(leaders) {
		for _, n := range routes.GetNodes() {
			if n.Id != leaders[g] {
				continue
			}
			for _, node := range t.Cluster.Nodes() {
				if node.Addr == n.Address {
					return node, nil
				}
			}
		}
	}
	return nil, fmt.Errorf("%w: nobody is known to lead group %s", errSkipped, g)
}

func names(nodes []*cluster.Node) string {
	var all []string
	for _, n := range nodes {
		all = append(all, n.Name())
	}
	return strings.Join(all, " ")
}

// Start starts nodes and waits until they are ready: only then is a fault healed. A node that another fault keeps
// from being ready is left to the end of the run. One whose log or state was damaged by a fault is repaired.
func (t *Target) Start(ctx context.Context, nodes []*cluster.Node) error {
	for _, n := range nodes {
		if n.Damage() != "" {
			continue
		}
		if err := n.Start(); err != nil {
			return err
		}
	}
	ready, cancel := context.WithTimeout(ctx, readyLimit)
	defer cancel()
	for _, n := range nodes {
		err := n.WaitReady(ready)
		if n.Damage() != "" && n.Index == t.damageableIndex() {
			if err := t.repairOnce(ctx, n); err != nil {
				return err
			}
			continue
		}
		if err != nil && ready.Err() == nil && !causedByOther(err) {
			return err
		}
	}
	return nil
}

// otherFaults are what a node says that another fault has ended or keeps from starting.
var otherFaults = []string{
	"signal: killed", "signal: terminated", "no space left", "input/output error", "the disk stalls",
	"stopped before others took over",
}

func causedByOther(err error) bool {
	return errors.Is(err, procs.ErrStopped) || slices.ContainsFunc(otherFaults, func(words string) bool {
		return strings.Contains(err.Error(), words)
	})
}
