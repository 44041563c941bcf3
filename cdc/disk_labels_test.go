package cdc

import (
	"testing"

	"eggsfs/wire"
)

// An older replica refuses the mask bit of labels, so no leader may log it while one is a member.
func TestDiskLabelsNeedProtocol(t *testing.T) {
	for _, put := range []*wire.PutDisk{
		{Disk: &wire.DiskFact{Id: 1}, Mask: setLabels | setDiskNode},
		{Disk: &wire.DiskFact{Id: 1, Path: "/mnt/d1"}},
		{Disk: &wire.DiskFact{Id: 1, Drive: "sdc"}},
	} {
		r := &wire.CdcRequest{Op: &wire.CdcRequest_PutDisk{PutDisk: put}}
		before, after := checkProtocol(r, wire.DriveVersion-1), checkProtocol(r, wire.DriveVersion)
		if before == nil || after != nil {
			t.Errorf("%v: got %v before the switch, and %v after it", put, before, after)
		}
	}
}
