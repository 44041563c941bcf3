package membership

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/wire"
)

// enoughFiles is up to how many files on a disk are counted: a higher count adds no information.
const enoughFiles = 1000

// Remainder is what keeps a node from being removed, or a disk from being retired.
type Remainder struct {
	Count   uint64        // of replicas, blocks or files; 0 only if nothing is left
	Summary string        // what was counted, for people
	Disks   []eggs.DiskID // that must become empty

	KeepsGarbage bool // Count leaves out blocks that can't be erased
	Unserved     bool // a disk of the node is not served, so what is on it is unknown

	Missing []eggs.DiskID // the disks that are not served although their node responds
}

// DiskRemainder returns what keeps a disk from being retired.
func (v *View) DiskRemainder(ctx context.Context, disk eggs.DiskID) (r Remainder, err error) {
	r = Remainder{Disks: []eggs.DiskID{disk}, KeepsGarbage: v.keepsGarbage(disk)}
	switch blocks := v.served[uint64(disk)].GetBlocks(); {
	case r.KeepsGarbage:
		r.Count, err = v.filesNeeding(ctx, disk)
	case blocks > 0:
		r.Count, r.Summary = blocks, fmt.Sprintf("%d blocks left", blocks)
		return r, nil
	default:
		var files int
		files, err = filesOnDisk(ctx, v.client, uint64(disk), enoughFiles)
		r.Count = uint64(files)
	}
	r.Summary = fmt.Sprintf("blocks of %d files left", r.Count)
	return r, err
}

// NodeRemainder returns what keeps a node from being removed. If that can't be counted, Summary says why.
func (v *View) NodeRemainder(ctx context.Context, f *wire.NodeFact) Remainder {
	replicas, leads := v.Replicas(f.Id)
	blocks, known := v.Blocks(f.Id)
	disks := v.disksInUse(f.Id)
	r := Remainder{
		Count:   uint64(replicas) + blocks,
		Summary: fmt.Sprintf("%d replicas, %d leaders and %d blocks left", replicas, leads, blocks),
		Disks:   disks, KeepsGarbage: slices.ContainsFunc(disks, v.keepsGarbage), Unserved: !known,
	}
	switch {
	case r.Unserved:
		r.Count = max(r.Count, 1)
		if v.responding[f.Id] != nil {
			isServed := func(d eggs.DiskID) bool { return v.served[uint64(d)] != nil }
			r.Missing = slices.DeleteFunc(v.DisksOf(f.Id), isServed)
		}
	case r.KeepsGarbage:
		files, err := v.filesNeeding(ctx, disks...)
		r.Count = uint64(replicas) + files
		r.Summary = fmt.Sprintf("%d replicas, %d leaders and blocks of %d files left", replicas, leads, files)
		if err != nil {
			r.Count, r.Summary = max(r.Count, 1), err.Error()
		}
	case r.Count == 0: // a file under construction may have been assigned blocks that it has not written
		left, err := repair.RemainingOn(ctx, v.client, disks)
		if err != nil {
			r.Count, r.Summary = 1, err.Error()
		} else if r.Count = uint64(left.Linked + left.Writing + left.Expired); r.Count > 0 {
			r.Summary = fmt.Sprintf("blocks of %d files left", r.Count)
		}
	}
	return r
}

// Obstacle is why the blocks of draining disks have no place to go.
type Obstacle struct {
	Why     string          // for people
	Fitting eggs.SpanPolicy // the default span policy for the other writable disks
}

// DrainObstacle returns nil if blocks can leave the disks, or if that is unknown.
func (v *View) DrainObstacle(ctx context.Context, disks []eggs.DiskID) *Obstacle {
	why, err := repair.NoPlace(ctx, v.client, disks)
	if err != nil || why == "" {
		return nil
	}
	domains := make(map[string]int)
	for _, d := range v.client.Routes().GetDisks() {
		if d.Writable && !slices.Contains(disks, eggs.DiskID(d.Id)) {
			domains[d.Domain]++
		}
	}
	return &Obstacle{Why: why, Fitting: eggs.DefaultSpans(slices.Collect(maps.Values(domains)))}
}

// Delay is why draining disks still hold blocks, although these have a place to go.
type Delay struct {
	Unmoved int    // files whose blocks repair has yet to move
	Writing int    // files under construction
	Hold    string // if not "", no block is erased after a restore; for people
	Erasing bool   // moved or deleted blocks wait to be erased

	Unreadable int // unavailable and lost files in the whole cluster
}

// DrainDelay returns what the drain of disks waits for.
func (v *View) DrainDelay(ctx context.Context, disks []eggs.DiskID) (Delay, error) {
	left, err := repair.RemainingOn(ctx, v.client, disks)
	if err != nil {
		return Delay{}, err
	}
	d := Delay{Unmoved: left.Linked, Writing: left.Writing, Hold: health.HoldNote(v.Facts, eggs.TimeOf(time.Now()))}
	d.Unreadable = int(v.status.Safety.GetUnavailable().GetFiles() + v.status.Safety.GetLost().GetFiles())
	d.Erasing = d.Hold == "" && left.Expired > 0 && !slices.ContainsFunc(disks, v.keepsGarbage)
	return d, nil
}

// HasOnlyGarbage reports whether a disk keeps garbage that can't be erased, and is known to have nothing else.
func (v *View) HasOnlyGarbage(ctx context.Context, disk eggs.DiskID) bool {
	return v.keepsGarbage(disk) && repair.HasOnlyGarbage(ctx, v.client, disk)
}

// keepsGarbage reports whether a disk must leave the cluster without waiting for the garbage collector: it can't erase
// blocks, or it leaves with its node and such a disk, on which the same garbage may have blocks.
func (v *View) keepsGarbage(disk eggs.DiskID) bool {
	return slices.ContainsFunc(v.nonErasing(), func(f *wire.DiskFact) bool {
		return f.Id == uint64(disk) || slices.Contains(v.DisksOf(f.Node), disk) &&
			slices.ContainsFunc(v.Facts.Nodes, func(n *wire.NodeFact) bool { return n.Id == f.Node && n.Draining })
	})
}

// nonErasing returns the member disks that can't erase blocks: the read-only and the silent ones.
func (v *View) nonErasing() (all []*wire.DiskFact) {
	for _, f := range v.Facts.Disks {
		if s := v.served[f.Id]; !f.Retired && (s.GetReadOnly() != "" || s == nil && f.SilentSince != 0) {
			all = append(all, f)
		}
	}
	return all
}

// filesNeeding counts the files that have blocks on disks and are not garbage.
func (v *View) filesNeeding(ctx context.Context, disks ...eggs.DiskID) (uint64, error) {
	r, err := repair.RemainingOn(ctx, v.client, disks)
	return uint64(r.Linked + r.Writing), err
}

// filesOnDisk counts files with blocks on a disk, by the shards' reverse index, up to limit.
func filesOnDisk(ctx context.Context, c *client.Client, disk uint64, limit int) (int, error) {
	const concurrent = 16 // shards; one at a time takes many seconds for each disk of a busy cluster
	var count atomic.Int64
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(concurrent)
	for s := uint32(0); s < eggs.Shards && count.Load() < int64(limit); s++ {
		g.Go(func() error {
			a, err := c.Query(ctx, &wire.ShardQuery{Shard: s, Query: &wire.ShardQuery_FilesOnDisk{
				FilesOnDisk: &wire.FilesOnDisk{Disk: disk, Limit: uint32(limit)},
			}})
			count.Add(int64(len(a.GetFilesOnDisk().GetFiles())))
			return err
		})
	}
	err := g.Wait()
	return min(int(count.Load()), limit), err
}
