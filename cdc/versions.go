package cdc

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/model/retention"
	"eggsfs/wire"
)

// deleteVersion removes a version, and gives the file that it owned to the collector. See "delete version" in doc.go.
func (s *steps) deleteVersion(op *wire.DeleteVersion) (*wire.CdcReply, bool) {
	_, no, ok := s.do(stageFirst, op.Dir, &wire.Verb{Verb: &wire.Verb_DeleteVersion{DeleteVersion: op}})
	if !ok || no != nil || !op.Edge.Owned {
		return &wire.CdcReply{Error: no}, ok
	}
	return s.makeTransient(op.Edge.Target, op.Dir, op.Name)
}

func (s *steps) setObjectLock(op *wire.SetObjectLock) (*wire.CdcReply, bool) {
	_, no, ok := s.do(stageFirst, op.Dir, &wire.Verb{Verb: &wire.Verb_SetObjectLock{SetObjectLock: op}})
	return &wire.CdcReply{Error: no}, ok
}

func validateVersion(op string, dir uint64, name string, edge *wire.EdgeRef) *wire.Error {
	if e := validateName(op, dir, name); e != nil {
		return e
	}
	target := eggs.InodeID(edge.GetTarget())
	marker := target == 0 && !edge.GetOwned()
	if edge.GetTime() == 0 || !marker && (!target.Valid() || target.IsDir()) {
		return refusal(op, eggs.Invalid, dir, name, "a version needs a time, and is a file or a deletion marker")
	}
	return nil
}

// checkVersionsPolicy refuses to destroy content or release a lock in a directory whose policy does not allow that.
// Shards can't check it, as they don't know what a directory inherits. An error means that the leader could not decide.
func (c *CDC) checkVersionsPolicy(ctx context.Context, r *wire.CdcRequest) (*wire.Error, error) {
	remove, lock := r.GetDeleteVersion(), r.GetSetObjectLock()
	op, dir, name := "cdc.DeleteVersion", remove.GetDir(), remove.GetName()
	if lock.GetRelease() {
		op, dir, name = "cdc.SetObjectLock", lock.Dir, lock.Name
	} else if remove.GetEdge().GetTarget() == 0 {
		return nil, nil
	}
	var p eggs.Policies
	err := c.checkInVolume(ctx, r, dir)
	if err == nil && c.policies != nil {
		p, err = c.policies(ctx, eggs.InodeID(dir))
	}
	allowed := p.Versions.Deletable
	if err == nil && !allowed && remove != nil && p.Snapshot == retention.UntilDeleted {
		allowed, err = c.isDeletableByAge(ctx, remove)
	}
	switch {
	case eggs.KindOf(err) == eggs.NotExist:
		return refusal(op, eggs.NotExist, dir, name, ""), nil
	case err != nil:
		return nil, &eggs.Error{Op: op, Kind: eggs.Unavailable, Err: err}
	case !allowed:
		return refusal(op, eggs.Permission, dir, name, "the directory does not have the policy versions=deletable"), nil
	}
	return nil, nil
}

// isDeletableByAge reports whether retention.UntilDeleted lets clients delete a version, by the clock of its shard. Any
// client key can set that policy, so it bypasses no object lock. Kind NotExist if the version is gone.
func (c *CDC) isDeletableByAge(ctx context.Context, op *wire.DeleteVersion) (bool, error) {
	if op.BypassGovernance || c.query == nil {
		return false, nil
	}
	page, err := c.edgesFrom(ctx, op)
	if err != nil {
		return false, err
	}
	edges := page.GetEdges()
	for i, e := range edges {
		if e.Time == op.Edge.Time {
			return i+1 < len(edges) && retention.IsDeletable(eggs.Time(edges[i+1].Time), eggs.Time(page.Now)), nil
		}
	}
	return false, eggs.NotExist
}

// edgesFrom lists the edge of a version with its presences, and the edge that has ended it.
func (c *CDC) edgesFrom(ctx context.Context, op *wire.DeleteVersion) (*wire.SnapshotEdges, error) {
	ans, err := c.query(ctx, &wire.ShardQuery{
		Shard: uint32(eggs.InodeID(op.Dir).Shard()),
		Query: &wire.ShardQuery_ListSnapshots{ListSnapshots: &wire.ListSnapshots{
			Dir: op.Dir, Name: op.Name, Since: op.Edge.Time, Limit: 2, Presences: true,
		}},
	})
	return ans.GetListSnapshots(), err
}

// withClearance returns a request as it is logged: a DeleteVersion has the leader's clearance instead of its sender's.
// It refuses one of a version that a snapshot retains. An error means that the leader could not decide.
func (c *CDC) withClearance(ctx context.Context, r *wire.CdcRequest) (*wire.CdcRequest, *wire.Error, error) {
	const verb = "cdc.DeleteVersion"
	op := r.GetDeleteVersion()
	if op == nil {
		return r, nil, nil
	}
	verdict, err := c.checkVersion(ctx, op)
	switch s, only := verdict.Snapshot, r.Confinement.GetVolume(); {
	case err != nil:
		return r, nil, &eggs.Error{Op: verb, Kind: eggs.Unavailable, Err: err}
	case verdict.Undecided:
		return r, nil, eggs.E(verb, eggs.Unavailable, "a snapshot is being created, which may retain the version")
	case s != nil && only != 0 && s.Volume != only:
		const text = "an operator's snapshot" + retention.RetainsVersion
		return r, refusal(verb, eggs.Permission, op.Dir, op.Name, text), nil
	case s != nil:
		return r, refusal(verb, eggs.Permission, op.Dir, op.Name, "the snapshot "+s.Name+retention.RetainsVersion), nil
	case verdict.Clearance == nil && op.Clearance == nil:
		return r, nil, nil
	}
	clone := &wire.CdcRequest{}
	decode(encode(r), clone)
	clone.GetDeleteVersion().Clearance = verdict.Clearance
	return clone, nil, nil
}

// checkVersion decides whether a snapshot retains a version. Without a clearance its shard decides what else is wrong.
func (c *CDC) checkVersion(ctx context.Context, op *wire.DeleteVersion) (retention.Verdict, error) {
	catalog := c.machine.Catalog()
	if catalog.Version == 0 || op.Edge.Target == 0 || c.query == nil {
		return retention.Verdict{}, nil
	}
	page, err := c.edgesFrom(ctx, op)
	if err != nil && eggs.KindOf(err) != eggs.NotExist {
		return retention.Verdict{}, err
	}
	for _, e := range page.GetEdges() {
		if e.Time == op.Edge.Time && e.Target == op.Edge.Target {
			return retention.NewChecker(catalog, c.query).Check(ctx, e.Presences)
		}
	}
	return retention.Verdict{}, nil
}
