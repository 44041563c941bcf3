package fsck

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/repair"
	"eggsfs/wire"
)

// shardBlocks is what a shard says about its blocks.
type shardBlocks struct {
	next     uint64 // the lowest block id that was never handed out
	blocks   []block
	spans    []span
	leased   map[place]bool // blocks of block leases, which may or may not exist
	unjudged string         // why there may be more spans; empty: these are all
}

// block is one block of a span.
type block struct {
	disk, id uint64
	span     int32 // its index in shardBlocks.spans
}

// span has what a report says about a span.
type span struct {
	file, offset uint64
	size         uint32 // bytes of each block
	n, parity    uint16 // blocks, and how many may be lost
	missing      uint16 // blocks that are missing
	unfinished   bool
}

func (h *shardBlocks) take(w *wire.Survey) {
	h.next = max(h.next, w.NextBlock)
	for _, s := range w.Spans {
		if s.File == 0 {
			if h.leased == nil {
				h.leased = map[place]bool{}
			}
			for i, b := range s.Blocks {
				h.leased[place{s.Disks[i], b}] = true
			}
			continue
		}
		at := int32(len(h.spans))
		h.spans = append(h.spans, span{
			file: s.File, offset: s.Offset, size: s.BlockSize, n: uint16(len(s.Blocks)),
			parity: uint16(len(s.Blocks) - int(s.D)), unfinished: s.Unfinished,
		})
		for i, b := range s.Blocks {
			h.blocks = append(h.blocks, block{disk: s.Disks[i], id: b, span: at})
		}
	}
}

// disks are all disks that hold, or should hold, blocks.
type disks struct {
	k          *check
	by         map[uint64]*disk
	domains    map[uint64]string
	diskCounts map[string]int // disks of each failure domain that take blocks
	fewest     map[int]int    // repair.FewestPerDomain, by blocks of a span
	unbalanced int            // spans
	leaving    int            // blocks on retired disks
	missing    *Fault
	repairing  []*wire.BadBlock // the missing blocks, with Config.Repair
}

// place is a block on a disk.
type place struct{ disk, id uint64 }

// disk lists the blocks of one disk in the order of shards.
type disk struct {
	id      uint64
	retired bool // blocks that it lacks are no fault as long as parity replaces them
	served  bool // a node that is alive serves it
	err     error
	blocks  []*wire.BlockInfo // of the shard that is being compared
	listed  []*wire.BlockInfo // not compared yet
	last    eggs.BlockID
	ended   bool
	skipped int // blocks that should be there, if it is retired or can't be listed
}

func (k *check) openDisks() *disks {
	d := &disks{
		k: k, by: map[uint64]*disk{}, domains: map[uint64]string{}, diskCounts: map[string]int{}, fewest: map[int]int{},
	}
	for _, f := range k.facts.GetDisks() {
		d.by[f.Id] = &disk{id: f.Id, retired: f.Retired}
	}
	routes := k.c.Routes()
	for _, r := range routes.GetDisks() {
		if disk := d.by[r.Id]; disk != nil && slices.ContainsFunc(routes.Nodes, func(n *wire.RouteNode) bool {
			return n.Id == r.Node && n.Alive
		}) {
			disk.served = true
		}
		d.domains[r.Id] = r.Domain
		if r.Writable {
			d.diskCounts[r.Domain]++
		}
	}
	return d
}

// upTo returns the blocks of a shard, by id. It has to be called for one shard after another, in order.
func (d *disk) upTo(ctx context.Context, c *client.Client, s eggs.ShardID) (mine []*wire.BlockInfo) {
	for d.err == nil && (d.served || !d.retired) {
		n := 0
		for n < len(d.listed) && eggs.BlockID(d.listed[n].Id).Shard() <= s {
			if eggs.BlockID(d.listed[n].Id).Shard() == s {
				mine = append(mine, d.listed[n])
			}
			n++
		}
		if d.listed = d.listed[n:]; len(d.listed) > 0 || d.ended {
			break
		}
		var next []*wire.BlockInfo
		next, d.ended, d.err = c.ListBlocks(ctx, eggs.DiskID(d.id), d.last, 0)
		if len(next) > 0 {
			d.last = eggs.BlockID(next[len(next)-1].Id)
		} else if d.err == nil {
			d.ended = true
		}
		d.listed = next
	}
	return mine
}

