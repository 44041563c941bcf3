package raftgroup

import (
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/progress"
)

// Pings, heartbeats and votes share a connection with the appends of all groups. On a slow link they must neither wait
// behind a whole catch-up, nor count as lost while they wait.
const (
	// minWindow is how many bytes of entries may always be on their way to a peer: 200 ms at 20 Mbit/s.
	minWindow = 512 << 10
	// smallAppend is up to how many bytes an append passes those that wait. So a commit does not wait for the catch-up
	// of other groups.
	smallAppend = maxEarly
	// minCarried is how many bytes between two pings show that a connection carries more than pings.
	minCarried = 1 << 10
)

// appendWindow bounds the bytes of entries on their way over a link to minWindow, plus those that have arrived in this
// ping interval and the one before. The zero value is ready for use.
type appendWindow struct {
	mu                        sync.Mutex
	admitted, queued, arrived uint64    // bytes so far; queued ones have their place in the connection
	before                    [2]uint64 // arrived at the last two pings, older first
	waiting                   []*waitingAppend
	closed                    bool
}

type waitingAppend struct {
	size     int
	admitted chan struct{}
}

// fits reports whether the window has room, if it may be exceeded by extra bytes. mu is held.
func (w *appendWindow) fits(extra uint64) bool {
	return w.closed || w.admitted-w.arrived < minWindow+w.arrived-w.before[0]+extra
}

// tryAdmit counts an append, unless it would have to wait.
func (w *appendWindow) tryAdmit(size int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	inTurn := len(w.waiting) == 0 && w.fits(0)
	passes := size <= smallAppend && w.fits(maxChunk+minWindow) // a large append exceeds the window by up to maxChunk
	if !inTurn && !passes {
		return false
	}
	w.admitted += uint64(size)
	return true
}

// admit waits until an append may be sent, and counts it. It returns false if canceled is closed before.
func (w *appendWindow) admit(size int, canceled <-chan struct{}) bool {
	if size == 0 || w.tryAdmit(size) {
		return true
	}
	a := &waitingAppend{size, make(chan struct{})}
	w.update(func() { w.waiting = append(w.waiting, a) })
	select {
	case <-a.admitted:
		return true
	case <-canceled:
		w.update(func() {
			if i := slices.Index(w.waiting, a); i >= 0 {
				w.waiting = slices.Delete(w.waiting, i, i+1)
			} else { // it was admitted meanwhile, and will never arrive
				w.admitted -= uint64(size)
			}
		})
		return false
	}
}

// update calls change with mu held, and then admits the waiting appends that fit.
func (w *appendWindow) update(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
	for len(w.waiting) > 0 && w.fits(0) {
		w.admitted += uint64(w.waiting[0].size)
		close(w.waiting[0].admitted)
		w.waiting = w.waiting[1:]
	}
}

// position returns how many bytes are before a request that is sent now.
func (w *appendWindow) position() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.queued
}

// queue gives an admitted append its place, and returns the position after it.
func (w *appendWindow) queue(size int) uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queued += uint64(size)
	return w.queued
}

// answered records the answer to any request, which shows that the bytes before it have arrived. So pings free the
// window of appends that a hung group does not answer.
func (w *appendWindow) answered(position uint64) {
	w.update(func() { w.arrived = max(w.arrived, position) })
}

// nextInterval begins a ping interval. It reports whether appends wait.
func (w *appendWindow) nextInterval() (full bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.before = [2]uint64{w.before[1], w.arrived}
	return len(w.waiting) > 0
}

// close ends all waiting, since the link is lost.
func (w *appendWindow) close() { w.update(func() { w.closed = true }) }

// callAppend sends an append with size bytes of entries, which the window has admitted. See link.call.
func (l *link) callAppend(
	group eggs.GroupID, a *raft.AppendEntriesRequest, size int, wait bool, done func([]byte, error),
) error {
	var end atomic.Uint64
	fill := func(b []byte) []byte { // it runs in the order of the frames
		end.Store(l.window.queue(size))
		return appendAppend(b, a)
	}
	err := l.call(frameAppend, group, appendTime, wait, fill, func(body []byte, err error) {
		if err == nil {
			l.window.answered(end.Load())
		}
		done(body, err)
	})
	if end.Load() == 0 {
		l.window.queue(size) // it was not sent, and the next answer frees its part of the window
	}
	return err
}

// checkBacklog runs before each ping. A peer cannot answer while a long frame is on its way. It stays in contact if
// its machine takes the bytes and its process is heard, since the machine of a hung process takes them too.
func (l *link) checkBacklog(now int64) {
	p := l.peer
	full := l.window.nextInterval()
	s, _ := progress.StatsOf(l.out.conn)
	carrying := s.Acked >= l.carried.Swap(s.Acked)+minCarried
	delayed := now-l.echoed.Load() > int64(2*p.host.cfg.Timers.Ping)
	if backlog := full || delayed; !backlog || !carrying {
		return
	}
	if full && delayed { // a transfer of a leadership would wait in the backlog, while its group serves nothing
		p.mu.Lock()
		p.since = max(p.since, now)
		p.mu.Unlock()
	}
	p.acked.Store(p.heard.Load())
	if p.contact() {
		for _, g := range p.host.Groups() {
			g.markProposals(p.id)
		}
	}
}

// markProposals reports progress to the proposals that may wait for the link to a node. Otherwise their clients would
// time out and add them to the backlog once more.
func (g *Group) markProposals(n eggs.NodeID) {
	if g.unanswered.Load() == 0 || g.noQuorum.Load() || !slices.Contains(g.members().voters, n) || g.Lag(n) == 0 {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, f := range slices.Concat(g.submitted, g.pending) {
		progress.Mark(f.ctx)
	}
}

// heardReader takes each part of a peer's request as a sign of life, since a whole frame can take seconds.
type heardReader struct {
	r    io.Reader
	peer *peer
}

func (h *heardReader) Read(b []byte) (int, error) {
	n, err := h.r.Read(b)
	if n > 0 {
		h.peer.markHeard(false)
	}
	return n, err
}
