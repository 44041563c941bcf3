package backoff_test

import (
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/internal/backoff"
)

// TestList: the pause of a failing item doubles within bounds, and neither other items nor Wait affect it.
func TestList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := backoff.NewList[string](time.Second, 5*time.Second, 10)
		pauses := func(want time.Duration) {
			t.Helper()
			if time.Sleep(want - 1); !l.Pauses("a") || l.Pauses("b") {
				t.Errorf("just before %v: a pauses %v, b %v", want, l.Pauses("a"), l.Pauses("b"))
			}
			if time.Sleep(time.Nanosecond); l.Pauses("a") {
				t.Errorf("it pauses for longer than %v", want)
			}
		}
		for _, want := range []time.Duration{1, 2, 4, 5, 5} {
			l.Failed("a")
			pauses(want * time.Second)
		}
		l.Forget("a")
		l.Failed("a")
		pauses(time.Second)
		l.Wait("a", time.Minute)
		pauses(time.Minute)
		l.Failed("a")
		pauses(2 * time.Second)
	})
}

// TestListIsBounded: a full list is cleared, and the new item is still paused.
func TestListIsBounded(t *testing.T) {
	l := backoff.NewList[int](time.Hour, time.Hour, 3)
	for i := range 3 {
		l.Failed(i)
	}
	l.Failed(2)
	if !l.Pauses(0) {
		t.Error("one that is known took another's place")
	}
	l.Failed(3)
	if l.Pauses(0) || l.Pauses(1) || l.Pauses(2) || !l.Pauses(3) {
		t.Error("it holds more than three")
	}
	if l.Clear(); l.Pauses(3) {
		t.Error("all were to be forgotten")
	}
}
