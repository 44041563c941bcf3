package cut

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

const leaderIndex = 7

// cluster has three nodes, of which the first leads all groups. A transaction begins whenever there is no pause.
type cluster struct {
	ctx   context.Context
	nodes [4]fakeNode // by id
	flush time.Duration

	elected time.Time     // until then no group has a leader
	timeout time.Duration // of the client

	mu      sync.Mutex
	next    uint64
	until   time.Time // of the pause
	since   time.Time
	longest time.Duration // of all pauses
}

type fakeNode struct {
	delay time.Duration // of its answer
	index uint64
	down  chan struct{}
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{ctx: t.Context()}
	for i := range c.nodes {
		c.nodes[i] = fakeNode{index: leaderIndex, down: make(chan struct{})}
	}
	return c
}

func (c *cluster) Context() context.Context { return c.ctx }

func (c *cluster) Leader(*rpc.Map, eggs.GroupID) eggs.NodeID {
	if time.Now().Before(c.elected) {
		return 0
	}
	return 1
}

func (c *cluster) Map() *rpc.Map {
	nodes := []*wire.RouteNode{{Id: 1, Alive: true}, {Id: 2, Alive: true}, {Id: 3, Alive: true}}
	return &rpc.Map{Routes: &wire.Routes{Nodes: nodes}}
}

func (c *cluster) Query(_ context.Context, _ eggs.GroupID, _ wire.Method, req wire.Message,
	_ func() wire.Message, _ func(wire.Message) *wire.Error,
) (wire.Message, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if !now.Before(c.until) {
		c.next, c.since = c.next+1, now
	}
	c.until = now.Add(time.Duration(req.(*wire.Quiet).HoldNs))
	c.longest = max(c.longest, now.Sub(c.since))
	return &wire.Quieted{NextTransaction: c.next}, nil
}

func (c *cluster) Stream(ctx context.Context, id eggs.NodeID, _ wire.Method, m wire.Message, on func([]byte) error) error {
	q, n := m.(*wire.HoldViews), &c.nodes[id]
	delay, held := n.delay, &wire.Held{Cut: 100 + uint64(id), Groups: q.Groups}
	if id == 1 && !q.Flushed {
		delay += c.flush
	}
	for range q.Groups {
		held.Indexes, held.Times = append(held.Indexes, n.index), append(held.Times, 1)
	}
	body, err := held.MarshalVT()
	if err == nil && backoff.Sleep(ctx, delay) {
		err = on(body)
	}
	if err != nil {
		return err
	}
	select {
	case <-n.down:
	case <-ctx.Done():
	}
	return eggs.E("", eggs.Indeterminate, "the connection has ended")
}

func (c *cluster) take() (*Cut, error) {
	facts := &wire.Facts{Groups: []*wire.PutReplicas{{Group: 0, Voters: []uint64{1, 2, 3}}}}
	return take(c.ctx, c, facts, c.timeout)
}

// TestBusyCluster: a cut is taken although pinning needs several seconds and flushing a minute, and is never accepted
// when a transaction has begun meanwhile.
func TestBusyCluster(t *testing.T) {
	for delay, works := range map[time.Duration]bool{0: true, 6 * time.Second: true, 2 * longestPause: false} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t)
			c.nodes[1].delay, c.flush = delay, time.Minute
			cut, err := c.take()
			if err == nil {
				cut.Close()
			}
			if works && err != nil || !works && eggs.KindOf(err) != eggs.Timeout || c.longest > longestPause {
				t.Errorf("pinning takes %v: %v, after pauses of up to %v", delay, err, c.longest)
			}
			if time.Now().Before(c.until) {
				t.Errorf("pinning takes %v: transactions are still paused", delay)
			}
		})
	}
}

// TestSlowElections: a cut waits for leaders as long as the client's timeout. It gave up after 21 s whatever that was,
// and elections over a full link take longer.
func TestSlowElections(t *testing.T) {
	for timeout, works := range map[time.Duration]bool{30 * time.Second: false, 2 * time.Minute: true} {
		synctest.Test(t, func(t *testing.T) {
			c, began := newCluster(t), time.Now()
			c.elected, c.timeout = began.Add(time.Minute), timeout
			cut, err := c.take()
			if works {
				require.NoError(t, err)
				cut.Close()
			} else if took := time.Since(began); eggs.KindOf(err) != eggs.Timeout || took < timeout {
				t.Errorf("timeout %v: %v after %v", timeout, err, took)
			}
		})
	}
}

// TestFailover: a group is read from a follower when the leader fails, but only from a view that belongs to the cut.
// Guard: a view of a later entry is refused once transactions may have begun, and one of an earlier entry always.
func TestFailover(t *testing.T) {
	for _, x := range []struct {
		what  string
		delay time.Duration
		index uint64
		fits  bool
	}{
		{"the same entry", 0, leaderIndex, true},
		{"the same entry, reported late", 20 * time.Second, leaderIndex, true},
		{"a later entry", 0, leaderIndex + 1, true},
		{"a later entry, reported late", 20 * time.Second, leaderIndex + 1, false},
		{"an earlier entry", 0, leaderIndex - 1, false},
		{"no report", time.Hour, leaderIndex, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t)
			c.nodes[2].delay, c.nodes[2].index = x.delay, x.index
			close(c.nodes[3].down)
			cut, err := c.take()
			require.NoError(t, err)
			defer cut.Close()
			var from eggs.NodeID
			err = cut.Retry(t.Context(), 0, func() (err error) {
				if from, _, err = cut.Holder(t.Context(), 0); from == 1 {
					close(c.nodes[1].down)
					return eggs.E("", eggs.Indeterminate, "the connection has ended")
				}
				return err
			})
			if x.fits && (err != nil || from != 2) || !x.fits && eggs.KindOf(err) != eggs.Stale {
				t.Errorf("%s: node %v, %v", x.what, from, err)
			}
		})
	}
}

// TestRetry: busy nodes are asked again, full ones once each, and other errors end the read.
func TestRetry(t *testing.T) {
	for kind, want := range map[eggs.Kind]int{eggs.Busy: readTries, eggs.NoSpace: 3, eggs.Corrupt: 1} {
		synctest.Test(t, func(t *testing.T) {
			cut, err := newCluster(t).take()
			require.NoError(t, err)
			defer cut.Close()
			calls, nodes := 0, map[eggs.NodeID]bool{}
			err = cut.Retry(t.Context(), 0, func() error {
				node, _, _ := cut.Holder(t.Context(), 0)
				calls, nodes[node] = calls+1, true
				return eggs.E("", kind, "refused")
			})
			if eggs.KindOf(err) != kind || calls != want || len(nodes) != min(want, 3) {
				t.Errorf("%v: %d calls to %v, %v", kind, calls, nodes, err)
			}
		})
	}
}
