package gossip

import (
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/wait"
)

// TestOnlyByTCP: a firewall that forgets UDP was seen by nobody, since memberlist then asks over TCP. It says so only
// in its log, in a text that a new version may change.
func TestOnlyByTCP(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t)
		a, b := start(t, c, 1, 0), start(t, c, 2, 0)
		b.join(a)
		a.sees(5*time.Second, "two nodes", alive(2))
		await := func(what string, want bool) {
			t.Helper()
			wait.Until(t, what, func() bool { return a.g.OnlyByTCP(2) == want && b.g.OnlyByTCP(1) == want })
		}
		await("all is open", false)
		b.deaf.Store(true)
		await("a firewall", true)
		b.deaf.Store(false)
		await("it is open again", false)
		if a.g.OnlyByTCP(eggs.NodeID(3)) {
			t.Error("nobody is only to be had by TCP")
		}
	})
}
