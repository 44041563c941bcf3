package memcluster

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/cdc"
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/model/lease"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// Config is the size of a cluster. Zero values mean 3 nodes with 2 disks each.
type Config struct {
	Nodes, Disks int // disks of each node
	// Network carries all connections of nodes and clients; nil means loopback TCP. A test in a bubble needs memnet.
	Network wire.Network
	Hosts   []*memnet.Host // if set, each node has its own, so that their links can differ
	Key     *auth.Key      // nil: a new one
	Cluster eggs.ClusterID // 0: the same in all tests
	Keys    *KeyCount      // counts the keys that the groups read and write; nil: nothing does
	Class   uint8          // of all disks
	// Protocol is the version that the cluster has switched to; 0: the newest. One below wire.MinVersion only makes the
	// stored data of an earlier release: shards apply their entries at that version, while the coordinator and the
	// clients use wire.MinVersion.
	Protocol uint32
}

// World is a cluster in memory.
type World struct {
	TB      testing.TB
	Key     *auth.Key
	Cluster eggs.ClusterID
	Nodes   []*Node
	Network wire.Network
	// Protocol is as in Config.
	Protocol uint32

	ctx     context.Context
	cancel  context.CancelFunc
	wg      sync.WaitGroup
	state   io.Closer // a statestore.Store: see groupState
	keys    *KeyCount
	skew    atomic.Int64 // how far the groups' clock is ahead
	recalls atomic.Int64
	commit  atomic.Int64 // set by SlowCommits
	moving  atomic.Int64 // the group that Moving named, plus 1; 0: none
	cdc     *cdc.CDC
	shards  [eggs.Shards]atomic.Pointer[raftshard.Shard]
	thaw    atomic.Pointer[chan struct{}] // set by Freeze

	mu      sync.Mutex
	routes  *wire.Routes
	changed chan struct{}
	leaders [eggs.Groups]int // index of a node
	groups  map[eggs.GroupID]*group
	disks   map[eggs.DiskID]*Disk
	order   []*Disk
	injected
	counts map[wire.Method]int
	states map[eggs.DiskID]string // set by SetDisk
	making sync.Mutex

	restarting chan struct{} // see lockRestarts
}

// injected are the faults of requests. World.mu guards them.
type injected struct {
	faults []*fault
	calm   chan struct{} // closed by Calm
}

// New starts a cluster. It stops when the test ends.
func New(tb testing.TB, cfg Config) *World {
	tb.Helper()
	if cfg.Nodes == 0 {
		cfg.Nodes = 3
	}
	if cfg.Disks == 0 {
		cfg.Disks = 2
	}
	if cfg.Network == nil {
		cfg.Network = wire.Machine
	}
	if cfg.Key == nil {
		var err error
		if cfg.Key, err = auth.NewKey(); err != nil {
			tb.Fatal(err)
		}
	}
	state, err := statestore.Open("", statestore.Options{InMemory: true})
	require.NoError(tb, err)
	w := &World{
		TB: tb, Key: cfg.Key, Cluster: cmp.Or(cfg.Cluster, 0xc1), Network: cfg.Network, state: state, keys: cfg.Keys,
		changed: make(chan struct{}), groups: make(map[eggs.GroupID]*group),
		disks: make(map[eggs.DiskID]*Disk), counts: make(map[wire.Method]int), restarting: make(chan struct{}, 1),
		Protocol: cmp.Or(cfg.Protocol, wire.MaxVersion), calm: make(chan struct{}),
	}
	w.ctx, w.cancel = context.WithCancel(context.Background())
	for i := range cfg.Nodes {
		n := &Node{ID: eggs.NodeID(0x100 + i), w: w, index: i, Addr: "127.0.0.1:0", network: cfg.Network}
		if cfg.Hosts != nil {
			n.Addr, n.network = cfg.Hosts[i].IP+":0", cfg.Hosts[i]
		}
		w.Nodes = append(w.Nodes, n)
		for d := range cfg.Disks {
			disk := &Disk{
				ID: eggs.DiskID(0xd00 + 16*i + d), Node: n, w: w, class: cfg.Class,
				blocks: make(map[eggs.BlockID]*block), gone: make(map[eggs.BlockID]bool),
			}
			w.disks[disk.ID] = disk
			w.order = append(w.order, disk)
		}
		n.start()
	}
	for g := range w.leaders {
		w.leaders[g] = g % cfg.Nodes
	}
	w.Publish()
	machine := cdc.NewMachine()
	w.cdc = cdc.New(cdc.Config{
		Group: w.group(eggs.CDCGroup, machine), Machine: machine,
		Shards: direct{w}, Clock: w.clock, Policies: direct{w}.policies, VolumeOf: direct{w}.volumeOf,
		Query: direct{w}.query,
	})
	tb.Cleanup(w.close)
	w.enrol()
	return w
}

