package client_test

import (
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
)

// TestStatusBehindDeepQueue: the handshakes used up the deadline of the request, so live nodes counted as silent.
func TestStatusBehindDeepQueue(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		network := memnet.New(1)
		w := memcluster.New(t, memcluster.Config{Nodes: 3, Network: network.Host("127.0.0.1")})
		c := w.ClientWith(client.Options{Network: network.Host("10.0.0.2")})
		network.Set("10.0.0.2", "127.0.0.1", memnet.Path{Delay: 1500 * time.Millisecond})
		st, err := c.ClusterStatus(bg)
		must(t, err)
		if len(st.Silent) > 0 {
			t.Errorf("silent nodes: %v", st.Problems)
		}
	})
}
