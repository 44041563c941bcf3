package fsck_test

import (
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// TestUsage: a parent that has another count of a directory than the directory itself is reported, and repair corrects
// the parent.
func TestUsage(t *testing.T) {
	needs.Time(t)
	w := start(t)
	top := w.mkdir(eggs.Root, "top")
	below := w.mkdir(top, "below")
	_, err := w.c.Shard(w.ctx, top.Shard(), &wire.Verb{Verb: &wire.Verb_ReportUsage{ReportUsage: &wire.ReportUsage{
		Dir: uint64(top), Child: uint64(below), Usage: &wire.Usage{Files: 7, Stamp: 1},
	}}})
	w.must(err)
	want := []string{"46 1 directories of which their parent has another count"}
	if got := faults(w.check(false)); !slices.Equal(got, want) {
		t.Fatalf("%v, want %v", got, want)
	}
	if r := w.check(true); r.Repaired() != 1 || r.Found() != 1 {
		t.Fatalf("repair: %v", faults(r))
	}
	wait.Until(t, "the parent has the right count", func() bool {
		a, err := w.c.Stat(w.ctx, top)
		w.must(err)
		return a.Usage == eggs.Usage{Directories: 1}
	})
	if r := w.check(false); r.Found() > 0 {
		t.Errorf("after the repair: %v", faults(r))
	}
}
