package segment

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"eggsfs/internal/testing/require"
)

func (r *rig) truncate(i int, size int64) {
	require.NoError(r.t, os.Truncate(r.files(segmentsDir + "/*")[i], size))
}

func (r *rig) removeLengths() { require.NoError(r.t, os.Remove(filepath.Join(r.path, lengthsName))) }

// TestTruncatedSegment: a truncated segment is a loss of the blocks beyond its end, after every start until that is
// settled. They are back when the file is. Only a read or a scrub used to notice them.
func TestTruncatedSegment(t *testing.T) {
	for _, c := range []struct {
		name string
		size int64
		also func(*rig)
		has  [3]bool
	}{
		{"by one byte", 4*pageSize - 1, nil, [3]bool{true, false, true}},
		{"between records", 2 * pageSize, nil, [3]bool{true, false, true}},
		{"without lengths, as from release 0.3", 0, (*rig).removeLengths, [3]bool{2: true}},
		{"with damaged lengths", 0, func(r *rig) { r.flip(r.files(lengthsName)[0], 12) }, [3]bool{2: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := twoSegments(t)
			r.stop(true)
			path := r.files(segmentsDir + "/*")[0]
			whole, err := os.ReadFile(path)
			require.NoError(t, err)
			r.truncate(0, c.size)
			if c.also != nil {
				c.also(r)
			}
			r.open()
			r.wantLoss(true, c.has)
			listed, err := r.List(block(1), 10)
			if err != nil || len(listed) != 1 || listed[0].Block != block(3) {
				t.Fatal("listed after block 1:", listed, err)
			}
			r.put(4)
			r.restart(true)
			r.wantLoss(true, c.has)
			r.Losses.Reported()()
			r.wantLoss(false, c.has)
			r.restart(false)
			r.wantLoss(false, c.has)
			r.stop(false)
			require.NoError(t, os.WriteFile(path, whole, 0o644))
			r.open()
			r.wantLoss(false, [3]bool{true, true, true})
			r.want(1, 2, 3, 4)
		})
	}
}

// TestTruncatedLastRecord: a clean stop records even one put since the last checkpoint. The lost block can be put
// again, and the segment is removed with its last block.
func TestTruncatedLastRecord(t *testing.T) {
	r := newRig(t, Options{})
	r.put(1, 2)
	require.NoError(t, r.Checkpoint())
	r.put(3)
	r.stop(true)
	r.truncate(0, 5*pageSize)
	r.open()
	r.wantLoss(true, [3]bool{true, true})
	r.put(3)
	r.want(1, 2, 3)
	for n := 1; n <= 3; n++ {
		require.NoError(t, r.Erase(block(n)))
	}
	r.idle()
	if left := r.files(segmentsDir + "/*"); len(left) > 0 {
		t.Fatal("left:", left)
	}
}

// TestShortSegmentIsNoLoss: a file may end before an erased record, and within one that a power failure has torn. A
// scan took a torn record for whole if its missing pages had only zeros.
func TestShortSegmentIsNoLoss(t *testing.T) {
	r := twoSegments(t)
	require.NoError(t, r.Erase(block(2)))
	r.options.SegmentBytes = 0 // so that no checkpoint is due
	r.restart(true)
	require.NoError(t, r.putData(4, make([]byte, 2*pageSize)))
	r.stop(false)
	r.truncate(0, 2*pageSize)
	r.truncate(2, 2*pageSize)
	r.open()
	r.wantLoss(false, [3]bool{true, false, true})
	r.want(1, 3)
}

// TestMeasuringIsCheap: the search for truncated segments reads the index only once after an upgrade, and no segment.
func TestMeasuringIsCheap(t *testing.T) {
	r := twoSegments(t)
	for i, upgraded := range []bool{false, true, false} {
		r.stop(true)
		if upgraded {
			r.removeLengths()
		}
		r.open()
		r.Wait()
		readIndex := false
		r.setFault(func(op, name string) error {
			readIndex = readIndex || op == "read" && strings.Contains(name, "/run-")
			return nil
		})
		r.wantCalls("", func() {
			r.Losses.Check()
			r.Wait()
		})
		r.setFault(nil)
		if readIndex != upgraded || r.Losses.Pending() {
			t.Fatalf("start %d: index read: %t, loss: %t", i, readIndex, r.Losses.Pending())
		}
		r.idle()
	}
}

// The removal of another segment during the search used to discard its result, again and again on a disk in use.
func TestTruncationIsFoundBesideRemovals(t *testing.T) {
	r := twoSegments(t)
	r.stop(true)
	r.removeLengths()
	r.truncate(0, 0)
	r.open()
	r.Wait()
	var removed atomic.Bool
	r.setFault(func(op, name string) error {
		if s := r.Store; op == "read" && strings.Contains(name, "/run-") && !removed.Swap(true) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.drop(s.segments[slices.Max(slices.Collect(maps.Keys(s.segments)))])
		}
		return nil
	})
	r.Losses.Check()
	if r.Wait(); !removed.Load() || !r.Losses.Pending() {
		t.Errorf("removed: %v, loss found: %v", removed.Load(), r.Losses.Pending())
	}
}
