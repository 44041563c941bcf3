package fileread

import "testing"

// TestBudgetIsShared: a user who takes all that it can leaves room for the next, and both end up with equal parts.
func TestBudgetIsShared(t *testing.T) {
	b := budget{size: readAheadBudget}
	takeAll := func(user string) {
		for b.take(user, chunkSize, 0) {
		}
	}
	takeAll("job")
	if b.mayPrefetch("job") || !b.mayPrefetch("neighbor") {
		t.Error("the wrong user may prefetch")
	}
	for range readAheadBudget / chunkSize {
		takeAll("neighbor")
		b.release("job", chunkSize)
		takeAll("job")
	}
	if got := b.byUser["neighbor"]; got < readAheadBudget*2/5 || b.free() < 0 {
		t.Errorf("the neighbor holds %d bytes, and %d are free", got, b.free())
	}
}
