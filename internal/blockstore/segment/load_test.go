package segment

import (
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// failReads fails the reads of segments with these numbers, counted from 1. A scan of a small segment first looks for
// the footer, then reads all pages at once, and then one by one if that has failed.
func (r *rig) failReads(from, to int64) {
	var reads atomic.Int64
	r.setFault(func(op, name string) error {
		if op == "read" && strings.Contains(name, "segments/") {
			if n := reads.Add(1); from <= n && n <= to {
				return syscall.EIO
			}
		}
		return nil
	})
}

// TestEmptyWhileLoading: a segment has no live record for a moment if its first one is punched while it is loaded.
// Guard: Store.removeEmpty checks the count again.
func TestEmptyWhileLoading(t *testing.T) {
	r := newRig(t, Options{})
	r.put(1, 2)
	r.stop(false)
	r.failAll("read", "segments/", syscall.EIO)
	r.open()
	require.NoError(t, errors.Join(r.Erase(block(1)), r.Checkpoint()))
	r.setFault(nil)
	r.restart(true)
	if r.want(2); r.incomplete {
		t.Fatal("a segment with a live record was scanned for removal")
	}
}

// TestWrongCountOfUnreadableSegment: a scan that can't read a segment does not confirm that it is empty.
func TestWrongCountOfUnreadableSegment(t *testing.T) {
	r := newRig(t, Options{})
	r.put(1, 2)
	r.active.live--
	r.failAll("read", "segments/", syscall.EIO)
	require.NoError(t, r.Erase(block(1)))
	r.idle()
	r.setFault(nil)
	require.NoError(t, r.get(2, 1))
}

// TestBadSector: a header that stays unreadable is given up at the third start, so that tombstones do not collect for
// ever. A segment that can't be read at all is not.
func TestBadSector(t *testing.T) {
	for lastBad, want := range map[int64][]int{3: {2, 3}, 1000: {1, 2, 3}} {
		r := newRig(t, Options{})
		r.put(1, 2, 3)
		for start := 1; start <= maxFailures; start++ {
			r.failReads(2, lastBad)
			if r.restart(false); r.incomplete != (start < maxFailures || len(want) == 3) {
				t.Fatalf("reads up to %d fail, start %d: incomplete is %v", lastBad, start, r.incomplete)
			}
		}
		r.setFault(nil)
		r.restart(false)
		r.want(want...)
	}
}

// TestUnreadableLastRecord: data that can't be read are not a torn write, and need no second scan.
func TestUnreadableLastRecord(t *testing.T) {
	r := newRig(t, Options{})
	r.put(1)
	var reads atomic.Int64
	r.setFault(func(op, name string) error {
		if op == "read" && strings.Contains(name, "segments/") && reads.Add(1) != 3 { // the header alone
			return syscall.EIO
		}
		return nil
	})
	r.restart(false)
	r.setFault(nil)
	r.want(1)
}

// TestInexactHoles: where an erased record may be zeros and not a hole, the footer must not bring it back.
func TestInexactHoles(t *testing.T) {
	r := newRig(t, Options{})
	r.put(1, 2)
	r.stop(true)
	r.removeIndex()
	file, err := os.OpenFile(r.files("segments/*")[0], os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = file.WriteAt(make([]byte, 2*pageSize), 0)
	require.NoError(t, errors.Join(err, file.Close()))
	r.failAll("overwrite", "", syscall.EOPNOTSUPP)
	r.open()
	r.want(2)
}

// TestUnreadableDuplicate: the replaced record of a block must not outlive its erasure because a start could read
// neither record.
func TestUnreadableDuplicate(t *testing.T) {
	r := newRig(t, Options{})
	r.put(1)
	r.failAll("punch", "", syscall.ENOSPC)
	r.put(1, 2)
	r.stop(false)
	r.failReads(3, 4)
	r.open()
	r.Wait()
	require.NoError(t, errors.Join(r.Erase(block(1)), r.Checkpoint()))
	r.restart(true)
	r.stop(true)
	r.removeIndex()
	r.open()
	r.want(2)
}

// TestRebuildAfterFailedPut: a rebuild must not adopt the record of a failed put that could not be punched yet, since
// an erase has found nothing of it.
func TestRebuildAfterFailedPut(t *testing.T) {
	r := newRig(t, Options{})
	r.put(1)
	r.setFault(func(op, name string) error {
		if (op == "sync" || op == "punch") && strings.Contains(name, "segments/") {
			return syscall.ENOSPC
		}
		return nil
	})
	wantKind(t, r.putData(2, content(2, 1)), eggs.NoSpace)
	r.setFault(nil)
	require.NoError(t, r.Erase(block(2)))
	r.mu.Lock()
	r.repair(eggs.E("test", eggs.Corrupt, ""))
	r.mu.Unlock()
	r.Wait()
	r.want(1)
	require.NoError(t, r.Checkpoint())
	r.stop(true)
	r.removeIndex()
	r.open()
	r.want(1)
}

// TestCloseSavesErasures: after a clean stop the index does not depend on the caller's journal, which may be damaged.
func TestCloseSavesErasures(t *testing.T) {
	r := newRig(t, Options{})
	r.put(1, 2)
	require.NoError(t, errors.Join(r.Checkpoint(), r.Erase(block(1))))
	r.restart(true)
	r.want(2)
}

// TestManyPostponedErasures: their number is limited, except for those of the journal, and so is the memtable when they
// are applied.
func TestManyPostponedErasures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Options{SegmentBytes: 2 * pageSize, MaxPostponed: 2})
		r.putMany(1, quickLoad+3)
		r.stop(false)
		r.removeIndex()
		r.options.MemEntries = 4
		release := r.holdNext("read")
		r.open()
		synctest.Wait()
		for n := 2; n < quickLoad+3; n++ {
			require.NoError(t, r.Replay(block(n)))
		}
		busy, largest := r.Erase(block(1)), 0
		r.setFault(func(op, _ string) error {
			if op == "punch" {
				r.mu.Lock()
				defer r.mu.Unlock()
				largest = max(largest, len(r.mem))
			}
			return nil
		})
		release()
		r.Wait()
		wantKind(t, busy, eggs.Busy)
		if r.want(1); largest > 7*r.options.MemEntries {
			t.Fatalf("the memtable had %d entries", largest)
		}
	})
}

// TestRetryAfterStall: the pause after an attempt is proportional to its duration, but a stall of a minute must not
// keep small blocks unavailable for ten more.
func TestRetryAfterStall(t *testing.T) {
	for attempt, want := range map[time.Duration]time.Duration{
		0: retryPause, time.Second / 2: 5 * time.Second, time.Minute: maxRetryPause,
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &Store{options: Options{Report: func(_, _ string) {}}}
			s.loading = make(chan struct{})
			s.mu.Lock()
			var failed time.Time
			require.NoError(t, s.retry(func() error {
				if !failed.IsZero() {
					return nil
				}
				time.Sleep(attempt)
				failed = time.Now()
				return eggs.NoSpace
			}))
			if pause := time.Since(failed); pause < want || pause > want+retryPause {
				t.Errorf("after an attempt of %v: a pause of %v, want %v", attempt, pause, want)
			}
		})
	}
}
