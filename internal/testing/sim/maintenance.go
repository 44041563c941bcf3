package sim

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/client/blocks"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/maintenance/usage"
	"eggsfs/wire"
)

// maintenance is the background work of one node: the real collector, usage reporter and repair, on the client
// library.
type maintenance struct {
	*actor
	node *node

	mu    sync.Mutex
	turns map[eggs.GroupID]chan struct{}
}

var _ blocks.Operator = (*maintenance)(nil)

// maintenanceInterval is how often they look for work.
const maintenanceInterval = 1700 * time.Millisecond

// startMaintenance starts the background work of a node that is up.
func (n *node) startMaintenance() { n.startMaintenanceEvery(maintenanceInterval, true) }

func (n *node) startMaintenanceEvery(interval time.Duration, migrate bool) {
	ctx, cancel := context.WithCancel(n.w.ctx)
	k := &maintenance{actor: n.w.client(n.name() + 1), node: n, turns: map[eggs.GroupID]chan struct{}{}}
	n.endMaintenance = func() {
		cancel()
		go k.Close()
	}
	const unlimited = 1 << 30
	// No two nodes begin at the same instant.
	first := n.w.seed.between(0, interval, 'u', n.name())
	time.AfterFunc(first, func() {
		gc.NewCollector(gc.Config{
			Client: k, Leads: n.leads, Interval: interval, Rate: unlimited, Clock: n.clock, Facts: n.facts,
		}).Run(ctx)
	})
	time.AfterFunc(first+interval/2, func() {
		usage.NewReporter(usage.Config{Client: k, Changed: n.unreported, Interval: interval}).Run(ctx)
	})
	if migrate {
		time.AfterFunc(first+interval/3, func() {
			worker := repair.NewWorker(k, repair.WorkerConfig{Rate: -1})
			repair.NewScheduler(k, ledShards{leads: n.leads}, worker, repair.SchedulerConfig{
				Interval: interval, Facts: n.facts, GrowthDelay: 5 * interval,
			}).Run(ctx)
		})
	}
}

// ledShards limits a scheduler to the shards that its node leads. It learns all else by queries, which the seed orders.
type ledShards struct {
	repair.AllShards
	leads func(eggs.ShardID) bool
}

func (s ledShards) Leads(id eggs.ShardID) bool { return s.leads(id) }

// stopMaintenance stops it.
func (n *node) stopMaintenance() {
	if n.endMaintenance != nil {
		n.endMaintenance()
		n.endMaintenance = nil
	}
}

// inTurn sends one change at a time to each group. Concurrent requests are sent at different instants, which depend on
// the request, so the seed decides their order.
func (k *maintenance) inTurn(ctx context.Context, g eggs.GroupID, what wire.Message, do func()) error {
	if !backoff.Sleep(ctx, k.w.seed.between(1, 5*time.Millisecond, 'k', uint64(g), sumOf(what))) {
		return &eggs.Error{Op: "sim.Shard", Kind: eggs.Canceled, Err: ctx.Err()}
	}
	k.mu.Lock()
	turn := k.turns[g]
	if turn == nil {
		turn = make(chan struct{}, 1)
		k.turns[g] = turn
	}
	k.mu.Unlock()
	select {
	case turn <- struct{}{}:
		defer func() { <-turn }()
	case <-ctx.Done():
		return &eggs.Error{Op: "sim.Shard", Kind: eggs.Canceled, Err: ctx.Err()}
	}
	do()
	return nil
}

// Shard sends verbs to a shard.
func (k *maintenance) Shard(
	ctx context.Context, shard eggs.ShardID, verbs ...*wire.Verb,
) (r *wire.ShardReply, err error) {
	if e := k.inTurn(ctx, shard.Group(), &wire.ShardRequest{Verbs: verbs}, func() {
		r, err = k.actor.Shard(ctx, shard, verbs...)
	}); e != nil {
		return nil, e
	}
	return r, err
}

// CDC sends one operation to the coordinator.
func (k *maintenance) CDC(ctx context.Context, q *wire.CdcRequest) (r *wire.CdcReply, err error) {
	if e := k.inTurn(ctx, eggs.CDCGroup, q, func() { r, err = k.actor.CDC(ctx, q) }); e != nil {
		return nil, e
	}
	return r, err
}

