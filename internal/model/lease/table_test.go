package lease

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/internal/testing/require"
)

// Holders and inodes of the tests here.
const (
	holderA, holderB = 1, 2
	someFile         = 7 // a version, for modelFile
)

// testTable is a leader's table, with the recalls that it has sent.
type testTable struct {
	*Table
	t    *testing.T
	sent map[uint64][]uint64 // the numbers of unanswered recalls, by holder
}

func newTestTable(t *testing.T, ready time.Time) *testTable {
	w := &testTable{t: t, sent: map[uint64][]uint64{}}
	w.Table = NewTable(ready, nil, func(holder uint64, r Recall) { w.sent[holder] = append(w.sent[holder], r.Number) })
	return w
}

// grant checks whether a holder gets a lease.
func (w *testTable) grant(holder, dir uint64, want bool) Grant {
	w.t.Helper()
	g, ok := w.Grant(holder, dir)
	if ok != want {
		w.t.Fatalf("holder %d gets a lease: %v", holder, ok)
	}
	return g
}

// answer acknowledges all recalls of a holder after a delay.
func (w *testTable) answer(holder uint64, after time.Duration) {
	numbers := w.sent[holder]
	w.sent[holder] = nil
	time.AfterFunc(after, func() { w.Answered(holder, numbers) })
}

// waits checks how long a change waits.
func (w *testTable) waits(c *Change, want time.Duration) {
	w.t.Helper()
	began := time.Now()
	require.NoError(w.t, c.Wait(context.Background()))
	if got := time.Since(began); got != want {
		w.t.Fatalf("the change waited for %v, not %v", got, want)
	}
}

// inBubble runs a test on a fake clock.
func inBubble(t *testing.T, f func(t *testing.T, w *testTable)) {
	synctest.Test(t, func(t *testing.T) { f(t, newTestTable(t, time.Time{})) })
}

// TestGrantDuringChange: a lease that is granted during a change could cache the old state. A change lasts until End,
// even if its caller has given up.
func TestGrantDuringChange(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		dir := modelDirs[0]
		w.grant(holderA, dir, true)
		c := w.Change(holderB, []uint64{dir})
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		if c.Wait(ctx) == nil {
			t.Fatal("the change did not wait for the holder")
		}
		w.answer(holderA, 0)
		time.Sleep(time.Minute)
		w.grant(holderA, dir, false)
		w.grant(holderB, dir, false)
		c.End()
		w.grant(holderA, dir, true)
	})
}

// TestRecallIsAwaited: a change waits until the other holders have acknowledged the recall, and no longer. Its own
// holder keeps its lease.
func TestRecallIsAwaited(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		dir := modelDirs[0]
		w.grant(holderA, dir, true)
		w.grant(holderB, dir, true)
		c := w.Change(holderB, []uint64{dir})
		if len(w.sent[holderB]) > 0 {
			t.Fatal("its own lease was recalled")
		}
		w.answer(holderA, time.Millisecond)
		w.waits(c, time.Millisecond)
		c.End()
		c = w.Change(holderB, []uint64{dir})
		w.waits(c, 0)
		c.End()
	})
}

// TestRecallOfAnotherChange: a change waits for the acknowledgement of a recall that an earlier change has sent.
func TestRecallOfAnotherChange(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		dir := modelDirs[0]
		w.grant(holderA, dir, true)
		first, second := w.Change(holderB, []uint64{dir}), w.Change(0, []uint64{dir})
		w.answer(holderA, time.Millisecond)
		w.waits(second, time.Millisecond)
		w.waits(first, 0)
	})
}

// TestSilentHolder: a change waits for a silent holder until its leases expire. The holder then has none until it has
// acknowledged the recall.
func TestSilentHolder(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		dir, other := modelDirs[0], modelDirs[1]
		w.grant(holderA, dir, true)
		w.grant(holderA, other, true)
		time.Sleep(Trust / 2)
		if _, unanswered, ok := w.Renew(holderA); !ok || len(unanswered) > 0 {
			t.Fatal("the leases are not renewed")
		}
		c := w.Change(holderB, []uint64{dir})
		time.Sleep(time.Millisecond)
		if _, unanswered, _ := w.Renew(holderA); len(unanswered) != 1 { // this renews nothing
			t.Fatalf("the holder gets %d recalls", len(unanswered))
		}
		w.waits(c, Lapse-time.Millisecond)
		c.End()
		c = w.Change(holderB, []uint64{other})
		w.waits(c, 0)
		c.End()
		if _, unanswered, _ := w.Renew(holderA); len(unanswered) != 2 {
			t.Fatalf("the holder gets %d recalls", len(unanswered))
		}
	})
}

