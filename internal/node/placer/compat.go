package placer

import (
	"time"

	"eggsfs/wire"
)

// drainMark, as the nanoseconds of SilentSince, tells the drain that stands for an absence from an operator's drain.
// Nodes of protocol 22 store no other field that could.
const drainMark = int64(time.Second) - 1

// forProtocol adapts a decision about the disk d, which may be nil, to the cluster's protocol. Before protocol 23 an
// absent disk is drained instead, which also rebuilds its blocks and can be undone. A node that is down holds the
// protocol back, so that can last.
func forProtocol(protocol uint32, d *wire.DiskFact, v *diskDecision) *diskDecision {
	if v == nil {
		return nil
	}
	nanoseconds := d.SilentSince % int64(time.Second)
	if returns := v.mask&maskSilent != 0 && v.disk.SilentSince == 0; returns && nanoseconds == drainMark {
		v.mask |= maskDiskDraining
	}
	if protocol >= wire.AbsentDiskVersion {
		return v
	}
	if v.disk.Absent && !d.Draining {
		v.mask = maskSilent | maskDiskDraining
		v.disk.SilentSince = d.SilentSince - nanoseconds + drainMark
		v.disk.Draining = true
	}
	v.disk = &wire.DiskFact{Id: d.Id, SilentSince: v.disk.SilentSince, Draining: v.disk.Draining}
	v.mask &^= maskAbsence
	if v.mask == 0 {
		return nil
	}
	return v
}
