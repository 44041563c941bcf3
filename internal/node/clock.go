package node

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/raft/mesh"
	"eggsfs/wire"
)

// How clocks are watched. See docs/adr/0005.
const (
	clockEvery = time.Second      // how often others are asked for their clock
	clockLimit = 10 * time.Second // a clock further from the median is wrong
	clockBack  = 9 * time.Second  // and right again when it is nearer than this
	clockSlow  = 2 * time.Second  // an answer that took longer says too little
	clockOld   = 5 * time.Second  // and one that is older is ignored
	clockLeave = 10 * time.Second // how long one attempt to hand leaderships over may take
)

// clocks has what this node knows of its own and other nodes' clocks.
type clocks struct {
	began   time.Time    // zero of the monotonic clock
	file    string       // in tests: holds how far this node's clock is off, in ns
	shift   atomic.Int64 // what the file says
	skipped atomic.Int64 // how much of that counts as time in suspend

	mu      sync.Mutex
	steady  steadyClock
	offsets map[eggs.NodeID]clockOffset
	verdict clockVerdict
}

// clockOffset is the last comparison with another node's clock.
type clockOffset struct {
	ahead  time.Duration // its wall clock, of ours
	origin eggs.Time     // of its steady clock, by our monotonic clock: it stays true when our wall clock jumps
	at     time.Time
	leads  bool // it is a metadata node, so it may lead
}

// clockVerdict is the result of the last comparison of clocks.
type clockVerdict struct {
	off    bool          // ours is wrong
	by     time.Duration // by this much ahead of the median, if it is
	unsure bool          // they differ, and there is no majority that shows whose is wrong
	others int           // other metadata nodes whose clocks are wrong

	storage bool // this is a storage node: nothing depends on its clock
}

// pauses reports whether the collector must pause, because it is not certain what has expired.
func (v clockVerdict) pauses() bool { return v.off || v.unsure || v.others > 0 }

// compareClocks compares our clock with others, given how far those are ahead of it. It uses the median of all
// clocks, ours included, so that among three nodes the wrong one can't make another look wrong. With an even number
// the median is the range between the two in the middle, and our clock is wrong only if it is far from both. was is
// whether our clock was wrong before. The clocks of storage nodes count for the median, but a wrong one is no reason to
// pause: it is written into no log.
func compareClocks(ahead, storage []time.Duration, was bool) clockVerdict {
	all := slices.Concat([]time.Duration{0}, ahead, storage)
	slices.Sort(all)
	lo, hi := all[(len(all)-1)/2], all[len(all)/2]
	limit := clockLimit
	if was {
		limit = clockBack
	}
	v := clockVerdict{unsure: hi-lo > clockLimit}
	switch {
	case lo > limit:
		v.off, v.by = true, -lo
	case hi < -limit:
		v.off, v.by = true, -hi
	}
	for _, d := range ahead {
		if d > hi+clockLimit || d < lo-clockLimit {
			v.others++
		}
	}
	return v
}

// openClocks sets up this node's clock. It trusts the wall clock that it finds.
func (n *Node) openClocks() {
	c := &n.clocks
	c.began, c.file, c.offsets = time.Now(), n.cfg.TestClockFile, map[eggs.NodeID]clockOffset{}
	n.readShift()
	c.steady = newSteadyClock(c.read(), func() time.Duration {
		return timeSuspended() + time.Duration(c.skipped.Load())
	})
}

func (c *clocks) read() clockReading {
	now := time.Now()
	return clockReading{wall: eggs.TimeOf(now) + eggs.Time(c.shift.Load()), running: now.Sub(c.began)}
}

// now returns the steady time, and how far the wall clock is ahead of it.
func (c *clocks) now() (steady eggs.Time, held time.Duration) {
	if c.began.IsZero() { // the node is not started, as in a restore
		return eggs.TimeOf(time.Now()), 0
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.read()
	steady = c.steady.now(r)
	return steady, time.Duration(r.wall - steady)
}

// clock returns the time that this node writes into entries, and by which it decides what has expired.
func (n *Node) clock() eggs.Time {
	now, _ := n.clocks.now()
	return now
}

// pong answers another node's request for the time.
func (n *Node) pong() *wire.Pong {
	now, held := n.clocks.now()
	return &wire.Pong{Clock: int64(now) + int64(held), Held: int64(held)}
}

// readShift reads a test's clock file. If there is none, the clock is right. A number with a plus sign says that the
// time has really passed, as if the machine had been suspended.
func (n *Node) readShift() {
	if n.clocks.file == "" {
		return
	}
	b, err := os.ReadFile(n.clocks.file)
	if os.IsNotExist(err) {
		b, err = []byte("0"), nil
	}
	shift, perr := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64)
	if err != nil || perr != nil { // it is just being written
		n.log.Warn("the clock file cannot be read", "path", n.clocks.file, "err", err, "text", string(b))
		return
	}
	n.clocks.mu.Lock()
	defer n.clocks.mu.Unlock()
	if was := n.clocks.shift.Swap(shift); b[0] == '+' {
		n.clocks.skipped.Add(max(shift-was, 0))
	}
}

