package cdc

import (
	"context"
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/verbs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// volumeOf returns the volume of a directory in the parent map, or 0.
func volumeOf(r statestore.Reader, dir uint64) uint64 {
	volume, _ := numberAt(r, keyVolumeOf(dir))
	return volume
}

// listVolumes returns the ids of the volumes' roots.
func listVolumes(r statestore.Reader) (ids []uint64) {
	each(r, prefixVolume, func(k, _ []byte) { ids = append(ids, number(k)) })
	return ids
}

// setVolume records the volume of a directory that enters the parent map.
func setVolume(tx statestore.Tx, state *wire.CdcState, dir, volume uint64) {
	if volume != 0 {
		tx.Set(keyVolumeOf(dir), encodeNumber(volume))
	}
	if volume == dir {
		tx.Set(keyVolume(dir), nil)
		state.Volumes++
	}
}

// dropVolume undoes setVolume.
func (a *applier) dropVolume(dir uint64) {
	volume := a.volumeOf(dir)
	if volume != 0 {
		a.tx.Delete(keyVolumeOf(dir))
	}
	if volume == dir {
		a.tx.Delete(keyVolume(dir))
		a.state.Volumes--
	}
}

func (a *applier) volumeOf(dir uint64) uint64 { return volumeOf(a.tx, dir) }

// knowsVolumes reports whether all replicas know volumes. Until then their fields are ignored: a leader of an earlier
// protocol logs fields that it does not know.
func (a *applier) knowsVolumes() bool { return a.state.Version >= wire.VolumesVersion }

// confinedTo returns the only volume whose directories exist for a request, or 0 if all do.
func (a *applier) confinedTo(r *wire.CdcRequest) uint64 {
	if !a.knowsVolumes() {
		return 0
	}
	return r.Confinement.GetVolume()
}

// hides reports whether a directory of the parent map is outside the volume to which a request is confined.
func (a *applier) hides(r *wire.CdcRequest, dir uint64) bool {
	only := a.confinedTo(r)
	return only != 0 && a.volumeOf(dir) != only
}

// volumeOfNew returns the volume of the directory that a mkdir makes.
func volumeOfNew(id uint64, op *wire.Mkdir) uint64 {
	if op.NewVolume != nil {
		return id
	}
	return op.Volume
}

// checkVolumes notes the volume in which a transaction changes names, or refuses it. Busy means that the same request
// may be tried again.
func (a *applier) checkVolumes(r *wire.CdcRequest, rec *wire.CdcTransaction) *wire.Error {
	if !a.knowsVolumes() {
		return nil
	}
	all := resources(r, 0)
	first := all[0]
	for _, at := range all {
		if at.name != "" && a.volumeIsUncertain(at.dir) {
			return refusal("cdc.Do", eggs.Busy, at.dir, at.name, "the directory is being restored")
		}
	}
	rec.Volume = a.volumeOf(first.dir)
	if len(all) > 1 && all[1].name != "" && a.volumeOf(all[1].dir) != rec.Volume {
		return refusal("cdc.Rename", eggs.CrossDir, first.dir, first.name, wire.BetweenVolumes)
	}
	if e := checkVolumeLimits(r, first); e != nil {
		return e
	}
	switch op := r.Op.(type) {
	case *wire.CdcRequest_Mkdir:
		return a.checkMkdirVolume(op.Mkdir, rec.Volume)
	case *wire.CdcRequest_Rmdir:
		if op.Rmdir.Volume {
			return a.checkVolumeRemoval(op.Rmdir)
		}
	}
	return nil
}

// volumeIsUncertain reports whether the parent map has a directory only for an unfinished resurrection. It then has the
// volume of its future parent, which its shard may yet refuse.
func (a *applier) volumeIsUncertain(dir uint64) bool {
	return a.state.Volumes > 0 && a.m.resurrects(dir)
}

func (m *Machine) resurrects(dir uint64) bool {
	return m.anyUnfinished(func(r *wire.CdcRequest) bool { return r.GetResurrectDirectory().GetTarget() == dir })
}

// checkVolumeLimits refuses what adds to a volume that has exceeded a limit. Moves and removals always work. Only
// the directory's shard knows what a LinkFile adds: see steps.confinement.
func checkVolumeLimits(r *wire.CdcRequest, at resource) *wire.Error {
	c, text := r.Confinement, ""
	row := verbs.OperationOf(r)
	switch {
	case c.GetOverBytes() && row.Counts(verbs.Bytes):
		text = wire.OverBytes
	case c.GetOverFiles() && row.Counts(verbs.Files):
		text = wire.OverFiles
	case c.GetOverStored() && row.Counts(verbs.Stored):
		text = wire.OverStored
	default:
		return nil
	}
	return refusal("cdc.Do", eggs.Quota, at.dir, at.name, text)
}

func (a *applier) checkMkdirVolume(op *wire.Mkdir, volume uint64) *wire.Error {
	const verb = "cdc.Mkdir"
	switch {
	case op.NewVolume != nil && volume != 0:
		return refusal(verb, eggs.Invalid, op.Dir, op.Name, "a volume cannot be inside another volume")
	case op.NewVolume != nil && a.state.Volumes >= wire.MaxVolumes:
		return refusal(verb, eggs.TooLarge, op.Dir, op.Name, fmt.Sprintf(
			"the cluster has %d volumes, which is the limit", wire.MaxVolumes))
	case op.Volume != volume: // a preallocated inode has been created with it
		return refusal(verb, eggs.Busy, op.Dir, op.Name, "the leader did not know the directory's volume yet")
	}
	return nil
}

func (a *applier) checkVolumeRemoval(op *wire.Rmdir) *wire.Error {
	const verb = "cdc.Rmdir"
	if op.Target != 0 && !known(a.tx, op.Target) { // another request has removed it since the lookup
		return refusal(verb, eggs.NotExist, op.Dir, op.Name, "")
	}
	if mirrorOf(a.tx, op.Target) != nil {
		return refusal(verb, eggs.Conflict, op.Dir, op.Name, wire.IsReplica+": promote it first")
	}
	if op.Target == 0 || a.volumeOf(op.Target) != op.Target {
		return refusal(verb, eggs.Invalid, op.Dir, op.Name, "the directory is not the root of a volume")
	}
	keys := a.m.Keys()
	valid := func(k *wire.KeyFact) bool { return k.Volume == op.Target && k.Revoked == 0 }
	if i := slices.IndexFunc(keys, valid); i >= 0 {
		return refusal(verb, eggs.Conflict, op.Dir, op.Name, fmt.Sprintf(
			"the key %s is confined to the volume: revoke it first", keys[i].Name))
	}
	return a.checkVolumeSnapshots(op)
}

// checkKeyVolume refuses a new key for a volume that is missing, or is being removed.
func (a *applier) checkKeyVolume(k *wire.KeyFact) *wire.Error {
	if k.Volume == 0 || !a.knowsVolumes() {
		return nil
	}
	if a.volumeOf(k.Volume) != k.Volume {
		return refusal("cdc.PutKey", eggs.NotExist, k.Volume, k.Name, "there is no such volume")
	}
	if a.m.removesVolume(k.Volume) {
		return refusal("cdc.PutKey", eggs.Conflict, k.Volume, k.Name, "the volume is being removed")
	}
	return nil
}

func (m *Machine) removesVolume(volume uint64) bool {
	return m.anyUnfinished(func(r *wire.CdcRequest) bool {
		return r.GetRmdir().GetVolume() && r.GetRmdir().Target == volume
	})
}

// anyUnfinished reports whether the request of an unfinished transaction matches. It is nil for a preallocated inode.
func (m *Machine) anyUnfinished(matches func(*wire.CdcRequest) bool) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, t := range m.live {
		if matches(t.rec.GetRequest()) {
			return true
		}
	}
	return false
}

