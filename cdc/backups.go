package cdc

import (
	"slices"

	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// The coordinator remembers when the newest backups have read each shard. Each costs one version of every file that was
// being changed, since the collector does not thin that out.
const (
	// finishedBackups is how many are remembered of each node, and of operators. So the one before the newest is whole.
	finishedBackups = 2
	// maxBackups bounds all that are remembered, at 6 KiB each. It is enough for four nodes and the operators.
	maxBackups = 15
)

func loadBackups(r statestore.Reader) []*wire.PutBackup {
	all := &wire.Backups{}
	load(r, keyBackups, all)
	return all.Backups
}

// putBackup records the start or the end of a backup. Attempts that fail displace only each other.
func (a *applier) putBackup(op *wire.PutBackup) {
	all := loadBackups(a.tx)
	count := func(match func(*wire.PutBackup) bool) int {
		return len(all) - len(slices.DeleteFunc(slices.Clone(all), match))
	}
	dropOldest := func(match func(*wire.PutBackup) bool) {
		if i := slices.IndexFunc(all, match); i >= 0 {
			all = slices.Delete(all, i, i+1)
		}
	}
	own := func(b *wire.PutBackup) bool { return b.Node == op.Node }
	running := func(b *wire.PutBackup) bool { return own(b) && !b.Finished }
	if !op.Finished {
		dropOldest(running)
		all = append(all, op)
	} else if i := slices.IndexFunc(all, running); i >= 0 {
		all[i].Finished = true
		if count(own) > finishedBackups {
			dropOldest(own)
		}
	}
	if len(all) > maxBackups { // an operator's backups are rarer, and stay
		unfinished := count(func(b *wire.PutBackup) bool { return !b.Finished })
		dropOldest(func(b *wire.PutBackup) bool { return b.Node != 0 && b.Finished == (unfinished <= maxBackups/2) })
	}
	store(a.tx, keyBackups, &wire.Backups{Backups: all})
}

func listBackups(r statestore.Reader, shard uint32) (times []*wire.BackupTime) {
	for _, b := range loadBackups(r) {
		if shard < uint32(len(b.Times)) {
			times = append(times, b.Times[shard])
		}
	}
	return times
}
