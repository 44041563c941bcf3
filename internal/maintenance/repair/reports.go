package repair

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// reports are the reported blocks of one file, by id: true once the disk has confirmed the damage.
type reports map[uint64]bool

func (r reports) unconfirmed(block uint64) bool {
	confirmed, ok := r[block]
	return ok && !confirmed
}

// Report has a block verified. If it is damaged, its shard records that and the block is rebuilt. Readers and scrubbers
// report such blocks. A report is only in memory: if it is lost, the next reader or scrub finds the block again.
func (m *Migrator) Report(b *wire.BadBlock) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.addReport(b)
}

// takeReports moves the reports of this node's shards here, also of those that it no longer leads. It holds the lock,
// so that Unverified sees each report that has left its shard.
func (m *Migrator) takeReports() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for s := range eggs.Shards {
		for _, b := range m.cfg.Bad(eggs.ShardID(s)) {
			m.addReport(b)
		}
	}
}

func (m *Migrator) addReport(b *wire.BadBlock) {
	id := eggs.InodeID(b.GetFile())
	if m.bad[id] == nil && len(m.bad) < maxTracked {
		m.bad[id] = reports{}
	}
	if r := m.bad[id]; r != nil && !r[b.GetBlock()] {
		r[b.GetBlock()] = false
	}
}

// Unverified returns the number of reported blocks that are not verified yet.
func (m *Migrator) Unverified() (n uint64) {
	for _, id := range m.reported(false) {
		for _, confirmed := range m.reportsOf(id) {
			if !confirmed {
				n++
			}
		}
	}
	return n
}

// reported lists the files that have a confirmed report, or an unconfirmed one, by id.
func (m *Migrator) reported(confirmed bool) (ids []eggs.InodeID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, r := range m.bad {
		for _, c := range r {
			if c == confirmed {
				ids = append(ids, id)
				break
			}
		}
	}
	slices.Sort(ids)
	return ids
}

func (m *Migrator) reportsOf(id eggs.InodeID) reports {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.bad[id])
}

// editReports calls f with the reports of a file, if it has any.
func (m *Migrator) editReports(id eggs.InodeID, f func(reports)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if r := m.bad[id]; r != nil {
		if f(r); len(r) == 0 {
			delete(m.bad, id)
		}
	}
}

// forget drops the confirmed reports of a file that is gone, or another node's to repair. Others stay.
func (m *Migrator) forget(id eggs.InodeID) {
	m.editReports(id, func(r reports) { maps.DeleteFunc(r, func(_ uint64, confirmed bool) bool { return confirmed }) })
}

// forgetBlocks drops the confirmed reports of blocks that are replaced or intact again.
func (m *Migrator) forgetBlocks(id eggs.InodeID, blocks []uint64) {
	m.editReports(id, func(r reports) {
		for _, b := range blocks {
			if r[b] {
				delete(r, b)
			}
		}
	})
}

// verify takes the reports of the shards and verifies all that are new. It returns at once if another call is running.
func (m *Migrator) verify(ctx context.Context) {
	if !m.verifying.CompareAndSwap(false, true) {
		return
	}
	defer m.verifying.Store(false)
	m.takeReports()
	for _, id := range m.reported(false) {
		if ctx.Err() != nil || m.unverified.Pauses(id) {
			continue
		}
		if m.verifyFile(ctx, id) {
			m.unverified.Forget(id)
		} else {
			m.unverified.Failed(id)
		}
	}
}

// verifyFile verifies the reported blocks of a file. It returns false if some are left, since their disks or the shard
// did not answer.
func (m *Migrator) verifyFile(ctx context.Context, id eggs.InodeID) (done bool) {
	taken, results := m.reportsOf(id), map[uint64]finding{}
	err := m.eachSpan(ctx, id, 0, math.MaxInt64, func(s *client.BlockSpan) error {
		found := m.check(ctx, s, taken.unconfirmed, nil)
		if slices.Contains(found, damaged) { // whether the span is lost depends on all its blocks
			found = m.check(ctx, s, func(uint64) bool { return true }, found)
		}
		for i, f := range found {
			if f != unchecked {
				results[s.Blocks[i].Block] = f
			}
		}
		return m.record(ctx, s, found)
	})
	if err != nil {
		m.log.Debug("reported blocks were not verified", "file", id, "err", err)
		return false
	}
	done = true
	m.editReports(id, func(r reports) {
		for block, confirmed := range taken {
			switch {
			case confirmed:
			case results[block] == noAnswer:
				done = false
			default: // it is intact, or the file no longer has it; damage is added below
				delete(r, block)
			}
		}
		for block, f := range results {
			if f == damaged {
				r[block] = true
				m.confirmed.Add(1)
			}
		}
	})
	return done
}

