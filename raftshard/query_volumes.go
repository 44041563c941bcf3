package raftshard

import (
	"fmt"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// volumeStatus describes a volume, or returns nil unless id is the root of one.
func volumeStatus(r statestore.Reader, id eggs.InodeID) *wire.VolumeStatus {
	d, ok := load[DirectoryRecord](r, key1(tableDirectory, id))
	if !ok || !isVolumeRoot(id, d) {
		return nil
	}
	u := total(d)
	return &wire.VolumeStatus{
		Id: uint64(id), Owner: d.Owner, Bytes: u.bytes, Files: u.names(), Stored: d.Stored,
		MaxBytes: d.MaxBytes, MaxFiles: d.MaxFiles, MaxStored: d.MaxStored,
	}
}

// statVolumes answers with the usage and limits of volumes.
func (a *query) statVolumes(v *wire.StatVolumes) error {
	if len(v.GetIds()) > maxStat {
		return fail(eggs.TooLarge, 0, "", fmt.Sprintf("at most %d ids", maxStat))
	}
	out := &wire.VolumeList{}
	for _, id := range v.GetIds() {
		if s := volumeStatus(a.r, eggs.InodeID(id)); s != nil && a.sees(id) {
			out.Volumes = append(out.Volumes, s)
		}
	}
	a.answer.Answer = &wire.ShardAnswer_StatVolumes{StatVolumes: out}
	return nil
}

// LocalVolume is StatVolumes of one id, as far as this replica has applied the log. It needs no leader.
func (s *Shard) LocalVolume(id eggs.InodeID) *wire.VolumeStatus {
	return readLocal(s, func(r statestore.Reader) *wire.VolumeStatus { return volumeStatus(r, id) })
}

// InVolume reports whether an inode is in a volume, as far as this replica has applied the log.
func (s *Shard) InVolume(id, volume eggs.InodeID) (known bool) {
	s.failOnPanic(func() { known = scope{s.group, uint64(volume)}.includes(uint64(id)) })
	return known
}
