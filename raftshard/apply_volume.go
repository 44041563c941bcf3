package raftshard

import (
	"cmp"
	"encoding/binary"

	"eggsfs/eggs"
	"eggsfs/internal/model/verbs"
	"eggsfs/wire"
)

// This file has what apply knows of volumes. leader_confine.go has the leader's part.

// What StoredBytes count beside content and extended attributes: about the size of the records, with their replicas.
const (
	inodeBytes        = 1 << 10
	snapshotEdgeBytes = 256
)

// knowsVolumes reports whether all replicas know volumes: see knowsVersions.
func (a *apply) knowsVolumes() bool { return a.version() >= wire.VolumesVersion }

// confinedTo returns the only volume whose inodes exist for the request, or 0 if all do.
func (a *apply) confinedTo() uint64 { return a.req.Confinement.GetVolume() }

// isVolumeRoot reports whether a directory is the root of a volume.
func isVolumeRoot(id eggs.InodeID, d *DirectoryRecord) bool { return d.Volume == uint64(id) }

// volumeOfRecord returns the volume of a record of any of the three tables of inodes, which may be nil.
func volumeOfRecord(rec any) uint64 {
	switch r := rec.(type) {
	case *DirectoryRecord:
		return r.GetVolume()
	case *FileRecord:
		return r.GetVolume()
	case *TransientRecord:
		return r.GetFile().GetVolume()
	}
	return 0
}

// charge is what an inode counts in the StoredBytes of a volume. That is its own volume, except after moveCharge.
type charge struct{ volume, bytes uint64 }

// chargeOf returns that of a record of any of the three tables of inodes, which may be nil.
func chargeOf(rec any) charge {
	switch r := rec.(type) {
	case *DirectoryRecord:
		if r.GetVolume() != 0 {
			return charge{r.Volume, inodeBytes + xattrBytes(r.Xattrs) + snapshotEdgeBytes*r.Snapshots}
		}
	case *FileRecord:
		if volume := cmp.Or(r.GetChargedTo(), r.GetVolume()); volume != 0 && r.ChargedTo != uint64(eggs.Root) {
			return charge{volume, inodeBytes + xattrBytes(r.Xattrs) + r.heldBytes()}
		}
	case *TransientRecord:
		return chargeOf(r.GetFile())
	}
	return charge{}
}

func xattrBytes(all []*Xattr) (n uint64) {
	for _, x := range all {
		n += uint64(len(x.Name) + len(x.Value))
	}
	return n
}

// storedChanges sums what an entry adds to the StoredBytes of each volume, modulo 2^64. It has one or two volumes.
type storedChanges []charge

// replace notes that an inode counted as was, and counts as is from now on.
func (all *storedChanges) replace(was, is charge) {
	all.add(was.volume, -was.bytes)
	all.add(is.volume, is.bytes)
}

func (all *storedChanges) add(volume, bytes uint64) {
	if volume == 0 {
		return
	}
	for i := range *all {
		if c := &(*all)[i]; c.volume == volume {
			c.bytes += bytes
			return
		}
	}
	*all = append(*all, charge{volume, bytes})
}

// writeStored updates the shard's totals.
func (a *apply) writeStored(changes storedChanges) {
	for _, c := range changes {
		if c.bytes == 0 {
			continue
		}
		key := key1(tableStored, c.volume)
		if v, ok := a.tx.Get(key); ok && len(v) == 8 {
			c.bytes += u64(v)
		}
		if c.bytes == 0 {
			a.tx.Delete(key)
		} else {
			a.tx.Set(key, binary.BigEndian.AppendUint64(nil, c.bytes))
		}
	}
}

// reportStored changes no time of the directory, and is not covered by its leases.
func (a *apply) reportStored(v *wire.ReportStored) (*wire.Result, error) {
	if id, d, err := a.dir(v.Volume); err == nil && isVolumeRoot(id, d) {
		d.Stored = v.Bytes
		a.dirs.touch(a.tx, id)
	}
	return nil, nil
}

