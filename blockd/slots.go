package blockd

import (
	"fmt"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/progress"
)

// queueTime is how long a request waits for a slot before it is answered with Busy. A client gives up a read after 4 s
// without an answer, and the disk needs the rest of that time.
const queueTime = 2 * time.Second

// slots limits the requests in progress, of one disk or of the node. Waiting requests are served in order of arrival.
type slots struct {
	taken   chan struct{}
	working progress.Meter // a slot was taken, or a request has moved bytes
}

func newSlots(n int) *slots { return &slots{taken: make(chan struct{}, n)} }

// acquire takes a slot, and waits for one until the deadline. It fails with Kind Busy if waiting longer may help, and
// with Unavailable if the requests in progress hang or stop is closed.
func (s *slots) acquire(deadline time.Time, stop <-chan struct{}) error {
	select {
	case s.taken <- struct{}{}:
	default:
		timer := time.NewTimer(time.Until(deadline))
		defer timer.Stop()
		select {
		case s.taken <- struct{}{}:
		case <-stop:
			return errStopping
		case <-timer.C:
			return s.refusal()
		}
	}
	s.working.Mark()
	return nil
}

func (s *slots) refusal() error {
	if stuck := s.working.Idle(); stuck >= hungAfter {
		return eggs.E("", eggs.Unavailable, fmt.Sprintf(
			"none of %d requests in progress has finished for %s", cap(s.taken), stuck.Truncate(time.Second)))
	}
	return eggs.E("", eggs.Busy, fmt.Sprintf("%d requests are in progress", cap(s.taken)))
}

func (s *slots) release() { <-s.taken }

func (s *slots) inUse() int { return len(s.taken) }
