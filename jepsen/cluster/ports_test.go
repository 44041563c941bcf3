package cluster

import (
	"net"
	"strconv"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestFreeAddr: a node's port must not be one that Linux gives to outgoing connections, or another process
// takes it while the node is down; and two nodes must never be given the same one.
func TestFreeAddr(t *testing.T) {
	seen := map[string]bool{}
	for range 200 {
		addr, err := FreeAddr()
		require.NoError(t, err)
		_, port, err := net.SplitHostPort(addr)
		require.NoError(t, err)
		if n, err := strconv.Atoi(port); err != nil || n < 1024 || n >= 32_768 {
			t.Errorf("%s is where outgoing connections are", addr)
		}
		if seen[addr] || reserve(addr) {
			t.Errorf("%s was given twice, or another process can get it", addr)
		}
		seen[addr] = true
	}
}
