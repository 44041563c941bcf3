package scrub

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

const (
	// comparePause is the least time between two comparisons, so that thousands of empty disks don't flood the shards.
	comparePause = time.Second
	// requestTime bounds one request to a shard.
	requestTime = time.Minute
	// fullEvery is in how many passes a shard lists all blocks once, though their number fits.
	fullEvery = 16
)

// compareLoop runs the comparisons that are due until ctx ends. One that fails holds up no other.
func (s *Scrubber) compareLoop(ctx context.Context) {
	for ctx.Err() == nil {
		var failed error
		for _, shard := range s.pending() {
			began := time.Now()
			if err := s.newComparison(shard).run(ctx); err != nil {
				failed = fmt.Errorf("comparing with shard %d: %w", shard, err)
				s.note(&s.comparing, failed)
			}
			if !s.pause(ctx, max(comparePause, min(time.Since(began), retryPause))) {
				return
			}
		}
		if s.note(&s.comparing, failed); failed != nil {
			s.pause(ctx, retryPause)
			continue
		}
		s.save()
		select {
		case <-s.wake:
		case <-ctx.Done():
		}
	}
}

// pending returns the shards to compare with, those with bad blocks first.
func (s *Scrubber) pending() []eggs.ShardID {
	s.mu.Lock()
	defer s.mu.Unlock()
	bad, others := map[eggs.ShardID]bool{}, maps.Clone(s.state.Due)
	for id := range s.state.Bad {
		bad[id.Shard()] = true
		delete(others, id.Shard())
	}
	return slices.Concat(slices.Sorted(maps.Keys(bad)), slices.Sorted(maps.Keys(others)))
}

// comparison compares the disk with what one shard expects on it.
type comparison struct {
	*Scrubber
	shard   eggs.ShardID
	corrupt map[eggs.BlockID]bool // the shard's blocks of state.Bad
	due     bool                  // the shard is in state.Due
	all     bool
	paced   bool

	next   eggs.BlockID // the shard's next block id when the comparison began
	absent eggs.BlockID // the lowest block of a transient file that the disk lacks; 0: none
}

func (s *Scrubber) newComparison(shard eggs.ShardID) *comparison {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := &comparison{Scrubber: s, shard: shard, corrupt: maps.Clone(s.state.Bad), due: s.state.Due[shard]}
	maps.DeleteFunc(c.corrupt, func(id eggs.BlockID, _ bool) bool { return id.Shard() != shard })
	c.all = len(c.corrupt) > 0 || (uint64(s.cfg.ID)+uint64(shard)+s.state.Passes)%fullEvery == 0
	return c
}

// run compares, and then removes from the state what it has dealt with.
func (c *comparison) run(ctx context.Context) error {
	fits, err := c.compare(ctx)
	if err == nil && !fits {
		c.all = true
		_, err = c.compare(ctx)
	}
	if err != nil {
		return err
	}
	c.edit(func(st *state) {
		if c.due {
			delete(st.Due, c.shard)
		}
		maps.DeleteFunc(st.Bad, func(id eggs.BlockID, _ bool) bool { return c.corrupt[id] })
	})
	return nil
}

