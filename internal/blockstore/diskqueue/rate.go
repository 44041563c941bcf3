package diskqueue

import "time"

const (
	// SeekBytes is what a spinning disk could transfer during one seek: 8 ms at 200 MB/s.
	SeekBytes = 1536 << 10
	// fileBytes is the size from which a block has a file of its own, whose inode costs another seek.
	fileBytes = 512 << 10

	// minRepairRate is half of a spinning disk's time, in bytes/s.
	minRepairRate = 96 << 20
	// nodeRepairRate is how many bytes/s of new blocks the disks of one node must at least be able to rebuild.
	nodeRepairRate = 64 << 20
	// repairTraffic is the disk traffic for one byte of a new block, at the widest default: 10 reads and a write.
	repairTraffic = 11
)

// Cost is the work that a request is for a disk.
type Cost struct{ Bytes, Seeks int64 }

// CostOf returns the cost of reading or writing n bytes of a block.
func CostOf(blockSize, n int64) Cost {
	if blockSize >= fileBytes {
		return Cost{Bytes: n, Seeks: 2}
	}
	return Cost{Bytes: n, Seeks: 1}
}

// Rate limits a class of requests. The zero value is no limit.
type Rate struct {
	Bytes    float64 // per second
	Spinning bool    // each seek counts as SeekBytes
}

// Charge returns how many bytes a cost counts as.
func (r Rate) Charge(c Cost) float64 {
	if r.Spinning {
		return float64(c.Bytes + c.Seeks*SeekBytes)
	}
	return float64(c.Bytes)
}

// Duration returns how long the rate takes to pay for a cost.
func (r Rate) Duration(c Cost) time.Duration {
	const longest = 1e9 // seconds; twice as many still fit a Duration
	if r.Bytes <= 0 {
		return 0
	}
	return time.Duration(min(r.Charge(c)/r.Bytes, longest) * float64(time.Second))
}

// RepairRate returns the bytes/s of repair traffic for each disk of a node. The fewer disks there are, the more each
// has to do. nodeRate is the node's configured rate of new blocks: 0 for the default, negative for no limit.
func RepairRate(nodeRate int64, disks int) float64 {
	if nodeRate < 0 {
		return 0
	}
	return max(minRepairRate, repairTraffic*float64(max(nodeRate, nodeRepairRate))/float64(max(disks, 1)))
}
