package backlog

import (
	"errors"
	"testing"

	"eggsfs/eggs"
)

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
	early := l.Begin(true)
	l.Add(7, lost)
	if l.TakeIn(8) != nil || !errors.Is(l.TakeIn(7), lost) || l.TakeIn(7) != nil {
		t.Error("a close must report the loss once, in its directory")
	}
	check("a flush after the close", l.Begin(false), lost)
	check("a second flush", l.Begin(false), nil)
	first, second := l.Begin(true), l.Begin(true)
	check("a sync after the flush", first, lost)
	check("a concurrent sync", second, lost)
	check("a sync that began before the loss", early, lost)
	check("a later sync", l.Begin(true), nil)

	l.Add(7, lost)
	check("a sync after another loss", l.Begin(true), lost)
	check("a flush after the sync", l.Begin(false), nil)
	if err := l.TakeIn(7); err != nil {
		t.Errorf("a close after the sync: %v", err)
	}
}

// TestLossInEveryDirectory: fsync(2) of the 4,097th directory with a loss succeeded.
func TestLossInEveryDirectory(t *testing.T) {
	var l Losses
	for dir := range eggs.InodeID(5000) {
		l.Add(dir, eggs.Timeout)
	}
	if l.TakeIn(4999) == nil {
		t.Error("the last directory reports no loss")
	}
}
