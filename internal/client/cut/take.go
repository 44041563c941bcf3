package cut

import (
	"context"
	"fmt"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/client/rpc"
	"eggsfs/wire"
)

const (
	// firstPause is how long the first attempt may pause transactions: a hundred times what it takes in an idle
	// cluster, and too short for a user to notice. Each attempt that runs out of time doubles it, up to longestPause,
	// which is well below the timeout of clients. allPauses bounds their sum.
	firstPause   = time.Second
	longestPause = 8 * time.Second
	allPauses    = 30 * time.Second
	// hold is how long the coordinator pauses after one request, and so after a caller has died.
	hold = time.Second
	// tries is how many attempts are made even after the client's timeout. The wait between them grows by retryPause
	// each time, up to that number.
	tries      = 20
	retryPause = 100 * time.Millisecond
	// rounds is how often one attempt asks for the groups whose leader has changed, roundPause apart.
	rounds     = 3
	roundPause = 50 * time.Millisecond
)

// Nodes is the part of rpc.Client that a Cut uses.
type Nodes interface {
	Context() context.Context
	Map() *rpc.Map
	Leader(*rpc.Map, eggs.GroupID) eggs.NodeID
	Stream(ctx context.Context, node eggs.NodeID, m wire.Method, req wire.Message, on func([]byte) error) error
	Query(ctx context.Context, g eggs.GroupID, m wire.Method, req wire.Message,
		reply func() wire.Message, refusal func(wire.Message) *wire.Error) (wire.Message, error)
}

// taker has what one attempt passes on to the next.
type taker struct {
	nodes     Nodes
	facts     *wire.Facts
	unflushed []uint32      // groups whose write-behind clients may have uncommitted changes from before Take
	limit     time.Duration // of the next pause
	paused    time.Duration // by all attempts
}

// Take pins a cut that has every change that was acknowledged before the call. The coordinator pauses new transactions
// for a moment, in which the replicas pin a view of their groups. In a busy cluster that may take some seconds. The
// replicas keep the state until Close, for at most 48 hours. ctx is for this call only.
func Take(ctx context.Context, c *client.Client) (taken *Cut, err error) {
	facts, err := c.Facts(ctx)
	if err == nil {
		taken, err = take(ctx, c.Connection().RPC, facts, c.Timeout())
	}
	return taken, rpc.Fail("Snapshot", 0, "", err)
}

// take is Take from some nodes. facts name the voters of each group. Like any request, it waits for elections until
// the timeout.
func take(ctx context.Context, nodes Nodes, facts *wire.Facts, timeout time.Duration) (*Cut, error) {
	t := &taker{nodes: nodes, facts: facts, unflushed: allGroups(), limit: firstPause}
	var why error
	began := time.Now()
	for try := 0; (try < tries || time.Since(began) < timeout) && t.paused < allPauses; try++ {
		before := t.paused
		c, err := t.attempt(ctx)
		if err == nil {
			return c, nil
		}
		if why = err; !Transient(err) {
			return nil, err
		}
		// Transactions get at least as much time as they have lost.
		if !backoff.Sleep(ctx, max(time.Duration(min(try+1, tries))*retryPause, t.paused-before)) {
			return nil, rpc.TimeoutError(ctx, false, why)
		}
	}
	return nil, &eggs.Error{Kind: eggs.Timeout, Err: why}
}

// Transient reports whether another attempt, or another cut, may not have this error.
func Transient(err error) bool {
	return rpc.Retryable(eggs.KindOf(err)) || eggs.KindOf(err) == eggs.Stale
}

func allGroups() []uint32 {
	groups := make([]uint32, eggs.Groups)
	for g := range groups {
		groups[g] = uint32(g)
	}
	return groups
}

func (t *taker) attempt(ctx context.Context) (*Cut, error) {
	if len(t.unflushed) > 0 { // before the pause: busy clients need long, and may need transactions
		c := newCut(t.nodes)
		left, err := c.pinLeaders(ctx, t.unflushed, false)
		c.Close()
		if t.unflushed = left; err != nil {
			return nil, err
		}
	}
	began := time.Now()
	c := newCut(t.nodes)
	err := t.pinPaused(ctx, c, began.Add(t.limit))
	_, _ = t.quiet(ctx, 0) // if this fails, the pause ends by itself
	took := time.Since(began)
	if t.paused += min(took, t.limit+hold); took >= t.limit {
		t.limit = min(2*t.limit, longestPause)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// pinPaused pins all groups while transactions are paused, which they are until about end.
func (t *taker) pinPaused(ctx context.Context, c *Cut, end time.Time) error {
	defer t.extendPause(ctx, end)()
	before, err := t.quiet(ctx, hold)
	for err == nil && before.Unfinished > 0 && time.Now().Before(end) && backoff.Sleep(ctx, roundPause) {
		before, err = t.quiet(ctx, hold)
	}
	if err != nil {
		return err
	}
	if before.Unfinished > 0 {
		return eggs.E("", eggs.Busy, fmt.Sprintf("%d transactions do not end", before.Unfinished))
	}
	left, err := c.pinLeaders(ctx, allGroups(), true)
	for round := 1; round < rounds && Transient(err) && backoff.Sleep(ctx, roundPause); round++ {
		left, err = c.pinLeaders(ctx, left, true)
	}
	if err != nil {
		return err
	}
	c.pinFollowers(ctx, t.facts, max(time.Until(end)-hold/2, hold/4))
	c.seal()
	after, err := t.quiet(ctx, hold)
	if err == nil && after.NextTransaction != before.NextTransaction {
		err = eggs.E("", eggs.Stale, "transactions began meanwhile")
	}
	return err
}

// extendPause renews the pause so that it lasts until end, or until stop is called. The requests overlap, since a busy
// coordinator extends the pause long before it answers.
func (t *taker) extendPause(ctx context.Context, end time.Time) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var all sync.WaitGroup
	all.Go(func() {
		for backoff.Sleep(ctx, hold/4) && time.Until(end) >= hold {
			all.Go(func() { _, _ = t.quiet(ctx, hold) }) // a pause that ends early only fails the attempt
		}
	})
	return func() {
		cancel()
		all.Wait()
	}
}

// quiet stops the coordinator from starting transactions for that long; 0 ends the pause. It returns when those in
// progress have ended, or the time is over.
func (t *taker) quiet(ctx context.Context, pause time.Duration) (*wire.Quieted, error) {
	msg, err := t.nodes.Query(ctx, eggs.CDCGroup, wire.MethodQuiet, &wire.Quiet{HoldNs: int64(pause)},
		func() wire.Message { return &wire.Quieted{} }, func(wire.Message) *wire.Error { return nil })
	if err != nil {
		return nil, err
	}
	return msg.(*wire.Quieted), nil
}
