package raftshard

import (
	"cmp"
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/lease"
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

func hasGuards(r statestore.Reader) (found bool) {
	r.Scan([]byte{tableGuard}, []byte{tableGuard + 1}, false, func(_, _ []byte) bool {
		found = true
		return false
	})
	return found
}

func (a *apply) guardVolume(v *wire.GuardVolume) (*wire.Result, error) {
	if id := eggs.InodeID(v.Volume); !id.Valid() || !id.IsDir() || v.Version <= 0 {
		return nil, fail(eggs.Invalid, id, "", "a guard needs a volume and a version")
	}
	old := guardOf(a.tx, v.Volume)
	if cmp.Or(cmp.Compare(v.Version, old.Version), cmp.Compare(v.Stage, old.Stage)) > 0 {
		a.tx.Set(key1(tableGuard, v.Volume), encode(v))
		a.m.guards.Store(true)
	}
	return nil, nil
}

// checkGuards refuses a client's verb that changes a volume against its guard. The coordinator checks its transactions
// when they begin.
func (a *apply) checkGuards(v *wire.Verb) error {
	token := a.req.MirrorToken
	if !a.knowsMirrors() || token == 0 && !a.m.guards.Load() {
		return nil
	}
	for _, id := range a.guardedInodes(v) {
		volume, exists := a.volumeOfLinked(eggs.InodeID(id))
		if !exists {
			continue
		}
		switch g := guardOf(a.tx, volume); {
		case token != 0 && token != g.Token:
			return fail(eggs.Permission, 0, "", wire.MirrorFenced)
		case token == 0 && g.Stage == wire.GuardVolume_READ_ONLY:
			return fail(eggs.ReadOnly, 0, "", wire.IsReplica) // with a directory, clients would take it for removed
		}
	}
	return nil
}

// guardedInodes returns the inodes that a verb changes, or announces to change. Policies are the replica's own, and the
// collector goes on.
func (a *apply) guardedInodes(v *wire.Verb) []uint64 {
	switch x := v.Verb.(type) {
	case *wire.Verb_SetPolicy, *wire.Verb_RemoveDirectory:
		return nil
	case *wire.Verb_DropLink:
		if !a.listed(a.entry.Denied) {
			return nil
		}
	case *wire.Verb_ResizeLink:
		return []uint64{x.ResizeLink.GetDir()}
	case *wire.Verb_Register:
		if r := x.Register; len(r.GetWriting())+len(r.GetReserve()) > 0 || r.GetDelegation() == wire.Register_WANT {
			return []uint64{r.Id.GetDir()}
		}
	}
	return lease.Inodes(lease.Touched([]*wire.Verb{v}))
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

// checkMirrorsVersion is checkObjectLockVersion for guards and tokens.
func (p *preparation) checkMirrorsVersion() error {
	guards := slices.ContainsFunc(p.req.Verbs, func(v *wire.Verb) bool { return v.GetGuardVolume() != nil })
	if p.entry.Version >= wire.MirrorsVersion || !guards && p.req.MirrorToken == 0 {
		return nil
	}
	return eggs.E("raftshard.Do", eggs.Unavailable, fmt.Sprintf(
		"the request needs protocol %d, and this leader still uses %d", wire.MirrorsVersion, p.entry.Version))
}