// enrol enters the cluster and its nodes into the durable facts.
func (w *World) enrol() {
	all := []*wire.CdcRequest{{Op: &wire.CdcRequest_OpenSession{OpenSession: &wire.OpenSession{}}}, {
		Op: &wire.CdcRequest_PutCluster{PutCluster: &wire.PutCluster{Id: uint64(w.Cluster), Replicas: 1}},
	}}
	for _, n := range w.Nodes {
		all = append(all, &wire.CdcRequest{Op: &wire.CdcRequest_PutNode{PutNode: &wire.PutNode{
			Node: &wire.NodeFact{Id: uint64(n.ID), Address: n.Addr, Protocol: w.spoken()},
		}}})
	}
	session := uint64(0)
	for i, r := range all {
		r.Session, r.Sequence, r.Lowest = session, uint64(i), uint64(i)
		reply, err := w.cdc.Do(w.ctx, r)
		if err != nil || reply.Error != nil {
			w.TB.Fatalf("%v: %v, %v", r, reply, err)
		}
		session = max(session, reply.Session)
	}
}

// spoken returns the version in the facts and the routes. The coordinator migrates a lower one, and clients refuse it.
func (w *World) spoken() uint32 { return max(w.Protocol, wire.MinVersion) }

func (w *World) close() {
	w.cancel()
	defer w.lockRestarts()() // a restart in progress would open a port after the loop
	for _, n := range w.Nodes {
		n.Stop()
	}
	w.wg.Wait()
	if err := w.state.Close(); err != nil {
		w.TB.Error(err)
	}
}

// lockRestarts waits until no fault restarts a node. It uses a channel: waiting for a mutex stops a bubble's clock.
func (w *World) lockRestarts() (unlock func()) {
	w.restarting <- struct{}{}
	return func() { <-w.restarting }
}

func (w *World) clock() eggs.Time {
	return eggs.TimeOf(time.Now()) + eggs.Time(w.skew.Load())
}

// Advance moves the groups' clock forward.
func (w *World) Advance(d time.Duration) { w.skew.Add(int64(d)) }

func (w *World) group(id eggs.GroupID, m statestore.Machine) *group {
	if w.keys != nil {
		m = countedMachine{m, w.keys}
	}
	gs, err := w.state.(*statestore.Store).Group(id, m)
	if err != nil {
		panic(err)
	}
	g := &group{w: w, state: gs, index: gs.AppliedIndex(), applied: make(chan struct{}, 1)}
	g.newTerm()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.groups[id] = g
	return g
}

// InUse reports whether a shard has been created.
func (w *World) InUse(id eggs.ShardID) bool { return w.shards[id].Load() != nil }

// Shard returns a shard. Its first use creates it.
func (w *World) Shard(id eggs.ShardID) *raftshard.Shard {
	if s := w.shards[id].Load(); s != nil {
		return s
	}
	w.making.Lock()
	defer w.making.Unlock()
	if s := w.shards[id].Load(); s != nil {
		return s
	}
	m := raftshard.NewMachine(id, w.Key)
	g := w.group(id.Group(), m)
	s := raftshard.New(raftshard.Config{
		Shard: id, Group: g, Machine: m,
		Key: w.Key, Blocks: w, Clock: w.clock, Version: func() uint32 { return w.Protocol },
		Holders: holders{w, id.Group()}, Topology: w.Topology, Writable: w.writable,
		Budget: lease.NewBudget(64 << 20), // as with a --memory-target of 4 GiB
		Peers: func(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
			return w.Shard(eggs.ShardID(q.Shard)).Query(ctx, q)
		},
	})
	for { // until its first entry is applied
		v := g.Local()
		found := false
		v.Scan(nil, nil, false, func(_, _ []byte) bool { found = true; return false })
		v.Close()
		if found || w.ctx.Err() != nil {
			break
		}
		select { // no sleep: with a mutex held it would stop the clock of a bubble
		case <-g.applied:
		case <-w.ctx.Done():
		}
	}
	w.shards[id].Store(s)
	return s
}