// compare looks for a shard's blocks on the disks, and for the blocks on the disks in the shard.
func (d *disks) compare(ctx context.Context, s eggs.ShardID, h *shardBlocks) error {
	d.k.report.Blocks += uint64(len(h.blocks))
	d.countUnbalanced(h)
	slices.SortFunc(h.blocks, func(a, b block) int {
		return cmp.Or(cmp.Compare(a.disk, b.disk), cmp.Compare(a.id, b.id))
	})
	for i := range h.blocks {
		if id := h.blocks[i].disk; d.by[id] == nil {
			d.by[id] = &disk{id: id, err: fmt.Errorf("the cluster does not know this disk")}
		}
	}
	var wg sync.WaitGroup
	for _, disk := range d.by {
		wg.Go(func() { disk.blocks = disk.upTo(ctx, d.k.c, s) })
	}
	wg.Wait()
	if err := ctx.Err(); err != nil {
		return &eggs.Error{Op: "fsck.Disks", Kind: eggs.Canceled, Err: err}
	}
	var missing []block
	var leaked [2][]uint64 // disks, blocks
	for _, id := range slices.Sorted(maps.Keys(d.by)) {
		disk := d.by[id]
		mine := ofDisk(h.blocks, id)
		if disk.retired || disk.err != nil {
			disk.skipped += len(mine)
			if disk.retired { // its other blocks are not leaked: nothing is erased on a retired disk
				lost, _ := match(mine, disk.blocks, h)
				missing = append(missing, lost...)
			}
			continue
		}
		lost, extra := match(mine, disk.blocks, h)
		missing = append(missing, lost...)
		for _, b := range extra {
			if !h.leased[place{id, b}] {
				leaked[0], leaked[1] = append(leaked[0], id), append(leaked[1], b)
			}
		}
	}
	if err := d.reportMissing(ctx, s, h, missing); err != nil {
		return err
	}
	if h.unjudged != "" {
		d.k.unchecked("%d blocks on disks, in no file that shard %d can read, may be of one: %s",
			len(leaked[1]), s, h.unjudged)
		return nil
	}
	d.reportLeaked(ctx, s, leaked[0], leaked[1])
	return nil
}

// ofDisk returns the part of a sorted list that is about one disk.
func ofDisk(all []block, disk uint64) []block {
	at := func(d uint64) int {
		i, _ := slices.BinarySearchFunc(all, d, func(b block, d uint64) int { return cmp.Compare(b.disk, d) })
		return i
	}
	if disk == 1<<64-1 {
		return all[at(disk):]
	}
	return all[at(disk):at(disk+1)]
}

// match compares two lists that are sorted by id: what a shard has on a disk, and what is there. lost are blocks of
// finished spans that are not there, or not whole. extra are blocks that are there and in no span.
func match(want []block, have []*wire.BlockInfo, h *shardBlocks) (lost []block, extra []uint64) {
	for _, b := range have {
		for len(want) > 0 && want[0].id < b.Id {
			lost, want = append(lost, want[0]), want[1:]
		}
		switch {
		case len(want) > 0 && want[0].id == b.Id:
			if b.Size != h.spans[want[0].span].size {
				lost = append(lost, want[0])
			}
			want = want[1:]
		case b.Id < h.next: // a later id is of a span that began since
			extra = append(extra, b.Id)
		}
	}
	lost = append(lost, want...)
	return slices.DeleteFunc(lost, func(b block) bool { return h.spans[b.span].unfinished }), extra
}

// inUse returns the blocks that the finished spans of a shard have now, which is later than the snapshot.
func (d *disks) inUse(ctx context.Context, s eggs.ShardID) (now map[place]bool, err error) {
	again := func() { now = map[place]bool{} }
	q := &wire.SurveyGroup{Group: uint32(s), Parts: partBlocks}
	err = d.k.c.SurveyNow(ctx, q, again, func(w *wire.Survey) error {
		for _, span := range w.Spans {
			for i, b := range span.Blocks {
				now[place{span.Disks[i], b}] = !span.Unfinished
			}
		}
		return nil
	})
	return now, err
}

// reportMissing reports blocks that are not on their disks, if their spans still have them. The others were moved or
// erased during the check.
func (d *disks) reportMissing(ctx context.Context, s eggs.ShardID, h *shardBlocks, missing []block) error {
	if len(missing) == 0 {
		return nil
	}
	now, err := d.inUse(ctx, s)
	if err != nil {
		return err
	}
	for _, b := range missing {
		if !now[place{b.disk, b.id}] {
			continue
		}
		at := &h.spans[b.span]
		retired := d.by[b.disk].retired
		if !retired {
			d.missing = d.k.report.fault(21, "missing or cut-off blocks", "--repair rebuilds them from parity")
			d.missing.add(at.file, "block %v of file %v at %d is not on disk %v, or not whole",
				eggs.BlockID(b.id), eggs.InodeID(at.file), at.offset, eggs.DiskID(b.disk))
		}
		if at.missing++; at.missing == at.parity+1 {
			lost := d.k.report.fault(26, "content lost", "more blocks are gone than parity makes up for")
			lost.add(at.file, "file %v at %d: more than %d of %d blocks are missing",
				eggs.InodeID(at.file), at.offset, at.parity, at.n)
		}
		if !retired {
			d.reportBad(ctx, &wire.BadBlock{File: at.file, Offset: at.offset, Disk: b.disk, Block: b.id})
		}
	}
	return nil
}

