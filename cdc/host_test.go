package cdc

import (
	"testing"

	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// TestHostName: older replicas do not know the host name, so only an entry of version 7 may store it. A request that
// sets a flag keeps it.
func TestHostName(t *testing.T) {
	l := newLoneMachine(t)
	session := l.open()
	for i, step := range []struct {
		version    uint32
		host, want string
	}{{wire.HostNamesVersion - 1, "a", ""}, {wire.HostNamesVersion, "a", "a"}, {wire.HostNamesVersion, "", "a"}, {wire.HostNamesVersion, "b", "b"}} {
		l.clock++
		l.m.Apply(l.state, statestore.Entry{Data: encode(&wire.CdcEntry{
			Version: step.version, Clock: l.clock, Begin: []*wire.CdcRequest{{
				Session: session, Sequence: uint64(i + 1), Op: &wire.CdcRequest_PutNode{PutNode: &wire.PutNode{
					Node: &wire.NodeFact{Id: 1, Address: "a:1", Host: step.host},
				}},
			}},
		})})
		l.state.commit()
		if got := l.m.Facts().Nodes[0].Host; got != step.want {
			t.Errorf("step %d: host %q, want %q", i, got, step.want)
		}
	}
}

// TestDiskLabels: the same holds for the drive of a disk, which also outlasts its retirement.
func TestDiskLabels(t *testing.T) {
	l := newLoneMachine(t)
	session := l.open()
	for i, step := range []struct {
		version, mask uint32
		label, want   string
	}{
		{wire.DriveVersion - 1, 0, "", ""},
		{wire.DriveVersion - 1, setLabels, "a", ""},
		{wire.DriveVersion, setLabels, "a", "a"},
		{wire.DriveVersion, setRetired, "", "a"},
	} {
		l.clock++
		l.m.Apply(l.state, statestore.Entry{Data: encode(&wire.CdcEntry{
			Version: step.version, Clock: l.clock, Begin: []*wire.CdcRequest{{
				Session: session, Sequence: uint64(i + 1), Op: &wire.CdcRequest_PutDisk{PutDisk: &wire.PutDisk{
					Disk: &wire.DiskFact{Id: 1, Path: step.label, Drive: step.label, Retired: step.mask == setRetired},
					Mask: step.mask,
				}},
			}},
		})})
		l.state.commit()
		if got := l.m.Facts().Disks[0]; got.Path != step.want || got.Drive != step.want {
			t.Errorf("step %d: %v, want the labels %q", i, got, step.want)
		}
	}
}
