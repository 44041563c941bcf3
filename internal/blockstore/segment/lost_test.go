package segment

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// twoSegments returns a store with the blocks 1 and 2 in a sealed segment, and 3 in the active one.
func twoSegments(t *testing.T) *rig {
	r := newRig(t, Options{SegmentBytes: 4 * pageSize})
	r.put(1, 2, 3)
	r.Wait()
	return r
}

func (r *rig) removeSegment(i int) { require.NoError(r.t, os.Remove(r.files(segmentsDir + "/*")[i])) }

// wantLoss checks whether the store reports a loss, and which of the blocks 1 to 3 it has.
func (r *rig) wantLoss(loss bool, has [3]bool) {
	r.t.Helper()
	r.Losses.Check()
	r.Wait()
	var got [3]bool
	for i := range got {
		_, err := r.Size(block(i + 1))
		got[i] = err == nil
	}
	if r.Losses.Pending() != loss || r.Losses.Reported() != nil != loss || got != has || r.failed != nil {
		r.t.Fatalf("loss: %t, want %t; blocks %v, want %v; failed: %v", r.Losses.Pending(), loss, got, has, r.failed)
	}
}

// TestLostSegment: a missing segment is a loss of only its blocks, and is one after every start until it is settled.
// It was ignored at a start, and made the store fail if it was the active one.
func TestLostSegment(t *testing.T) {
	stopped := func(damage func(*rig)) func(*rig) {
		return func(r *rig) {
			r.stop(true)
			damage(r)
			r.open()
		}
	}
	sealed, active := func(r *rig) { r.removeSegment(0) }, func(r *rig) { r.removeSegment(1) }
	directory := func(r *rig) { require.NoError(t, os.RemoveAll(filepath.Join(r.path, segmentsDir))) }
	for _, c := range []struct {
		name   string
		damage func(*rig)
		has    [3]bool
	}{
		{"sealed", sealed, [3]bool{2: true}},
		{"active", active, [3]bool{true, true}},
		{"directory", directory, [3]bool{}},
		{"sealed, at a start", stopped(sealed), [3]bool{2: true}},
		{"active, at a start", stopped(active), [3]bool{true, true}},
		{"with the runs", stopped(func(r *rig) {
			sealed(r)
			for _, name := range r.files(indexDir + "/run-*") {
				require.NoError(t, os.Remove(name))
			}
		}), [3]bool{2: true}},
		{"both directories", stopped(func(r *rig) { directory(r); r.removeIndex() }), [3]bool{}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := twoSegments(t)
			c.damage(r)
			r.wantLoss(true, c.has)
			r.idle()
			r.restart(false)
			r.wantLoss(true, c.has)
			r.Losses.Reported()()
			r.Wait()
			r.put(4)
			r.restart(false)
			r.wantLoss(false, c.has)
		})
	}
}

// TestRemovedSegmentIsNoLoss: after a crash, the manifest may list a segment whose blocks were all erased.
func TestRemovedSegmentIsNoLoss(t *testing.T) {
	r := twoSegments(t)
	require.NoError(t, r.Checkpoint())
	r.options.SegmentBytes = 0 // so that no checkpoint is due
	r.restart(false)
	for n := 1; n <= 2; n++ {
		require.NoError(t, r.Erase(block(n)))
	}
	r.Wait()
	r.wantLoss(false, [3]bool{2: true})
	r.restart(false)
	if !r.Losses.Pending() {
		t.Fatal("the manifest does not list the segment")
	}
	for n := 1; n <= 2; n++ {
		require.NoError(t, r.Replay(block(n)))
	}
	r.wantLoss(false, [3]bool{2: true})
}

// TestPutIntoLostSegment: a put fails if its segment is found missing during the write. The next one gets a new segment.
func TestPutIntoLostSegment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Options{})
		r.put(1)
		release, done := r.holdNext("write"), make(chan error)
		go func() { done <- r.putData(2, content(2, 1)) }()
		synctest.Wait()
		r.removeSegment(0)
		r.Losses.Check()
		release()
		if err := <-done; eggs.KindOf(err) != eggs.Unavailable {
			t.Errorf("the put into the deleted file: %v", err)
		}
		r.put(3)
		r.wantLoss(true, [3]bool{2: true})
	})
}
