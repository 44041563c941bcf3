package netns

import (
	"testing"
	"time"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// TestLAN: a round trip has four delays. A busy machine allows no upper bound.
func TestLAN(t *testing.T) {
	needs.Root(t)
	needs.Programs(t, "ip")
	n, err := NewLAN()
	require.NoError(t, err)
	defer n.Close()
	_, _, err = n.Add()
	require.NoError(t, err)
	client, err := n.AddClient()
	require.NoError(t, err)
	const want = time.Millisecond
	n.lan.delay.Store(int64(want / crossings))
	if got, err := n.roundTrip(client, 0); err != nil || got < want {
		t.Errorf("a round trip takes %v, want at least %v: %v", got, want, err)
	}
}
