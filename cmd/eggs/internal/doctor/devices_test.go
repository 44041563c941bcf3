package doctor

import (
	"strings"
	"testing"

	"eggsfs/wire"
)

// TestSharedDevices: doctor warns of disks on one device of one node. Simulated disks name no device.
func TestSharedDevices(t *testing.T) {
	found := checkDevices([]*wire.NodeStatus{
		{Id: 1, Disks: []*wire.DiskStatus{
			{Path: "/a", Device: "sda"}, {Path: "/b", Device: "sdb"}, {Path: "/c", Device: "sda"},
		}},
		{Id: 2, Disks: []*wire.DiskStatus{{Path: "/a", Device: "sdb"}, {Path: "/blocks/00"}, {Path: "/blocks/01"}}},
	})
	if len(found) != 1 || found[0].State != Warn || !strings.Contains(found[0].What, "disks /a, /c of node") {
		t.Errorf("findings: %+v", found)
	}
}

// TestOverlappingDevices: logical volumes that have only some drives in common fail together too.
func TestOverlappingDevices(t *testing.T) {
	found := checkDevices([]*wire.NodeStatus{{Id: 1, Disks: []*wire.DiskStatus{
		{Path: "/a", Device: "sda+sdb+sdc"}, {Path: "/b", Device: "sdb+sdc"}, {Path: "/c", Device: "sdd"},
	}}})
	if len(found) != 1 || !strings.HasSuffix(found[0].What, "share device sdb+sdc") {
		t.Errorf("findings: %+v", found)
	}
}
