package raftshard

import (
	"cmp"

	"eggsfs/eggs"
	"eggsfs/internal/model/lease"
	"eggsfs/internal/model/verbs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// A guard makes the volume of a mirror read-only for all but the holder of a token. It is kept after a promotion, so
// that a late request cannot put an earlier one back.

// knowsMirrors reports whether all replicas know guards: see knowsVersions.
func (a *apply) knowsMirrors() bool { return a.version() >= wire.MirrorsVersion }

// guardOf returns the guard of a volume. That of an ordinary one is open.
func guardOf(r statestore.Reader, volume uint64) *wire.GuardVolume {
	if volume != 0 {
		if g, ok := load[wire.GuardVolume](r, key1(tableGuard, volume)); ok {
			return g
		}
	}
	return &wire.GuardVolume{Stage: wire.GuardVolume_OPEN}
}

// isGuarded reports whether a directory is in a mirror's volume. Its holder must not acknowledge changes that may be
// refused.
func (m *Machine) isGuarded(r statestore.Reader, dir eggs.InodeID) bool {
	if !m.guards.Load() {
		return false
	}
	d, _ := load[DirectoryRecord](r, key1(tableDirectory, dir))
	return guardOf(r, d.GetVolume()).Stage != wire.GuardVolume_OPEN
}

// Guards returns the guards of a shard, by volume.
func Guards(r statestore.Reader) (all []*wire.GuardVolume) {
	r.Scan([]byte{tableGuard}, []byte{tableGuard + 1}, false, func(_, v []byte) bool {
		if g := (&wire.GuardVolume{}); g.UnmarshalVT(v) == nil {
			all = append(all, g)
		}
		return true
	})
	return all
}

func (a *apply) guardVolume(v *wire.GuardVolume) (*wire.Result, error) {
	id := eggs.InodeID(v.Volume)
	if !id.Valid() || !id.IsDir() || v.Version <= 0 || v.Stage < 0 || v.Stage > wire.GuardVolume_OPEN {
		return nil, fail(eggs.Invalid, id, "", "a guard needs a volume, a version and a known stage")
	}
	switch old := guardOf(a.tx, v.Volume); {
	case v.Version < old.Version:
		return nil, fail(eggs.Permission, id, "", wire.MirrorFenced)
	case v.Version == old.Version && v.Stage <= old.Stage:
		return nil, nil
	}
	a.tx.Set(key1(tableGuard, v.Volume), encode(v))
	a.m.guards.Store(true)
	replica := v.Stage == wire.GuardVolume_READ_ONLY
	if d := a.dirs.get(a.tx, id); d != nil && d.Replica != replica {
		d.Replica = replica
		a.dirs.touch(a.tx, id)
	}
	return nil, nil
}

// errReplica names no directory, since clients would take that for a removed one.
func errReplica() error { return fail(eggs.ReadOnly, 0, "", wire.IsReplica) }

// checkGuards refuses a client's verb that changes a volume against its guard. The coordinator checks its transactions
// when they begin.
func (a *apply) checkGuards(v *wire.Verb) error {
	token := a.req.MirrorToken
	if !a.knowsMirrors() || token == 0 && !a.m.guards.Load() {
		return nil
	}
	guarded := verbs.Guarded(v, verbs.Context{Request: a.req, Denied: a.listed(a.entry.Denied)})
	for _, id := range lease.Inodes(guarded) {
		volume, exists := a.volumeOfLinked(eggs.InodeID(id))
		if !exists {
			continue
		}
		switch g := guardOf(a.tx, volume); {
		case token != 0 && token != g.Token:
			return fail(eggs.Permission, 0, "", wire.MirrorFenced)
		case token == 0 && g.Stage == wire.GuardVolume_READ_ONLY:
			return errReplica()
		}
	}
	return nil
}

// checkGuardOfRemoved refuses a step on the versions in a removed directory of a replica. The coordinator cannot, since
// it has forgotten the volume of that directory.
func (a *apply) checkGuardOfRemoved(v *wire.Verb) error {
	id := eggs.InodeID(cmp.Or(v.GetDeleteVersion().GetDir(), v.GetSetObjectLock().GetDir()))
	if !id.IsDir() || !a.m.guards.Load() {
		return nil
	}
	d := a.dirs.get(a.tx, id)
	if d != nil && removed(id, d) && guardOf(a.tx, d.Volume).Stage == wire.GuardVolume_READ_ONLY {
		return errReplica()
	}
	return nil
}

// volumeOfLinked returns the volume of a directory or a linked file, if it exists for the request.
func (a *apply) volumeOfLinked(id eggs.InodeID) (volume uint64, exists bool) {
	if id.IsDir() {
		d := a.dirs.get(a.tx, id)
		return d.GetVolume(), d != nil
	}
	f := a.files.get(a.tx, id)
	return f.GetVolume(), f != nil
}
