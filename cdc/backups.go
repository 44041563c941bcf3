package cdc

import (
	"slices"

	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// The coordinator remembers when the newest backups have read each shard. Each costs one version of every file that was
// being changed, since the collector does not thin that out.
const (
	// backupsEach is how many finished ones are remembered of each node, and of operators, and how many running ones.
	// So the one before the newest is whole too.
	backupsEach = 2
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
	running := func(b *wire.PutBackup) bool { return b.Node == op.Node && b.Id == op.Id && !b.Finished }
	if !op.Finished {
		all = append(slices.DeleteFunc(all, running), op)
	} else if i := slices.IndexFunc(all, running); i >= 0 {
		all[i].Finished = true
	}
	if i := surplusBackup(all); i >= 0 {
		all = slices.Delete(all, i, i+1)
	}
	store(a.tx, keyBackups, &wire.Backups{Backups: all})
}

// surplusBackup returns the index of the backup to forget, or -1.
func surplusBackup(all []*wire.PutBackup) int {
	superseded, running := -1, 0
	for i, b := range slices.Backward(all) {
		newer := 0
		for _, later := range all[i+1:] {
			if later.Node == b.Node && later.Finished == b.Finished {
				newer++
			}
		}
		switch {
		case newer == backupsEach:
			return i
		case !b.Finished:
			running++
		case newer > 0:
			superseded = i
		}
	}
	switch {
	case len(all) <= maxBackups:
		return -1
	case running > maxBackups/2:
		return slices.IndexFunc(all, func(b *wire.PutBackup) bool { return !b.Finished })
	case superseded >= 0:
		return superseded
	}
	return slices.IndexFunc(all, func(b *wire.PutBackup) bool { return b.Finished && b.Node != 0 }) // others are rarer
}

func listBackups(r statestore.Reader, shard uint32) (times []*wire.BackupTime) {
	for _, b := range loadBackups(r) {
		if shard < uint32(len(b.Times)) {
			times = append(times, b.Times[shard])
		}
	}
	return times
}
