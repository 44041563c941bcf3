package flow

import (
	"errors"
	"net"
	"os"
	"syscall"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/progress"
)

// Timing of the monitor.
const (
	checkEvery = 100 * time.Millisecond // on a free link most transfers end before their second check
	// lengthyChecks is in how many checks a transfer must have moved to count as lengthy. A response that merely comes
	// late moves in one.
	lengthyChecks = 2
	// bufferChecks is in how many checks a write to an unresponsive disk must have moved to count as progress. Until
	// then it may only be filling the socket's buffer, as every further attempt would.
	bufferChecks = 30
	// minPayload bytes tell payload from the frames by which a disk says that a request is still queued.
	minPayload = 512
	// saturatedFor is how long such a frame holds. A disk sends one every second.
	saturatedFor = 2500 * time.Millisecond
	// maxSilence ends a transfer whose silence is explained by overload. A node gives up after 30 s.
	maxSilence = 20 * time.Second

	silentTrips    = 4                      // round trips that are added to each limit on silence
	retransmitTime = 750 * time.Millisecond // TCP has sent a lost packet three more times by then
)

// watch is the monitor's record of a transfer's connection.
type watch struct {
	conn  net.Conn // nil while it is being dialed
	abort func()

	stats      progress.Stats // at the last check
	checked    bool
	seenSteps  uint32
	heard      time.Time // the last progress, or the start of the present step
	moves      int       // checks that have found progress
	counted    int64     // bytes that rates has counted
	queued     bool      // its disk sends frames before the reply
	overloaded bool      // it was aborted after maxSilence
}

// Attach begins to watch a connection. abort is called if the transfer stalls, and must not block.
func (t *Transfer) Attach(conn net.Conn, abort func()) {
	t.c.mu.Lock()
	defer t.c.mu.Unlock()
	t.watch = watch{conn: conn, abort: abort}
}

// Detach undoes Attach. It reports whether overload explains err, a failure of the connection, which then says nothing
// against the disk. A node hangs up on a starved connection, and so does the kernel when its own queue stays full.
func (t *Transfer) Detach(err error) (overloaded bool) {
	t.c.mu.Lock()
	defer t.c.mu.Unlock()
	t.conn, t.abort = nil, nil
	switch {
	case err == nil, errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, syscall.EHOSTUNREACH):
		return false
	case errors.Is(err, os.ErrDeadlineExceeded): // the monitor has aborted it
		return t.overloaded
	case errors.Is(err, syscall.ETIMEDOUT) && t.c.congestion.present():
		return true
	}
	return t.moves >= lengthyChecks || t.node.carrying.Idle() < retransmitTime+t.c.congestion.patience()
}

// Expect starts a step of the transfer, such as sending the payload, which has stalled when it is silent for the limit.
func (t *Transfer) Expect(limit time.Duration) {
	t.limit.Store(int64(limit))
	t.steps.Add(1)
}

// Queued records the disk's word that the transfer waits behind work that makes progress.
func (t *Transfer) Queued() {
	progress.Mark(t.ctx)
	t.c.mu.Lock()
	defer t.c.mu.Unlock()
	t.queued, t.heard = true, time.Now()
	t.window.progressed, t.window.queued = true, t.heard
}

// Arriving records the node's word that it is still receiving the payload. That is progress on a slow link, which the
// kernel can't see behind a relay. It says nothing about the disk's load.
func (t *Transfer) Arriving() {
	progress.Mark(t.ctx)
	t.c.mu.Lock()
	defer t.c.mu.Unlock()
	t.queued, t.heard = true, time.Now()
	t.window.progressed, t.window.arriving = true, t.heard
	t.node.carrying.Mark()
	t.c.congestion.observe(t.Disk, t.heard)
}

// Saturated reports whether a disk has lately said that a transfer of a kind is queued.
func (c *Controller) Saturated(disk eggs.DiskID, kind Kind) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.windowOf(disk, kind).queued) < saturatedFor
}

// startMonitor schedules the next check. mu is held.
func (c *Controller) startMonitor() {
	if !c.monitoring && len(c.active) > 0 {
		c.monitoring = true
		time.AfterFunc(checkEvery, c.check)
	}
}

