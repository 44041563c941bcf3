package cdc

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/retention"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// Limits of the snapshots that are created by request. Restricted keys may use half of the last three, so that they
// cannot prevent an operator's snapshot.
const (
	// maxSnapshotsOfKey bounds what one restricted key can retain.
	maxSnapshotsOfKey = 64
	// maxSnapshotsOfRoot keeps the listing of .snapshot short.
	maxSnapshotsOfRoot = 512
	// maxPinnedEpochs: every query of a snapshot decodes the shard's list of them, at 10 bytes each.
	maxPinnedEpochs = 4096
	// maxSnapshots are in the memory of every collector, at some 200 bytes each.
	maxSnapshots = 20_000
)

// validateSnapshot validates a request that changes the catalog.
func validateSnapshot(r *wire.CdcRequest) *wire.Error {
	switch op := r.Op.(type) {
	case *wire.CdcRequest_MakeSnapshot:
		const verb = "cdc.MakeSnapshot"
		v := op.MakeSnapshot
		if retention.ReservedFor(v.GetName()) != "" {
			return refusal(verb, eggs.Invalid, v.Root, v.Name, "names of this form are reserved for schedules")
		}
		if v.GetExpireAfterNs() < 0 {
			return refusal(verb, eggs.Invalid, v.Root, "", "the time until it expires is negative")
		}
		return validateSnapshotName(verb, v.GetRoot(), v.GetName())
	case *wire.CdcRequest_RemoveSnapshot:
		return validateSnapshotName("cdc.RemoveSnapshot", op.RemoveSnapshot.GetRoot(), op.RemoveSnapshot.GetName())
	case *wire.CdcRequest_HoldSnapshot:
		return validateSnapshotName("cdc.HoldSnapshot", op.HoldSnapshot.GetRoot(), op.HoldSnapshot.GetName())
	}
	return validateSchedule(r.GetScheduleSnapshots())
}

func validateSnapshotName(verb string, root uint64, name string) *wire.Error {
	if id := eggs.InodeID(root); !id.Valid() || !id.IsDir() {
		return refusal(verb, eggs.NotDir, root, "", "")
	}
	if e := wire.ErrorOf(eggs.CheckSnapshotName(name)); e != nil {
		e.Op, e.Inode = verb, root
		return e
	}
	return nil
}

// snapshotRequest runs a request that changes the catalog.
func (a *applier) snapshotRequest(r *wire.CdcRequest) *wire.CdcReply {
	switch op := r.Op.(type) {
	case *wire.CdcRequest_MakeSnapshot:
		return a.makeSnapshot(r, op.MakeSnapshot)
	case *wire.CdcRequest_RemoveSnapshot:
		return &wire.CdcReply{Error: a.removeSnapshot(r, op.RemoveSnapshot)}
	case *wire.CdcRequest_HoldSnapshot:
		return &wire.CdcReply{Error: a.holdSnapshot(r, op.HoldSnapshot)}
	}
	return &wire.CdcReply{Error: a.schedule(r.GetScheduleSnapshots())}
}

func (a *applier) makeSnapshot(r *wire.CdcRequest, op *wire.MakeSnapshot) *wire.CdcReply {
	if a.isRemovedRoot(op.Root) {
		return refused("cdc.MakeSnapshot", eggs.NotExist, op.Root, "", "")
	}
	if e := checkNewSnapshot(a.tx, a.snapshots(), r); e != nil {
		return &wire.CdcReply{Error: e}
	}
	s := a.newSnapshot(op.Root, op.Name)
	if s.Key = r.Key; s.Key != 0 { // the key may have been forgotten since its connection was accepted
		s.KeyName = cmp.Or(a.m.Key(r.Key).GetName(), fmt.Sprintf("%016x", r.Key))
	}
	if op.ExpireAfterNs > 0 {
		s.Expires = s.Time + min(op.ExpireAfterNs, math.MaxInt64-s.Time)
	}
	if e := a.showFinishedRound(r, s); e != nil {
		return &wire.CdcReply{Error: e}
	}
	a.putSnapshot(s)
	return &wire.CdcReply{Snapshot: s}
}

