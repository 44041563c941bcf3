package raftshard

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// Apply and the queries decide what a confined request may see. The functions here keep it from disturbing other
// volumes before that: it recalls no lease on their inodes, and gets none.

// volumeOf returns the volume of an inode. ok is false if there is no such inode, or if it may still join a volume.
func volumeOf(r statestore.Reader, id eggs.InodeID) (volume uint64, ok bool) {
	if id.IsDir() {
		d, ok := load[DirectoryRecord](r, key1(tableDirectory, id))
		return d.GetVolume(), ok
	}
	if f, ok := load[FileRecord](r, key1(tableFile, id)); ok {
		return f.Volume, true
	}
	t, _ := load[TransientRecord](r, key1(tableTransient, id))
	return t.GetFile().GetVolume(), t.GetFile().GetVolume() != 0
}

// scope tells which inodes a request may concern, as far as this replica has applied.
type scope struct {
	group  Group
	volume uint64 // 0: all
}

func (s *Shard) scopeOf(c *wire.Confinement) scope { return scope{s.group, c.GetVolume()} }

func (s scope) lookup(id uint64) (volume uint64, ok bool) {
	view := s.group.Local()
	defer view.Close()
	return volumeOf(view, eggs.InodeID(id))
}

// excludes reports whether an inode is certainly outside. One that is unknown here may be inside.
func (s scope) excludes(id uint64) bool {
	if s.volume == 0 {
		return false
	}
	volume, ok := s.lookup(id)
	return ok && volume != s.volume
}

// includes reports whether an inode is certainly inside.
func (s scope) includes(id uint64) bool {
	if s.volume == 0 {
		return true
	}
	volume, _ := s.lookup(id)
	return volume == s.volume
}

// sees reports whether the inodes of a volume exist for the query.
func (a *query) sees(volume uint64) bool { return a.volume == 0 || a.volume == volume }

// listStored answers with the shard's totals. There are at most as many as volumes, and removed ones with garbage.
func (a *query) listStored() error {
	out := &wire.StoredBytes{}
	a.r.Scan([]byte{tableStored}, []byte{tableStored + 1}, false, func(k, v []byte) bool {
		out.Volumes, out.Bytes = append(out.Volumes, u64(k[1:])), append(out.Bytes, u64(v))
		return true
	})
	a.answer.Answer = &wire.ShardAnswer_ListStored{ListStored: out}
	return nil
}

// registeredByOthers reports whether a client has a registration that no key of the volume has made. A confined key can
// learn the id of an unconfined client from its locks, and must not keep that client's other locks alive.
func (s scope) registeredByOthers(client uint64) bool {
	if s.volume == 0 {
		return false
	}
	view := s.group.Local()
	defer view.Close()
	return slices.ContainsFunc(registeredDirs(view, client), func(dir eggs.InodeID) bool {
		g := loadRegistration(view, dir, client)
		return g != nil && g.rec.Volume != s.volume
	})
}
