package blockio

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	timerTick   = 5 * time.Millisecond // how often the reads in progress are checked
	timerShards = 16                   // each has its own lock, to reduce contention
)

// hedgeTimer notifies reads that take too long. All reads share one timer, since a timer per read would wake a thread
// for most of them.
type hedgeTimer struct {
	shards  [timerShards]timerShard
	running atomic.Bool // the timer is running
}

type timerShard struct {
	mu  sync.Mutex
	all []*timerEntry
	_   [32]byte // padding against false sharing
}

// timerEntry is a read in progress.
type timerEntry struct {
	due   func()    // called in its own goroutine
	at    time.Time // zero: due has been called
	shard *timerShard
	i     int // in shard.all
}

// add schedules r.due for time at; remove cancels it. key selects the shard.
func (w *hedgeTimer) add(r *timerEntry, key uint64, at time.Time) {
	p := &w.shards[key%timerShards]
	r.shard, r.at = p, at
	p.mu.Lock()
	r.i = len(p.all)
	p.all = append(p.all, r)
	p.mu.Unlock()
	w.start()
}

func (w *hedgeTimer) start() {
	if !w.running.Load() && w.running.CompareAndSwap(false, true) {
		w.next()
	}
}

func (w *hedgeTimer) next() {
	at := time.Now().Add(timerTick)
	time.AfterFunc(timerTick, func() { w.tick(time.Since(at) < timerTick) })
}

// reschedule schedules another call of r.due.
func (r *timerEntry) reschedule(wait time.Duration) {
	r.shard.mu.Lock()
	defer r.shard.mu.Unlock()
	r.at = time.Now().Add(wait)
}

// remove cancels the entry. A call of r.due may still be running.
func (r *timerEntry) remove() {
	p := r.shard
	p.mu.Lock()
	defer p.mu.Unlock()
	last := len(p.all) - 1
	p.all[r.i] = p.all[last]
	p.all[r.i].i = r.i
	p.all[last] = nil
	p.all = p.all[:last]
}

// tick fires the entries that are due, unless the tick itself is late: then this machine was busy, and the replies may
// already have arrived.
func (w *hedgeTimer) tick(onTime bool) {
	if w.fire(onTime) > 0 {
		w.next()
		return
	}
	w.running.Store(false)
	if w.fire(false) > 0 { // a read was added meanwhile and saw the timer running
		w.start()
	}
}

// fire returns the number of entries. If due is set, it calls those whose time has come.
func (w *hedgeTimer) fire(due bool) (n int) {
	now := time.Now()
	for i := range w.shards {
		p := &w.shards[i]
		p.mu.Lock()
		n += len(p.all)
		for _, r := range p.all {
			if due && !r.at.IsZero() && r.at.Before(now) {
				r.at = time.Time{}
				go r.due()
			}
		}
		p.mu.Unlock()
	}
	return n
}
