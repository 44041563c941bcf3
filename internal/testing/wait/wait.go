// Package wait lets a test wait for a condition instead of sleeping. It works inside a synctest bubble, too.
package wait

import (
	"testing"
	"time"
)

const (
	// Limit ends a wait that will never succeed. It is far above what an overloaded machine needs, since it must not
	// act as an assertion on speed.
	Limit = 2 * time.Minute
	// Polling starts fast, for conditions in memory, and slows down for those that cost a request or a process.
	firstPause, longestPause = time.Millisecond, 100 * time.Millisecond
)

// Until returns when ok reports true. It fails the test after Limit, naming what it waited for.
func Until(t testing.TB, what string, ok func() bool) {
	t.Helper()
	if !poll(ok) {
		t.Fatalf("timed out after %v waiting for: %s", Limit, what)
	}
}

// NoError returns when try returns nil. It fails the test after Limit, with the last error.
func NoError(t testing.TB, what string, try func() error) {
	t.Helper()
	var err error
	if !poll(func() bool { err = try(); return err == nil }) {
		t.Fatalf("timed out after %v waiting for: %s: %v", Limit, what, err)
	}
}

// Instant returns a reading of the wall clock that is later than all times taken before the call, and earlier than all
// taken after it. It needs the real clock: in a bubble it would never return.
func Instant() time.Time {
	tick := func(after time.Time) time.Time {
		for {
			// A margin, since a shard gives changes within one nanosecond consecutive times.
			if now := time.Now().Round(0); now.Sub(after) >= 100*time.Microsecond {
				return now
			}
		}
	}
	instant := tick(time.Now().Round(0))
	tick(instant)
	return instant
}

func poll(ok func() bool) bool {
	deadline := time.Now().Add(Limit)
	for pause := firstPause; !ok(); pause = min(pause+pause/2, longestPause) {
		if time.Now().After(deadline) {
			return false
		}
		time.Sleep(pause)
	}
	return true
}