// QueryCDC sometimes delays the catalog of snapshots, so that epochs start during a sweep.
func (k *maintenance) QueryCDC(ctx context.Context, q *wire.CdcQuery) (*wire.CdcAnswer, error) {
	answer, err := k.actor.QueryCDC(ctx, q)
	name := k.w.seed.of('C', k.id, uint64(k.w.now()))
	if answer.GetCatalog() != nil && k.w.faultsOn() && k.w.seed.one(3, name) {
		backoff.Sleep(ctx, k.w.seed.between(0, 1500*time.Millisecond, name, 1))
	}
	return answer, err
}

// Routes returns the cluster as this node sees it. Repair spreads spans over failure domains by it.
func (k *maintenance) Routes() *wire.Routes { return k.node.clusterMap() }

// EraseBlock erases a block.
func (k *maintenance) EraseBlock(ctx context.Context, c *wire.Certificate) (*wire.Proof, error) {
	return onDisk(ctx, k.w, k.id, 2, c, func(d *disk) (*wire.Proof, error) { return d.erase(c) })
}

// CheckBlock checks that a disk has a block.
func (k *maintenance) CheckBlock(ctx context.Context, c *wire.Certificate) error {
	_, err := onDisk(ctx, k.w, k.id, 3, c, func(d *disk) (bool, error) {
		if d.has(certOf(c)) {
			return true, nil
		}
		return false, eggs.E("sim.Check", eggs.NotExist, "")
	})
	return err
}

// RecoverBlocks checks that enough good blocks are left to compute the others. Blocks have no bytes here.
func (k *maintenance) RecoverBlocks(ctx context.Context, b *client.BlockSpan, want []int) (*blocks.Recovered, error) {
	good := 0
	for _, c := range b.Blocks {
		if k.CheckBlock(ctx, c) == nil {
			good++
		}
	}
	if good < int(b.Parity.D) {
		return nil, eggs.E("sim.Recover", eggs.Unavailable, "too few blocks are in reach, or they have moved")
	}
	r := &blocks.Recovered{Blocks: map[int][]byte{}}
	for _, i := range want {
		r.Blocks[i] = nil
	}
	return r, nil
}

// ReplaceBlocks moves blocks of a span to other disks, through a scratch file, as blocks.Client does.
func (k *maintenance) ReplaceBlocks(
	ctx context.Context, b *client.BlockSpan, blocks map[int][]byte, avoid []eggs.DiskID,
) error {
	r := &replacement{k: k, b: b, at: slices.Sorted(maps.Keys(blocks))}
	for _, d := range avoid {
		r.avoid = append(r.avoid, uint64(d))
	}
	slices.Sort(r.avoid) // the order is that of a map
	return r.do(ctx)
}

// ReplaceBlocksOn is that of the real client.
func (k *maintenance) ReplaceBlocksOn(
	ctx context.Context, b *client.BlockSpan, content map[int][]byte, disks []eggs.DiskID,
) error {
	return blocks.New(k.Client).ReplaceBlocksOn(ctx, b, content, disks)
}

// Widen gives a span all the blocks that its policy wants, through a scratch file, as blocks.Client does.
func (k *maintenance) Widen(ctx context.Context, b *client.BlockSpan) error {
	ans, err := k.Query(ctx, &wire.ShardQuery{
		Shard: uint32(b.File.Shard()),
		Query: &wire.ShardQuery_GetSpans{GetSpans: &wire.GetSpans{
			File: uint64(b.File), Offset: uint64(b.Offset), Length: 1,
		}},
	})
	if err != nil || len(ans.GetGetSpans().GetSpans()) != 1 {
		return err
	}
	wide := &wire.InitiateSpan{
		Size: uint64(b.Size), Crc: ans.GetGetSpans().Spans[0].Crc, D: uint32(b.Want.D), P: uint32(b.Want.P),
		Stripes: 1, CellSize: eggs.CellAlign, StripeCrcs: []uint32{0},
	}
	for i := range b.Want.Blocks() {
		wide.BlockCrcs = append(wide.BlockCrcs, uint32(k.w.seed.of('b', uint64(b.File), uint64(b.Offset), uint64(i))))
	}
	return (&replacement{k: k, b: b, wide: wide}).do(ctx)
}
