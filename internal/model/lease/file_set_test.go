package lease

import (
	"slices"
	"testing"

	"eggsfs/internal/testing/seed"
)

// cache leases a directory to a holder, with the attributes of files.
func (w *testTable) cache(holder, dir uint64, files ...uint64) {
	g := w.grant(holder, dir, true)
	for _, file := range files {
		g.Covers(file)
	}
}

func TestFileSet(t *testing.T) {
	var s fileSet
	rng, files := seed.Rand(t, 1), []uint64{}
	for range 1000 {
		files = append(files, modelFile(1+rng.Uint64N(1e6)))
		s.add(files[len(files)-1])
	}
	if slices.ContainsFunc(files, func(f uint64) bool { return !s.mayHave(f) }) || len(s) > maxFileRanges {
		t.Errorf("a file is missing, or the set is too large: %v", s)
	}
	const run = 100 // two mounts get runs of numbers in turn
	for first := uint64(2e6); first < 2e6+1000*run; first += 2 * run {
		for i := range uint64(run) {
			if s.add(modelFile(first + i)); s.mayHave(modelFile(first - run/2)) {
				t.Fatalf("the set has the other mount's latest files: %v", s)
			}
		}
	}
}

// TestHolderWithoutFile: a change spares a holder that has not got the file, so a reply that was read before the change
// has ended must not give it that file.
func TestHolderWithoutFile(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		dir, listed, linked := modelDirs[0], modelFile(1), modelFile(2)
		g, own := w.grant(holderA, dir, true), w.Change(holderA, []uint64{dir})
		c := w.ChangeSent(holderB, []uint64{listed, linked})
		w.waits(c, 0)
		own.BeginReply()
		if c.End(); g.Covers(listed) || own.Covers(linked) {
			t.Error("a reply covers attributes that may have been read before their change")
		}
		w.NoteCreated(holderA, modelFile(3))
		w.waits(w.ChangeSent(holderB, []uint64{modelFile(3)}), Lapse)
	})
}