// newSnapshot returns a snapshot in the epoch that this entry commits.
func (a *applier) newSnapshot(root uint64, name string) *wire.NamedSnapshot {
	return &wire.NamedSnapshot{
		Root: root, Name: name, Epoch: a.state.Snapshots.Epoch, Time: a.committed, Volume: a.volumeOf(root),
	}
}

// checkNewSnapshot refuses a MakeSnapshot because of the state. The leader calls it before it opens an epoch, too.
func checkNewSnapshot(state statestore.Reader, c *wire.SnapshotCatalog, r *wire.CdcRequest) *wire.Error {
	const verb = "cdc.MakeSnapshot"
	op, only := r.GetMakeSnapshot(), r.Confinement.GetVolume()
	switch {
	case !known(state, op.Root) || only != 0 && volumeOf(state, op.Root) != only:
		return refusal(verb, eggs.NotExist, op.Root, "", "")
	case checkMirrorToken(state, r, volumeOf(state, op.Root)) != nil:
		return refusal(verb, eggs.Permission, op.Root, op.Name, wire.MirrorFenced)
	case findSnapshot(c, op.Root, op.Name) != nil:
		return refusal(verb, eggs.Exist, op.Root, op.Name, "the directory already has a snapshot of this name")
	}
	var ofKey, ofRoot, all int
	epochs := map[uint64]bool{}
	for _, s := range c.Snapshots {
		if retention.PeriodOf(s) != "" || r.Key != 0 && s.Key == 0 {
			continue
		}
		all, epochs[s.Epoch] = all+1, true
		if s.Root == op.Root {
			ofRoot++
		}
		if r.Key != 0 && s.Key == r.Key {
			ofKey++
		}
	}
	share, whose := 1, ""
	if r.Key != 0 {
		share, whose = 2, " of restricted keys"
	}
	var text string
	switch {
	case ofKey >= maxSnapshotsOfKey:
		text = fmt.Sprintf("this key has %d snapshots", ofKey)
	case ofRoot >= maxSnapshotsOfRoot/share:
		text = fmt.Sprintf("the directory has %d snapshots%s", ofRoot, whose)
	case len(epochs) >= maxPinnedEpochs/share:
		text = fmt.Sprintf("the cluster has snapshots%s of %d different moments", whose, len(epochs))
	case all >= maxSnapshots/share:
		text = fmt.Sprintf("the cluster has %d snapshots%s", all, whose)
	default:
		return nil
	}
	return refusal(verb, eggs.TooLarge, op.Root, op.Name, text+", which is the limit: remove some first")
}

// ownSnapshot returns a snapshot that the request's key may change.
func (a *applier) ownSnapshot(verb string, r *wire.CdcRequest, root uint64, name string, epoch uint64) (
	*wire.NamedSnapshot, *wire.Error,
) {
	s, only := findSnapshot(a.snapshots(), root, name), a.confinedTo(r)
	switch {
	case s == nil || only != 0 && s.Volume != only || epoch != 0 && s.Epoch != epoch:
		return nil, refusal(verb, eggs.NotExist, root, name, "the directory has no such snapshot")
	case checkMirrorToken(a.tx, r, s.Volume) != nil:
		return nil, refusal(verb, eggs.Permission, root, name, wire.MirrorFenced)
	case r.Key != 0 && s.Key == 0:
		return nil, refusal(verb, eggs.Permission, root, name, "the snapshot belongs to the cluster key")
	case r.Key != 0 && s.Key != r.Key:
		return nil, refusal(verb, eggs.Permission, root, name, "the snapshot belongs to another key, "+s.KeyName)
	}
	return s, nil
}

