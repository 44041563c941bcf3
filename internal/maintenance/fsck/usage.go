package fsck

import (
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// miscount is the fault of a directory whose own shard finds its counters wrong.
const miscount = "directories that miscount what is in them"

// recount has a directory count its entries again and report to its parent. Without Config.Repair it does nothing and
// returns false.
func (k *check) recount(ctx context.Context, dir eggs.InodeID) bool {
	if !k.cfg.Repair {
		return false
	}
	_, err := k.c.Shard(ctx, dir.Shard(), &wire.Verb{Verb: &wire.Verb_RecountUsage{
		RecountUsage: &wire.RecountUsage{Dir: uint64(dir)},
	}})
	return err == nil
}

// recountAll repairs the directories with a wrong count of their own entries. By that a directory may lose what it knew
// about its subdirectories, so they report again.
func (k *check) recountAll(ctx context.Context) {
	for _, id := range k.state.Miscounted {
		dir := eggs.InodeID(id)
		if !k.recount(ctx, dir) {
			continue
		}
		ok := true
		for e, err := range client.Entries(ctx, k.c, dir) {
			ok = err == nil && (!e.Target.IsDir() || k.recount(ctx, e.Target)) && ok
		}
		if ok {
			k.report.fault(46, miscount, "").Repaired++
		}
	}
}