// finding is what a disk says about a block.
type finding uint8

const (
	unchecked finding = iota
	noAnswer
	intact
	damaged // missing or corrupt
)

// findingOf interprets the result of CheckBlock.
func findingOf(err error) finding {
	switch k := eggs.KindOf(err); {
	case err == nil:
		return intact
	case k == eggs.Corrupt || k == eggs.NotExist:
		return damaged
	}
	return noAnswer
}

// check has the disks verify the selected blocks of a span that are unchecked in found, which may be nil.
func (m *Migrator) check(
	ctx context.Context, s *client.BlockSpan, selected func(block uint64) bool, found []finding,
) []finding {
	if found == nil {
		found = make([]finding, len(s.Blocks))
	}
	for i, b := range s.Blocks {
		if found[i] == unchecked && selected(b.Block) {
			found[i] = findingOf(m.c.CheckBlock(ctx, b))
		}
	}
	return found
}

// record tells the span's shard the findings that differ from its marks. Below protocol 7 shards keep no marks.
func (m *Migrator) record(ctx context.Context, s *client.BlockSpan, found []finding) error {
	v := &wire.MarkDamaged{File: uint64(s.File), Offset: uint64(s.Offset)}
	for i, b := range s.Blocks {
		switch marked := slices.Contains(s.Damaged, b.Block); {
		case found[i] == damaged && !marked:
			v.Damaged = append(v.Damaged, b.Block)
		case found[i] == intact && marked:
			v.Intact = append(v.Intact, b.Block)
		}
	}
	if len(v.Damaged)+len(v.Intact) == 0 {
		return nil
	}
	facts, err := m.facts.Get(ctx)
	if err != nil || facts.GetProtocol() < wire.SafetyVersion {
		return err
	}
	_, err = m.c.Shard(ctx, s.File.Shard(), &wire.Verb{Verb: &wire.Verb_MarkDamaged{MarkDamaged: v}})
	if eggs.KindOf(err) == eggs.Conflict { // the file was deleted
		return nil
	}
	return err
}

// listUnsafe calls f with the files of a shard that are in a class, a page at a time, until f returns false.
func (m *Migrator) listUnsafe(
	ctx context.Context, shard eggs.ShardID, class wire.ListUnsafe_Class, f func(ids []uint64) bool,
) error {
	for after := uint64(0); ; {
		got, err := m.unsafePage(ctx, shard, class, after)
		if len(got.GetIds()) == 0 || !f(got.Ids) || got.End {
			return err
		}
		after = got.Ids[len(got.Ids)-1]
	}
}

func (m *Migrator) unsafePage(
	ctx context.Context, shard eggs.ShardID, class wire.ListUnsafe_Class, after uint64,
) (*wire.Files, error) {
	ans, err := m.c.Query(ctx, &wire.ShardQuery{
		Shard: uint32(shard),
		Query: &wire.ShardQuery_ListUnsafe{ListUnsafe: &wire.ListUnsafe{Class: class, After: after, Limit: page}},
	})
	return ans.GetListUnsafe(), err
}

// RepairBlocks rebuilds the given blocks, and all others that were reported. It returns how many of the given ones no
// span has any more: the nodes rebuild blocks too, and may be first.
func (m *Migrator) RepairBlocks(ctx context.Context, bad []*wire.BadBlock) (replaced int, err error) {
	for _, b := range bad {
		m.Report(b)
	}
	_, failed := m.Once(ctx, []eggs.DiskID{})
	for _, b := range bad {
		switch s, err := m.reread(ctx, &client.BlockSpan{File: eggs.InodeID(b.File), Offset: int64(b.Offset)}); {
		case err != nil && eggs.KindOf(err) != eggs.NotExist:
			failed = cmp.Or(failed, err)
		case s == nil || !slices.Contains(s.BlockIDs(), b.Block):
			replaced++
		}
	}
	return replaced, failed
}
