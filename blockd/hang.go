package blockd

import (
	"fmt"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
)

const (
	// hungAfter is how long calls may wait for a device that completes nothing. Clients wait no longer for an answer.
	hungAfter = 10 * time.Second
	// starvedAfter is the same while the device completes other work, as below a frozen file system. Linux lets reads
	// delay each request of a write by 5 s, and a sync takes several.
	starvedAfter = 40 * time.Second
	// lostAfter is how long reads may hang before the disk counts as not served, which leads to its retirement. The
	// kernel's error recovery, with resets of the drive and the controller, ends within a few minutes.
	lostAfter = 10 * time.Minute
	// pingEvery is how often a disk must show that it answers. That costs a hard disk 0.06 % of its time.
	pingEvery = 20 * time.Second
)

// hangState is what the last look at a disk's calls has found.
type hangState struct {
	reads, writes atomic.Bool // they hang
	hung          atomic.Bool // that was reported

	pinging atomic.Bool
	pinged  time.Time // only probeLoop uses it
}

// times returns for how long reads have hung, and any calls. Both are 0 for a disk that is merely slow. Calls that
// hang do so until one of their kind ends, whatever else the device completes.
func (h *hangState) times(a disk.Activity) (reads, all time.Duration) {
	hang := func(blocked time.Duration, known *atomic.Bool) time.Duration {
		hung := blocked >= hungAfter && (known.Load() || a.Silence >= hungAfter || blocked >= starvedAfter)
		if known.Store(hung); hung {
			return blocked
		}
		return 0
	}
	reads = hang(a.ReadsBlocked, &h.reads)
	return reads, max(reads, hang(a.WritesBlocked, &h.writes))
}

// checkHang records whether the disk hangs.
func (s *service) checkHang() (changed bool) {
	_, all := s.hang.times(s.diskDir.Activity())
	switch hung := all > 0; {
	case s.hang.hung.Swap(hung) == hung:
		return false
	case hung:
		s.report("error", "disk "+s.name()+" hangs: "+hangCause(all))
	default:
		s.report("info", "disk "+s.name()+" answers again")
	}
	return true
}

func hangCause(d time.Duration) string {
	return fmt.Sprintf("the disk has not answered for %s", d.Truncate(time.Second))
}

// refuseIfHung fails a request that would only join the calls that hang. The Kind is Unavailable, as for a timeout, so
// that a client that needs the disk keeps waiting for it.
func (s *service) refuseIfHung(write bool) error {
	if !s.hang.reads.Load() && !s.hang.writes.Load() {
		return nil
	}
	if reads, all := s.hang.times(s.diskDir.Activity()); reads > 0 || write && all > 0 {
		return s.hangError(all)
	}
	return nil
}

func (s *service) hangError(d time.Duration) error {
	return &eggs.Error{Op: "blockd.Disk", Name: s.name(), Err: eggs.E("", eggs.Unavailable, hangCause(d))}
}

// pingIfDue gives the disk a call in the background, so that it also hangs while it is idle.
func (s *service) pingIfDue() {
	if h := &s.hang; min(time.Since(h.pinged), time.Since(s.opened)) >= pingEvery && !h.pinging.Swap(true) {
		h.pinged = time.Now()
		s.spawn(func() {
			defer h.pinging.Store(false)
			s.diskDir.Ping()
		})
	}
}
