package relocate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/internal/client/blocks"
	"eggsfs/internal/client/cut"
	"eggsfs/internal/model/blockswap"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

const (
	surveyBlocks  = 4  // the part of wire.SurveyGroup with the spans
	parallelDisks = 32 // that one pass lists at a time; each has a page of some 200 KB in memory
	firstPage     = 64 // blocks. A full page would mostly have those of later shards on a small disk
)

// pass is one search of the served disks for one shard.
type pass struct {
	*Searcher
	shard  eggs.ShardID
	search *wire.BlockSearch // when it began
	disks  []uint64
	temp   *spill.Dir

	mu         sync.Mutex      // guards the next two and the sorters, while disks are asked
	listed     map[uint64]bool // disks whose blocks and labels are all known
	diskErr    error           // why one is not
	unresolved bool            // as in wire.BlockSearch

	wanted  *spill.Sorter // blocks of spans: disk, id, size, number of the span
	spans   *spill.Sorter // number, origin, file, offset
	found   *spill.Sorter // blocks on disks: disk, id, size
	missing *spill.Sorter // blocks of spans that were not found: origin, file, offset, id
	labeled *spill.Sorter // blocks that are in no span: see candidate.record
}

func newPass(ctx context.Context, s *Searcher, shard eggs.ShardID, search *wire.BlockSearch, disks []uint64) *pass {
	temp := spill.New(ctx, s.cfg.Temp)
	return &pass{
		Searcher: s, shard: shard, search: search, disks: disks, temp: temp, listed: map[uint64]bool{},
		wanted: temp.Sorter(), spans: temp.Sorter(), found: temp.Sorter(), missing: temp.Sorter(),
		labeled: temp.Sorter(),
	}
}

// run reads the spans before it lists the disks. So a block from before the restore that it finds in no span is in none
// now either: only the search gives such a block to a span.
func (p *pass) run(ctx context.Context) error {
	for _, s := range []*spill.Sorter{p.wanted, p.spans, p.found, p.missing, p.labeled} {
		defer s.Close()
	}
	if !p.search.Begun {
		if err := p.record(ctx, p.shard, &wire.RecordSearch{Step: wire.RecordSearch_BEGIN}); err != nil {
			return err
		}
	}
	if err := p.survey(ctx); err != nil {
		return err
	}
	p.listDisks(ctx)
	unused := p.compare()
	defer unused.Close()
	if p.missing.Len() > 0 {
		p.readLabels(ctx, unused)
	}
	if err := p.temp.Err(); err != nil { // a list may be incomplete
		return err
	}
	if err := cmp.Or(p.relocateAll(ctx), p.temp.Err()); err != nil {
		return err
	}
	listed := slices.DeleteFunc(slices.Clone(p.disks), func(d uint64) bool { return !p.listed[d] })
	err := p.record(ctx, p.shard, &wire.RecordSearch{
		Step: wire.RecordSearch_PASS, Disks: listed, Unresolved: p.unresolved, Round: p.search.Round,
	})
	return cmp.Or(err, p.diskErr)
}

// survey reads the shard's spans. Those that are unfinished need not have their blocks, and get no number.
func (p *pass) survey(ctx context.Context) error {
	restart := func() { p.wanted.Close(); p.spans.Close() }
	q := &wire.SurveyGroup{Group: uint32(p.shard), Parts: surveyBlocks}
	return cut.SurveyNow(ctx, p.cfg.Client, q, restart, func(w *wire.Survey) error {
		if len(w.Faults) > 0 { // a block that seems to be in no span may be in an unreadable one
			return eggs.E("relocate.Survey", eggs.Corrupt, fmt.Sprintf("shard %d: %s", p.shard, w.Faults[0].Text))
		}
		for _, s := range w.Spans {
			number := uint64(0)
			if s.File != 0 && !s.Unfinished {
				number = uint64(p.spans.Len()) + 1
				p.spans.Add(spill.Record{number, cmp.Or(s.Origin, s.Blocks[0]), s.File, s.Offset})
			}
			for i, b := range s.Blocks {
				p.wanted.Add(spill.Record{s.Disks[i], b, uint64(s.BlockSize), number})
			}
		}
		return p.temp.Err()
	})
}

