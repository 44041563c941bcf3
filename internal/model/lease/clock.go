package lease

import (
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// BootClock returns a positive, monotonic clock that keeps running while the machine is suspended, as CLOCK_BOOTTIME
// does. It adds the time spent in suspension to Go's clock, and so follows the fake one of testing/synctest.
func BootClock() func() time.Duration {
	return (&bootClock{begin: time.Now(), suspended: suspended}).read
}

// bootClock implements BootClock.
type bootClock struct {
	begin     time.Time
	suspended func() int64
	known     atomic.Int64              // nanoseconds in suspension
	checked   atomic.Pointer[time.Time] // known includes every suspension before this
}

func (c *bootClock) read() time.Duration {
	now := time.Now()
	if last := c.checked.Load(); last == nil || maySuspend(now.Sub(*last), now.Round(0).Sub(*last)) {
		c.check(now)
	}
	return now.Sub(c.begin) + time.Duration(c.known.Load()) + 1
}

// maySuspend reports whether a suspension fits between two readings that are this far apart by the monotonic clock and
// by the wall clock, which keeps running meanwhile. It spares most readings the system calls of suspended.
func maySuspend(monotonic, wall time.Duration) bool {
	return monotonic >= minSuspension || wall >= minSuspension || wall < 0
}

// check updates known.
func (c *bootClock) check(now time.Time) {
	// A pause between the two readings looks like a suspension, but hardly twice in a row.
	if old := c.known.Load(); c.suspended() > old+int64(minSuspension) {
		ns := min(c.suspended(), c.suspended())
		for ns > old+int64(minSuspension) && !c.known.CompareAndSwap(old, ns) {
			old = c.known.Load()
		}
	}
	c.checked.Store(&now)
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