// moveCharge leaves the file in its volume: the keys of the other one must not read more of it than their files share.
func (a *apply) moveCharge(v *wire.MoveCharge) (*wire.Result, error) {
	id, to := eggs.InodeID(v.File), cmp.Or(eggs.InodeID(v.To), eggs.Root)
	if !to.Valid() || !to.IsDir() || to.IsAnchor() {
		return nil, fail(eggs.Invalid, to, "", "not the id of a volume")
	}
	if f := a.files.get(a.tx, id); f.GetNameless() && chargeOf(f).volume == v.From {
		f.ChargedTo = uint64(to)
		a.files.touch(a.tx, id)
	}
	return nil, nil
}

// joinVolume gives a file that is being linked the volume of its directory, unless it has another one.
func joinVolume(id eggs.InodeID, f *FileRecord, volume uint64) error {
	if f.Volume != 0 && f.Volume != volume {
		return fail(eggs.CrossDir, id, "", "the file was created in another volume")
	}
	f.Volume = volume
	return nil
}

// checkStored refuses a verb that stores more in a volume that has exceeded its limit stored.
func (a *apply) checkStored(v *wire.Verb) error {
	if !a.req.Confinement.GetOverStored() || !verbs.Stores(v) {
		return nil
	}
	return fail(eggs.Quota, eggs.InodeID(a.confinedTo()), "", wire.OverStored)
}

// checkVolumeQuota refuses a name that adds to a volume that has exceeded its quota.
func (p *dirEntry) checkVolumeQuota(enters, leaves usage) error {
	switch {
	case p.confinement.GetOverBytes() && enters.bytes > leaves.bytes:
		return p.fail(eggs.Quota, wire.OverBytes)
	case p.confinement.GetOverFiles() && enters.names() > leaves.names():
		return p.fail(eggs.Quota, wire.OverFiles)
	}
	return nil
}

// initVolume gives the root of a new volume its policies.
func (a *apply) initVolume(id eggs.InodeID, d *DirectoryRecord, p *wire.Policies) error {
	if p.GetSnapshot() == nil {
		return fail(eggs.Invalid, id, "", needsSnapshotTag)
	}
	if err := checkPolicies(id, p); err != nil {
		return err
	}
	own := &wire.Policies{}
	mergePolicies(own, p, tagsOf(p))
	d.Policies, d.MaxStored = encode(own), p.GetStored().GetMaxBytes()
	d.MaxBytes, d.MaxFiles = p.GetQuota().GetMaxBytes(), p.GetQuota().GetMaxFiles()
	if a.knowsBudgets() {
		d.MaxHistory = p.GetHistory().GetMaxBytes()
	}
	d.HasHomes = p.GetShards().GetPerSubdirectory() && a.knowsHomes()
	return nil
}

// needsSnapshotTag: without it, collectors that know no volumes would retain by another policy than the volume's users.
const needsSnapshotTag = "the root of a volume must have a snapshot policy of its own"

// checkVolumePolicy refuses a SetPolicy for the sake of volumes.
func (a *apply) checkVolumePolicy(id eggs.InodeID, d *DirectoryRecord, v *wire.SetPolicy) error {
	switch root := isVolumeRoot(id, d); {
	case root && a.confinedTo() != 0:
		return fail(eggs.Permission, id, "", "a confined key cannot change the policies of its volume's root")
	case root && v.Clear&tagSnapshot != 0 && v.Policies.GetSnapshot() == nil:
		return fail(eggs.Invalid, id, "", needsSnapshotTag)
	case id.IsAnchor() && v.Policies.GetStored() != nil && a.countsRetained():
		return fail(eggs.Invalid, id, "", "a file with hard links has no limit stored of its own")
	case id.IsAnchor() && v.Policies.GetHistory() != nil && a.knowsBudgets():
		return fail(eggs.Invalid, id, "", "a file with hard links has no budget of its own")
	case id.IsAnchor() && v.Policies.GetShards() != nil && a.knowsHomes():
		return fail(eggs.NotDir, id, "", "only directories have the policy shards")
	case !root && v.Policies.GetStored() != nil && a.knowsVolumes() && !a.countsRetained():
		return fail(eggs.Invalid, id, "", "only the root of a volume has the limit stored")
	}
	return nil
}
