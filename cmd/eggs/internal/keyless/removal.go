package keyless

import (
	"context"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/history"
)

// The pauses between deletions that separate two removals. In doubt they count as one, which only restores more.
const (
	longPause  = time.Minute // rm(1) waits less for a failover or an eviction
	shortPause = time.Second // if a file was written during it
)

// Removal is the last burst of deletions in a tree.
type Removal struct {
	Began   eggs.Time // its first deletion; 0: there is none
	Earlier int       // entries that were deleted before
}

// timeline has the times at which the deleted entries of a tree were written and deleted.
type timeline struct{ written, deleted []eggs.Time }

// add adds the entries at and below a directory. It skips what it cannot read, which the restore then reports.
func (t *timeline) add(ctx context.Context, d *Dir) {
	_ = eachDeleted(ctx, d, func(v history.Item) { t.addVersion(ctx, d, v) })
	if d.parent == nil {
		names, _ := Subdirs(ctx, d.live)
		for _, name := range names {
			t.add(ctx, Existing(Join(d.live, name)))
		}
	}
}

func (t *timeline) addVersion(ctx context.Context, d *Dir, v history.Item) {
	t.written = append(t.written, v.From)
	t.deleted = append(t.deleted, v.To)
	if v.Target.IsDir() && !v.MovedAway {
		t.add(ctx, d.Removed(v))
	}
}

func (t *timeline) lastRemoval() Removal {
	if len(t.deleted) == 0 {
		return Removal{}
	}
	slices.Sort(t.written)
	slices.Sort(t.deleted)
	first := len(t.deleted) - 1
	for first > 0 && !t.separates(t.deleted[first-1], t.deleted[first]) {
		first--
	}
	return Removal{t.deleted[first], first}
}

// separates reports whether two successive deletions belong to different removals.
func (t *timeline) separates(a, b eggs.Time) bool {
	next, _ := slices.BinarySearch(t.written, a)
	if wasWritten := next < len(t.written) && t.written[next] < b; wasWritten {
		return time.Duration(b-a) > shortPause
	}
	return time.Duration(b-a) > longPause
}

// eachDeleted calls f with the last deleted version of each name. It omits what a removed directory had lost before it
// got its name, since its path was another one then.
func eachDeleted(ctx context.Context, d *Dir, f func(history.Item)) error {
	var last history.Item
	for v, err := range d.History(ctx) {
		if err != nil {
			return err
		}
		if v.State != history.Deleted || v.MovedAway || v.To <= d.namedSince() {
			continue
		}
		if last.Name != nil && !slices.Equal(v.Name, last.Name) {
			f(last)
		}
		last = v
	}
	if last.Name != nil {
		f(last)
	}
	return nil
}

// namedSince returns when a removed directory got its last path, and 0 for one that exists.
func (d *Dir) namedSince() (since eggs.Time) {
	for ; d.parent != nil; d = d.parent {
		since = max(since, d.item.From)
	}
	return since
}
