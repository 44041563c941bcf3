package repair_test

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/blockstore/diskqueue"
	"eggsfs/internal/client/blockio"
	"eggsfs/internal/client/blocks"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/model/blockswap"
	"eggsfs/internal/model/placement"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// The simulated hardware and data. Disks take the measured diskqueue.TransferTime.
const (
	networkSpeed  = 1250e6 // bytes/s of a node, in each direction
	queryLatency  = time.Millisecond
	commitLatency = 5 * time.Millisecond
	spanSize      = 32 << 20
	dataBlocks    = 10
	spanBlocks    = 14
	blockSize     = (spanSize/dataBlocks/eggs.CellAlign + 1) * eggs.CellAlign
)

// simulation is a cluster for a synctest bubble. Package repair, the choice of disks, the swap's requests and the
// disks' queues are real. Shards are a model, and disks and networks only take time and count.
type simulation struct {
	t       *testing.T
	routes  *wire.Routes
	nodes   []*simNode // storage nodes, by id-1
	leaders []*simNode
	disks   []*simDisk // by id-1
	chooser placement.Chooser
	// intercept may answer a request instead of a worker.
	intercept func(ctx context.Context, node eggs.NodeID) error

	mu      sync.Mutex
	rnd     *rand.Rand
	facts   *wire.Facts
	files   map[eggs.InodeID][]*simSpan
	index   [eggs.Shards]map[uint64][]uint64 // by disk: files that have or had blocks there, sorted
	lastID  uint64
	left    int        // blocks on leaving disks
	swapped []*simSpan // in order
	commits [eggs.Shards]int
	listed  int // queries for spans by leaders
	began   time.Time
	ended   time.Time
	done    chan struct{}
}

type simSpan struct {
	disks, blocks [spanBlocks]uint64
	dead          int    // at first
	parity        uint32 // 0: that of 10+4
}

// resource serves one request at a time, in order.
type resource struct{ freeAt time.Time }

// use returns when a request that begins now is done.
func (r *resource) use(takes time.Duration) time.Time {
	if now := time.Now(); r.freeAt.Before(now) {
		r.freeAt = now
	}
	r.freeAt = r.freeAt.Add(takes)
	return r.freeAt
}

type simDisk struct {
	resource
	node         *simNode
	queue        *diskqueue.Queue
	seeks, bytes int64
}

// simNode is a node, and its client.
type simNode struct {
	blocks.Operator
	process
	s        *simulation
	in, out  resource
	traffic  int64 // bytes of blocks that it sent and received
	working  int   // spans that it has in memory
	mostWork int
}

// nodeConfig is what a test may change about a node.
type nodeConfig struct {
	client    blocks.Operator
	worker    repair.WorkerConfig
	scheduler repair.SchedulerConfig
	local     bool // it does the work that it finds, as the command line does
}

// newSimulation makes storage nodes with so many disks each, and leaders without disks. setup may be nil.
func newSimulation(t *testing.T, nodes, disks, leaders int, setup func(i int, c *nodeConfig)) *simulation {
	s := &simulation{
		t: t, routes: &wire.Routes{Protocol: wire.MaxVersion}, rnd: seed.Rand(t, 39), done: make(chan struct{}),
		facts: &wire.Facts{Version: 1, Protocol: wire.MaxVersion}, files: make(map[eggs.InodeID][]*simSpan),
	}
	for i := range nodes + leaders {
		n, id := &simNode{s: s}, eggs.NodeID(i+1)
		cfg := nodeConfig{client: n, scheduler: repair.SchedulerConfig{
			Seed: seed.Get(t)<<32 + uint64(i),
			Facts: func() *wire.Facts {
				s.mu.Lock()
				defer s.mu.Unlock()
				return s.facts
			},
		}}
		s.routes.Nodes = append(s.routes.Nodes, &wire.RouteNode{Id: uint64(id), Alive: true, Domain: id.String()})
		if i < nodes {
			s.nodes, cfg.worker.Disks = append(s.nodes, n), disks
		} else {
			s.leaders = append(s.leaders, n)
		}
		for range cfg.worker.Disks {
			d := &simDisk{node: n, queue: diskqueue.New()}
			d.queue.SetRate(diskqueue.Repair, diskqueue.Rate{Bytes: diskqueue.RepairRate(0, disks), Spinning: true})
			s.disks = append(s.disks, d)
			s.routes.Disks = append(s.routes.Disks, &wire.RouteDisk{
				Id: uint64(len(s.disks)), Node: uint64(id), Capacity: 20e12, Free: 4e12, Writable: true, Domain: id.String(),
			})
		}
		if setup != nil {
			setup(i, &cfg)
		}
		cfg.worker.Background = !cfg.local
		n.worker = repair.NewWorker(cfg.client, cfg.worker)
		var executor repair.Executor = n.worker
		if !cfg.local {
			executor = repair.NewDispatcher(n.worker, s.send, cfg.scheduler.Seed)
		}
		shards := fakeShards{leads: func(x eggs.ShardID) bool { return int(x)%leaders == i-nodes }}
		n.Scheduler = repair.NewScheduler(cfg.client, shards, executor, cfg.scheduler)
	}
	return s
}

