package cdc

import (
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// ShardEpochs is what a shard's replica knows of named snapshots.
type ShardEpochs struct {
	Current  uint64
	Pinned   []uint64 // in increasing order
	Removals uint64   // as in wire.ShardAnswer
}

// DroppedSnapshot is a snapshot that salvaged groups may not have completely.
type DroppedSnapshot struct {
	Root   eggs.InodeID
	Name   string
	Reason string
}

func (d DroppedSnapshot) String() string {
	return fmt.Sprintf("the snapshot %s of directory %v: %s", d.Name, d.Root, d.Reason)
}

// RealignSnapshots is Realign for the catalog. It moves the counters past those of all shards, which would refuse a
// used epoch, and drops the snapshots that may be incomplete. owners has all directories, including removed ones.
//
// A shard has freed nothing of a snapshot without learning of its removal, but it learns only how many there were. So
// unless unpinned epochs account for all removals that the coordinator has missed, any snapshot may be among them.
func RealignSnapshots(tx statestore.Tx, shards []ShardEpochs, owners map[uint64]uint64) (dropped []DroppedSnapshot) {
	state := loadState(tx)
	epoch, removals := state.Snapshots.GetEpoch(), state.Snapshots.GetRemovals()
	for _, shard := range shards {
		epoch, removals = max(epoch, shard.Current), max(removals, shard.Removals)
	}
	if epoch == 0 {
		return nil
	}
	all := readCatalog(tx).Snapshots
	reasons, identified := make([]string, len(all)), state.Snapshots.GetRemovals()
	for i, s := range all {
		unpinned := func(shard ShardEpochs) bool {
			_, pinned := slices.BinarySearch(shard.Pinned, s.Epoch)
			return !pinned && shard.Current >= s.Epoch
		}
		behind := func(shard ShardEpochs) bool { return shard.Current < s.Epoch }
		if slices.ContainsFunc(shards, unpinned) {
			reasons[i] = "it had been removed"
			identified++
		} else if n := slices.IndexFunc(shards, behind); n >= 0 {
			reasons[i] = fmt.Sprintf("the replica of shard %d ends before it was created", n)
		} else if _, ok := owners[s.Root]; !ok {
			reasons[i] = "its directory is missing"
		}
	}
	for i, s := range all {
		if reasons[i] == "" && identified < removals {
			reasons[i] = "the coordinator's replica has missed the removal of a snapshot, which may be this one"
		}
		if reasons[i] != "" {
			tx.Delete(keySnapshot(s.Root, s.Name))
			dropped = append(dropped, DroppedSnapshot{eggs.InodeID(s.Root), s.Name, reasons[i]})
		}
	}
	state.Snapshots = &wire.SnapshotState{
		Epoch: epoch, Version: state.Snapshots.GetVersion() + 1, Removals: removals + uint64(len(dropped)),
	}
	store(tx, keyState, state)
	return dropped
}
