package vfs

import (
	"eggsfs/internal/client/registration"
	"eggsfs/internal/model/writelease"
	"eggsfs/internal/mount/leasing"
)

// minTurnBytes is how many unpublished bytes make a repeated upload dearer than the two commits of a turn.
const minTurnBytes = 1 << 20

// takeTurn waits until no other lease holder is publishing the file.
// Without it, each of n ranks that close at once would repeat its publish up to n times. io is held: the holder of a
// turn waits for no other mount.
func (f *file) takeTurn() {
	at := f.info().at
	if err := f.uploadAhead(); err != nil { // the publish sends these bytes itself then
		f.fs.log.Debug("the changes are not uploaded before the turn", "name", at.name, "err", err)
	}
	target := registration.LeaseTarget{Kind: writelease.Turn, Dir: at.dir, Name: at.name, File: f.first}
	f.commits.turn = f.fs.writeLeases().NewLease(target, nil)
	// After an error, the link's condition keeps the publish correct.
	_ = f.commits.turn.Acquire(f.fs.ctx, writelease.Whole(writelease.Write))
}

func (f *file) endTurn() {
	if f.commits.turn != nil {
		f.commits.turn.End()
		f.commits.turn = nil
	}
}

// needsTurn reports whether the next try of a publish is worth a turn. io is held.
func (f *file) needsTurn(try int) bool {
	isShared := f.lease.Shared() && f.id != 0 && f.lease.Is(leasing.InPlace)
	return isShared && f.commits.turn == nil && (try >= 2 || f.changes.Bytes() >= minTurnBytes)
}