// addFile makes a file in a shard. Each span has blocks on the given disks, and the others on random disks after the
// first avoid of the cluster, one to a node.
func (s *simulation) addFile(shard eggs.ShardID, spans, avoid int, on ...uint64) []*simSpan {
	id := eggs.MakeInodeID(eggs.KindFile, s.lastID+1)
	for s.lastID++; id.Shard() != shard; id = eggs.MakeInodeID(eggs.KindFile, s.lastID) {
		s.lastID++
	}
	for range spans {
		disks := slices.Clone(on)
		for len(disks) < spanBlocks {
			d := uint64(avoid + 1 + s.rnd.IntN(len(s.disks)-avoid))
			if !slices.ContainsFunc(disks, func(e uint64) bool { return s.disks[e-1].node == s.disks[d-1].node }) {
				disks = append(disks, d)
			}
		}
		s.rnd.Shuffle(len(disks), func(i, j int) { disks[i], disks[j] = disks[j], disks[i] })
		span := &simSpan{disks: [spanBlocks]uint64(disks), dead: len(on)}
		for i := range span.blocks {
			span.blocks[i] = s.rnd.Uint64()
		}
		s.files[id] = append(s.files[id], span)
	}
	if s.index[shard] == nil {
		s.index[shard] = make(map[uint64][]uint64)
	}
	for _, d := range on {
		s.index[shard][d] = append(s.index[shard][d], uint64(id))
	}
	s.left += spans * len(on)
	return s.files[id]
}

// exclude makes the first n disks unwritable. It must come before the cluster map is used.
func (s *simulation) exclude(n int) {
	for _, d := range s.routes.Disks[:n] {
		d.Writable = false
	}
}

// change makes new facts, which have more disks.
func (s *simulation) change(disks ...*wire.DiskFact) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.facts = &wire.Facts{
		Version: s.facts.Version + 1, Protocol: s.facts.Protocol, Disks: slices.Concat(s.facts.Disks, disks),
	}
}

func (s *simulation) retire(disks ...uint64) {
	var facts []*wire.DiskFact
	for _, d := range disks {
		facts = append(facts, &wire.DiskFact{Id: d, Retired: true})
	}
	s.change(facts...)
}

// start runs the leaders until the test ends.
func (s *simulation) start() {
	for _, n := range s.leaders {
		background(s.t, n.RunRounds)
	}
}

// finish waits until no block is left on a leaving disk, and returns how long that took from the first query.
func (s *simulation) finish() time.Duration {
	s.t.Helper()
	select {
	case <-s.done:
	case <-time.After(time.Hour):
		s.t.Fatalf("%d blocks are left", s.remaining())
	}
	time.Sleep(time.Second) // for the last replies
	return s.ended.Sub(s.began)
}

func (s *simulation) remaining() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.left
}

