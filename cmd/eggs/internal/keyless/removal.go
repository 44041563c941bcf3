package keyless

import (
	"cmp"
	"context"
	"os"
	"slices"
	"strings"
	"time"
	"unique"

	"eggsfs/cmd/eggs/internal/transfer"
	"eggsfs/eggs"
	"eggsfs/internal/client/history"
	"eggsfs/internal/model/actor"
)

// The pauses between deletions that separate two removals.
const (
	longPause  = time.Minute // rm(1) waits less for a failover or an eviction
	shortPause = time.Second // if a file was written during it, or it follows a file that has lived for less
)

// companions are the suffixes of files that harm the file of the plain name if they come back alone. An old journal
// makes SQLite undo a committed transaction.
var companions = []string{"-journal", "-wal", "-shm", ".wal", ".lock"}

// Removal is the last burst of deletions in a tree, without the files that other programs have deleted meanwhile.
type Removal struct {
	Began  eggs.Time // its first deletion; 0: there is none
	Others int       // deleted entries that are no part of it
	// Companions has the paths of the deleted journals and lock files of files that exist.
	Companions map[eggs.InodeID]string

	by unique.Handle[actor.Actor]
}

func (r *Removal) includes(v history.Item) bool {
	return r.has(deletionOf(v)) && r.Companions[v.Target] == ""
}

func (r *Removal) has(d deletion) bool {
	return r.Began != 0 && d.at >= r.Began && (d.isDir || d.by == r.by)
}

type deletion struct {
	written, at eggs.Time
	by          unique.Handle[actor.Actor]
	isDir       bool
}

func deletionOf(v history.Item) deletion {
	return deletion{v.From, v.To, unique.Make(*cmp.Or(v.Actor, &actor.Actor{})), v.Target.IsDir()}
}

// timeline has the deleted entries of a tree.
type timeline struct {
	written    []eggs.Time
	deleted    []deletion
	companions map[eggs.InodeID]string
}

func newTimeline() *timeline { return &timeline{companions: map[eggs.InodeID]string{}} }

// add adds the entries at and below a directory. It skips what it cannot read, which the restore then reports.
func (t *timeline) add(ctx context.Context, d *Dir) {
	_ = eachDeleted(ctx, d, func(v history.Item) {
		if p := Join(d.Path, string(v.Name)); !v.Target.IsDir() && isCompanion(p) {
			t.companions[v.Target] = p
		} else {
			t.addVersion(ctx, d, v)
		}
	})
	if d.parent == nil {
		names, _ := Subdirs(ctx, d.live)
		for _, name := range names {
			t.add(ctx, Existing(Join(d.live, name)))
		}
	}
}

func isCompanion(p string) bool {
	return slices.ContainsFunc(companions, func(suffix string) bool {
		main, ok := strings.CutSuffix(p, suffix)
		if !ok {
			return false
		}
		info, err := os.Stat(main)
		return err == nil && info.Mode().IsRegular()
	})
}

func (t *timeline) addVersion(ctx context.Context, d *Dir, v history.Item) {
	t.written = append(t.written, v.From)
	t.deleted = append(t.deleted, deletionOf(v))
	if v.Target.IsDir() && !v.MovedAway {
		t.add(ctx, d.Removed(v))
	}
}

func (t *timeline) lastRemoval() Removal {
	r := Removal{Companions: t.companions}
	if len(t.deleted) == 0 {
		return r
	}
	slices.Sort(t.written)
	slices.SortFunc(t.deleted, func(a, b deletion) int { return cmp.Compare(b.at, a.at) }) // the newest first
	n := 1
	for n < len(t.deleted) && !t.separates(t.deleted[n], t.deleted[n-1].at) {
		n++
	}
	burst := t.deleted[:n]
	lastFile := slices.IndexFunc(burst, func(d deletion) bool { return !d.isDir }) // rmdir(1) may follow rm(1)
	r.by = burst[max(lastFile, 0)].by
	for _, d := range burst {
		if d.by == r.by {
			r.Began = d.at
		}
	}
	r.Others = len(slices.DeleteFunc(t.deleted, r.has))
	return r
}

// separates reports whether a deletion and the next one belong to different removals.
func (t *timeline) separates(d deletion, next eggs.Time) bool {
	i, _ := slices.BinarySearch(t.written, d.at)
	wasWritten, wasTemporary := i < len(t.written) && t.written[i] < next, d.at-d.written < next-d.at
	if wasWritten || wasTemporary {
		return time.Duration(next-d.at) > shortPause
	}
	return time.Duration(next-d.at) > longPause
}

// eachDeleted calls f with the last deleted version of each name. It omits what a removed directory had lost before it
// got its name, since its path was another one then.
func eachDeleted(ctx context.Context, d *Dir, f func(history.Item)) error {
	var last history.Item
	for v, err := range d.History(ctx) {
		if err != nil {
			return err
		}
		if v.State != history.Deleted || v.MovedAway || v.To <= d.namedSince() || IsDraft(v) {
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

// IsDraft reports whether a version had the temporary name of a copy.
func IsDraft(v history.Item) bool {
	return transfer.IsTempName(string(v.Name)) && !v.Target.IsDir() && time.Duration(v.To-v.From) < longPause
}
