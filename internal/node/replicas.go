package node

import (
	"context"
	"fmt"
	"math"
	"runtime/debug"
	"sync/atomic"

	"eggsfs/cdc"
	"eggsfs/eggs"
	"eggsfs/internal/model/lease"
	"eggsfs/internal/raft/raftgroup"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// replicas are the replicas that this node hosts, with the shard or the coordinator that serves each. hosting.go
// decides when one may be started or deleted.
type replicas struct {
	host     *raftgroup.Host // nil until openGroups
	shards   [eggs.Shards]atomic.Pointer[raftshard.Shard]
	cdc      atomic.Pointer[cdc.CDC]
	cdcState *cdc.Machine  // is there without a replica of the coordinator, too
	holders  lease.Streams // of the leases of all shards
	leases   *lease.Budget
	changing chan struct{} // holds a token while replicas are started or deleted
	catchUp  catchUp

	lostToBugs atomic.Pointer[stops] // see stoppedGroups
}

func newReplicas() *replicas {
	return &replicas{
		cdcState: cdc.NewMachine(), changing: make(chan struct{}, 1), leases: lease.NewBudget(leaseBytes()),
	}
}

// leaseBytes returns the budget for leases: a 64th of the runtime's memory limit, which is --memory-target.
func leaseBytes() int64 {
	if limit := debug.SetMemoryLimit(-1); limit != math.MaxInt64 {
		return max(limit/64, lease.MinBudget)
	}
	return lease.MinBudget
}

// Group returns the replica of a group, or nil.
func (r *replicas) Group(id eggs.GroupID) *raftgroup.Group { return r.host.Group(id) }

// hosted returns a shard, or nil if it has no replica here.
func (r *replicas) hosted(id eggs.ShardID) *raftshard.Shard { return r.shards[id].Load() }

// leadsCDC reports whether this node leads the coordinator, as far as it knows.
func (r *replicas) leadsCDC() bool {
	g := r.Group(eggs.CDCGroup)
	return g != nil && g.Leads()
}

// FlushHolders implements views.Replicas.
func (r *replicas) FlushHolders(ctx context.Context, shard uint32) error {
	s, err := r.shard(shard)
	if err != nil {
		return err
	}
	return s.FlushHolders(ctx)
}

// leads reports whether this node leads a shard's group, as far as it knows.
func (r *replicas) leads(s eggs.ShardID) bool {
	g := r.host.Group(s.Group())
	return g != nil && g.Leads()
}

// shard is hosted for an id from a request, with the error to answer.
func (r *replicas) shard(id uint32) (*raftshard.Shard, error) {
	if id >= eggs.Shards {
		return nil, eggs.E("node.Serve", eggs.Invalid, fmt.Sprintf("shard %d: there are %d", id, eggs.Shards))
	}
	if s := r.shards[id].Load(); s != nil {
		return s, nil
	}
	return nil, r.NotHere(eggs.GroupID(id))
}

// NotHere returns the error for a group without a replica here. It names the leader, if that is known.
func (r *replicas) NotHere(g eggs.GroupID) error {
	e := &eggs.Error{Op: "node.Serve", Name: "group " + g.String(), Kind: eggs.NotLeader}
	if leaders, _ := r.host.Leaders(); int(g) < len(leaders) {
		e.Node = leaders[g]
	}
	return e
}

// changeMembers changes the members of a group that this node leads.
func (r *replicas) changeMembers(ctx context.Context, req *wire.ChangeMembers) error {
	g := r.host.Group(eggs.GroupID(req.Group))
	if g == nil {
		return r.NotHere(eggs.GroupID(req.Group))
	}
	to := eggs.NodeID(req.Node)
	switch req.Change {
	case wire.ChangeMembers_ADD_LEARNER:
		return g.AddLearner(ctx, to)
	case wire.ChangeMembers_PROMOTE:
		return g.Promote(ctx, to)
	case wire.ChangeMembers_REMOVE:
		return g.Remove(ctx, to)
	case wire.ChangeMembers_TRANSFER:
		return g.Transfer(ctx, to)
	}
	return eggs.E("node.ChangeMembers", eggs.Invalid, fmt.Sprintf("change %d", req.Change))
}

// ledTimes returns the times of the shards that this node leads, by shard, and 0 for the others.
func (r *replicas) ledTimes() []eggs.Time {
	times := make([]eggs.Time, eggs.Shards)
	for s := range times {
		if shard := r.shards[s].Load(); shard != nil && r.leads(eggs.ShardID(s)) {
			times[s] = shard.Time()
		}
	}
	return times
}

// latestTime returns the time of the newest entry in this node's shards, or 0.
func (r *replicas) latestTime() (latest eggs.Time) {
	for s := range r.shards {
		if shard := r.shards[s].Load(); shard != nil {
			latest = max(latest, shard.Time())
		}
	}
	return latest
}

// drop deletes a replica.
func (r *replicas) drop(g eggs.GroupID) error {
	if g == eggs.CDCGroup {
		r.cdc.Store(nil)
	} else {
		r.shards[g].Store(nil)
	}
	return r.host.Drop(g)
}

// leadersOf returns the set of nodes that lead the groups, as far as this node knows.
func (r *replicas) leadersOf(groups map[int]func()) map[uint64]bool {
	leaders, _ := r.host.Leaders()
	nodes := map[uint64]bool{}
	for g := range groups {
		nodes[uint64(leaders[g])] = leaders[g] != 0
	}
	return nodes
}

// Leaders implements placer.Groups.
func (r *replicas) Leaders() []eggs.NodeID {
	leaders, _ := r.host.Leaders()
	return leaders
}

// Voters implements placer.Groups.
func (r *replicas) Voters(group uint32) []uint64 {
	if g := r.Group(eggs.GroupID(group)); g != nil {
		return g.Status().Voters
	}
	return nil
}
