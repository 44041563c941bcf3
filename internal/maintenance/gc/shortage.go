package gc

import (
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Limits that define a shortage of space.
const (
	fullShare  = 50               // a disk with less than one part in this many free is short of space
	fullWithin = 2 * time.Minute  // so is one that will be full this soon: several times what early thinning takes
	rateWindow = 10 * time.Second // the rate is measured over this time, in which gossip reports free space twice
	ampleDisks = 16               // a storage class with this many other disks still has room for a wide span
)

// shortage detects from the cluster map that the disks are running out of space.
type shortage struct {
	free    map[uint64]uint64 // bytes by disk, at the last sample
	sampled time.Time
	until   time.Time
}

// observe reports whether space is short. A shortage outlasts its cause by eggs.ThinAfter, since early thinning itself
// keeps the disks from filling.
func (s *shortage) observe(disks []*wire.RouteDisk, now time.Time) bool {
	elapsed := now.Sub(s.sampled)
	if elapsed < rateWindow {
		return now.Before(s.until)
	}
	free := make(map[uint64]uint64, len(disks))
	short, ample := map[uint32]bool{}, map[uint32]int{} // by storage class
	for _, d := range disks {
		if d.Node == 0 || d.Capacity == 0 {
			continue
		}
		free[d.Id] = d.Free
		bytesPerSecond := (float64(s.free[d.Id]) - float64(d.Free)) / elapsed.Seconds()
		switch {
		case d.Free < d.Capacity/fullShare, bytesPerSecond*fullWithin.Seconds() > float64(d.Free):
			short[d.Class] = true
		case d.Writable:
			ample[d.Class]++
		}
	}
	s.free, s.sampled = free, now
	for class := range short {
		if ample[class] < ampleDisks {
			s.until = now.Add(eggs.ThinAfter)
		}
	}
	return now.Before(s.until)
}
