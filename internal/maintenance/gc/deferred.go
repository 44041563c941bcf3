package gc

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/wire"
)

// settleDeferred erases the blocks of a shard that disks have missed while they were absent. It leaves the disks that
// are still away.
func (g *Collector) settleDeferred(ctx context.Context, shard eggs.ShardID, disks []uint64, t *tally) {
	for _, disk := range disks {
		facts, err := g.facts.Get(ctx)
		if err != nil {
			t.check(err)
			return
		}
		if f := clusterfacts.Disk(facts, disk); f.GetRetired() || f.GetSilentSince() == 0 {
			t.check(g.settleDisk(ctx, shard, disk, t))
		}
	}
}

// settleDisk works through the deferred erases of one disk, and stops at a page of which it can erase nothing.
func (g *Collector) settleDisk(ctx context.Context, shard eggs.ShardID, disk uint64, t *tally) (failed error) {
	for v := (&wire.SettleErases{Disk: disk}); ; {
		reply, err := g.change(ctx, shard, &wire.Verb{Verb: &wire.Verb_SettleErases{SettleErases: v}})
		if err != nil {
			return err
		}
		t.add(func(r *Report) { r.Blocks += len(v.Proofs) })
		var erases []*blockErase
		for _, cert := range reply.Results[0].GetSpanCondemned().GetErase() {
			erases = append(erases, &blockErase{cert: cert})
		}
		g.eraseOnDisk(ctx, erases)
		retired := g.diskFact(ctx, disk).GetRetired()
		v = &wire.SettleErases{Disk: disk}
		for _, e := range erases {
			v.After = e.cert.Block
			switch {
			case e.err == nil:
				v.Proofs = append(v.Proofs, e.proof)
			case retired:
				v.Proofs = append(v.Proofs, e.unproven())
			default:
				failed = e.err
			}
		}
		if len(v.Proofs) == 0 {
			return failed
		}
	}
}
