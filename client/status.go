package client

import (
	"context"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/client/health"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/model/delta"
	"eggsfs/internal/model/safety"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

const (
	// StatusTimeout is how long a request for a status may make no progress.
	StatusTimeout = 2 * time.Second
	// electionTime is how long groups take to elect a leader after a failure or a transfer.
	electionTime = 500 * time.Millisecond
)

// The values of ClusterStatus.Health.
const (
	Healthy     = health.Healthy
	Degraded    = health.Degraded
	Unavailable = health.Unavailable
)

// ClusterStatus combines the status reports of all nodes. Those of more than 8 nodes share their Facts and Members.
type ClusterStatus struct {
	Cluster  eggs.ClusterID
	Nodes    []*wire.NodeStatus
	Routes   *wire.Routes  // with the actual leaders
	Silent   []eggs.NodeID // did not respond
	Problems []*wire.Problem
	Health   string // healthy, degraded or unavailable
	// Safety counts the files that are lost or less safe than they should be. It is nil if no node has the facts.
	Safety *wire.Safety
	// Notes are warnings that don't affect Health, such as which failures the cluster is too small to survive.
	Notes []string
	// Warnings are the notes that call for action, with codes: low space and missing backups.
	Warnings []*wire.Problem
	// Spans is the span policy in effect at the root.
	Spans eggs.SpanPolicy `json:"-"`

	stuck int // groups without a majority of their replicas
}

// NoMajority reports whether some group has lost its quorum, as opposed to waiting for an election.
func (s *ClusterStatus) NoMajority() bool { return s.stuck > 0 }

// NewestFacts returns the newest facts that any node has reported. It is never nil.
func (s *ClusterStatus) NewestFacts() *wire.Facts {
	facts := &wire.Facts{}
	for _, n := range s.Nodes {
		if n.Facts.GetVersion() > facts.Version {
			facts = n.Facts
		}
	}
	return facts
}

// NodeStatus returns the status report of one node.
func (c *Client) NodeStatus(ctx context.Context, node eggs.NodeID) (*wire.NodeStatus, error) {
	return c.askStatus(ctx, node, &wire.GetNodeStatus{})
}

func (c *Client) askStatus(ctx context.Context, node eggs.NodeID, q *wire.GetNodeStatus) (*wire.NodeStatus, error) {
	// A dial has its own limit. Its duration is a few round trips, which the request may need too.
	began := time.Now()
	if node != c.o.Self {
		if _, err := c.rpc.Conn(ctx, node); eggs.KindOf(err) == eggs.Unavailable { // CallNode reports other kinds
			return nil, fail("NodeStatus", 0, node.String(), err)
		}
	}
	ctx, cancel := progress.WithTimeout(ctx, StatusTimeout+time.Since(began))
	defer cancel()
	msg, err := c.CallNode(ctx, node, wire.MethodNodeStatus, q, func() wire.Message { return &wire.NodeStatus{} })
	if err != nil {
		return nil, fail("NodeStatus", 0, node.String(), err)
	}
	return msg.(*wire.NodeStatus), nil
}

// ClusterStatus queries all nodes concurrently, and diagnoses problems from their reports. A node that does not respond
// is listed in Silent and in Problems. Kind Permission for a confined key.
//
// Leadership may move between two nodes' reports, and is briefly vacant after a failure. So the nodes are queried again
// before a group counts as leaderless.
func (c *Client) ClusterStatus(ctx context.Context) (*ClusterStatus, error) {
	return c.diagnose(ctx, c.collectStatus)
}

// PublicStatus is ClusterStatus from only those parts of the reports that need no key.
func (c *Client) PublicStatus(ctx context.Context) (*ClusterStatus, error) {
	return c.diagnose(ctx, func(ctx context.Context) (*health.Input, error) {
		in, err := c.collectStatus(ctx)
		if err != nil {
			return nil, err
		}
		for i, n := range in.Nodes {
			in.Nodes[i] = health.Public(n)
		}
		return in, nil
	})
}

func (c *Client) diagnose(
	ctx context.Context, collect func(context.Context) (*health.Input, error),
) (*ClusterStatus, error) {
	if c.root != eggs.Root { // each node would refuse, and count as silent
		return nil, eggs.E("client.ClusterStatus", eggs.Permission, "the key is confined to a volume")
	}
	in, err := collect(ctx)
	if err != nil {
		return nil, err
	}
	r := health.Diagnose(*in)
	if r.Leaderless() > 0 {
		if !backoff.Sleep(ctx, electionTime) {
			return nil, rpc.TimeoutError(ctx, false, nil)
		}
		if in, err = collect(ctx); err != nil {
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
		Health: r.State, Safety: r.Safety, Notes: r.Notes, Warnings: r.Warnings, Spans: r.Spans,
		stuck: r.NoMajority,
	}, nil
}

// PlainCause removes the function names from an error text.
func PlainCause(text string) string { return health.PlainCause(text) }

// rootSpan is the span policy that the root sets itself. It is nil when there is none, or when the root does not
// respond soon.
func (c *Client) rootSpan(ctx context.Context) eggs.SpanPolicy {
	ctx, cancel := progress.WithTimeout(ctx, StatusTimeout)
	defer cancel()
	a, err := c.direct.stat(ctx, eggs.Root)
	if err != nil {
		return nil
	}
	return a.Policies.Over(eggs.Policies{}).Span
}

// collectStatus collects the status reports of all nodes.
func (c *Client) collectStatus(ctx context.Context) (*health.Input, error) {
	r := c.Routes()
	for end := time.Now().Add(StatusTimeout); len(r.Nodes) == 0; r = c.Routes() { // a node that has started just now
		select {
		case <-c.o.Router.Changed():
		case <-time.After(time.Until(end)):
			return nil, eggs.E("client.ClusterStatus", eggs.Unavailable, "the node that answers knows of no other yet")
		case <-ctx.Done():
			return nil, rpc.TimeoutError(ctx, false, nil)
		}
	}
	s := &health.Input{Now: eggs.TimeOf(time.Now()), Map: r}
	s.Nodes, s.Errors = delta.CollectStatuses(ctx, r, c.askStatus)
	if len(s.Nodes) == 0 {
		return nil, eggs.E("client.ClusterStatus", eggs.Unavailable, health.NoAnswer(*s))
	}
	for id := range s.Errors {
		s.Silent = append(s.Silent, eggs.NodeID(id))
	}
	slices.Sort(s.Silent)
	return s, nil
}

// Hosts returns the host names of the nodes. A node that does not respond has the name that it last recorded.
func (s *ClusterStatus) Hosts() map[eggs.NodeID]string {
	hosts, version := map[eggs.NodeID]string{}, uint64(0)
	for _, n := range s.Nodes {
		if n.Facts.GetVersion() <= version {
			continue
		}
		version = n.Facts.Version
		for _, f := range n.Facts.Nodes {
			if f.Host != "" {
				hosts[eggs.NodeID(f.Id)] = f.Host
			}
		}
	}
	for _, n := range s.Nodes {
		if n.Host != "" {
			hosts[eggs.NodeID(n.Id)] = n.Host
		}
	}
	return hosts
}

// MissingDisks returns the disks that no node serves now: those that may come back, and those that are retired. A disk
// that hangs is not served.
func MissingDisks(st *ClusterStatus) (down, gone []eggs.DiskID) {
	served := &wire.Routes{}
	for _, n := range st.Nodes {
		served.Nodes = append(served.Nodes, &wire.RouteNode{Id: n.Id, Alive: true})
		for _, d := range n.Disks {
			if d.Error == "" && d.HungNs == 0 {
				served.Disks = append(served.Disks, &wire.RouteDisk{Id: d.Id, Node: n.Id})
			}
		}
	}
	t := safety.NewTopology(st.NewestFacts(), served)
	return t.Down, t.Gone
}
