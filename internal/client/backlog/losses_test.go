package backlog

import (
	"errors"
	"testing"

	"eggsfs/eggs"
)

var root = []uint32{0}

// TestLosses: neither a close, nor a flush, nor a concurrent sync keeps a loss from a sync.
func TestLosses(t *testing.T) {
	var l Losses
	lost := errors.New("lost")
	check := func(what string, report func() (eggs.InodeID, error), want error) {
		t.Helper()
		if _, err := report(); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", what, err, want)
		}
	}
	early := l.Begin(Caller{Level: Fsync})
	l.Add(root, 7, lost)
	if l.TakeIn(0, 8) != nil || !errors.Is(l.TakeIn(0, 7), lost) || l.TakeIn(0, 7) != nil {
		t.Error("a close must report the loss once, in its directory")
	}
	check("a flush after the close", l.Begin(Caller{}), lost)
	check("a second flush", l.Begin(Caller{}), nil)
	first, second := l.Begin(Caller{Level: Fsync}), l.Begin(Caller{Level: Fsync})
	check("a sync after the flush", first, lost)
	check("a concurrent sync", second, lost)
	check("a sync that began before the loss", early, lost)
	check("a later sync", l.Begin(Caller{Level: Fsync}), nil)

	l.Add(root, 7, lost)
	check("a sync after another loss", l.Begin(Caller{Level: Fsync}), lost)
	check("a flush after the sync", l.Begin(Caller{}), nil)
	if err := l.TakeIn(0, 7); err != nil {
		t.Errorf("a close after the sync: %v", err)
	}
}

// TestLossInEveryDirectory: fsync(2) of the 4,097th directory with a loss succeeded.
func TestLossInEveryDirectory(t *testing.T) {
	var l Losses
	for dir := range eggs.InodeID(5000) {
		l.Add(root, dir, eggs.Timeout)
	}
	if l.TakeIn(0, 4999) == nil {
		t.Error("the last directory reports no loss")
	}
}

// TestLossesOfTooManyUsers: the tables are bounded, and no user's loss is forgotten for that.
func TestLossesOfTooManyUsers(t *testing.T) {
	var l Losses
	var q Links
	const last = maxRecords + 10
	for uid := range uint32(last + 1) {
		l.Add([]uint32{uid}, 7, eggs.NoSpace)
		l.AddFile(eggs.InodeID(uid + 1))
		q.Queue([]uint32{uid}, 1, 0).End(eggs.NoSpace)
	}
	if n := max(len(l.byUser), len(l.files), l.dirs, len(q.failed)); n > maxRecords {
		t.Errorf("a table has %d entries", n)
	}
	for _, uid := range []uint32{1, last - 1, last} {
		if _, err := l.Begin(Caller{UID: uid, Level: Command})(); err == nil || q.Barrier(uid, 0).Passed() {
			t.Errorf("user %d is not told, or may remove files: %v", uid, err)
		}
	}
}
