package memnet

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/internal/testing/require"
)

// TestDelaysRepeat: the delays of a connection depend on the seed, and not on the traffic of others.
func TestDelaysRepeat(t *testing.T) {
	delays := func(seed uint64, otherWrites int) (all []time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			n, b := New(seed), []byte{0}
			port, err := n.Host("10.0.0.1").Listen("10.0.0.1:1")
			require.NoError(t, err)
			mine, err := n.Host("10.0.0.2").Dial(t.Context(), "10.0.0.1:1")
			require.NoError(t, err)
			other, err := n.Host("10.0.0.2").Dial(t.Context(), "10.0.0.1:1")
			require.NoError(t, err)
			server, err := port.Accept()
			require.NoError(t, err)
			for range 5 {
				for range otherWrites {
					other.Write(b)
				}
				sent := time.Now()
				mine.Write(b)
				_, err := server.Read(b)
				require.NoError(t, err)
				all = append(all, time.Since(sent))
			}
		})
		return all
	}
	if a, b, c := delays(1, 0), delays(1, 3), delays(2, 0); !slices.Equal(a, b) || slices.Equal(a, c) {
		t.Errorf("alone: %v; beside others: %v; with another seed: %v", a, b, c)
	}
}
