package client

import (
	"context"
	"sort"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/health"
	"eggsfs/internal/rpc"
	"eggsfs/wire"
)

const (
	// statusTimeout is how long a node may take to answer.
	statusTimeout = 2 * time.Second
	// electionTime is how long groups take to have a leader again after one died or handed over.
	electionTime = 500 * time.Millisecond
)

// The words of ClusterStatus.Health.
const (
	Healthy     = health.Healthy
	Degraded    = health.Degraded
	Unavailable = health.Unavailable
)

// ClusterStatus is every node's word, put together.
type ClusterStatus struct {
	Cluster  eggs.ClusterID
	Nodes    []*wire.NodeStatus
	Routes   *wire.Routes  // with the actual leaders
	Silent   []eggs.NodeID // did not answer
	Problems []*wire.Problem
	Health   string // healthy, degraded or unavailable
	// Safety counts the files that are lost or less safe than they should be. It is nil below protocol 7.
	Safety *wire.Safety
	// Notes say which failures the cluster is too small to survive. They don't affect Health.
	Notes []string

	stuck int // groups without a majority of their replicas
}

// NoMajority reports whether some group can't answer until nodes are started. Others only wait for an election.
func (s *ClusterStatus) NoMajority() bool { return s.stuck > 0 }

// NodeStatus asks one node about itself.
func (c *Client) NodeStatus(ctx context.Context, node eggs.NodeID) (*wire.NodeStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	msg, err := c.CallNode(ctx, node, wire.MethodNodeStatus, &wire.GetNodeStatus{},
		func() wire.Message { return &wire.NodeStatus{} })
	if err != nil {
		return nil, fail("NodeStatus", 0, node.String(), err)
	}
	return msg.(*wire.NodeStatus), nil
}

// ClusterStatus asks all nodes at the same time, and finds the problems in what they say. A node that does not answer
// is in Silent, and is a problem in words.
//
// A leadership may move from a node that has not answered yet to one that has, and no node leads for a moment when a
// leader has died. So nodes are asked again before a group counts as one without a leader.
func (c *Client) ClusterStatus(ctx context.Context) (*ClusterStatus, error) {
	in, err := c.askAll(ctx)
	if err != nil {
		return nil, err
	}
	r := health.Diagnose(*in)
	if r.Leaderless() > 0 {
		select {
		case <-time.After(electionTime):
		case <-ctx.Done():
			return nil, rpc.TimeoutError(ctx, false, nil)
		}
		if in, err = c.askAll(ctx); err != nil {
			return nil, err
		}
		r = health.Diagnose(*in)
	}
	if r.Routes.Leaders[eggs.Root.Shard()] != 0 {
		in.RootSpans = c.rootSpan(ctx)
		r = health.Diagnose(*in)
	}
	return &ClusterStatus{
		Cluster: c.rpc.Cluster(), Nodes: in.Nodes, Routes: r.Routes, Silent: in.Silent, Problems: r.Problems,
		Health: r.State, Safety: r.Safety, Notes: r.Notes, stuck: r.NoMajority,
	}, nil
}

// PlainCause removes the function names from an error text.
func PlainCause(text string) string { return health.PlainCause(text) }

// rootSpan is the span policy that the root sets itself. It is nil when there is none, or when the root does not answer
// soon.
func (c *Client) rootSpan(ctx context.Context) eggs.SpanPolicy {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	a, err := c.stat(ctx, eggs.Root)
	if err != nil {
		return nil
	}
	return a.Policies.Over(eggs.Policies{}).Span
}

// askAll collects the status reports of all nodes.
func (c *Client) askAll(ctx context.Context) (*health.Input, error) {
	r := c.Routes()
	for end := time.Now().Add(statusTimeout); len(r.Nodes) == 0; r = c.Routes() { // a node that has started just now
		select {
		case <-c.o.Router.Changed():
		case <-time.After(time.Until(end)):
			return nil, eggs.E("client.ClusterStatus", eggs.Unavailable, "the node that answers knows of no other yet")
		case <-ctx.Done():
			return nil, rpc.TimeoutError(ctx, false, nil)
		}
	}
	s := &health.Input{Map: r, Errors: make(map[uint64]error)}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, n := range r.Nodes {
		wg.Go(func() {
			st, err := c.NodeStatus(ctx, eggs.NodeID(n.Id))
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				s.Silent = append(s.Silent, eggs.NodeID(n.Id))
				s.Errors[n.Id] = err
				return
			}
			s.Nodes = append(s.Nodes, st)
		})
	}
	wg.Wait()
	if len(s.Nodes) == 0 {
		return nil, eggs.E("client.ClusterStatus", eggs.Unavailable, "no node answers")
	}
	sort.Slice(s.Nodes, func(i, j int) bool { return s.Nodes[i].Id < s.Nodes[j].Id })
	sort.Slice(s.Silent, func(i, j int) bool { return s.Silent[i] < s.Silent[j] })
	return s, nil
}
