package client_test

import (
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
)

// TestSaturatedDisks: disks that other clients keep busy for longer than every timeout have not failed. A span is sent
// once, in its full width, and is read without a failure.
func TestSaturatedDisks(t *testing.T) {
	for _, disks := range []int{1, 6} {
		withShapedCluster(t, client.Options{Timeout: 5 * time.Second}, func(x *shapedCluster) {
			for _, d := range x.w.Disks()[:disks] {
				d.Saturate(45 * time.Second)
			}
			var id eggs.InodeID
			data := content(4 << 20)
			x.carries(len(data)*3/2, func() { id = put(x.T, x.c, eggs.Root, "f", data) })
			x.wantFullWidth(id)
			wantContent(x.T, x.c, id, data)
			if n := x.c.Counters(); disks == 6 && n.Rebuilt > 0 {
				x.Errorf("reads have left their disks: %+v", n)
			}
		})
	}
}
