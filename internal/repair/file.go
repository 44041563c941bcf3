package repair

import (
	"context"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/clusterfacts"
)

// job is a span with blocks to rebuild.
type job struct {
	span *client.BlockSpan
	at   []int // their positions
	dead int   // how many of them are on retired disks, or bad
}

// file rebuilds blocks of one file, beginning with the span that has lost most.
func (w *work) file(ctx context.Context, id eggs.InodeID) {
	m := w.m
	jobs, err := w.jobs(ctx, id)
	if err == nil {
		slices.SortStableFunc(jobs, func(a, b job) int { return b.dead - a.dead })
		for _, j := range jobs {
			jobErr := m.repair(ctx, j)
			if jobErr == nil {
				w.mu.Lock()
				w.done++
				w.mu.Unlock()
				continue
			}
			if err = jobErr; !lost(err) {
				break // the next span would fail in the same way
			}
		}
	}
	switch eggs.KindOf(err) {
	case eggs.NotExist, eggs.Conflict:
		err = nil // another migrator was faster, or the file is gone
	case eggs.Permission: // the file is under construction, or being destroyed
		m.left.Wait(id, retryFirst)
		return
	}
	if err == nil {
		m.forget(id)
		return
	}
	if ctx.Err() != nil {
		return
	}
	m.count.failed.Add(1)
	m.left.Failed(id)
	m.notify(err)
	w.mu.Lock()
	w.err = err
	w.mu.Unlock()
}

// jobs finds the spans of a file that have blocks on leaving disks, or bad ones.
func (w *work) jobs(ctx context.Context, id eggs.InodeID) ([]job, error) {
	confirmed := w.m.reportsOf(id)
	var jobs []job
	for s, err := range Spans(ctx, w.m.c, id) {
		if err != nil {
			return nil, err
		}
		j := job{span: s}
		suspect := func(block uint64) bool { return confirmed[block] || slices.Contains(s.Damaged, block) }
		found := w.m.check(ctx, s, suspect, nil) // a block may be back, as from a copy of its disk
		w.m.tryRecord(ctx, s, found)
		for i, b := range s.Blocks {
			why := w.leaving[eggs.DiskID(b.Disk)]
			bad := found[i] == damaged || found[i] == noAnswer
			if why == clusterfacts.Stays && !bad {
				continue
			}
			j.at = append(j.at, i)
			if why == clusterfacts.Retired || bad {
				j.dead++
			}
		}
		if len(j.at) > 0 {
			jobs = append(jobs, j)
		}
	}
	return jobs, nil
}

// tryRecord is record for a repair, which goes on if that fails.
func (m *Migrator) tryRecord(ctx context.Context, s *client.BlockSpan, found []finding) {
	if err := m.record(ctx, s, found); err != nil {
		m.log.Debug("damage was not recorded", "file", s.File, "offset", s.Offset, "err", err)
	}
}

// repair rebuilds blocks of one span on other disks.
func (m *Migrator) repair(ctx context.Context, j job) error {
	return m.rebuild(ctx, j, func(rec *client.Recovered) error {
		var avoid []eggs.DiskID // leaving disks are never chosen; that of a bad block is only if there is no other
		for i := range rec.Blocks {
			avoid = append(avoid, eggs.DiskID(j.span.Blocks[i].Disk))
		}
		err := m.c.ReplaceBlocks(ctx, j.span, rec.Blocks, avoid)
		if eggs.KindOf(err) == eggs.NoSpace {
			err = m.c.ReplaceBlocks(ctx, j.span, rec.Blocks, nil)
		}
		return err
	})
}

// rebuild reads blocks of a span, or reconstructs them, and has replace put them elsewhere, within the limits of
// repair.
func (m *Migrator) rebuild(ctx context.Context, j job, replace func(*client.Recovered) error) error {
	size := j.span.BlockSize()
	release, err := m.reserve(ctx, int64(len(j.at))*size, int64(int(j.span.Parity.D)+len(j.at))*size)
	if err != nil {
		return err
	}
	defer release()
	rec, err := m.c.RecoverBlocks(ctx, j.span, j.at)
	if err != nil {
		if lost(err) {
			m.count.lost.Add(1)
			if j.dead <= int(j.span.Parity.P) { // more is wrong than was known
				m.tryRecord(ctx, j.span, m.check(ctx, j.span, func(uint64) bool { return true }, nil))
			}
		}
		return err
	}
	defer rec.Release()
	if err := replace(rec); err != nil {
		return err
	}
	n := uint64(len(rec.Blocks))
	m.countSpan(len(rec.Blocks), int64(n)*size)
	m.count.rebuilt.Add(n - uint64(rec.Copied))
	m.log.Debug("a span has new blocks", "file", j.span.File, "offset", j.span.Offset, "blocks", n,
		"rebuilt", n-uint64(rec.Copied))
	return nil
}

// reencode calls write, which gives a span n new blocks of size bytes in all. It yields to repair and keeps its limits.
func (m *Migrator) reencode(ctx context.Context, b *client.BlockSpan, n int, size int64, write func() error) error {
	if err := m.awaitRepair(ctx); err != nil {
		return err
	}
	release, err := m.reserve(ctx, size, b.Size+size)
	if err != nil {
		return err
	}
	defer release()
	if err = write(); err == nil {
		m.countSpan(n, size)
	}
	return err
}

// countSpan counts a span that got new blocks.
func (m *Migrator) countSpan(blocks int, bytes int64) {
	m.count.spans.Add(1)
	m.count.blocks.Add(uint64(blocks))
	m.count.bytes.Add(uint64(bytes))
}

// lost reports whether an error says that too few good blocks of a span are reachable.
func lost(err error) bool {
	k := eggs.KindOf(err)
	return k == eggs.Corrupt || k == eggs.IO || k == eggs.Unavailable
}

// eachSpan calls f for the spans of a file that begin from first to last. A file that is gone, under construction or
// being destroyed is no error.
func (m *Migrator) eachSpan(
	ctx context.Context, id eggs.InodeID, first, last int64, f func(*client.BlockSpan) error,
) error {
	for s, err := range spansBetween(ctx, m.c, id, first, last) {
		if err == nil {
			err = f(s)
		}
		if fileGone(err) {
			return nil
		}
		if err != nil {
			if ctx.Err() == nil {
				m.count.failed.Add(1)
			}
			return err
		}
	}
	return nil
}

// reread returns a span as it is now, nil when there is none at that offset any more.
func (m *Migrator) reread(ctx context.Context, b *client.BlockSpan) (*client.BlockSpan, error) {
	now, _, err := m.c.BlockSpans(ctx, b.File, b.Offset)
	if err != nil || len(now) == 0 || now[0].Offset != b.Offset {
		return nil, err
	}
	return now[0], nil
}
