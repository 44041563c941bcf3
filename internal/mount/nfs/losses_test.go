package nfs

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/lru/capacity"
)

// expectResends checks for which of the nodes 1 to 3 an fsync fails, without announcing anything.
func expectResends(t *testing.T, l *Losses, want ...eggs.InodeID) {
	t.Helper()
	got := slices.DeleteFunc([]eggs.InodeID{1, 2, 3}, func(node eggs.InodeID) bool { return !l.MustResend(node, false) })
	if !slices.Equal(got, want) {
		t.Errorf("fsync fails for %v, want %v", got, want)
	}
}

// Only a file that may have lost writes starts a resend. The next COMMIT of any file did, which cost cp -p its time.
func TestLossesSpareOtherFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLosses()
		l.Emptied(1)
		l.MustResend(1, true)
		expectResends(t, l, 2, 3)
		l.Add(1)
		expectResends(t, l, 1, 2, 3)

		l.MustResend(2, true)
		expectResends(t, l, 1, 2, 3) // the verifier may not have changed yet
		l.Add(3)
		time.Sleep(resendTime)
		l.MustResend(1, true)
		expectResends(t, l, 3)
		l.Emptied(3)
		expectResends(t, l)
	})
}

// The limit on tracked files hides no loss.
func TestLossesSurviveEviction(t *testing.T) {
	defer capacity.Minimize()()
	synctest.Test(t, func(t *testing.T) {
		l := NewLosses()
		l.MustResend(1, true)
		time.Sleep(resendTime)
		l.Add(1)
		l.Emptied(3)
		expectResends(t, l, 1)
		l.Add(2)
		l.Emptied(3)
		expectResends(t, l, 1, 2)
	})
}