// listDisks fills found and listed. The pass goes on without a disk that fails, and stays due.
func (p *pass) listDisks(ctx context.Context) {
	var group errgroup.Group
	group.SetLimit(parallelDisks)
	for _, disk := range p.disks {
		group.Go(func() error {
			err := p.listDisk(ctx, disk)
			p.mu.Lock()
			defer p.mu.Unlock()
			p.listed[disk] = err == nil
			return err
		})
	}
	p.diskErr = group.Wait()
}

func (p *pass) listDisk(ctx context.Context, disk uint64) error {
	var after eggs.BlockID
	if p.shard > 0 {
		after = eggs.MakeBlockID(p.shard-1, 1<<56-1)
	}
	for limit := firstPage; ; limit = 0 {
		page, end, err := blocks.New(p.cfg.Client).ListBlocks(ctx, eggs.DiskID(disk), after, limit)
		if err != nil {
			return err
		}
		p.mu.Lock()
		for _, b := range page {
			if after = eggs.BlockID(b.Id); after.Shard() == p.shard {
				p.found.Add(spill.Record{disk, b.Id, uint64(b.Size)})
			}
		}
		p.mu.Unlock()
		if end || len(page) == 0 || after.Shard() != p.shard {
			return nil
		}
	}
}

// compare fills missing. It returns the blocks from before the restore that are in no span: disk, id, size.
func (p *pass) compare() (unused *spill.Sorter) {
	unused, absent := p.temp.Sorter(), p.temp.Sorter()
	defer absent.Close()
	for want, found := p.wanted.Sorted(), p.found.Sorted(); want.Valid || found.Valid; {
		order := slices.Compare(want.Record[:2], found.Record[:2])
		if !want.Valid || found.Valid && order > 0 {
			if found.Record[1] < p.search.FirstBlock {
				unused.Add(found.Record)
			}
			found.Next()
			continue
		}
		there := found.Valid && order == 0
		if number := want.Record[3]; number != 0 && (!there || found.Record[2] != want.Record[2]) {
			absent.Add(spill.Record{number, want.Record[1]})
		}
		if want.Next(); there {
			found.Next()
		}
	}
	for a, s := absent.Sorted(), p.spans.Sorted(); a.Valid && s.Valid; s.Next() {
		for ; a.At(s.Record[0]); a.Next() {
			p.missing.Add(spill.Record{s.Record[1], s.Record[2], s.Record[3], a.Record[1]})
		}
	}
	return unused
}

// readLabels fills labeled.
func (p *pass) readLabels(ctx context.Context, unused *spill.Sorter) {
	var group errgroup.Group
	group.SetLimit(parallelDisks)
	for r := unused.Sorted(); r.Valid && ctx.Err() == nil; {
		disk := r.Record[0]
		var some []*wire.BlockInfo
		for ; r.At(disk) && len(some) < wire.MaxLabeled; r.Next() {
			some = append(some, &wire.BlockInfo{Id: r.Record[1], Size: uint32(r.Record[2])})
		}
		group.Go(func() error {
			got, err := blocks.New(p.cfg.Client).BlockLabels(ctx, eggs.DiskID(disk), some)
			p.mu.Lock()
			defer p.mu.Unlock()
			p.listed[disk] = p.listed[disk] && err == nil
			index := slices.Index(p.disks, disk)
			for _, b := range got {
				if label, ok := blockswap.ParseLabel(b.Label); ok {
					p.labeled.Add(candidate{Label: label, id: b.Id, size: b.Size, crc: b.Crc}.record(index))
				}
			}
			return err
		})
	}
	p.diskErr = cmp.Or(group.Wait(), p.diskErr)
}

// relocateAll gives each span with missing blocks the candidates of its origin. A span that fails does not hold up the
// others.
func (p *pass) relocateAll(ctx context.Context) (failed error) {
	labeled := p.labeled.Sorted()
	for r := p.missing.Sorted(); r.Valid && ctx.Err() == nil; {
		origin := r.Record[0]
		var candidates []candidate
		for ; labeled.Valid && labeled.Record[0] <= origin; labeled.Next() {
			if labeled.At(origin) {
				candidates = append(candidates, parseCandidate(labeled.Record, p.disks))
			}
		}
		file, offset := eggs.InodeID(r.Record[1]), r.Record[2]
		var missing []uint64
		for ; r.At(origin); r.Next() {
			missing = append(missing, r.Record[3])
		}
		failed = cmp.Or(failed, p.relocate(ctx, file, offset, missing, candidates))
	}
	return cmp.Or(ctx.Err(), failed)
}
