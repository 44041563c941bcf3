package probe

import (
	"testing"

	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
)

// TestNodeAt: an address without a listener is told from one whose process accepts connections and does not answer.
func TestNodeAt(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const addr = "10.0.0.1:3447"
		key, err := auth.NewKey()
		require.NoError(t, err)
		p := Prober{Network: memnet.New(1).Host("10.0.0.1"), Key: key}
		check := func(listens bool) {
			node, stalled := p.NodeAt(t.Context(), addr)
			if accepts := Accepts(t.Context(), p.Network, addr); node != 0 || stalled != listens || accepts != listens {
				t.Errorf("with a listener %v: node %v, stalled %v, accepts %v", listens, node, stalled, accepts)
			}
		}
		check(false)
		l, err := p.Network.Listen(addr)
		require.NoError(t, err)
		defer l.Close()
		check(true)
	})
}
