package fsck

import (
	"context"
	"fmt"
	"math/bits"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/blocks"
	"eggsfs/internal/client/cut"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

// Flags of a block, below its size in a record of shardBlocks.blocks.
const (
	blockOptional = 1 << iota // it may or may not exist: its span is unfinished, or it is leased
	blockLeased
	blockFlags = iota
)

// shardBlocks is what a shard says about its blocks.
type shardBlocks struct {
	next       uint64        // the lowest block id that was never handed out
	blocks     *spill.Sorter // disk, id, number of its span, size and flags
	spans      *spill.Sorter // number, file, offset, blocks<<32 | how many of them may be lost
	count      uint64        // blocks of spans
	unbalanced int           // spans with more blocks in a failure domain than must be there
	unjudged   string        // why there may be more spans; empty: these are all
	crowded    func(disks []eggs.DiskID, blockSize uint32) bool
}

func (h *shardBlocks) close() {
	h.blocks.Close()
	h.spans.Close()
}

func (h *shardBlocks) take(w *wire.Survey) {
	h.next = max(h.next, w.NextBlock)
	var disks []eggs.DiskID
	for _, s := range w.Spans {
		number, n, word := uint64(h.spans.Len()), uint64(len(s.Blocks)), uint64(s.BlockSize)<<blockFlags
		switch {
		case s.File == 0:
			word |= blockOptional | blockLeased
		case s.Unfinished:
			word |= blockOptional
		}
		disks = disks[:0]
		for i, b := range s.Blocks {
			h.blocks.Add(spill.Record{s.Disks[i], b, number, word})
			disks = append(disks, eggs.DiskID(s.Disks[i]))
		}
		if s.File != 0 {
			h.spans.Add(spill.Record{number, s.File, s.Offset, n<<32 | uint64(uint32(n)-s.D)})
			h.count += n
		}
		if word&blockOptional == 0 && h.crowded(disks, s.BlockSize) {
			h.unbalanced++
		}
	}
}

// compare looks for a shard's blocks on the disks, and for the blocks on the disks in the shard. After a transient
// error the check's state is unchanged, so that the shard can be compared again.
func (d *disks) compare(ctx context.Context, s eggs.ShardID, h *shardBlocks) error {
	k := d.k
	found, absent, missing, leaked := k.temp.Sorter(), k.temp.Sorter(), k.temp.Sorter(), k.temp.Sorter()
	for _, sorter := range []*spill.Sorter{found, absent, missing, leaked} {
		defer sorter.Close()
	}
	d.listShard(ctx, s, found)
	d.match(h, found.Sorted(), absent, leaked)
	found.Close()
	h.blocks.Close()
	if err := k.temp.Err(); err != nil { // a list may be incomplete, and then blocks only seem to be leaked
		return err
	}
	if err := k.stillInUse(ctx, s, absent, missing); err != nil {
		return err
	}
	d.reportMissing(ctx, h, missing)
	if h.unjudged != "" {
		k.unchecked("%d blocks on disks, in no file that shard %d can read, may be of one: %s",
			leaked.Len(), s, h.unjudged)
	} else {
		k.reportLeaked(ctx, s, leaked)
	}
	k.report.Blocks += h.count
	k.state.Unbalanced += h.unbalanced
	d.saveResults()
	return k.temp.Err()
}

// match merges what a shard has on the disks with what was found there. It adds to absent the blocks of finished spans
// that are not there, or not whole, and to leaked those that are there and in no span or lease.
func (d *disks) match(h *shardBlocks, found *spill.Reader, absent, leaked *spill.Sorter) {
	var disk *disk
	for want := h.blocks.Sorted(); want.Valid || found.Valid; {
		at := want.Record
		if !want.Valid || found.Valid && before(found.Record, at) {
			at = found.Record
		}
		if disk == nil || disk.id != at[0] {
			disk = d.get(at[0])
		}
		there, size, wanted := sameBlock(found, at), found.Record[2], sameBlock(want, at)
		for ; sameBlock(want, at); want.Next() {
			word := want.Record[3]
			if word&blockLeased == 0 && (disk.retired || disk.Error != "") {
				disk.Skipped++
			}
			switch {
			case word&blockOptional != 0:
			case disk.Error != "" && !disk.retired:
				disk.Unjudged = true
			case !there || size != word>>blockFlags:
				absent.Add(want.Record)
			}
		}
		// A later id is of a span that began since, and nothing is erased on a retired disk.
		if !wanted && at[1] < h.next && !disk.retired && disk.Error == "" {
			leaked.Add(spill.Record{at[0], at[1]})
		}
		for sameBlock(found, at) {
			found.Next()
		}
	}
}

// before compares records that begin with a disk and a block id.
func before(a, b spill.Record) bool { return a[0] < b[0] || a[0] == b[0] && a[1] < b[1] }

func sameBlock(r *spill.Reader, b spill.Record) bool { return r.At(b[0]) && r.Record[1] == b[1] }

// idFilter is a Bloom filter of block ids with one hash function.
type idFilter []uint64

// maxFilterWords bounds an idFilter to 4 MiB. Beyond 2 million ids it lets more through.
const maxFilterWords = 1 << 19

func newIDFilter(ids int) idFilter { return make(idFilter, min(ids, maxFilterWords)) }

func (f idFilter) bit(id uint64) (word *uint64, mask uint64) {
	at, _ := bits.Mul64(id*0x9e3779b97f4a7c15, uint64(len(f))*64)
	return &f[at/64], 1 << (at % 64)
}

// stillInUse adds to missing the absent blocks that finished spans of the shard have now, which is later than the
// listing: number of the span, disk, id. The others were moved or erased during the check.
func (k *check) stillInUse(ctx context.Context, s eggs.ShardID, absent, missing *spill.Sorter) error {
	if absent.Len() == 0 {
		return nil
	}
	filter := newIDFilter(absent.Len())
	for r := absent.Sorted(); r.Valid; r.Next() {
		word, mask := filter.bit(r.Record[1])
		*word |= mask
	}
	used := k.temp.Sorter()
	defer used.Close()
	take := func(w *wire.Survey) error {
		for _, span := range w.Spans {
			for i, b := range span.Blocks {
				if word, mask := filter.bit(b); *word&mask != 0 && !span.Unfinished {
					used.Add(spill.Record{span.Disks[i], b})
				}
			}
		}
		return k.temp.Err()
	}
	err := k.persist(ctx, cut.Transient, func() error {
		return cut.SurveyNow(ctx, k.c, &wire.SurveyGroup{Group: uint32(s), Parts: partBlocks}, used.Close, take)
	})
	if err != nil {
		return err
	}
	for r, now := absent.Sorted(), used.Sorted(); r.Valid; r.Next() {
		for now.Valid && before(now.Record, r.Record) {
			now.Next()
		}
		if sameBlock(now, r.Record) {
			missing.Add(spill.Record{r.Record[2], r.Record[0], r.Record[1]})
		}
	}
	return k.temp.Err()
}

// The faults of blocks.
const (
	missingBlocks = "missing or cut-off blocks"
	contentLost   = "content lost"
	leakedBlocks  = "leaked blocks"
)

// reportMissing reports blocks that are not on their disks, and spans that lack too many.
func (d *disks) reportMissing(ctx context.Context, h *shardBlocks, missing *spill.Sorter) {
	if missing.Len() == 0 {
		return
	}
	for r, spans := missing.Sorted(), h.spans.Sorted(); r.Valid && spans.Valid; spans.Next() {
		number, file, offset := spans.Record[0], spans.Record[1], spans.Record[2]
		n, parity := spans.Record[3]>>32, uint32(spans.Record[3])
		for count := uint32(0); r.At(number); r.Next() {
			disk, id := r.Record[1], r.Record[2]
			if !d.get(disk).retired {
				d.k.missingFault().add(file, "block %v of file %v at %d is not on disk %v, or not whole",
					eggs.BlockID(id), eggs.InodeID(file), offset, eggs.DiskID(disk))
				d.k.reportBad(ctx, &wire.BadBlock{File: file, Offset: offset, Disk: disk, Block: id})
			}
			if count++; count == parity+1 {
				lost := d.k.report.fault(26, contentLost, "more blocks are gone than parity makes up for")
				lost.add(file, "file %v at %d: more than %d of %d blocks are missing",
					eggs.InodeID(file), offset, parity, n)
			}
		}
		if len(d.k.state.Repairing) >= maxRepairing {
			d.k.rebuild(ctx)
		}
	}
}

func (k *check) missingFault() *Fault {
	return k.report.fault(21, missingBlocks, "--repair rebuilds them from parity")
}

// maxRepairing is how many missing blocks are gathered before they are rebuilt.
const maxRepairing = 1000

// reportBad has a missing block repaired here with Config.Repair. Otherwise it tells the block's shard, as a reader
// would, so that the cluster's status agrees with the report.
func (k *check) reportBad(ctx context.Context, b *wire.BadBlock) {
	if k.cfg.Repair {
		k.state.Repairing = append(k.state.Repairing, b)
	} else if err := client.ReportBad(ctx, k.c, b); err != nil {
		k.unchecked("a missing block could not be reported to its shard: %v", err)
	}
}

// rebuild repairs the missing blocks that were gathered.
func (k *check) rebuild(ctx context.Context) {
	blocks := k.state.Repairing
	if len(blocks) == 0 {
		return
	}
	k.state.Repairing = nil
	worker := repair.NewWorker(k.c, repair.WorkerConfig{Rate: -1})
	n, err := repair.NewScheduler(k.c, repair.AllShards{}, worker, repair.SchedulerConfig{}).RepairBlocks(ctx, blocks)
	if k.missingFault().Repaired += n; err != nil && n < len(blocks) {
		k.unchecked("not all missing blocks could be rebuilt: %v", err)
	}
}

// maxErase is how many blocks a shard is asked about at a time, as raftshard.MaxLeaked says.
const maxErase = 2000

// reportLeaked reports blocks that no span has, and erases them with Config.Repair. The shard confirms each one.
func (k *check) reportLeaked(ctx context.Context, s eggs.ShardID, leaked *spill.Sorter) {
	for r := leaked.Sorted(); r.Valid; {
		f := k.report.fault(24, leakedBlocks, "--repair erases them")
		var on, ids []uint64
		for ; r.Valid && len(ids) < maxErase; r.Next() {
			on, ids = append(on, r.Record[0]), append(ids, r.Record[1])
			f.add(0, "block %v on disk %v is in no file", eggs.BlockID(r.Record[1]), eggs.DiskID(r.Record[0]))
		}
		if k.cfg.Repair && k.temp.Err() == nil {
			erased, err := blocks.New(k.c).EraseLeaked(ctx, s, on, ids)
			if f.Repaired += erased; err != nil {
				k.unchecked("not all leaked blocks could be erased: %v", err)
			}
		}
	}
}

// unchecked notes what could not be checked or repaired, each thing once.
func (k *check) unchecked(format string, a ...any) {
	text := fmt.Sprintf(format, a...)
	if len(k.report.Unchecked) < maxExamples && !slices.Contains(k.report.Unchecked, text) {
		k.report.Unchecked = append(k.report.Unchecked, text)
	}
}

func (k *check) note(format string, a ...any) {
	k.report.Notes = append(k.report.Notes, fmt.Sprintf(format, a...))
}
