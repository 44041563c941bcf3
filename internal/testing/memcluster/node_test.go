package memcluster

import (
	"testing"

	"eggsfs/internal/testing/ports"
)

// TestStoppedNodeKeepsPort: the tests of another package took the port of a stopped node, which then could not start.
func TestStoppedNodeKeepsPort(t *testing.T) {
	n := New(t, Config{Nodes: 1}).Nodes[0]
	addr := n.Addr
	n.Stop()
	if !ports.Reserved(addr) {
		t.Errorf("another process can take %s", addr)
	}
	if n.Start(); n.Addr != addr {
		t.Errorf("the node moved from %s to %s", addr, n.Addr)
	}
}
