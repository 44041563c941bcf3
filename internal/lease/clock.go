package lease

import (
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// BootClock returns a positive, monotonic clock that keeps running while the machine is suspended, as CLOCK_BOOTTIME
// does. It adds the time spent in suspension to Go's clock, and so follows the fake one of testing/synctest.
func BootClock() func() time.Duration {
	begin := time.Now()
	var known atomic.Int64
	known.Store(1)
	return func() time.Duration {
		// A pause between the two readings looks like a suspension, but hardly twice in a row.
		if old := known.Load(); suspended() > old+int64(minSuspension) {
			if ns := min(suspended(), suspended()); ns > old+int64(minSuspension) {
				known.CompareAndSwap(old, ns)
			}
		}
		return time.Since(begin) + time.Duration(known.Load())
	}
}

// minSuspension is the shortest suspension that is counted: much more than two readings take, much less than the margin
// between Trust and Lapse.
const minSuspension = time.Millisecond

// suspended returns at least the nanoseconds for which the machine has been suspended since it booted.
func suspended() int64 {
	var running, all unix.Timespec
	if unix.ClockGettime(unix.CLOCK_MONOTONIC, &running) != nil || unix.ClockGettime(unix.CLOCK_BOOTTIME, &all) != nil {
		return 0
	}
	return all.Nano() - running.Nano()
}
