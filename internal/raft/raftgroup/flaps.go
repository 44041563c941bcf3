package raftgroup

import "time"

// flaps is flap damping: it counts how often a node fell silent lately, according to a majority, and came
// back. Such a node may fall silent again: its cable may be loose, or its machine starved occasionally. Its
// groups are taken over quickly anyway, since they serve nobody. But it gets them back later each time,
// so that the next failure affects no group.
type flaps struct {
	n    int
	last int64 // Host.now
}

// The delays double with each failure, up to their maximum. takeoverDelay keeps two starved nodes from
// deposing each other in turn, and still ends a cut within three seconds.
const (
	takeoverDelayMin = 250 * time.Millisecond
	takeoverDelayMax = time.Second
	trustDelayMin    = 5 * time.Second
	trustDelayMax    = time.Minute
)

// record counts a failure. Earlier ones are forgotten if the node was steady for long enough since.
func (f *flaps) record(now int64) {
	f.n, f.last = f.recent(now)+1, now
}

// recent returns how many failures still count.
func (f *flaps) recent(now int64) int {
	if f.n == 0 || now-f.last > int64(time.Minute+2*f.trustDelay()) {
		return 0
	}
	return f.n
}

// takeoverDelay is how long to wait before the groups of a silent node are taken over: 0 the first time.
func (f *flaps) takeoverDelay(now int64) time.Duration {
	return doubled(takeoverDelayMin, takeoverDelayMax, f.recent(now))
}

// trustDelay is how much longer than Timers.Stabilize a node must be in contact before it gets leaderships back:
// 0 after the first failure.
func (f *flaps) trustDelay() time.Duration { return doubled(trustDelayMin, trustDelayMax, f.n-1) }

// doubled is 0, least, twice that and so on, for times of 0, 1, 2.
func doubled(least, most time.Duration, times int) time.Duration {
	if times <= 0 {
		return 0
	}
	return min(least<<min(times-1, 16), most)
}
