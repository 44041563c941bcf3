package gc

import (
	"context"
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/wire"
)

// settlePages is how many pages of deferred erases a round does for each shard and disk. The backlog of a long absence
// must not hold up the deletions that free the other disks.
const settlePages = 2

// settleDeferred erases blocks of a shard that disks have missed. It leaves the disks that still fail.
func (g *Collector) settleDeferred(ctx context.Context, shard eggs.ShardID, disks []uint64, t *tally) {
	var wg sync.WaitGroup
	for _, disk := range disks {
		if g.diskFact(ctx, disk).GetRetired() || !g.avoids(ctx, disk, t) {
			wg.Go(func() { t.check(bug.Contain(ctx, func() error { return g.settleDisk(ctx, shard, disk, t) })) })
		}
	}
	wg.Wait()
}

// settleDisk works through the deferred erases of one disk, and stops at a page of which it can erase nothing.
func (g *Collector) settleDisk(ctx context.Context, shard eggs.ShardID, disk uint64, t *tally) (failed error) {
	v := &wire.SettleErases{Disk: disk}
	for pages := 0; ; pages++ {
		reply, err := g.change(ctx, shard, &wire.Verb{Verb: &wire.Verb_SettleErases{SettleErases: v}})
		if err != nil {
			return err
		}
		t.add(func(r *Report) { r.Blocks += len(v.Proofs) })
		if pages == settlePages {
			return failed
		}
		var erases []*blockErase
		for _, cert := range reply.Results[0].GetSpanCondemned().GetErase() {
			erases = append(erases, &blockErase{cert: cert})
		}
		g.eraseOnDisk(ctx, erases, t)
		retired := g.diskFact(ctx, disk).GetRetired()
		v = &wire.SettleErases{Disk: disk}
		for _, e := range erases {
			v.After = e.cert.Block
			switch {
			case e.err == nil:
				v.Proofs = append(v.Proofs, e.proof)
			case retired:
				v.Proofs = append(v.Proofs, e.unproven())
			case e.err != errNotSent && eggs.KindOf(e.err) != eggs.BadDisk: // otherwise the status names the disk
				failed = e.err
			}
		}
		if len(v.Proofs) == 0 {
			return failed
		}
	}
}