// TestLeaseBesideRecall: a holder with an unacknowledged recall gets no other lease, since that would renew the
// recalled one.
func TestLeaseBesideRecall(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		w.grant(holderA, modelDirs[0], true)
		w.Change(holderB, modelDirs[:1])
		time.Sleep(Trust / 2)
		w.grant(holderA, modelDirs[1], false)
		w.answer(holderA, 0)
		time.Sleep(time.Millisecond)
		w.grant(holderA, modelDirs[1], true)
	})
}

// TestNewLeader: the holders of the last leader are unknown to the next one, so each change waits for them all.
func TestNewLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestTable(t, time.Now().Add(Lapse))
		c := w.Change(holderB, []uint64{modelDirs[0]})
		w.waits(c, Lapse)
	})
}

// TestTwoChangers: two clients that each change what the other holds do not wait for each other's change.
func TestTwoChangers(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		w.grant(holderA, modelDirs[0], true)
		w.grant(holderB, modelDirs[1], true)
		first, second := w.Change(holderB, modelDirs[:1]), w.Change(holderA, modelDirs[1:])
		w.answer(holderA, time.Millisecond)
		w.answer(holderB, time.Millisecond)
		w.waits(first, time.Millisecond)
		w.waits(second, 0)
	})
}

// TestFileOfLeasedDirectory: a holder has cached a file's attributes, so they are recalled before they change.
// No lease covers them during the change.
func TestFileOfLeasedDirectory(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		dir, file := modelDirs[0], modelFile(someFile)
		w.cache(holderA, dir, file)
		c := w.Change(holderB, []uint64{file})
		w.answer(holderA, time.Millisecond)
		w.waits(c, time.Millisecond)
		if g := w.grant(holderA, dir, true); g.Covers(file) {
			t.Fatal("a lease covers attributes that are being changed")
		}
		w.grant(holderB, dir, true)
		own := w.Change(holderB, []uint64{file})
		if own.Covers(file) {
			t.Fatal("a reply covers attributes that another change is about")
		}
		c.End()
		if own.BeginReply(); !own.Covers(file) {
			t.Fatal("a reply does not cover what it has changed")
		}
		own.End()
	})
}

// TestManyRecalls: a holder with many unacknowledged recalls may still trust its other leases. That many arrive within
// milliseconds when another client unpacks an archive.
func TestManyRecalls(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		w.grant(holderA, modelDirs[0], true)
		for i := range uint64(2 * maxPending) {
			w.NoteCreated(holderA, modelFile(i+1))
			w.Change(holderB, []uint64{modelFile(i + 1)})
		}
		w.waits(w.Change(holderB, modelDirs[:1]), Lapse)
	})
}

// TestLostAcknowledgement: a holder whose acknowledgement was lost gets new leases, and its old ones are void.
func TestLostAcknowledgement(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		first := w.grant(holderA, modelDirs[0], true)
		c := w.Change(holderB, modelDirs[:1])
		w.waits(c, Lapse)
		c.End()
		if again := w.grant(holderA, modelDirs[0], true); again.Generation <= first.Generation {
			t.Fatal("the recalled lease is valid again")
		}
	})
}

// TestTableForgets: the records of changed inodes are dropped, even after a recall.
func TestTableForgets(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		w.grant(holderA, modelDirs[0], true)
		for i := range uint64(1000) {
			w.NoteCreated(holderA, modelFile(i+1))
			c := w.Change(holderB, []uint64{modelFile(i + 1)})
			w.answer(holderA, 0)
			w.waits(c, 0)
			c.End()
			time.Sleep(hotWindow / 100)
		}
		if n := len(w.inodes); n > 300 {
			t.Fatalf("%d inodes are remembered", n)
		}
	})
}

// TestHotDirectory: a directory that many clients change is not leased for a while, since each change would have to
// wait.
func TestHotDirectory(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		for range hotRecalls {
			w.grant(holderA, modelDirs[0], true)
			c := w.Change(holderB, modelDirs[:1])
			w.answer(holderA, time.Microsecond)
			w.waits(c, time.Microsecond)
			c.End()
		}
		w.grant(holderA, modelDirs[0], false)
		time.Sleep(hotBackoff)
		w.grant(holderA, modelDirs[0], true)
	})
}
