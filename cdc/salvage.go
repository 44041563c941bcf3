package cdc

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// The functions in this file are for an offline copy of one node's replicas, in which the coordinator may be behind
// the shards. See package salvage.

// DropFinished deletes the transactions below oldest, which a shard knows to be finished. Shards refuse their steps as
// stale, so they could never end. The parent map is left to Realign.
func DropFinished(tx statestore.Tx, oldest uint64) {
	var finished []uint64
	each(tx, prefixTransaction, func(k, v []byte) {
		rec := &wire.CdcTransaction{}
		decode(v, rec)
		if number(k) < oldest || rec.Spare != 0 && rec.Spare < oldest { // a mkdir ends with its preallocated inode
			finished = append(finished, number(k))
		}
	})
	for _, id := range finished {
		tx.Delete(keyTransaction(id))
	}
}

// DropClaimed deletes the preallocated inodes that a mkdir has claimed in an entry which this replica lacks: those for
// which named is true. A new leader would remove them, and leave their names pointing to nothing.
func DropClaimed(tx statestore.Tx, named func(dir uint64) bool) {
	free := map[uint64]uint64{}
	each(tx, prefixTransaction, func(k, v []byte) {
		rec := &wire.CdcTransaction{}
		if decode(v, rec); isPreallocated(rec) {
			free[number(k)] = rec.Id
		}
		delete(free, rec.Spare)
	})
	for id, dir := range free {
		if named(dir) {
			tx.Delete(keyTransaction(id))
		}
	}
}

// Realign replaces the parent map by the owners and volumes that the shards have, and moves the counters past all
// ids that the shards have seen.
// A transaction with a used id would get the remembered answers of another one, and have no effect.
// No transaction may be unfinished.
func Realign(tx statestore.Tx, owners, volumes map[uint64]uint64, lastTransaction uint64) {
	var obsolete [][]byte
	each(tx, prefixMoving, func(k, _ []byte) { obsolete = append(obsolete, slices.Clone(k)) })
	each(tx, prefixParent, func(k, _ []byte) {
		if owners[number(k)] == 0 {
			obsolete = append(obsolete, slices.Clone(k))
		}
	})
	for _, k := range obsolete {
		tx.Delete(k)
	}
	state := loadState(tx)
	state.Directories = 0
	for dir, owner := range owners {
		if eggs.InodeID(dir).IsAnchor() { // shards allocate these ids
			continue
		}
		state.NextDirectory = max(state.NextDirectory, eggs.InodeID(dir).Number()+1)
		if owner == 0 || dir == uint64(eggs.Root) {
			continue
		}
		state.Directories++
		if parent, _ := parentOf(tx, dir); parent != owner {
			tx.Set(keyParent(dir), encodeNumber(owner))
		}
	}
	realignVolumes(tx, state, owners, volumes)
	state.NextTransaction = max(state.NextTransaction, lastTransaction+1)
	store(tx, keyState, state)
}

func realignVolumes(tx statestore.Tx, state *wire.CdcState, owners, volumes map[uint64]uint64) {
	var old [][]byte
	for _, prefix := range []byte{prefixVolumeOf, prefixVolume} {
		each(tx, prefix, func(k, _ []byte) { old = append(old, slices.Clone(k)) })
	}
	for _, k := range old {
		tx.Delete(k)
	}
	state.Volumes = 0
	for dir, volume := range volumes {
		if owners[dir] != 0 {
			setVolume(tx, state, dir, volume)
		}
	}
}
