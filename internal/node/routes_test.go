package node

import (
	"testing"
	"time"

	"eggsfs/wire"
)

// TestRoutesArePublishedOnChange: thousands of clients get all routes each time. So they hear of nothing when nothing
// is new, and of free space occasionally.
func TestRoutesArePublishedOnChange(t *testing.T) {
	r := &router{routes: &wire.Routes{}, changed: make(chan struct{})}
	now := time.Now()
	publish := func(free uint64, alive, want bool) {
		t.Helper()
		p := fakeRoutes(5, 10)
		p.Disks[3].Free, p.Nodes[1].Alive = free, alive
		changed := r.Changed()
		r.publish(p, now)
		published := false
		select {
		case <-changed:
			published = true
		default:
		}
		if published != want || r.Routes().Disks[3].Free != free {
			t.Errorf("published: %v", published)
		}
	}
	publish(1000, true, true)
	publish(1000, true, false)
	publish(1000, false, true)
	publish(900, false, false)
	publish(800, false, false)
	now = now.Add(freeEvery(50))
	publish(800, false, true)
	now = now.Add(time.Hour)
	publish(800, false, false)
}
