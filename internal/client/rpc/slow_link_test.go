package rpc

import (
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestChangeOverSlowLink: a request that took more than 5 s to send was sent again until the client's timeout. It is
// sent once now. One that is refused each time must still time out.
func TestChangeOverSlowLink(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := startMapNodes(t, 0)
		c, _ := w.connect(t, "10.0.1.1")
		c.cfg.Invalidate = func() {}
		w.network.SetRate("10.0.1.1", 10_000)
		change := func(size int, refusal *wire.Error) error {
			_, err := c.Do(t.Context(), &Change{
				Method: wire.MethodPing, Session: newSession(0, 1),
				Build:   func(_, _, _ uint64) wire.Message { return &wire.Hello{Software: strings.Repeat("x", size)} },
				Reply:   func() wire.Message { return &wire.Pong{} },
				Refusal: func(wire.Message) *wire.Error { return refusal },
			})
			return err
		}
		begin := time.Now()
		require.NoError(t, change(1<<20, nil))
		if took := time.Since(begin); c.Retries() != 0 || took < c.cfg.Timeout {
			t.Errorf("%d retries in %v", c.Retries(), took)
		}
		err := change(100_000, &wire.Error{Kind: uint32(eggs.Busy)})
		if k := eggs.KindOf(err); k != eggs.Timeout && k != eggs.Indeterminate {
			t.Errorf("a change that is always refused: %v", err)
		}
	})
}
