package node

import (
	"fmt"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/maintenance/relocate"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/node/restore"
	"eggsfs/wire"
)

// openSearcher makes the searcher for blocks that have moved since the backup, if the cluster was restored.
func (n *Node) openSearcher() error {
	if l := n.dir.Identity().Lineage; l == nil || l.Drill {
		return nil
	}
	n.tasks.searcher = relocate.NewSearcher(relocate.Config{
		Client: n.client, Leads: n.replicas.leads, Facts: n.router.Facts, Held: n.isHeld,
		Temp: n.tempConfig(), Logger: n.log, Event: n.events.add,
		Search: func(s eggs.ShardID) *wire.BlockSearch {
			if shard := n.replicas.hosted(s); shard != nil {
				return shard.Search()
			}
			return nil
		},
		OwnDisks: func() (own []uint64) {
			for _, d := range n.blocks.Disks() {
				if d.Error == "" && !clusterfacts.Disk(n.router.Facts(), d.Id).GetRetired() {
					own = append(own, d.Id)
				}
			}
			return own
		},
		SignRead: func(c *wire.Certificate) {
			c.Mac = n.key.Blocks().ReadMAC(auth.BlockCert{
				Disk: eggs.DiskID(c.Disk), Block: eggs.BlockID(c.Block), Size: c.Size,
			})
		},
	})
	return nil
}

// searchProblem reports the shards of this node that have not searched all disks yet. It returns nil if there are none.
func (n *Node) searchProblem(me string) *wire.Problem {
	if n.tasks.searcher == nil {
		return nil
	}
	led := n.tasks.searcher.Due()
	if led == 0 {
		return nil
	}
	p := &wire.Problem{
		Code: "block-search", Subject: me,
		What:  fmt.Sprintf("%d shards of node %s search for blocks that have moved since the backup", led, me),
		Doing: "files with such blocks can be read when their shard has searched all disks",
	}
	if err := n.tasks.searcher.LastError(); err != nil {
		p.Doing += "; the last failure, which is retried: " + err.Error()
	}
	return p
}

// diskAdopter returns disk.Options.Adopt for this node.
func (n *Node) diskAdopter() func(disk.Identity) (bool, error) {
	adopt := restore.DiskAdopter(n.ctx, n.dir.Identity(), n.prober(), n.events.add)
	if adopt == nil {
		return nil
	}
	return func(d disk.Identity) (bool, error) {
		ok, err := adopt(d)
		select {
		case <-n.serving:
		default:
			if err != nil {
				n.fail(err) // a node that starts must not report ready without its disks
			}
		}
		return ok, err
	}
}

// bindGeneration makes the block certificates of a restored cluster differ from those of its relatives.
func (n *Node) bindGeneration() error {
	if n.dir.Identity().Lineage != nil {
		n.key.Blocks().Bind(n.dir.Identity().ClusterID())
	}
	return nil
}
