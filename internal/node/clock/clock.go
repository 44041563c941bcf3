package clock

import (
	"context"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/raft/mesh"
	"eggsfs/internal/raft/raftgroup"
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

// Clock has what a node knows of its own and other nodes' clocks. It is safe for concurrent use.
type Clock struct {
	node  eggs.NodeID
	log   *slog.Logger
	event func(level, text string)

	began   time.Time    // zero of the monotonic clock
	file    string       // in tests: holds how far this node's clock is off, in ns
	shift   atomic.Int64 // what the file says
	skipped atomic.Int64 // how much of that counts as time in suspend

	mu      sync.Mutex
	steady  steadyClock
	offsets map[eggs.NodeID]offset
	verdict Verdict

	// The agreed time is the cluster's, by the last comparison. It advances with the monotonic clock and in suspend.
	hasAgreed  bool
	agreed     eggs.Time // its origin
	agreedWhen time.Time
}

// Cluster is what Watch needs of its node. Meet needs only Ping and Stored.
type Cluster struct {
	// Plan returns which nodes to ask, and whether this is a metadata node.
	Plan func() mesh.Plan
	// Ping asks another node for its time.
	Ping func(context.Context, eggs.NodeID) (*wire.Pong, error)
	// Stored returns the time of the newest entry in the node's replicas, or 0.
	Stored func() eggs.Time
	Groups Groups
}

// Groups are the node's replicas, which must not lead while its clock is wrong. A *raftgroup.Host implements it.
type Groups interface {
	Abstain(bool)
	Handover(context.Context) error
	Stats() raftgroup.Stats
}

// offset is the last comparison with another node's clock.
type offset struct {
	ahead  time.Duration // its wall clock, of ours
	origin eggs.Time     // of its steady clock, by our monotonic clock: it stays true when our wall clock jumps
	at     time.Time
	leads  bool // it is a metadata node, so it may lead
}

// Verdict is the result of the last comparison of clocks.
type Verdict struct {
	off    bool          // ours is wrong
	by     time.Duration // by this much ahead of the median, if it is
	unsure bool          // they differ, and there is no majority that shows whose is wrong
	others int           // other metadata nodes whose clocks are wrong

	storage bool // this is a storage node: nothing depends on its clock
}

// Wrong reports whether this node's clock is wrong, or may be.
func (v Verdict) Wrong() bool { return v.off || v.unsure }

// Pauses reports whether the collector must pause, because it is not certain what has expired.
func (v Verdict) Pauses() bool { return v.off || v.unsure || v.others > 0 }

// compareClocks compares our clock with others, given how far those are ahead of it. It uses the median of all
// clocks, ours included, so that among three nodes the wrong one can't make another look wrong. With an even number
// the median is the range between the two in the middle, and our clock is wrong only if it is far from both. was is
// whether our clock was wrong before. The clocks of storage nodes count for the median, but a wrong one is no reason to
// pause: it is written into no log.
func compareClocks(ahead, storage []time.Duration, was bool) Verdict {
	all := slices.Concat([]time.Duration{0}, ahead, storage)
	slices.Sort(all)
	lo, hi := all[(len(all)-1)/2], all[len(all)/2]
	limit := clockLimit
	if was {
		limit = clockBack
	}
	v := Verdict{unsure: hi-lo > clockLimit}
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

// New returns the clock of a node. testFile is "" except in tests: see readShift.
func New(node eggs.NodeID, testFile string, log *slog.Logger, event func(level, text string)) *Clock {
	c := &Clock{
		node: node, log: log, event: event, began: time.Now(), file: testFile, offsets: map[eggs.NodeID]offset{},
	}
	c.readShift()
	c.steady = newSteadyClock(c.read(), func() time.Duration {
		return timeSuspended() + time.Duration(c.skipped.Load())
	})
	return c
}

func (c *Clock) read() reading {
	now := time.Now()
	return reading{wall: eggs.TimeOf(now) + eggs.Time(c.shift.Load()), running: now.Sub(c.began)}
}

// now returns the steady time, and how far the wall clock is ahead of it.
func (c *Clock) now() (steady eggs.Time, held time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.read()
	steady = c.steady.now(r)
	return steady, time.Duration(r.wall - steady)
}

// Pong answers another node's request for the time.
func (c *Clock) Pong() *wire.Pong {
	c.readShift() // a test that moves all clocks at once must not make them differ
	now, held := c.now()
	return &wire.Pong{Clock: int64(now) + int64(held), Held: int64(held)}
}

// readShift reads a test's clock file. If there is none, the clock is right. A number with a plus sign says that the
// time has really passed, as if the machine had been suspended.
func (c *Clock) readShift() {
	if c.file == "" {
		return
	}
	b, err := os.ReadFile(c.file)
	if os.IsNotExist(err) {
		b, err = []byte("0"), nil
	}
	shift, perr := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64)
	if err != nil || perr != nil { // it is just being written
		c.log.Warn("the clock file cannot be read", "path", c.file, "err", err, "text", string(b))
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if was := c.shift.Swap(shift); b[0] == '+' {
		c.skipped.Add(max(shift-was, 0))
	}
}

// Watch compares this node's clock with those of other members. While it is wrong, the node leads no group.
func (c *Clock) Watch(ctx context.Context, cluster Cluster) {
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
		c.readShift()
		plan := cluster.Plan()
		c.ask(ctx, cluster, plan.Clocks)
		was, is := c.evaluate(plan.Metadata)
		c.agree(cluster.Stored(), len(plan.Clocks) == 0)
		held = c.logJump(held)
		switch {
		case is.off && !was.off:
			c.event("warn", c.clockProblem(is).What)
			cluster.Groups.Abstain(true)
			left = time.Now()
		case !is.off && was.off:
			c.event("info", "this node's clock is right again")
			cluster.Groups.Abstain(false)
		case is.off && time.Since(left) > clockLeave && cluster.Groups.Stats().Leads > 0:
			left = time.Now()
			hctx, cancel := context.WithTimeout(ctx, clockLeave)
			if err := cluster.Groups.Handover(hctx); err != nil {
				c.log.Warn("this node's clock is wrong and it still leads", "err", err)
			}
			cancel()
		}
	}
}

// logJump logs when the node begins or ends to hold back a jump. It takes and returns how much is held.
func (c *Clock) logJump(was time.Duration) time.Duration {
	_, held := c.now()
	switch {
	case held > 0 && was == 0:
		c.event("warn", c.jumpProblem(held).What)
	case held == 0 && was > 0:
		c.event("info", "this node follows its clock again")
	}
	return held
}

// ask asks the nodes of mesh.Plan.Clocks at once.
func (c *Clock) ask(ctx context.Context, cluster Cluster, nodes map[eggs.NodeID]bool) {
	ctx, cancel := context.WithTimeout(ctx, clockSlow)
	defer cancel()
	var all sync.WaitGroup
	for id, leads := range nodes {
		all.Go(func() { _ = c.sample(ctx, cluster, id, leads) }) // a silent node does not count
	}
	all.Wait()
}

// sample asks one node for its time, and records the offset.
func (c *Clock) sample(ctx context.Context, cluster Cluster, id eggs.NodeID, leads bool) error {
	begin := c.read()
	pong, err := cluster.Ping(ctx, id)
	end := c.read()
	if err != nil {
		return err
	}
	half := (end.running - begin.running) / 2
	c.mu.Lock()
	defer c.mu.Unlock()
	c.offsets[id] = offset{
		ahead:  time.Duration(eggs.Time(pong.Clock)-end.wall) + half,
		origin: eggs.Time(pong.Clock-pong.Held) - eggs.Time(end.running-half), at: time.Now(),
		leads: leads,
	}
	return nil
}

// evaluate compares the clocks that answered lately, confirms a jump if they allow it, and returns the last
// verdict and the new one.
func (c *Clock) evaluate(metadata bool) (was, is Verdict) {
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

// Verdict returns the result of the last comparison.
func (c *Clock) Verdict() Verdict {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.verdict
}
