package blockio

import (
	"context"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/flow"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

// Limits of the queues.
const (
	// maxJoinedRequests is how many requests with small blocks a user has in flight to one disk. One is sent while
	// the disk syncs the other.
	maxJoinedRequests = 2
	// maxSingleRequests replaces it for a disk without segments, which cannot join puts, for singleTime.
	maxSingleRequests = 16
	singleTime        = time.Minute
	// maxGatherTime bounds how long puts wait for an announced one, which may have turned to other disks.
	maxGatherTime = 5 * time.Millisecond
)

// blockPut is the put of one block.
type blockPut struct {
	ctx   context.Context
	cert  *wire.Certificate
	pages []byte // checksums
	cells [][]byte

	space Space

	alone   bool          // it must not share a request
	turn    chan struct{} // closed when it has a request
	request *putRequest   // guarded by putQueues.mu until then
}

// putRequest is one request for the puts of a disk. The first put sends it.
type putRequest struct {
	puts   []*blockPut
	ctx    context.Context
	cancel context.CancelFunc
	done   chan struct{}

	// Set before done is closed, if it has several puts.
	replies  []*wire.BlockReply
	err      error
	canceled bool // by one of its puts; err may have any Kind, and says nothing about the others
}

// putQueues has the puts of small blocks that wait for a request to their disk.
type putQueues struct {
	mu    sync.Mutex
	disks map[queueKey]*putQueue
}

// queueKey gives each user a queue of its own, so that users meet only in flow control, where they take turns.
type queueKey struct {
	disk eggs.DiskID
	user any
}

func (p *blockPut) key() queueKey { return queueKey{diskOf(p.cert), flow.UserOf(p.ctx)} }

type putQueue struct {
	waiting     []*blockPut
	inFlight    int
	singleUntil time.Time
	sending     progress.Meter // of the requests in flight
}

// gathering holds puts back until all that were announced have arrived. It is guarded by putQueues.mu.
type gathering struct {
	missing int
	held    map[*putQueue][]*blockPut
	timer   *time.Timer
}

type gatheringKey struct{}

// Gather returns a context for n puts that are about to begin, each of a block for which JoinsPuts is true. They wait
// for each other, so that those of one disk share a request. Further puts with that context are ordinary ones.
func (c *Client) Gather(ctx context.Context, n int) context.Context {
	qs, g := &c.puts, &gathering{missing: n, held: map[*putQueue][]*blockPut{}}
	qs.mu.Lock()
	defer qs.mu.Unlock()
	g.timer = time.AfterFunc(maxGatherTime, func() {
		qs.mu.Lock()
		defer qs.mu.Unlock()
		g.end()
	})
	return context.WithValue(ctx, gatheringKey{}, g)
}

// end passes the held puts to their queues.
func (g *gathering) end() {
	g.timer.Stop()
	for q, puts := range g.held {
		q.waiting = append(q.waiting, puts...)
		q.dispatch()
	}
	g.missing, g.held = 0, nil
}

// await returns the request that a put gets, or nil if its context ends first.
func (qs *putQueues) await(p *blockPut) *putRequest {
	p.turn, p.request = make(chan struct{}), nil
	g, _ := p.ctx.Value(gatheringKey{}).(*gathering)
	qs.mu.Lock()
	q := qs.of(p.key())
	if g == nil || g.missing <= 0 {
		q.waiting = append(q.waiting, p)
		q.dispatch()
	} else if g.held[q], g.missing = append(g.held[q], p), g.missing-1; g.missing == 0 {
		g.end()
	}
	qs.mu.Unlock()
	select {
	case <-p.turn:
		return p.request
	case <-p.ctx.Done():
	}
	qs.mu.Lock()
	defer qs.mu.Unlock()
	isIt := func(x *blockPut) bool { return x == p }
	if q.waiting = slices.DeleteFunc(q.waiting, isIt); g != nil && g.held != nil {
		g.held[q] = slices.DeleteFunc(g.held[q], isIt)
	}
	return p.request
}

// relay counts the progress of a put's queue as its own, until stop is called.
func (qs *putQueues) relay(p *blockPut) (stop func()) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	return qs.of(p.key()).sending.Relay(p.ctx)
}

// of returns a queue. mu is held.
func (qs *putQueues) of(d queueKey) *putQueue {
	if qs.disks == nil {
		qs.disks = map[queueKey]*putQueue{}
	}
	if qs.disks[d] == nil {
		qs.disks[d] = &putQueue{}
	}
	return qs.disks[d]
}

// release makes way for the next request to a disk.
func (qs *putQueues) release(d queueKey) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	q := qs.of(d)
	q.inFlight--
	q.dispatch()
}

// stopJoining gives each block of a disk a request of its own for a while.
func (qs *putQueues) stopJoining(d queueKey) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	q := qs.of(d)
	q.singleUntil = time.Now().Add(singleTime)
	q.dispatch()
}

// dispatch makes as many requests of the waiting puts as may be in flight.
func (q *putQueue) dispatch() {
	limit, single := maxJoinedRequests, !q.singleUntil.IsZero() && time.Now().Before(q.singleUntil)
	if single {
		limit = maxSingleRequests
	}
	for ; q.inFlight < limit && len(q.waiting) > 0; q.inFlight++ {
		n := 1
		if !single {
			n = joinable(q.waiting)
		}
		r := &putRequest{puts: slices.Clone(q.waiting[:n]), done: make(chan struct{})}
		r.ctx, r.cancel = context.WithCancel(q.sending.Observe(r.puts[0].ctx))
		q.waiting = slices.Delete(q.waiting, 0, n)
		for _, p := range r.puts {
			p.request = r
			close(p.turn)
		}
	}
}

// joinable returns how many of the first puts fit one request.
func joinable(puts []*blockPut) int {
	bytes := 0
	for n, p := range puts {
		bytes += eggs.PageSize + int(p.cert.Size)
		if n > 0 && (n == wire.MaxJoinedPuts || bytes > wire.JoinedSyncBytes || p.alone || puts[0].alone) {
			return n
		}
	}
	return len(puts)
}