// watchClocks compares this node's clock with those of other members. While it is wrong, the node leads no group.
func (n *Node) watchClocks(ctx context.Context) {
	tick := time.NewTicker(clockEvery)
	defer tick.Stop()
	var left time.Time
	var held time.Duration
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		n.readShift()
		in, _ := meshInput(n.id, n.host, n.router.Facts(), n.gossip.View())
		plan := mesh.New(in)
		n.askClocks(ctx, plan.Clocks)
		was, is := n.evaluateClock(plan.Metadata)
		held = n.logJump(held)
		switch {
		case is.off && !was.off:
			n.events.add("warn", n.clockProblem(is).What)
			n.host.Abstain(true)
			left = time.Now()
		case !is.off && was.off:
			n.events.add("info", "this node's clock is right again")
			n.host.Abstain(false)
		case is.off && time.Since(left) > clockLeave && n.host.Stats().Leads > 0:
			left = time.Now()
			hctx, cancel := context.WithTimeout(ctx, clockLeave)
			if err := n.host.Handover(hctx); err != nil {
				n.log.Warn("this node's clock is wrong and it still leads", "err", err)
			}
			cancel()
		}
	}
}

// logJump logs when the node begins or ends to hold back a jump. It takes and returns how much is held.
func (n *Node) logJump(was time.Duration) time.Duration {
	_, held := n.clocks.now()
	switch {
	case held > 0 && was == 0:
		n.events.add("warn", n.jumpProblem(held).What)
	case held == 0 && was > 0:
		n.events.add("info", "this node follows its clock again")
	}
	return held
}

// askClocks asks the nodes of mesh.Plan.Clocks at once.
func (n *Node) askClocks(ctx context.Context, nodes map[eggs.NodeID]bool) {
	ctx, cancel := context.WithTimeout(ctx, clockSlow)
	defer cancel()
	var all sync.WaitGroup
	for id, leads := range nodes {
		all.Go(func() {
			begin := n.clocks.read()
			m, err := n.client.CallNode(ctx, id, wire.MethodPing, &wire.Ping{},
				func() wire.Message { return &wire.Pong{} })
			end := n.clocks.read()
			pong, ok := m.(*wire.Pong)
			if err != nil || !ok {
				return
			}
			half := (end.running - begin.running) / 2
			n.clocks.mu.Lock()
			n.clocks.offsets[id] = clockOffset{
				ahead:  time.Duration(eggs.Time(pong.Clock)-end.wall) + half,
				origin: eggs.Time(pong.Clock-pong.Held) - eggs.Time(end.running-half), at: time.Now(),
				leads: leads,
			}
			n.clocks.mu.Unlock()
		})
	}
	all.Wait()
}

// evaluateClock compares the clocks that answered lately, confirms a jump if they allow it, and returns the last
// verdict and the new one.
func (n *Node) evaluateClock(metadata bool) (was, is clockVerdict) {
	c := &n.clocks
	c.mu.Lock()
	defer c.mu.Unlock()
	var ahead, storage []time.Duration
	var origins []eggs.Time
	for id, s := range c.offsets {
		if time.Since(s.at) > clockOld {
			delete(c.offsets, id)
			continue
		}
		if origins = append(origins, s.origin); s.leads {
			ahead = append(ahead, s.ahead)
		} else {
			storage = append(storage, s.ahead)
		}
	}
	was = c.verdict
	c.verdict = compareClocks(ahead, storage, was.off)
	c.verdict.storage = !metadata
	c.steady.confirm(c.read(), origins, c.verdict.off || c.verdict.unsure)
	return was, c.verdict
}

func (n *Node) clockVerdict() clockVerdict {
	n.clocks.mu.Lock()
	defer n.clocks.mu.Unlock()
	return n.clocks.verdict
}

// clockProblem reports what is wrong with the clocks, nil if nothing is.
func (n *Node) clockProblem(v clockVerdict) *wire.Problem {
	me := n.id.String()[:8]
	whileOff := "the node leads nothing, and garbage is kept, until its clock is set right"
	whileUnsure := "garbage is kept until they agree; set the clocks"
	if v.storage {
		whileOff, whileUnsure = "set its clock; the node holds no replicas, so nothing waits for that", "set the clocks"
	}
	switch {
	case v.off && v.by > 0:
		return &wire.Problem{
			What:  fmt.Sprintf("the clock of node %s is %v ahead of the others'", me, v.by.Round(time.Second)),
			Doing: whileOff,
		}
	case v.off:
		return &wire.Problem{
			What:  fmt.Sprintf("the clock of node %s is %v behind the others'", me, (-v.by).Round(time.Second)),
			Doing: whileOff,
		}
	case v.unsure:
		return &wire.Problem{
			What: fmt.Sprintf("the clocks of node %s and of others differ by more than %v, and nobody can tell "+
				"whose is wrong", me, clockLimit),
			Doing: whileUnsure,
		}
	}
	return nil
}
