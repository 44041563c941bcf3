package health

import (
	"strings"
	"testing"

	"eggsfs/wire"
)

func TestUndeclaredHardDisksNote(t *testing.T) {
	node := &wire.NodeStatus{Disks: []*wire.DiskStatus{{Path: "/flash"}}}
	e := &diagnosis{Nodes: []*wire.NodeStatus{node}}
	e.undeclaredHardDisks()
	node.Disks = append(node.Disks, &wire.DiskStatus{Path: "/a", Seeks: true}, &wire.DiskStatus{Path: "/b", Seeks: true})
	e.undeclaredHardDisks()
	if len(e.Notes) != 1 || len(e.Problems) > 0 || !strings.Contains(e.Notes[0], "2 disks without a class, such as /a ") {
		t.Errorf("notes %q, problems %v", e.Notes, e.Problems)
	}
}
