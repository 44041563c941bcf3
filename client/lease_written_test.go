package client

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestWrittenDirsOverflow: an evicted directory counted as one without writers, so an open there got ENOENT instead of
// waiting for the file's creator.
func TestWrittenDirsOverflow(t *testing.T) {
	w := newWrittenDirs()
	for dir := range eggs.InodeID(2 * maxWrittenDirs) {
		w.note(dir, &wire.Browsed{OthersWrite: true})
	}
	if !w.mayHave(1) {
		t.Error("the writers of an evicted directory are forgotten")
	}
	for _, want := range []bool{false, true} {
		w.note(1, &wire.Browsed{OthersWrite: want})
		if got := w.mayHave(1); got != want {
			t.Errorf("others may write: %t, want %t", got, want)
		}
	}
}