// withVolume returns a request as it is logged. A mkdir names the volume of its parent, since its inode may be created
// before the request is applied.
func (c *CDC) withVolume(r *wire.CdcRequest) *wire.CdcRequest {
	op := r.GetMkdir()
	if op == nil {
		return r
	}
	volume := r.Confinement.GetVolume()
	if volume == 0 {
		view := c.group.Local()
		volume = volumeOf(view, op.Dir)
		view.Close()
	}
	if volume == op.Volume {
		return r
	}
	clone := &wire.CdcRequest{}
	decode(encode(r), clone)
	clone.GetMkdir().Volume = volume
	return clone
}

// findOwn is Machine.find, unless the request is confined and the transaction is another volume's.
func (c *CDC) findOwn(r *wire.CdcRequest) *transaction {
	t, only := c.machine.find(requestKey{r.Session, r.Sequence}), r.Confinement.GetVolume()
	if t != nil && only != 0 && t.rec.Request.Confinement.GetVolume() != only {
		return nil
	}
	return t
}

// confinement returns that of the steps. Only a LinkFile passes its quota on, since it may replace a file. The limits
// of other transactions were checked when they began.
func (s *steps) confinement() *wire.Confinement {
	c := s.request().GetConfinement()
	switch {
	case c.GetVolume() == 0:
		return nil
	case s.request().GetLinkFile() != nil:
		return &wire.Confinement{Volume: c.Volume, OverBytes: c.OverBytes, OverFiles: c.OverFiles}
	}
	return &wire.Confinement{Volume: c.Volume}
}

// checkInVolume fails with NotExist if a directory is outside the volume to which a request is confined. It may be a
// removed one: the S3 gateway removes a directory with its last object, and deletes versions in it later.
func (c *CDC) checkInVolume(ctx context.Context, r *wire.CdcRequest, dir uint64) error {
	only := r.Confinement.GetVolume()
	if only == 0 {
		return nil
	}
	view, err := c.group.Read(ctx)
	if err != nil {
		return err
	}
	volume, live := eggs.InodeID(volumeOf(view, dir)), known(view, dir)
	view.Close()
	if (!live || c.machine.resurrects(dir)) && c.volumeOf != nil { // see volumeIsUncertain
		volume, err = c.volumeOf(ctx, eggs.InodeID(dir))
	}
	if err == nil && uint64(volume) != only {
		return eggs.NotExist
	}
	return err
}