// compare checks the blocks that the shard lists. fits reports whether the disk has as many others as the shard has
// left out.
func (c *comparison) compare(ctx context.Context) (fits bool, err error) {
	var held []eggs.BlockID
	var listed []bool // by the index in held
	var omitted uint64
	var limit eggs.BlockID // later blocks may be missing from the first pages
	has := func(id uint64) bool {
		i, ok := slices.BinarySearch(held, eggs.BlockID(id))
		if ok {
			listed[i] = true
		}
		return ok
	}
	q := &wire.BlocksOnDisk{Disk: uint64(c.cfg.ID), All: c.all}
	for first, end := true, false; !end; first = false {
		ans, err := c.query(ctx, &wire.ShardQuery{Query: &wire.ShardQuery_BlocksOnDisk{BlocksOnDisk: q}})
		page := ans.GetBlocksOnDisk()
		if err == nil && page == nil {
			err = eggs.E("scrub.Compare", eggs.Unsupported, "the shard has not listed its blocks")
		}
		if err == nil && first { // after the answer, whose blocks were written before it
			held, err = c.list(c.shard)
			listed, limit = make([]bool, len(held)), eggs.BlockID(page.NextBlock)
			if c.next = limit; err == nil && c.paced {
				err = c.pace(ctx, len(held))
			}
		}
		if err != nil {
			return false, err
		}
		for _, id := range page.Transient {
			if !has(id) && (c.absent == 0 || eggs.BlockID(id) < c.absent) {
				c.absent = eggs.BlockID(id)
			}
		}
		for _, b := range page.Linked {
			marked := slices.Contains(page.Damaged, b.Block)
			if has(b.Block) && !marked && !c.corrupt[eggs.BlockID(b.Block)] {
				continue
			}
			if err := c.examine(ctx, b, marked); err != nil {
				return false, err
			}
		}
		omitted += page.Omitted
		q, end = &wire.BlocksOnDisk{Disk: q.Disk, All: q.All, File: page.File, Offset: page.Offset}, page.End
	}
	var others uint64
	for i, id := range held {
		if !listed[i] && id < limit {
			others++
		}
	}
	return omitted == 0 || others == omitted, nil
}

// examine verifies a suspect block of a linked file, and tells the shard if it knows otherwise.
func (c *comparison) examine(ctx context.Context, b *wire.BadBlock, marked bool) error {
	_, cause := c.verify(ctx, eggs.BlockID(b.Block))
	kind := eggs.KindOf(cause)
	bad := kind == eggs.Corrupt || kind == eggs.NotExist
	switch {
	case temporary(cause):
		return cause
	case bad == marked, !bad && cause != nil:
		return nil
	case bad:
		if marked, err := c.mark(ctx, b); !marked {
			return err
		}
		c.bad.Add(1)
		c.cfg.Logger.Warn("a block is bad", "file", eggs.InodeID(b.File), "offset", b.Offset, "disk", c.cfg.ID,
			"block", eggs.BlockID(b.Block), "err", cause)
	}
	report := &wire.BadBlock{File: b.File, Offset: b.Offset, Disk: uint64(c.cfg.ID), Block: b.Block}
	_, err := c.query(ctx, &wire.ShardQuery{
		Query: &wire.ShardQuery_ReportBad{ReportBad: &wire.ReportBad{Blocks: []*wire.BadBlock{report}}},
	})
	return err
}

// mark marks a block as damaged. It returns false if its span has lost it since it was listed, and it may just have
// been erased.
func (c *comparison) mark(ctx context.Context, b *wire.BadBlock) (bool, error) {
	ans, err := c.query(ctx, &wire.ShardQuery{
		Query: &wire.ShardQuery_GetSpans{GetSpans: &wire.GetSpans{
			File: b.File, Offset: b.Offset, Length: 1, Maintenance: true,
		}},
	})
	inSpan := slices.ContainsFunc(ans.GetGetSpans().GetRead(), func(c *wire.Certificate) bool {
		return c.Block == b.Block
	})
	if err == nil && inSpan {
		ctx, cancel := context.WithTimeout(ctx, requestTime)
		defer cancel()
		_, err = c.cfg.Shards.Shard(ctx, c.shard, &wire.Verb{Verb: &wire.Verb_MarkDamaged{
			MarkDamaged: &wire.MarkDamaged{File: b.File, Offset: b.Offset, Damaged: []uint64{b.Block}},
		}})
	}
	if k := eggs.KindOf(err); k == eggs.NotExist || k == eggs.Permission || k == eggs.Conflict { // it was deleted
		return false, nil
	}
	return inSpan && err == nil, err
}

func (c *comparison) query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	q.Shard = uint32(c.shard)
	return c.cfg.Shards.Query(ctx, q)
}
