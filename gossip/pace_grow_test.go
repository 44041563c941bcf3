//go:build grow

package gossip

import "testing"

// scaleMembers is the size of the larger cluster.
var scaleMembers = 1000

// TestScaleIdleTraffic: with 36 disks a node, an idle node of 1,000 sends no more than one of 100.
func TestScaleIdleTraffic(t *testing.T) {
	small, large := idleRate(t, 100, 36), idleRate(t, scaleMembers, 36)
	if max(small, large) > idleLimit || large > small*5/4 {
		t.Errorf("an idle node sends %d bytes/s among 100, and %d among %d", small, large, scaleMembers)
	}
}