func (s *simulation) send(ctx context.Context, to eggs.NodeID, r *wire.ReplaceBlocks) (*wire.ReplaceBlocksReply, error) {
	if s.intercept != nil {
		if err := s.intercept(ctx, to); err != nil {
			return nil, err
		}
	}
	return s.nodes[to-1].worker.Serve(ctx, r)
}

func (n *simNode) Routes() *wire.Routes { return n.s.routes }

// Query answers FilesOnDisk and GetSpans.
func (n *simNode) Query(_ context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	s := n.s
	time.Sleep(queryLatency)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.began.IsZero() {
		s.began = time.Now().Add(-queryLatency)
	}
	if v := q.GetGetSpans(); v != nil {
		if v.Length == 0 {
			s.listed++
		}
		return &wire.ShardAnswer{Answer: &wire.ShardAnswer_GetSpans{GetSpans: s.spans(v)}}, nil
	}
	v, out := q.GetFilesOnDisk(), &wire.DiskFiles{End: true}
	files := s.index[q.Shard][v.Disk]
	first, _ := slices.BinarySearch(files, v.After+1)
	for _, id := range files[first:] {
		if len(out.Files) == int(v.Limit) {
			out.End = false
			break
		}
		if slices.ContainsFunc(s.files[eggs.InodeID(id)], func(x *simSpan) bool {
			return slices.Contains(x.disks[:], v.Disk)
		}) {
			out.Files = append(out.Files, id)
		}
	}
	return &wire.ShardAnswer{Answer: &wire.ShardAnswer_FilesOnDisk{FilesOnDisk: out}}, nil
}

// spans ignores the filter, as a shard before protocol 10 does.
func (s *simulation) spans(v *wire.GetSpans) *wire.Spans {
	all := s.files[eggs.InodeID(v.File)]
	out := &wire.Spans{Size: uint64(len(all)) * spanSize}
	for at := v.Offset; at < out.Size && len(out.Spans) < 100 && (v.Length == 0 || at == v.Offset); at += spanSize {
		span := all[at/spanSize]
		parity := cmp.Or(span.parity, spanBlocks-dataBlocks)
		l := &wire.Location{D: spanBlocks - parity, P: parity, Stripes: 1, CellSize: blockSize}
		for i, d := range span.disks {
			l.Blocks = append(l.Blocks, &wire.Block{Disk: d, Id: span.blocks[i]})
			out.Read = append(out.Read, &wire.Certificate{Disk: d, Block: span.blocks[i], Size: blockSize})
		}
		out.Spans = append(out.Spans, &wire.Span{Offset: at, Size: spanSize, Locations: []*wire.Location{l}})
	}
	return out
}

// transfer reads a block from a disk, or writes one to it.
func (n *simNode) transfer(ctx context.Context, disk uint64, write bool) error {
	d, cost := n.s.disks[disk-1], diskqueue.CostOf(blockSize, blockSize)
	if err := d.queue.Wait(ctx, diskqueue.Priority(blockio.PriorityOf(ctx)), cost); err != nil {
		return err
	}
	at := func(speed float64) time.Duration { return time.Duration(blockSize / speed * float64(time.Second)) }
	from, to := d.node, n
	if write {
		from, to = to, from
	}
	n.s.mu.Lock()
	d.seeks, d.bytes = d.seeks+cost.Seeks, d.bytes+cost.Bytes
	ends := []time.Time{d.use(diskqueue.TransferTime(blockSize))}
	if from != to {
		ends = append(ends, from.out.use(at(networkSpeed)), to.in.use(at(networkSpeed)))
		from.traffic, to.traffic = from.traffic+blockSize, to.traffic+blockSize
	}
	n.s.mu.Unlock()
	time.Sleep(time.Until(slices.MaxFunc(ends, time.Time.Compare)))
	return nil
}

