package diskqueue

import "time"

const (
	// sequentialRate is what a spinning disk transfers without seeks, in bytes/s.
	sequentialRate = 192 << 20
	// SeekBytes is what a spinning disk could transfer during one seek: 8 ms.
	SeekBytes = 1536 << 10
	// fileBytes is the size from which a block has a file of its own, whose inode costs another seek.
	fileBytes = 512 << 10

	// minRepairRate is half of a spinning disk's time, in bytes/s.
	minRepairRate = sequentialRate / 2
	// nodeRepairRate is how many bytes/s of new blocks the disks of one node must at least be able to rebuild.
	nodeRepairRate = 64 << 20
	// repairTraffic is the disk traffic for one byte of a new block, at the widest default: 10 reads and a write.
	repairTraffic = 11
)

// The time of all disks together for each rebuilt MiB, by block size, as measured on emulated hard disks. The charges
// for repair, the repair simulation and the sizing guide follow from these.
const (
	Rebuild8MiB  = 34 * time.Millisecond  // with 4+2
	Rebuild4MiB  = 42 * time.Millisecond  // with 4+2
	Rebuild1MiB  = 105 * time.Millisecond // with 4+2
	Rebuild110KB = 255 * time.Millisecond // from a copy
)

// transferTimes divides the measured times among the reads and the write of one rebuilt block.
var transferTimes = [...]struct {
	size  int64
	takes time.Duration
}{
	{110_000, Rebuild110KB * 110_000 / (1 << 20) / 2},
	{1 << 20, Rebuild1MiB / 5},
	{4 << 20, Rebuild4MiB * 4 / 5},
	{8 << 20, Rebuild8MiB * 8 / 5},
}

// TransferTime returns the mean time that a spinning disk takes to read or write a block during repair. It is linear
// between the measured sizes, and beyond them.
func TransferTime(blockSize int64) time.Duration {
	i := 1
	for i < len(transferTimes)-1 && blockSize > transferTimes[i].size {
		i++
	}
	a, b := transferTimes[i-1], transferTimes[i]
	return a.takes + (b.takes-a.takes)*time.Duration(blockSize-a.size)/time.Duration(b.size-a.size)
}

// Cost is the work that a request is for a disk.
type Cost struct {
	Bytes, Seeks int64
	Extra        time.Duration // of a spinning disk, beyond the transfer and the seeks
}

// CostOf returns the cost of reading or writing n bytes of a block for repair. On a spinning disk, a whole block is
// charged at least its TransferTime, to the millisecond.
func CostOf(blockSize, n int64) Cost {
	seeks := int64(1)
	if blockSize >= fileBytes {
		seeks = 2
	}
	nominal := Rate{Bytes: sequentialRate, Spinning: true}.Duration(Cost{Bytes: blockSize, Seeks: seeks})
	return Cost{Bytes: n, Seeks: seeks, Extra: max(TransferTime(blockSize)-nominal, 0).Round(time.Millisecond)}
}

// CostOfErases returns the cost of n erases that share a sync: two seeks for that, and half a seek for each unlink.
func CostOfErases(n int64) Cost { return Cost{Seeks: 2 + n/2} }

// Rate limits a class of requests. The zero value is no limit.
type Rate struct {
	Bytes    float64 // per second
	Spinning bool    // each seek counts as SeekBytes
}

// Charge returns how many bytes a cost counts as.
func (r Rate) Charge(c Cost) float64 {
	if r.Spinning {
		return float64(c.Bytes+c.Seeks*SeekBytes) + c.Extra.Seconds()*sequentialRate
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
