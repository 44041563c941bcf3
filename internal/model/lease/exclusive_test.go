package lease

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/internal/testing/require"
)

// exclusive checks whether a holder gets an exclusive lease on the first directory.
func (w *testTable) exclusive(holder uint64, want bool) {
	w.t.Helper()
	if got := w.Exclusively(holder, modelDirs[0]); got != want {
		w.t.Fatalf("holder %d gets an exclusive lease: %v", holder, got)
	}
}

// read reads the first directory, and checks how long that waits.
func (w *testTable) read(holder uint64, want time.Duration) *Reading {
	w.t.Helper()
	q, began := w.Read(holder, modelDirs[:1]), time.Now()
	require.NoError(w.t, q.Wait(context.Background()))
	if got := time.Since(began); got != want {
		w.t.Fatalf("the read waited for %v, not %v", got, want)
	}
	return q
}

// TestReadRecallsExclusiveLease: the holder of an exclusive lease serves the old state while its changes are in
// flight. So the lease is recalled before another client sees them.
func TestReadRecallsExclusiveLease(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		w.grant(holderA, modelDirs[0], true)
		w.exclusive(holderA, true)
		w.read(holderA, 0).End()
		first := w.Read(holderB, modelDirs[:1])
		second := w.Read(holderB, modelDirs[:1])
		w.answer(holderA, time.Millisecond)
		w.read(0, time.Millisecond).End() // it waits for the recall that another read has sent
		first.End()
		second.End()
		w.read(holderB, 0).End()
		w.grant(holderA, modelDirs[0], true)
		w.exclusive(holderA, false)
		time.Sleep(CommonTime)
		w.exclusive(holderA, true)
		time.Sleep(Lapse)
		w.read(holderB, 0).End() // the holder's lease has expired
	})
}

// TestExclusiveLeaseDuringRead: a read in progress may see a change, after which the holder must not serve the old
// state.
func TestExclusiveLeaseDuringRead(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		w.grant(holderA, modelDirs[0], true)
		own, other := w.read(holderA, 0), w.read(holderB, 0)
		w.exclusive(holderA, false)
		other.End()
		w.exclusive(holderA, true)
		own.End()
		w.grant(holderB, modelDirs[0], false) // it would have to call Read first
	})
}

// TestExclusiveLeaseAfterRecall: a change has recalled a lease, and given up before the acknowledgement. That holder
// still serves from its cache.
func TestExclusiveLeaseAfterRecall(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		w.grant(holderA, modelDirs[0], true)
		w.Change(0, modelDirs[:1]).End()
		w.grant(holderB, modelDirs[0], true)
		w.exclusive(holderB, false)
		w.answer(holderA, time.Millisecond)
		time.Sleep(2 * time.Millisecond)
		w.grant(holderB, modelDirs[0], true)
		w.exclusive(holderB, true)
	})
}

// TestExclusiveLeaseBesideExpiredOne: the lease of an idle holder prevents an exclusive one only until it has lapsed.
func TestExclusiveLeaseBesideExpiredOne(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		w.grant(holderA, modelDirs[0], true)
		w.grant(holderB, modelDirs[0], true)
		w.exclusive(holderB, false)
		time.Sleep(Lapse)
		w.grant(holderB, modelDirs[0], true)
		w.exclusive(holderB, true)
	})
}

// TestChangeOfUnsentFile: the holder of an exclusive lease may have created a file and not sent it yet. A change of the
// file by its id waits as long as a change of the directory would.
func TestChangeOfUnsentFile(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		w.grant(holderA, modelDirs[0], true)
		w.exclusive(holderA, true)
		change := w.Change(holderB, []uint64{modelFile(someFile)})
		for beat := Trust / 2; beat < time.Second; beat += Trust / 2 {
			time.AfterFunc(beat, func() { w.Renew(holderA) })
		}
		w.answer(holderA, time.Second)
		w.waits(change, time.Second)
	})
}

// TestSecondRecallDuringFlush: a holder that is flushing has no lease renewed, but it is alive. The recall of its next
// directory gets time for a flush, too.
func TestSecondRecallDuringFlush(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		for _, dir := range modelDirs[:2] {
			w.grant(holderA, dir, true)
			if !w.Exclusively(holderA, dir) {
				t.Fatal("the lease is not exclusive")
			}
		}
		defer w.Read(holderB, modelDirs[:1]).End()
		for beat := Trust / 2; beat < 2*time.Second; beat += Trust / 2 {
			time.AfterFunc(beat, func() { w.Renew(holderA) })
		}
		time.Sleep(2 * Lapse)
		change := w.Change(holderB, modelDirs[1:2])
		w.answer(holderA, time.Second)
		w.waits(change, time.Second)
	})
}

// TestReadAtNewLeader: a new leader does not know who has an exclusive lease.
func TestReadAtNewLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestTable(t, time.Now().Add(Lapse))
		w.read(holderB, Lapse).End()
	})
}

// TestEarlyContactWithNewLeader: a holder that reaches a new leader once gets no less time to flush than a silent one.
// Its next renewals may go to the deposed leader.
func TestEarlyContactWithNewLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &testTable{t: t, Table: NewTable(time.Time{}, []uint64{holderA}, func(uint64, Recall) {})}
		w.Renew(holderA)
		w.read(holderB, ContactTime).End()
	})
}

// TestLocalChangeUnderExclusiveLease: the directory's times stay cached while names are changed, since no other client
// sees the change. They are never older than what a caller has seen.
func TestLocalChangeUnderExclusiveLease(t *testing.T) {
	c := newTestCache(t)
	exclusive := reply(1)
	exclusive.Exclusive = true
	c.Granted(c.Begin(), firstLease, exclusive)
	o := c.Change(ownName)
	c.name(Miss, 0)
	c.attr(modelDirs[0], Hit, 1)
	o.End(outcome(2))
	c.attr(modelDirs[0], Hit, 2)
	c.Change(ownName)
	c.Denied(c.Begin(), modelDirs[0], &attr{3})
	c.attr(modelDirs[0], Miss, 0)
}
