package cdc

import (
	"cmp"

	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// RealignMirrors is Realign for the mirrors, and follows it. guards are those of all shards.
//
// The coordinator's time moves past their versions, so that shards accept the next ones. A mirror whose promotion it
// has missed becomes an unfinished promotion: another round would overwrite what users have written since. So does a
// guard without a mirror, which nothing else could open.
func RealignMirrors(tx statestore.Tx, guards []*wire.GuardVolume) {
	state := loadState(tx)
	for _, g := range guards {
		state.Time = max(state.Time, g.Version)
	}
	store(tx, keyState, state)
	mirrors := map[uint64]*wire.Mirror{}
	for _, m := range listMirrors(tx, 0, wire.MaxVolumes) {
		if mirrors[m.Volume] = m; volumeOf(tx, m.Volume) != m.Volume {
			tx.Delete(keyMirror(m.Volume))
		}
	}
	for _, g := range guards {
		m, open := mirrors[g.Volume], g.Stage == wire.GuardVolume_OPEN
		if volumeOf(tx, g.Volume) != g.Volume || m == nil && open || m != nil && (!open || g.Version < m.Version) {
			continue
		}
		if m == nil {
			m = &wire.Mirror{Volume: g.Volume, Token: cmp.Or(g.Token, 1), Since: g.Version, Version: g.Version}
		}
		m.State = wire.Mirror_PROMOTING
		store(tx, keyMirror(g.Volume), m)
	}
}
