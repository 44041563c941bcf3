package cdc

import (
	"cmp"
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/model/retention"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// During a round, a mirror's replica has a tree that its source never had. A snapshot that is requested then pins the
// epoch of the last finished round instead of a new one. That round's own snapshot retains the whole volume, so a
// collector that does not know the new snapshot yet removes nothing of it.

// roundToShow returns the snapshot whose epoch a MakeSnapshot has to pin, or nil if that is the present.
func roundToShow(state statestore.Reader, c *wire.SnapshotCatalog, r *wire.CdcRequest) (
	*wire.NamedSnapshot, *wire.Error,
) {
	op := r.GetMakeSnapshot()
	volume := volumeOf(state, op.Root)
	if r.MirrorToken != 0 || !awaitsRound(state, c, volume) {
		return nil, nil
	}
	m := mirrorOf(state, volume)
	if base := findSnapshot(c, volume, m.Base); base != nil && base.Epoch == m.BaseEpoch {
		return base, nil
	}
	return nil, notInRound(op)
}

func notInRound(op *wire.MakeSnapshot) *wire.Error {
	return refusal("cdc.MakeSnapshot", eggs.Conflict, op.Root, op.Name, "the directory is in a mirror's replica, "+
		"and no finished round has it: try again when the present round has ended")
}

// checkInRound refuses a snapshot of a directory that the unfinished round has created.
func (c *CDC) checkInRound(ctx context.Context, op *wire.MakeSnapshot, round *wire.NamedSnapshot) (*wire.Error, error) {
	if op.Root == round.Root || c.query == nil {
		return nil, nil
	}
	ans, err := c.query(ctx, &wire.ShardQuery{
		Shard: uint32(eggs.InodeID(op.Root).Shard()),
		Query: &wire.ShardQuery_Stat{Stat: &wire.Stat{Ids: []uint64{op.Root}, Epoch: round.Epoch}},
	})
	if err != nil {
		return nil, &eggs.Error{Op: "cdc.MakeSnapshot", Kind: eggs.Unavailable, Err: err}
	}
	if attrs := ans.GetStat().GetAttrs(); len(attrs) == 0 || attrs[0].GetId() == 0 {
		return notInRound(op), nil
	}
	return nil, nil
}

// showFinishedRound completes a requested snapshot that is in a replica, or above one.
func (a *applier) showFinishedRound(r *wire.CdcRequest, s *wire.NamedSnapshot) *wire.Error {
	if a.version < wire.ReplicaSnapshotVersion || r.MirrorToken != 0 {
		return nil
	}
	if s.Volume == 0 {
		below := a.replicasBelow()[s.Root]
		s.AsOf, s.MidRound = below.asOf, below.midRound
		return nil
	}
	m := mirrorOf(a.tx, s.Volume)
	if m.GetState() != wire.Mirror_FOLLOWING {
		return nil
	}
	round, no := roundToShow(a.tx, a.snapshots(), r)
	if round != nil {
		s.Epoch = round.Epoch
	}
	s.AsOf = retention.MirrorAsOf(m)
	s.Time = s.AsOf
	return no
}

// replicaState sums up some replicas.
type replicaState struct {
	asOf     int64
	midRound bool
}

// replicasBelow returns the state of the replicas below each directory that has any.
func (a *applier) replicasBelow() map[uint64]replicaState {
	if a.replicas != nil {
		return a.replicas
	}
	a.replicas = map[uint64]replicaState{}
	for _, m := range listMirrors(a.tx, 0, wire.MaxVolumes) {
		asOf, midRound := retention.MirrorAsOf(m), awaitsRound(a.tx, a.snapshots(), m.Volume)
		seen := map[uint64]bool{} // a cycle is damage
		for dir, ok := parentOf(a.tx, m.Volume); ok && !seen[dir]; dir, ok = parentOf(a.tx, dir) {
			seen[dir] = true
			others := a.replicas[dir]
			a.replicas[dir] = replicaState{min(cmp.Or(others.asOf, asOf), asOf), others.midRound || midRound}
		}
	}
	return a.replicas
}