// reportBad has a missing block repaired here with Config.Repair. Otherwise it tells the block's shard, as a reader
// would, so that the cluster's status agrees with the report.
func (d *disks) reportBad(ctx context.Context, b *wire.BadBlock) {
	if d.k.cfg.Repair {
		d.repairing = append(d.repairing, b)
	} else if err := client.ReportBad(ctx, d.k.c, b); err != nil {
		d.k.unchecked("a missing block could not be reported to its shard: %v", err)
	}
}

// maxErase is how many blocks a shard is asked about at a time, as raftshard.MaxLeaked says.
const maxErase = 2000

// reportLeaked reports blocks that no span has, and erases them with Config.Repair.
func (d *disks) reportLeaked(ctx context.Context, s eggs.ShardID, on, blocks []uint64) {
	if len(blocks) == 0 {
		return
	}
	f := d.k.report.fault(24, "leaked blocks", "--repair erases them")
	for i, b := range blocks {
		f.add(0, "block %v on disk %v is in no file", eggs.BlockID(b), eggs.DiskID(on[i]))
	}
	for d.k.cfg.Repair && len(blocks) > 0 {
		n := min(len(blocks), maxErase)
		erased, err := d.k.c.EraseLeaked(ctx, s, on[:n], blocks[:n])
		if f.Repaired += erased; err != nil {
			d.k.unchecked("not all leaked blocks could be erased: %v", err)
		}
		on, blocks = on[n:], blocks[n:]
	}
}

// unchecked notes what could not be checked or repaired, each thing once.
func (k *check) unchecked(format string, a ...any) {
	text := fmt.Sprintf(format, a...)
	if len(k.report.Unchecked) < maxExamples && !slices.Contains(k.report.Unchecked, text) {
		k.report.Unchecked = append(k.report.Unchecked, text)
	}
}

// countUnbalanced counts the spans with more blocks in a failure domain than must be there.
func (d *disks) countUnbalanced(h *shardBlocks) {
	counts := map[string]int{}
	for i := 0; i < len(h.blocks); { // they are still sorted by span
		clear(counts)
		j, most := i, 0
		for ; j < len(h.blocks) && h.blocks[j].span == h.blocks[i].span; j++ {
			domain := d.domains[h.blocks[j].disk]
			counts[domain]++
			most = max(most, counts[domain])
		}
		n := j - i
		if d.fewest[n] == 0 {
			d.fewest[n] = repair.FewestPerDomain(d.diskCounts, n)
		}
		if most > d.fewest[n] && !h.spans[h.blocks[i].span].unfinished {
			d.unbalanced++
		}
		i = j
	}
}

// finish repairs the missing blocks, and notes which disks could not be checked.
func (d *disks) finish(ctx context.Context) {
	if len(d.repairing) > 0 {
		m := repair.NewMigrator(repair.MigratorConfig{Client: d.k.c, Rate: -1})
		n, err := m.RepairBlocks(ctx, d.repairing)
		if d.missing.Repaired = n; err != nil && n < d.missing.Count {
			d.k.unchecked("not all missing blocks could be rebuilt: %v", err)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(d.by)) {
		disk := d.by[id]
		switch {
		case disk.retired:
			d.leaving += disk.skipped
		case disk.err != nil:
			d.k.unchecked("disk %v, which should hold %d blocks or more: %v", eggs.DiskID(id), disk.skipped, disk.err)
		default:
			d.k.report.Disks++
		}
	}
	if d.leaving > 0 {
		d.k.note("%d blocks are on retired disks; keep these disks until the nodes have rebuilt them elsewhere",
			d.leaving)
	}
	if d.unbalanced > 0 {
		d.k.note("%d spans crowd a failure domain; the nodes spread them", d.unbalanced)
	}
}

func (k *check) note(format string, a ...any) {
	k.report.Notes = append(k.report.Notes, fmt.Sprintf(format, a...))
}
