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
	hung    atomic.Bool
	pinging atomic.Bool
	pinged  time.Time // only probeLoop uses it
}

// hangTimes returns for how long reads have hung, and any calls. Both are 0 for a disk that is merely slow.
func hangTimes(a disk.Activity) (reads, all time.Duration) {
	hang := func(blocked time.Duration) time.Duration {
		if blocked >= starvedAfter || min(blocked, a.Silence) >= hungAfter {
			return blocked
		}
		return 0
	}
	return hang(a.ReadsBlocked), max(hang(a.ReadsBlocked), hang(a.WritesBlocked))
}

// checkHang records whether the disk hangs.
func (s *service) checkHang() (changed bool) {
	_, all := hangTimes(s.diskDir.Activity())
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
	if !s.hang.hung.Load() {
		return nil
	}
	if reads, all := hangTimes(s.diskDir.Activity()); reads > 0 || write && all > 0 {
		return &eggs.Error{Op: "blockd.Disk", Name: s.name(), Err: eggs.E("", eggs.Unavailable, hangCause(all))}
	}
	return nil
}

// pingIfDue gives the disk a call in the background, so that it also hangs while it is idle.
func (s *service) pingIfDue() {
	if h := &s.hang; min(time.Since(h.pinged), time.Since(s.opened)) >= pingEvery && !h.pinging.Swap(true) {
		h.pinged = time.Now()
		s.probe.work.Go(func() {
			defer h.pinging.Store(false)
			s.diskDir.Ping()
		})
	}
}
