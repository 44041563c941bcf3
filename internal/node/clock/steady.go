package clock

import (
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

// Limits of steadyClock. See docs/adr/0005.
const (
	// clockStep is the largest step of the wall clock that is followed at once. Time services step by less than this
	// in normal operation, and slewing moves the monotonic clock, too.
	clockStep = time.Second
	// clockHold is how long a larger forward step must last before it counts as a correction. A longer hold filters
	// longer glitches, and leaves entries dated in the past for longer after a real correction.
	clockHold = time.Minute
)

// reading is the wall clock and the monotonic clock at one moment.
type reading struct {
	wall    eggs.Time
	running time.Duration // monotonic; it stops while the machine is suspended
}

// steadyClock follows the wall clock, except that it holds back forward jumps until they are confirmed. A group's time
// never goes back, so a single entry from a clock that is ahead would keep the group ahead.
//
// It works with origins: the wall time at which the monotonic clock was zero. The origin is constant unless the wall
// clock is stepped or the machine is suspended. The caller serializes all calls.
type steadyClock struct {
	suspended func() time.Duration // total time in suspend; only called when the wall clock has jumped
	slept     time.Duration        // the highest result of suspended

	origin eggs.Time // the trusted origin

	jumped     bool
	jumpOrigin eggs.Time     // the lowest origin since the jump: the part of it that has lasted
	jumpSince  time.Duration // monotonic

	// A clock that jumps back and returns is not held.
	earlier      eggs.Time     // the origin before the last backward jump
	earlierUntil time.Duration // monotonic
}

func newSteadyClock(r reading, suspended func() time.Duration) steadyClock {
	return steadyClock{suspended: suspended, slept: suspended(), origin: r.origin()}
}

func (r reading) origin() eggs.Time { return r.wall - eggs.Time(r.running) }

// now returns the steady time at a reading.
func (c *steadyClock) now(r reading) eggs.Time {
	origin := r.origin()
	ahead := func() time.Duration { return time.Duration(origin - c.origin) }
	if ahead() > clockStep {
		slept := max(c.suspended(), c.slept)
		c.origin += eggs.Time(min(slept-c.slept, ahead()))
		c.slept = slept
	}
	returned := r.running < c.earlierUntil && time.Duration(origin-c.earlier).Abs() <= clockStep
	switch {
	case ahead() < -clockStep:
		c.earlier, c.earlierUntil = c.origin, r.running+clockHold
		c.follow(origin)
	case ahead() <= clockStep || returned:
		c.follow(origin)
	case c.jumped:
		c.jumpOrigin = min(c.jumpOrigin, origin)
	default:
		c.jumped, c.jumpOrigin, c.jumpSince = true, origin, r.running
	}
	return c.origin + eggs.Time(r.running)
}

func (c *steadyClock) follow(origin eggs.Time) { c.origin, c.jumped = origin, false }

// confirm follows a held jump if most other nodes already use such a time, or if it has lasted for clockHold and the
// other nodes' wall clocks do not dispute it. peers are the origins of their steady clocks, by our monotonic clock.
func (c *steadyClock) confirm(r reading, peers []eggs.Time, disputed bool) {
	if c.now(r); !c.jumped {
		return
	}
	agree := 0
	for _, p := range peers {
		if p > c.origin+(c.jumpOrigin-c.origin)/2 {
			agree++
		}
	}
	if 2*agree > len(peers) || !disputed && r.running-c.jumpSince >= clockHold {
		c.follow(c.jumpOrigin)
	}
}

// timeSuspended returns how long this machine has been suspended since it booted. A pause between the two readings
// makes the result smaller, never larger.
func timeSuspended() time.Duration {
	var all, running unix.Timespec
	if unix.ClockGettime(unix.CLOCK_BOOTTIME, &all) != nil || unix.ClockGettime(unix.CLOCK_MONOTONIC, &running) != nil {
		return 0
	}
	return time.Duration(all.Nano() - running.Nano())
}
