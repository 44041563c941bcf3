package repair

import (
	"fmt"
	"slices"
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

func sumOf(all []Waiting) (sum Waiting) {
	for _, w := range all {
		sum.add(w)
	}
	return sum
}

// waitingOf counts one span.
func waitingOf(s *client.BlockSpan, need spanNeed) Waiting {
	w := Waiting{Spans: 1, Bytes: uint64(len(need.dead)+len(need.draining)) * uint64(s.BlockSize())}
	if need.noParity {
		w.NoParity = 1
	}
	return w
}

// restPerSpan is about ten times what it costs to find that a span still waits.
const restPerSpan = 2 * time.Millisecond

// waitingShards has what waits in each shard. Such a shard pauses as a whole: with a node away, most of its files may
// wait for weeks, and they are too many for a pause each.
type waitingShards struct {
	mu      sync.Mutex
	version uint64 // of the facts
	roomy   int    // spaceIndex.roomy
	shards  [eggs.Shards]waitingShard
}

type waitingShard struct {
	Waiting
	pause backoff.Pause // freed space ends it
	rest  time.Time     // bounds the cost of scans; only a change of the facts ends it sooner
}

// observe ends pauses if the facts have changed, or more disks have space.
func (w *waitingShards) observe(version uint64, roomy int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range w.shards {
		switch s := &w.shards[i]; {
		case version != w.version:
			*s = waitingShard{Waiting: s.Waiting}
		case roomy > w.roomy:
			s.pause = backoff.Pause{}
		}
	}
	w.version, w.roomy = version, roomy
}

func (w *waitingShards) pauses(id eggs.ShardID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	s, now := &w.shards[id], time.Now()
	return !s.pause.Over(now) || now.Before(s.rest)
}

// raise shows what a round has counted in a shard so far, if that is more than was known.
func (w *waitingShards) raise(id eggs.ShardID, found Waiting) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if found.Spans > w.shards[id].Spans {
		w.shards[id].Waiting = found
	}
}

// lower subtracts a span that was repaired, since its round may last for days.
func (w *waitingShards) lower(id eggs.ShardID, span Waiting) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := &w.shards[id]
	s.Spans -= min(s.Spans, span.Spans)
	s.NoParity = min(s.NoParity-min(s.NoParity, span.NoParity), s.Spans)
	s.Bytes -= min(s.Bytes, span.Bytes)
}

// settle takes the counts of a round that has ended. No shard rests if anything else has to be retried.
func (w *waitingShards) settle(r *round) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var rest time.Duration
	if r.err == nil && r.failed == nil && !r.skipped {
		rest = min(time.Duration(sumOf(slices.Concat(r.waiting[:]...)).Spans)*restPerSpan, resurveyLongest)
	}
	now := time.Now()
	for i, byPass := range r.waiting {
		switch s, found := &w.shards[i], sumOf(byPass); {
		case found.Spans > 0:
			*s = waitingShard{found, s.pause.Double(now, retryFirst, retryLongest), now.Add(rest)}
		case byPass != nil:
			*s = waitingShard{}
		}
	}
}

// Waiting returns what Run can't repair for lack of space in the shards that this node leads.
func (sc *Scheduler) Waiting() (sum Waiting) {
	sc.waiting.mu.Lock()
	all := sc.waiting.shards
	sc.waiting.mu.Unlock()
	for s, w := range all {
		if w.Spans > 0 && sc.shards.Leads(eggs.ShardID(s)) {
			sum.add(w.Waiting)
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
	why := &eggs.Error{Op: "repair.Rebuild", Inode: f.file, Kind: eggs.NoSpace, Err: fmt.Errorf(
		"a span of %s needs a further disk with %d bytes free beyond the headroom for writers",
		s.Parity, s.BlockSize())}
	r.sched.count.failed.Add(1)
	r.sched.notify(why)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.noSpace = why
	if counts := r.waiting[f.file.Shard()]; counts != nil {
		counts[f.pass].add(waitingOf(s, need))
		r.sched.waiting.raise(f.file.Shard(), sumOf(counts))
	}
}