func (c *Controller) check() {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	for _, t := range c.active {
		if t.conn != nil {
			t.poll(now)
		} else if t.abort != nil {
			t.heard, t.stats.InFlight = now.Add(-t.handshake.Idle()), true
		}
	}
	for _, t := range c.active {
		if t.abort != nil {
			t.abortIfStalled(now)
		}
		if w := t.window; w.progressed {
			w.progressed = false
			for _, waiter := range w.waiters() {
				progress.Mark(waiter.ctx)
			}
		}
	}
	c.monitoring = false
	c.startMonitor()
}

// poll records the progress since the last check.
func (t *Transfer) poll(now time.Time) {
	before, steps := t.stats, t.steps.Load()
	stats, known := progress.StatsOf(t.conn)
	first, stepped := !t.checked, steps != t.seenSteps
	t.stats, t.seenSteps, t.checked = stats, steps, true
	moved := stats.Moved() > before.Moved() || stepped && !known
	onlyFrames := stats.Moved()-before.Moved() < minPayload && (t.Kind == Unlimited || t.queued)
	if !first && moved && !onlyFrames && (before.InFlight || t.Kind == Read && t.c.congestion.present()) {
		t.c.congestion.observePause(now.Sub(t.heard)-stats.RTT, now)
	}
	if first || stepped || moved {
		t.heard = now
	}
	if first || !moved {
		return
	}
	if t.Kind != Write || !t.window.unresponsive || t.moves >= bufferChecks {
		progress.Mark(t.ctx)
		t.window.progressed = true
	}
	if onlyFrames {
		return
	}
	t.window.moved = now
	if known {
		t.node.observeRTT(stats.MinRTT)
		t.c.rates.received(t, t.counted+int64(stats.Received-before.Received))
	}
	if t.moves++; t.moves >= lengthyChecks {
		t.node.carrying.Mark()
		t.c.congestion.observe(t.Disk, now)
	}
}

// abortIfStalled applies the limit on silence. Two kinds of overload extend it to maxSilence.
func (t *Transfer) abortIfStalled(now time.Time) {
	silence, limit := now.Sub(t.heard), time.Duration(t.limit.Load())+silentTrips*t.stats.RTT
	if silence < limit || t.steps.Load() == 0 {
		return
	}
	// The disk has the request, and completes others.
	queued := !t.stats.InFlight && now.Sub(t.window.completed) < limit/2
	// Other connections to the node fill the link. A reader can't see whether the node has sent anything, so it
	// assumes that only where packets are being lost.
	patience := t.c.congestion.patience()
	starved := (t.stats.InFlight || t.Kind != Write && patience > 0) && t.node.carrying.Idle() < limit/2+2*patience
	overloaded := queued || starved
	if silence >= maxSilence || !overloaded && silence >= limit+patience {
		t.overloaded = overloaded
		t.abort()
	}
}

// Congested reports whether a link limits the transfers, so that an extra request would delay the others.
func (c *Controller) Congested() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.congestion.present() || c.congestion.patience() > 0
}

// Silent reports whether a disk has made no progress with reads, or with writes, for longer than the limit and what the
// network explains. It is for a caller that has waited for so long, and could turn to other disks early.
func (c *Controller) Silent(disk eggs.DiskID, kind Kind, waited, limit time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.windowOf(disk, kind)
	if time.Since(w.arriving) < saturatedFor {
		return false
	}
	var rtt time.Duration
	onNetwork, othersLate := false, false
	for _, t := range c.active {
		if t.window == w {
			rtt = max(rtt, t.stats.RTT, t.node.minRTT)
			onNetwork = onNetwork || t.conn == nil || t.stats.InFlight
		} else if t.Kind == kind && t.node != w.node && time.Since(t.admitted) >= max(limit/2, minPause) {
			othersLate = true
		}
	}
	if onNetwork || kind == Read { // a disk that has received a write is silent for its own reasons
		limit += c.congestion.patience()
	}
	switch congested := c.congestion.present(); {
	case congested && onNetwork:
		return false // abortIfStalled decides
	case othersLate && kind == Read:
		limit += 3 * retransmitTime
	case congested || onNetwork && kind == Write:
		limit += retransmitTime
	}
	return min(waited, time.Since(w.moved)) >= limit+silentTrips*rtt
}
