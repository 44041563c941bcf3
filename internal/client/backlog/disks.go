package backlog

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// minFree is the free space in bytes below which a disk is nearly full. The cluster map lags by seconds, in which other
// clients write, too.
const minFree = 1 << 30

// HasRoom reports whether enough disks are reachable and far from full, so that a span of a class will very likely be
// stored. Otherwise the close should wait, to report the error.
func HasRoom(disks []*wire.RouteDisk, up func(eggs.DiskID) bool, avoid []eggs.DiskID, class eggs.SpanClass) bool {
	need := class.Parity.Blocks()
	for _, d := range disks {
		id := eggs.DiskID(d.Id)
		if !d.Writable || d.Free < minFree || class.Class != eggs.ClassAny && uint8(d.Class) != class.Class ||
			!up(id) || slices.Contains(avoid, id) {
			continue
		}
		if need--; need == 0 {
			return true
		}
	}
	return false
}

// WideSpan returns the size in bytes below which a stream must not shorten its spans to save memory, or 0. The default
// policy for spinning disks gives shorter spans fewer data blocks, and a large file of them would take more space.
func WideSpan(policy eggs.SpanPolicy, byDefault bool) int {
	if !byDefault || len(policy) < 2 {
		return 0
	}
	const align = eggs.MaxStripes * eggs.CellAlign
	return int(policy[len(policy)-2].MaxSize/align+1) * align
}
