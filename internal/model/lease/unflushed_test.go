package lease

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
)

// TestUnflushed: a holder that has missed a recall is reported until it answers, also after the table has forgotten
// it, and by a new leader. A lapsed recall used to count as answered, so a mirror refused that holder's changes.
func TestUnflushed(t *testing.T) {
	dir := uint64(eggs.Root)
	want := func(w *testTable, in uint64, ids ...uint64) {
		w.t.Helper()
		if got := w.Unflushed(func(dir uint64) bool { return dir == in }); !slices.Equal(got, ids) {
			w.t.Fatalf("got %v, want %v", got, ids)
		}
	}
	answersRepetition := func(w *testTable) {
		w.t.Helper()
		clear(w.sent) // the first recall was lost
		want(w, dir, holderA)
		w.Answered(holderA, w.sent[holderA])
		want(w, dir)
	}
	for _, forgotten := range []bool{false, true} {
		inBubble(t, func(_ *testing.T, w *testTable) {
			w.grant(holderA, dir, true)
			w.Exclusively(holderA, dir)
			want(w, dir)
			w.Read(holderB, []uint64{dir}).End()
			time.Sleep(time.Minute)
			want(w, 0)
			if forgotten {
				w.grant(holderA, dir, true)
			}
			answersRepetition(w)
		})
	}
	inBubble(t, func(_ *testing.T, w *testTable) { // a shared lease has no pending changes
		w.grant(holderA, dir, true)
		w.Change(holderB, []uint64{dir}).End()
		want(w, dir)
	})
	synctest.Test(t, func(t *testing.T) {
		w := newTestTable(t, time.Time{})
		w.Table = NewTable(time.Time{}, []uint64{holderA}, w.send)
		time.Sleep(time.Minute)
		answersRepetition(w)
	})
}
