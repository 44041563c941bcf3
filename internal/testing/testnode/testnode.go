// Package testnode runs a real node in the process of a test.
package testnode

import (
	"fmt"
	"hash/crc32"
	"testing"
	"time"

	"eggsfs/internal/node"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// Config returns the settings of a node with simulated disks, no web server, and little background work.
func Config(data string, disks int) node.Config {
	// A restore asks the old address. On 127.0.0.1 another test's node may have that port by then.
	sum := crc32.ChecksumIEEE([]byte(data))
	listen := fmt.Sprintf("127.%d.%d.2:0", byte(sum>>8), byte(sum))
	return node.Config{
		Data: data, Listen: listen, HTTP: "off", BlockServices: disks, GCInterval: time.Hour, ScrubRate: 1,
	}
}

// Start starts a node, and waits until it is ready. The node is closed when the test ends, at the latest.
func Start(t testing.TB, cfg node.Config) *node.Node {
	t.Helper()
	n, err := node.Start(cfg)
	require.NoError(t, err)
	t.Cleanup(n.Close)
	select {
	case <-n.Ready():
	case <-time.After(wait.Limit):
		t.Fatalf("the node of %s is not ready: %s", cfg.Data, n.Waiting())
	}
	return n
}
