package gossip

import (
	"testing"
	"time"

	"eggsfs/internal/testing/bubble"
)

// Leaving is not dying: the others must be able to tell.
func TestLeaveIsSeen(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		ps := three(t, newCluster(t))
		ps[0].g.Leave(time.Second)
		ps[0].kill()
		ps[1].sees(3*time.Second, "1 leaving", state(1, Left))
		ps[2].sees(3*time.Second, "1 leaving", state(1, Left))
	})
}

// memberlist's own message replaces an announcement that is still queued. Here that happens before any is sent.
func TestLeaveIsSeenWithoutAnnouncement(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		ps := three(t, newCluster(t))
		time.Sleep(50 * time.Millisecond) // between two rounds of gossip
		ps[0].g.Leave(2 * time.Millisecond)
		ps[1].sees(3*time.Second, "1 leaving", state(1, Left))
		ps[2].sees(3*time.Second, "1 leaving", state(1, Left))
	})
}

// A departure counts also after the member was declared dead, but only for the process that it names.
func TestLateDeparture(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		ps := three(t, newCluster(t))
		ps[0].kill()
		ps[1].sees(5*time.Second, "the death of 1", state(1, Dead))
		delegate{ps[1].g}.NotifyMsg(departure{1, ps[0].start + 1}.encode())
		ps[1].sees(0, "1 dead after the departure of another process", state(1, Dead))
		b := departure{1, ps[0].start}.encode()
		delegate{ps[1].g}.NotifyMsg(b)
		ps[1].sees(0, "1 leaving", state(1, Left))
		ps[2].sees(3*time.Second, "1 leaving", state(1, Left))
		if _, err := decodeRecord(b); err == nil {
			t.Error("a released node would take a departure for a record")
		}
	})
}
