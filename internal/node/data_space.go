package node

import (
	"context"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/dustin/go-humanize"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

// Limits of the free space for log and state. Blocks leave the reserve free. So when less than half of the reserve is
// left, names, small files or other programs have taken it.
const (
	shortPart = 20 // at most one part in so many of the file system is kept for removals
	warnPart  = 15 // per cent free below which the status warns, where log and state have a file system of their own
)

// noDataSpace is the operation of the error that data directories are full. Disks for blocks have others.
const noDataSpace = "node.Room"

// dataSpace is the space on the data directory's file system, in bytes.
type dataSpace struct {
	free, capacity uint64
	own            bool // no disk for blocks is on it

	oversized []eggs.GroupID // their snapshots did not fit lately
}

// minFree returns the bytes that are kept for removals.
func (r dataSpace) minFree(reserve uint64) uint64 { return min(reserve/2, r.capacity/shortPart) }

// short reports whether the log takes only removals from now on. Removals need the log too, and so does a start.
func (r dataSpace) short(reserve uint64) bool {
	return r.capacity > 0 && r.free < r.minFree(reserve)
}

// problem reports that the space for log and state runs out. It is nil while there is enough.
func (r dataSpace) problem(me, data string, reserve uint64) *wire.Problem {
	left := fmt.Sprintf("%s of %s are left for log and state of node %s, in %s",
		humanize.IBytes(r.free), humanize.IBytes(r.capacity), me, data)
	switch {
	case r.short(reserve):
		return &wire.Problem{
			What: "only " + left,
			Doing: "free up space there, or enlarge the file system; when most replicas of a group are low on " +
				"space, it accepts only removals",
		}
	case len(r.oversized) > 0:
		return &wire.Problem{
			What: fmt.Sprintf("a replica of group %s did not fit: %s", r.oversized[0], left),
			Doing: "free up space there, or enlarge the file system; for an hour, or until the node restarts, " +
				"it gets only replicas that no other node can take",
		}
	case r.own && r.free*100 < r.capacity*warnPart:
		return &wire.Problem{
			What:  left,
			Doing: "free up space there, or enlarge the file system, before metadata and small files run out of space",
		}
	}
	return nil
}

// readDataSpace reads the space on the data directory's file system. The zero value means that it can't be read.
func (n *Node) readDataSpace() dataSpace {
	var here syscall.Stat_t
	space, err := disk.SpaceAt(n.cfg.Data)
	if err != nil || syscall.Stat(n.cfg.Data, &here) != nil {
		return dataSpace{}
	}
	r := dataSpace{free: space.Free, capacity: space.Capacity, own: true}
	n.mu.Lock()
	disks := slices.Clone(n.identity.Disks)
	n.mu.Unlock()
	for _, d := range disks {
		var there syscall.Stat_t
		if syscall.Stat(d.Path, &there) == nil && there.Dev == here.Dev {
			r.own = false
		}
	}
	return r
}

// refuseWithoutSpace fails with Kind NoSpace when a request needs space and a majority of the group's replicas is
// short of it. A minority does not stop the group.
func (n *Node) refuseWithoutSpace(id eggs.GroupID, grows bool) error {
	if !grows {
		return nil
	}
	g := n.replicas.Group(id)
	if g == nil {
		return nil
	}
	short := n.shortNodes()
	if len(short) == 0 {
		return nil
	}
	voters := g.Status().Voters
	count := countShort(voters, short)
	if count == 0 {
		return nil
	}
	return eggs.E(noDataSpace, eggs.NoSpace, fmt.Sprintf("%d of the %d nodes that hold this group have no space "+
		"left for log and state in their data folders: remove files, or free up space there", count, len(voters)))
}

// countShort counts the voters that are short of space. It returns 0 while the others are a majority.
func countShort(voters []uint64, short map[uint64]bool) (count int) {
	for _, v := range voters {
		if short[v] {
			count++
		}
	}
	if len(voters)-count > len(voters)/2 {
		return 0
	}
	return count
}

// shortNodes returns the members that report by gossip that they are short of space for log and state.
func (n *Node) shortNodes() map[uint64]bool {
	var short map[uint64]bool
	for _, nv := range n.gossip.View().Nodes {
		if nv.Short {
			if short == nil {
				short = map[uint64]bool{}
			}
			short[uint64(nv.ID)] = true
		}
	}
	return short
}

// shardGrows reports whether a request makes names, small files or spans. Requests that complete a file are not among
// them.
func shardGrows(r *wire.ShardRequest) bool {
	return slices.ContainsFunc(r.Verbs, func(v *wire.Verb) bool {
		switch v.Verb.(type) {
		case *wire.Verb_Construct, *wire.Verb_AddInline, *wire.Verb_InitiateSpan, *wire.Verb_Symlink,
			*wire.Verb_SetXattr, *wire.Verb_LeaseBlocks, *wire.Verb_AddLeasedSpan:
			return true
		}
		return false
	})
}

// diskEvery is the time between reports of free space.
const diskEvery = 3 * time.Second

// reportDisks reports the free space of this node's disks to the others.
func (n *Node) reportDisks(ctx context.Context) {
	tick := time.NewTicker(diskEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		r := n.readDataSpace()
		r.oversized = n.replicas.host.Oversized()
		n.dataSpace.Store(&r)
		n.gossip.Update()
	}
}

// tempConfig returns temporary storage in the data directory. It refuses to write well before the node would be short
// of space for log and state.
func (n *Node) tempConfig() spill.Config {
	return spill.Config{Path: n.cfg.Data, Allow: func() error {
		space := n.readDataSpace()
		if space.free -= space.free / 3; space.short(n.cfg.Reserve) {
			return eggs.E("", eggs.NoSpace, "node "+n.id.String()+" keeps the remaining space for log and state")
		}
		return nil
	}}
}
