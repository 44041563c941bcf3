package cdc

import (
	"context"
	"fmt"

	"eggsfs/eggs"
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
	if remove == nil && lock == nil && r.GetRenameFile().GetObjectLock() == nil {
		return nil, nil
	}
	if v := c.machine.Facts().GetProtocol(); v < wire.ObjectLockVersion { // clients check it first, and retry
		return nil, eggs.E("cdc.Do", eggs.Unavailable, fmt.Sprintf(
			"the request needs protocol %d, and this leader still uses %d", wire.ObjectLockVersion, v))
	}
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
	switch {
	case eggs.KindOf(err) == eggs.NotExist:
		return refusal(op, eggs.NotExist, dir, name, ""), nil
	case err != nil:
		return nil, &eggs.Error{Op: op, Kind: eggs.Unavailable, Err: err}
	case !p.Versions.Deletable:
		return refusal(op, eggs.Permission, dir, name, "the directory does not have the policy versions=deletable"), nil
	}
	return nil, nil
}
