package statuscmd

import (
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/wire"
)

// TestStatusScrub: status shows the oldest check of all disks, and nothing while none scrubs itself.
func TestStatusScrub(t *testing.T) {
	node := &wire.NodeStatus{Disks: []*wire.DiskStatus{{Id: 1}}}
	st := &client.ClusterStatus{Nodes: []*wire.NodeStatus{node}}
	if s := scrubOf(st); s != nil {
		t.Errorf("%+v", s)
	}
	node.Disks = append(node.Disks,
		&wire.DiskStatus{Id: 2, Scrub: &wire.ScrubStatus{OldestNs: int64(40 * 24 * time.Hour), Overdue: true}},
		&wire.DiskStatus{Id: 3, Scrub: &wire.ScrubStatus{OldestNs: int64(time.Hour)}})
	var out strings.Builder
	s := scrubOf(st)
	if printScrub(&out, s); s.Disks != 2 || s.Overdue != 1 ||
		out.String() != "scrub: the oldest check was 40 days ago, on disk 0000000000000002\n" {
		t.Errorf("%+v: %s", s, &out)
	}
}
