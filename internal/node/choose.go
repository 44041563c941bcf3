package node

import (
	"math/rand/v2"

	"eggsfs/eggs"
	"eggsfs/internal/model/placement"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// Choose picks disks by the newest routes. It implements raftshard.Blocks, which only prepare uses.
func (r *router) Choose(want raftshard.BlockChoice) ([]eggs.DiskID, error) {
	return r.chooser.Choose(r.Routes(), placement.Want(want), rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())))
}

// Writable reports whether a disk accepts new blocks, by the routes that Choose uses.
func (r *router) Writable(d eggs.DiskID) bool {
	return r.chooser.Table(r.Routes()).Disk(d).GetWritable()
}

// retiredSet has the retired disks of one version of the facts.
type retiredSet struct {
	facts *wire.Facts
	disks map[eggs.DiskID]bool
}

// Retired reports whether a disk is retired according to the durable facts that this node has. A retired disk stays
// so. It implements raftshard.Blocks.
func (r *router) Retired(d eggs.DiskID) bool {
	facts, set := r.Facts(), r.retired.Load()
	if set == nil || set.facts != facts {
		set = &retiredSet{facts, map[eggs.DiskID]bool{}}
		for _, f := range facts.Disks {
			if f.Retired {
				set.disks[eggs.DiskID(f.Id)] = true
			}
		}
		r.retired.Store(set)
	}
	return set.disks[d]
}
