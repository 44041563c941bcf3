package scrub

import (
	"time"

	"eggsfs/internal/blockstore/diskqueue"
)

const (
	day = 24 * time.Hour

	// passTime is how long a pass takes at most at the default rate, if the disk is otherwise idle.
	passTime = 20 * day
	// Overdue is the age of the oldest check from which a scrub is overdue.
	Overdue = 35 * day
	// A pass starts restFactor times the duration of the previous one after that started, within these bounds.
	restFactor  = 10
	minInterval = day
	maxInterval = passTime

	// minNodeRate is the least bytes/s of all disks of a node together, so that small ones finish early.
	minNodeRate = 8 << 20
	// maxSpinningRate is a third of a spinning disk's time, in bytes/s. A disk that needs more becomes overdue.
	maxSpinningRate = 64 << 20
)

// Usage is what the rate of a disk depends on.
type Usage struct {
	Cost     diskqueue.Cost // of reading all blocks, roughly
	Spinning bool
	Disks    int // of its node
}

// rateOf returns the rate of a disk. nodeRate is as in Config.
func rateOf(nodeRate int64, u Usage) diskqueue.Rate {
	disks := float64(max(u.Disks, 1))
	if nodeRate != 0 {
		return diskqueue.Rate{Bytes: float64(max(nodeRate, 0)) / disks}
	}
	r := diskqueue.Rate{Spinning: u.Spinning}
	r.Bytes = max(r.Charge(u.Cost)/passTime.Seconds(), minNodeRate/disks)
	if u.Spinning {
		r.Bytes = min(r.Bytes, maxSpinningRate)
	}
	return r
}
