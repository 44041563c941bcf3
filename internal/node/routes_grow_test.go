//go:build grow

package node

import "testing"

// TestScaleMadeUpNodes: with 1,000 nodes of 40 disks, a failover sends a client at most 8 KB, and an idle node's
// requests for the facts take as few bytes as in a small cluster.
func TestScaleMadeUpNodes(t *testing.T) { checkMadeUpNodes(t, 1000) }
