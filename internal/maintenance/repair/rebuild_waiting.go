package repair

import (
	"fmt"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
)

// Waiting counts the spans whose repair waits for free space, or for further disks.
type Waiting struct {
	Spans    uint64
	NoParity uint64 // of these, those that can lose no further block
	Bytes    uint64 // of the blocks that they lack
}

func (w *Waiting) add(other Waiting) {
	w.Spans += other.Spans
	w.NoParity += other.NoParity
	w.Bytes += other.Bytes
}

// waitingShards has what waited in each shard at its last scan. Such a shard pauses as a whole: with a node away, most
// of its files may wait for weeks, and they are too many for a pause each.
type waitingShards struct {
	mu      sync.Mutex
	version uint64 // of the facts
	roomy   int    // spaceIndex.roomy
	waiting [eggs.Shards]Waiting
	pause   [eggs.Shards]backoff.Pause
}

// observe ends all pauses if the facts have changed, or more disks have space.
func (w *waitingShards) observe(version uint64, roomy int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if version != w.version || roomy > w.roomy {
		clear(w.pause[:])
	}
	w.version, w.roomy = version, roomy
}

func (w *waitingShards) pauses(s eggs.ShardID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.pause[s].Over(time.Now())
}

// set records what waits in a shard, by the pass that has found it.
func (w *waitingShards) set(s eggs.ShardID, found []Waiting) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waiting[s] = Waiting{}
	for _, some := range found {
		w.waiting[s].add(some)
	}
	if w.waiting[s].Spans == 0 {
		w.pause[s] = backoff.Pause{}
	} else {
		w.pause[s] = w.pause[s].Double(time.Now(), retryFirst, retryLongest)
	}
}

// Waiting returns what Run can't repair for lack of space in the shards that this node leads.
func (sc *Scheduler) Waiting() (sum Waiting) {
	sc.waiting.mu.Lock()
	all := sc.waiting.waiting
	sc.waiting.mu.Unlock()
	for s, w := range all {
		if w.Spans > 0 && sc.shards.Leads(eggs.ShardID(s)) {
			sum.add(w)
		}
	}
	return sum
}

// recount begins the count of what waits in a pass over a shard. A survey begins those of all passes.
func (r *round) recount(p pass, s eggs.ShardID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p == survey {
		r.waiting[s] = make([]Waiting, passes)
	} else if r.waiting[s] != nil {
		r.waiting[s][p] = Waiting{}
	}
}

// wait counts a span that a pass has to leave.
func (r *round) wait(f fileInPass, s *client.BlockSpan, need spanNeed) {
	span := Waiting{Spans: 1, Bytes: uint64(len(need.dead)+len(need.draining)) * uint64(s.BlockSize())}
	if need.noParity {
		span.NoParity = 1
	}
	why := &eggs.Error{Op: "repair.Rebuild", Inode: f.file, Kind: eggs.NoSpace, Err: fmt.Errorf(
		"a span of %s needs a further disk with %d bytes free beyond the headroom for writers",
		s.Parity, s.BlockSize())}
	r.sched.count.failed.Add(1)
	r.sched.notify(why)
	r.postpone(f.pass, f.file.Shard())
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed = why
	if counts := r.waiting[f.file.Shard()]; counts != nil {
		counts[f.pass].add(span)
	}
}
