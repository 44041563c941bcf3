package lease

import (
	"context"
	"slices"
	"time"
)

// CommonTime is how long a directory is not leased exclusively after somebody else has asked for it. Otherwise a client
// that looks at what another one writes would recall the lease each time, which takes a millisecond or two. Tests of
// what is done under such leases make it shorter.
var CommonTime = 50 * time.Millisecond

// BirthTime is how long the holder of an exclusive lease may change attributes of a file that it has made there without
// asking. Programs do that right after they have written it. Nobody else knows the file, unless he was told its id: so
// whoever asks for a younger file waits for all exclusive leases of the shard.
const BirthTime = 2 * time.Second

// question is who asks for a directory. With holder 0 it is anybody.
type question struct{ dir, holder uint64 }

// Reading is a question about directories that is being answered. Nobody gets an exclusive lease of them before End.
type Reading struct {
	t     *Table
	by    uint64 // its holder
	dirs  []uint64
	waits []*recall
}

// Read begins a question of a holder, or of somebody who is none (0), and recalls the exclusive leases that others have
// of the directories. The caller must Wait before it reads the state.
func (t *Table) Read(holder uint64, dirs []uint64) *Reading {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	q := &Reading{t: t, by: holder, dirs: dirs}
	for _, id := range dirs {
		t.asking(id, holder, 1)
		x := t.inodes[id]
		if x == nil {
			continue
		}
		if x.sole != nil && x.sole.id != holder {
			t.recall(holder, []uint64{id}, now)
		}
		for _, r := range x.recalls {
			if r.sole && r.of.id != holder && !r.over(now) {
				q.waits = append(q.waits, r)
				x.common = now.Add(CommonTime)
			}
		}
	}
	return q
}

// asking counts a question, or its end. mu is held.
func (t *Table) asking(dir, holder uint64, n int) {
	for _, by := range []uint64{0, holder}[:min(2, 1+holder)] {
		k := question{dir, by}
		if t.reading[k] += n; t.reading[k] == 0 {
			delete(t.reading, k)
		}
	}
}

// Wait returns when the exclusive leases of others are over, and no holder of an earlier leader trusts its own any
// more. It fails when ctx ends before.
func (q *Reading) Wait(ctx context.Context) error {
	if err := q.t.Ready(ctx, false); err != nil {
		return err
	}
	for _, r := range q.waits {
		if err := q.t.await(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// End says that the state was read.
func (q *Reading) End() {
	q.t.mu.Lock()
	defer q.t.mu.Unlock()
	for _, id := range q.dirs {
		q.t.asking(id, q.by, -1)
		if len(q.waits) > 0 && q.t.inodes[id] != nil {
			q.t.dropLater(id, time.Now())
		}
	}
}

// Exclusively makes the lease of a directory exclusive, if its holder is the only one. It must be called before the
// state is read of which the holder is told.
func (t *Table) Exclusively(id, dir uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	h, x, now := t.holders[id], t.inodes[dir], time.Now()
	if h == nil || x == nil || len(h.pending) > 0 || now.Before(x.common) || x.trusted(h, now) ||
		t.reading[question{dir, 0}] > t.reading[question{dir, id}] || !slices.Contains(x.holders, h) {
		return false
	}
	if slices.ContainsFunc(x.holders, func(o *holder) bool { return o != h && !o.gone }) {
		return false
	}
	x.sole, h.sole = h, true
	return true
}

// Exclusives lists the directories of which others than a holder have exclusive leases.
func (t *Table) Exclusives(but uint64) (dirs []uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, x := range t.inodes {
		if x.sole != nil && x.sole.id != but && !x.sole.gone || slices.ContainsFunc(x.recalls, func(r *recall) bool {
			return r.sole && r.of.id != but && !r.over(time.Now())
		}) {
			dirs = append(dirs, id)
		}
	}
	slices.Sort(dirs)
	return dirs
}

// Exclusive reports whether a client has an exclusive lease of a directory. Then its attributes are told only to who
// asks for it by Read. It must be called after the state was read.
func (t *Table) Exclusive(dir uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	x := t.inodes[dir]
	return x != nil && x.sole != nil && !x.sole.gone
}
