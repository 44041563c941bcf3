package lease

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// exclusive fails the test unless a holder can have an exclusive lease of the first directory, or unless it can't.
func (w *testTable) exclusive(holder uint64, want bool) {
	w.t.Helper()
	if got := w.Exclusively(holder, modelDirs[0]); got != want {
		w.t.Fatalf("holder %d gets an exclusive lease: %v", holder, got)
	}
}

// read asks for the first directory, and fails the test unless that has to wait for so long.
func (w *testTable) read(holder uint64, want time.Duration) *Reading {
	w.t.Helper()
	q, began := w.Read(holder, modelDirs[:1]), time.Now()
	if err := q.Wait(context.Background()); err != nil {
		w.t.Fatal(err)
	}
	if got := time.Since(began); got != want {
		w.t.Fatalf("the question waited for %v, not %v", got, want)
	}
	return q
}

// TestQuestionRecallsExclusiveLease: the holder of an exclusive lease answers from what was, while its changes are on
// their way. So it is told before anybody else hears of them.
func TestQuestionRecallsExclusiveLease(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		w.grant(anna, modelDirs[0], true)
		w.exclusive(anna, true)
		w.read(anna, 0).End()
		first := w.Read(ben, modelDirs[:1])
		second := w.Read(ben, modelDirs[:1])
		w.answer(anna, time.Millisecond)
		w.read(0, time.Millisecond).End() // it waits for the recall that another question has sent
		first.End()
		second.End()
		w.read(ben, 0).End()
		w.grant(anna, modelDirs[0], true)
		w.exclusive(anna, false)
		time.Sleep(CommonTime)
		w.exclusive(anna, true)
		time.Sleep(Lapse)
		w.read(ben, 0).End() // she has been silent for long
	})
}

// TestExclusiveLeaseDuringQuestion: whoever reads the state may be told of a change, and then the holder must not
// answer from before it.
func TestExclusiveLeaseDuringQuestion(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		w.grant(anna, modelDirs[0], true)
		own, other := w.read(anna, 0), w.read(ben, 0)
		w.exclusive(anna, false)
		other.End()
		w.exclusive(anna, true)
		own.End()
		w.grant(ben, modelDirs[0], false) // he would have to ask first
	})
}

// TestExclusiveLeaseAfterRecall: a change has recalled a lease, and given up before the answer. That holder still answers
// from its memory.
func TestExclusiveLeaseAfterRecall(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		w.grant(anna, modelDirs[0], true)
		w.Change(0, modelDirs[:1]).End()
		w.grant(ben, modelDirs[0], true)
		w.exclusive(ben, false)
		w.answer(anna, time.Millisecond)
		time.Sleep(2 * time.Millisecond)
		w.grant(ben, modelDirs[0], true)
		w.exclusive(ben, true)
	})
}

// TestChangeOfUnsentFile: whoever has an exclusive lease may have made a file, and not sent it yet. A change of the file
// by its id waits as long as one of the directory would.
func TestChangeOfUnsentFile(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		w.grant(anna, modelDirs[0], true)
		w.exclusive(anna, true)
		change := w.Change(ben, []uint64{modelFile(someFile)})
		for beat := Trust / 2; beat < time.Second; beat += Trust / 2 {
			time.AfterFunc(beat, func() { w.Renew(anna) })
		}
		w.answer(anna, time.Second)
		w.waits(change, time.Second)
	})
}

// TestQuestionToNewLeader: a new leader does not know who has an exclusive lease.
func TestQuestionToNewLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestTable(t, time.Now().Add(Lapse))
		w.read(ben, Lapse).End()
	})
}

// TestOwnChangeUnderExclusiveLease: the times of the directory stay known while names are changed, as nobody else sees
// the change. What the leader has told a caller meanwhile is not older later.
func TestOwnChangeUnderExclusiveLease(t *testing.T) {
	c := newTestCache(t)
	sole := told(1)
	sole.Exclusive = true
	c.Told(c.Ask(), firstLease, sole)
	o := c.Change(ownName)
	c.name(Unknown, 0)
	c.attr(modelDirs[0], Known, 1)
	o.End(outcome(2))
	c.attr(modelDirs[0], Known, 2)
	c.Change(ownName)
	c.Unleased(c.Ask(), modelDirs[0], &attr{3})
	c.attr(modelDirs[0], Unknown, 0)
}