func (a *applier) removeSnapshot(r *wire.CdcRequest, op *wire.RemoveSnapshot) *wire.Error {
	const verb = "cdc.RemoveSnapshot"
	s, e := a.ownSnapshot(verb, r, op.Root, op.Name, op.Epoch)
	if e != nil {
		return e
	}
	if s.Hold != wire.NamedSnapshot_NONE {
		return refusal(verb, eggs.Permission, op.Root, op.Name, "the snapshot is held: release the hold first")
	}
	a.dropSnapshot(s)
	if op.Routine || s.Expires != 0 && eggs.Time(s.Expires) <= a.now+expiresSoon || a.m.Facts().Cluster == 0 {
		return nil
	}
	if s.Volume == 0 || a.version < wire.ManyFilesVersion {
		return a.putCluster(&wire.PutCluster{Policies: int64(a.now)}) // collectors revisit all that they have postponed
	}
	a.announceRemoval(s.Volume)
	return nil
}

const (
	// maxRemovals bounds the volumes with announced removals, to about 1 KB of the facts.
	maxRemovals = 64
	// removalSeenAfter is many rounds of a collector. One that has missed an announcement has its daily visit.
	removalSeenAfter = eggs.Time(time.Hour)
)

// announceRemoval has the collectors revisit the directories of a volume.
func (a *applier) announceRemoval(volume uint64) {
	c := &wire.PutCluster{}
	load(a.tx, keyCluster, c)
	c.Removals = slices.DeleteFunc(c.Removals, func(r *wire.SnapshotRemoval) bool { return r.Volume == volume })
	c.Removals = append(c.Removals, &wire.SnapshotRemoval{Volume: volume, Time: int64(a.now)})
	switch {
	case len(c.Removals) <= maxRemovals:
	case a.now-eggs.Time(c.Removals[0].Time) > removalSeenAfter:
		c.Removals = c.Removals[1:]
	default:
		c.Policies, c.Removals = int64(a.now), nil
	}
	if f, ok := a.set(keyCluster, c); ok {
		setCluster(f, c)
	}
}

// expiresSoon is the remaining life below which the removal of a snapshot is not announced to the collectors. They
// return at its expiry anyway. Each diff with the present removes such a snapshot.
const expiresSoon = eggs.Time(time.Hour)

func (a *applier) holdSnapshot(r *wire.CdcRequest, op *wire.HoldSnapshot) *wire.Error {
	const verb = "cdc.HoldSnapshot"
	s, e := a.ownSnapshot(verb, r, op.Root, op.Name, op.Epoch)
	if e != nil {
		return e
	}
	changed := &wire.NamedSnapshot{}
	decode(encode(s), changed)
	switch {
	case r.Key != 0 && s.Hold == wire.NamedSnapshot_BY_OPERATOR && op.Release:
		return refusal(verb, eggs.Permission, op.Root, op.Name, "the snapshot is held with the cluster key")
	case op.Release:
		changed.Hold = wire.NamedSnapshot_NONE
	case r.Key == 0:
		changed.Hold = wire.NamedSnapshot_BY_OPERATOR
	default:
		changed.Hold = max(s.Hold, wire.NamedSnapshot_BY_KEY)
	}
	a.putSnapshot(changed)
	return nil
}

// expiresAt returns when a snapshot is to be removed, or 0.
func expiresAt(s *wire.NamedSnapshot) eggs.Time {
	if s.Hold != wire.NamedSnapshot_NONE {
		return 0
	}
	return eggs.Time(s.Expires)
}

func (a *applier) expireSnapshots() {
	for _, s := range slices.Clone(a.snapshots().Snapshots) {
		if t := expiresAt(s); t != 0 && t <= a.now {
			a.dropSnapshot(s)
		}
	}
}

// checkVolumeSnapshots refuses to remove a volume whose snapshots would go on retaining its files.
func (a *applier) checkVolumeSnapshots(op *wire.Rmdir) *wire.Error {
	c, text := a.snapshots(), ""
	if i := slices.IndexFunc(c.Snapshots, func(s *wire.NamedSnapshot) bool { return s.Volume == op.Target }); i >= 0 {
		text = fmt.Sprintf("the volume has the snapshot %s: remove it first", c.Snapshots[i].Name)
	} else if slices.ContainsFunc(c.Schedules, func(s *wire.SnapshotSchedule) bool { return s.Volume == op.Target }) {
		text = "the volume has a snapshot schedule: remove it first"
	} else {
		return nil
	}
	return refusal("cdc.Rmdir", eggs.Conflict, op.Dir, op.Name, text)
}