// holders reaches the clients of a shard, and counts its recalls.
type holders struct {
	w     *World
	group eggs.GroupID
}

// streams returns those of the shard's leader. One shard stands for all replicas, so they are another node's while a
// holder is connected only there.
func (h holders) streams(holder uint64) *lease.Streams {
	leader, nodes := max(h.w.Leader(h.group), 0), h.w.Nodes
	for i := range nodes {
		if s := &nodes[(leader+i)%len(nodes)].streams; s.Connected(holder) {
			return s
		}
	}
	return &nodes[leader].streams
}

func (h holders) Connected(holder uint64) bool { return h.streams(holder).Connected(holder) }

func (h holders) Process(holder uint64, volume eggs.InodeID) *wire.Process {
	return h.streams(holder).Process(holder, volume)
}

func (h holders) Recall(holder uint64, r *wire.Recall) {
	h.w.recalls.Add(1)
	h.streams(holder).Recall(holder, r)
}

// Recalls returns how many recalls of leases and registrations the shards have sent.
func (w *World) Recalls() int { return int(w.recalls.Load()) }

// SlowCommits has each later entry take d. In a bubble, elapsed time then counts the commits that a caller waits for.
func (w *World) SlowCommits(d time.Duration) { w.commit.Store(int64(d)) }

// direct sends the coordinator's requests to the shards.
type direct struct{ w *World }

func (d direct) Do(ctx context.Context, r *wire.ShardRequest) (*wire.ShardReply, error) {
	return d.w.Shard(eggs.ShardID(r.Shard)).Do(ctx, r)
}

func (d direct) query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	ans, err := d.w.Shard(eggs.ShardID(q.Shard)).Query(ctx, q)
	if err != nil || ans.Error != nil {
		return nil, cmp.Or(err, ans.GetError().AsError())
	}
	return ans, nil
}

func (d direct) stat(ctx context.Context, dir eggs.InodeID) (*wire.Attr, error) {
	ans, err := d.query(ctx, &wire.ShardQuery{
		Shard: uint32(dir.Shard()), Query: &wire.ShardQuery_Stat{Stat: &wire.Stat{Ids: []uint64{uint64(dir)}}},
	})
	if err != nil {
		return nil, err
	}
	return ans.GetStat().Attrs[0], nil
}

func (d direct) volumeOf(ctx context.Context, dir eggs.InodeID) (eggs.InodeID, error) {
	a, err := d.stat(ctx, dir)
	return eggs.InodeID(a.GetVolume()), err
}

// policies returns the policies that a directory and its ancestors set.
func (d direct) policies(ctx context.Context, dir eggs.InodeID) (eggs.Policies, error) {
	if dir == 0 {
		return eggs.Policies{}, nil
	}
	a, err := d.stat(ctx, dir)
	if err != nil {
		return eggs.Policies{}, err
	}
	if a.Volume == a.Id {
		return a.Policies.Over(eggs.Policies{}), nil
	}
	inherited, err := d.policies(ctx, eggs.InodeID(cmp.Or(a.Owner, a.LastOwner)))
	return a.Policies.Over(inherited), err
}

// Client returns a client that uses the World as its router. It is closed when the test ends.
func (w *World) Client() *client.Client { return w.ClientWith(client.Options{}) }

// ClientWith is Client with options of the caller. Router and Key are set here.
func (w *World) ClientWith(o client.Options) *client.Client {
	w.TB.Helper()
	return w.clientOf(w.Key, o)
}

func (w *World) clientOf(key *auth.Key, o client.Options) *client.Client {
	w.TB.Helper()
	o.Router, o.Key = w, key
	if o.Network == nil {
		o.Network = w.Network
	}
	if o.Timeout == 0 {
		o.Timeout = 30 * time.Second // enough on a busy machine
	}
	if o.Logger == nil && testing.Verbose() {
		o.Logger = slog.New(slog.NewTextHandler(logTo{w.TB}, nil))
	}
	c, err := client.New(o)
	if err != nil {
		w.TB.Fatal(err)
	}
	w.TB.Cleanup(func() { c.Close() })
	return c
}

type logTo struct{ tb testing.TB }

func (l logTo) Write(p []byte) (int, error) {
	fmt.Print(string(p))
	return len(p), nil
}