// RecoverBlocks reads the first D of the other blocks.
func (n *simNode) RecoverBlocks(ctx context.Context, b *client.BlockSpan, want []int) (*blocks.Recovered, error) {
	n.hold(1)
	rec := &blocks.Recovered{Blocks: make(map[int][]byte)}
	errs := make([]error, len(b.Blocks))
	var wg sync.WaitGroup
	reading := 0
	for i, block := range b.Blocks {
		if slices.Contains(want, i) {
			rec.Blocks[i] = nil
		} else if reading++; reading <= dataBlocks {
			wg.Go(func() { errs[i] = n.transfer(ctx, block.Disk, false) })
		}
	}
	wg.Wait()
	if err := cmp.Or(errs...); err != nil {
		n.hold(-1)
		return nil, err
	}
	return rec, nil
}

func (n *simNode) hold(spans int) {
	n.s.mu.Lock()
	defer n.s.mu.Unlock()
	n.working += spans
	n.mostWork = max(n.mostWork, n.working)
}

func (n *simNode) ReplaceBlocks(ctx context.Context, b *client.BlockSpan, blocks map[int][]byte, _ []eggs.DiskID) error {
	return n.ReplaceBlocksOn(ctx, b, blocks, nil)
}

func (n *simNode) ReplaceBlocksOn(ctx context.Context, b *client.BlockSpan, blocks map[int][]byte, to []eggs.DiskID) error {
	defer n.hold(-1)
	swap := blockswap.Positions(b.File, b.Offset, b.Blocks, 0, slices.Sorted(maps.Keys(blocks)))
	for _, d := range to {
		swap.Scratch.Disks = append(swap.Scratch.Disks, uint64(d))
	}
	var certs []*wire.Certificate
	swap.Logger = slog.New(slog.DiscardHandler)
	swap.Shard = func(_ context.Context, shard eggs.ShardID, verbs ...*wire.Verb) (*wire.ShardReply, error) {
		time.Sleep(commitLatency)
		return n.s.commit(shard, verbs[len(verbs)-1], &certs)
	}
	swap.Put = func(ctx context.Context, certs []*wire.Certificate) (_ []*wire.Proof, _ []eggs.DiskID, err error) {
		for _, c := range certs {
			err = cmp.Or(err, n.transfer(ctx, c.Disk, true))
		}
		return nil, nil, err
	}
	return swap.Run(ctx)
}

// commit applies the last verb of a request. scratch holds the blocks of the scratch file.
func (s *simulation) commit(shard eggs.ShardID, v *wire.Verb, scratch *[]*wire.Certificate) (*wire.ShardReply, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.commits[shard]++
	if init := v.GetInitiateSpan(); init != nil {
		want := placement.Want{Parity: eggs.Parity{D: uint8(init.D)}, BlockSize: blockSize}
		for _, d := range init.Apart {
			want.Apart = append(want.Apart, eggs.DiskID(d))
		}
		for _, d := range init.Disks {
			want.Disks = append(want.Disks, eggs.DiskID(d))
		}
		disks, err := s.chooser.Choose(s.routes, want, s.rnd)
		require.NoError(s.t, err)
		for _, d := range disks {
			*scratch = append(*scratch, &wire.Certificate{Disk: uint64(d), Block: s.rnd.Uint64()})
		}
		return &wire.ShardReply{Results: []*wire.Result{
			{Result: &wire.Result_Constructed{Constructed: &wire.Constructed{Id: 1}}},
			{Result: &wire.Result_SpanInitiated{SpanInitiated: &wire.SpanInitiated{Certificates: *scratch}}},
		}}, nil
	}
	if swap := v.GetSwapSpan(); swap != nil {
		span := s.files[eggs.InodeID(swap.File)][swap.Offset/spanSize]
		for i, p := range swap.Positions {
			if span.blocks[p] != swap.Old[i] {
				return nil, eggs.E("simulation", eggs.Conflict, "")
			}
		}
		for i, p := range swap.Positions {
			span.disks[p], span.blocks[p] = (*scratch)[i].Disk, (*scratch)[i].Block
		}
		s.swapped = append(s.swapped, span)
		if s.left -= len(swap.Positions); s.left == 0 {
			s.ended = time.Now()
			close(s.done)
		}
	}
	return &wire.ShardReply{}, nil
}
