package blockd

import (
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
)

// probeTimeout is how long a status request waits for a disk: a healthy one
// needs microseconds.
const probeTimeout = 200 * time.Millisecond

// probe checks a disk in a goroutine of its own, since a disk may hang forever, and every system call on it, too.
type probe struct {
	mu    sync.Mutex
	run   *probeRun  // that is going on, or nil
	space disk.Space // of the last one
	work  sync.WaitGroup
}

type probeRun struct {
	began time.Time
	done  chan struct{}
}

// probeDisk checks that the disk is still there and asks for its free space, waiting for
// the answer until the timeout. silent is how long the disk has not answered, 0
// when it has.
func (s *service) probeDisk(timeout time.Duration) (space disk.Space, silent time.Duration) {
	p := &s.probe
	p.mu.Lock()
	r := p.run
	if r == nil {
		r = &probeRun{began: time.Now(), done: make(chan struct{})}
		p.run = r
		p.work.Go(func() { s.probeNow(r) })
	}
	p.mu.Unlock()
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-r.done:
	case <-timer.C:
		silent = time.Since(r.began)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.space, silent
}

func (s *service) probeNow(r *probeRun) {
	err := s.checkPresent()
	var space disk.Space
	if err == nil {
		space, err = s.diskDir.Space()
	}
	busy := eggs.KindOf(err) == eggs.Busy
	if err == nil {
		s.segments.Losses.Check()
		s.segments.Tick()
		if scrubber := s.scrubber.Load(); scrubber != nil && s.segments.Losses.Pending() {
			scrubber.NoteLoss()
		}
	} else if !busy {
		s.setGone(err)
	}
	s.probe.mu.Lock()
	if s.probe.run = nil; !busy {
		s.probe.space = space
	}
	s.probe.mu.Unlock()
	close(r.done)
}
