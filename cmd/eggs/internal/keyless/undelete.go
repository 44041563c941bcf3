package keyless

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"eggsfs/cmd/eggs/internal/transfer"
	"eggsfs/eggs"
	"eggsfs/internal/client/history"
)

// Undelete restores old versions by copying them out of .snapshot. Its options are those of client.Restore.
type Undelete struct {
	At                         eggs.Time
	As                         string
	Recursive, Replace, DryRun bool

	// Each is called for each entry that was restored, or has failed.
	Each func(Restored)
}

// Restored is the outcome for one entry.
type Restored struct {
	transfer.Copied
	Path       string
	Unfinished bool
	Err        error
}

// restore is one call of Undelete.Run.
type restore struct {
	Undelete
	ctx     context.Context
	stop    context.CancelCauseFunc
	removal Removal
}

var (
	errMoved      = errors.New("it was moved, and not removed; --at TIME copies it as it was")
	errStillNamed = errors.New("it still exists under its name")
)

// Run restores a path. If it is recursive and has no time, it undoes the last removal, and returns that.
func (u Undelete) Run(ctx context.Context, p string) (Removal, error) {
	r := &restore{Undelete: u}
	r.ctx, r.stop = context.WithCancelCause(ctx)
	defer r.stop(nil)
	err := r.path(p)
	return r.removal, Fail("restore", p, cmp.Or(err, context.Cause(r.ctx)))
}

func (r *restore) path(p string) error {
	n, err := Find(r.ctx, p)
	v, found := r.choose(n.Versions)
	stat := os.Lstat
	if r.Recursive && v.To == 0 { // a symlink that has never been replaced stands for its directory
		stat = os.Stat
	}
	if info, failed := stat(p); failed == nil && info.IsDir() && r.As == "" {
		return r.intoExisting(p, n.Dir, v) // its parent need not be readable
	}
	switch {
	case err != nil:
		return err
	case !found:
		return &Error{"restore", p, eggs.NotExist, errNotKept}
	case v.To == 0 && r.At == 0 && r.As != "":
		return &Error{"restore", p, eggs.Conflict, errStillNamed}
	case v.To == 0 && n.Dir.parent == nil && r.As == "":
		return nil
	case r.At == 0 && (v.To == 0 || v.Target.IsDir() && v.State == history.Elsewhere):
		return &Error{"restore", p, eggs.Conflict, errMoved}
	}
	if r.Recursive && r.At == 0 && v.Target.IsDir() {
		t := newTimeline()
		t.addVersion(r.ctx, n.Dir, v)
		r.removal = t.lastRemoval()
	}
	return r.within(n.Dir, func(to *transfer.Folder) { r.version(n.Dir, v, to, cmp.Or(r.As, n.Name)) })
}

// choose returns the version of the time At, or else the last one that has ended, or else the current one.
func (r *restore) choose(versions []history.Item) (history.Item, bool) {
	for _, v := range versions { // "eggs snapshots" rounds its time up
		if v.State == history.Unfinished && v.From <= r.At && r.At < v.From+eggs.Time(time.Millisecond) {
			return v, true
		}
	}
	for _, v := range slices.Backward(versions) {
		wasCurrent := v.From <= r.At && r.At < cmp.Or(v.To, r.At+1)
		isLastEnded := r.At == 0 && v.To != 0 && !v.Announcement
		if wasCurrent || isLastEnded {
			return v, true
		}
	}
	if r.At != 0 || len(versions) == 0 {
		return history.Item{}, false
	}
	return versions[len(versions)-1], true
}

// intoExisting restores the entries of a directory that exists. old is the chosen version of its name in parent, or
// zero. If that is a removed directory, its entries count too, so an interrupted restore can be repeated.
func (r *restore) intoExisting(p string, parent *Dir, old history.Item) error {
	if _, err := Usage(p); err != nil || !r.Recursive {
		return err
	}
	to, err := transfer.OpenFolder(p, r.DryRun)
	if err != nil {
		return err
	}
	defer to.Close()
	hadName := old.Target.IsDir() && old.To != 0
	switch {
	case r.At != 0 && hadName:
		r.entriesAt(parent.At(r.At, string(old.Name)), to)
	case r.At != 0:
		r.entriesAt(Existing(p).At(r.At, ""), to)
	default:
		t := newTimeline()
		t.add(r.ctx, Existing(p))
		wasRemoved := hadName && old.State != history.Elsewhere
		if wasRemoved {
			t.addVersion(r.ctx, parent, old)
		}
		r.removal = t.lastRemoval()
		r.deletedBelow(to)
		if wasRemoved && r.removal.includes(old) {
			r.entriesOf(parent, old, to)
		}
	}
	return nil
}

// within calls f with the directory at the path of d, which it creates again if necessary.
func (r *restore) within(d *Dir, f func(*transfer.Folder)) error {
	if d.parent != nil {
		return r.within(d.parent, func(to *transfer.Folder) {
			r.entry(d.At(d.item.LastInstant(), ""), to, string(d.item.Name), false, f)
		})
	}
	to, err := transfer.OpenFolder(d.live, r.DryRun)
	if err == nil {
		defer to.Close()
		f(to)
	}
	return err
}

// version restores a version of d under a name.
func (r *restore) version(d *Dir, v history.Item, to *transfer.Folder, name string) {
	at, unfinished := cmp.Or(r.At, v.LastInstant()), v.State == history.Unfinished
	if unfinished {
		at = v.LastInstant()
	}
	if err := awaitPast(at); err != nil {
		r.stop(err)
	}
	r.entry(d.At(at, string(v.Name)), to, name, unfinished, func(dir *transfer.Folder) {
		if r.Recursive {
			r.entriesOf(d, v, dir)
		}
	})
}

// entriesOf restores the entries of the directory v of d.
func (r *restore) entriesOf(d *Dir, v history.Item, to *transfer.Folder) {
	if r.At != 0 || v.MovedAway {
		r.entriesAt(d.At(cmp.Or(r.At, v.LastInstant()), string(v.Name)), to)
	} else {
		r.deleted(d.Removed(v), to)
	}
}

// entriesAt restores all that is in a directory under .snapshot.
func (r *restore) entriesAt(from string, to *transfer.Folder) {
	entries, err := os.ReadDir(from)
	r.failDir(to.Path, err)
	for _, e := range entries {
		source := Join(from, e.Name())
		r.entry(source, to, e.Name(), false, func(dir *transfer.Folder) { r.entriesAt(source, dir) })
	}
}

// deleted restores what the removal has deleted from d. Each entry is taken at its own last instant, since the tree may
// have changed during the removal.
func (r *restore) deleted(d *Dir, to *transfer.Folder) (readable bool) {
	err := eachDeleted(r.ctx, d, func(v history.Item) {
		if r.removal.includes(v) {
			r.version(d, v, to, string(v.Name))
		}
	})
	r.failDir(to.Path, err)
	return err == nil
}

// deletedBelow is deleted for a directory that exists, and for those below it.
func (r *restore) deletedBelow(to *transfer.Folder) {
	names, err := Subdirs(r.ctx, to.Handle()) // first, so that restored ones are not among them
	if !r.deleted(&Dir{Path: to.Path, live: to.Handle()}, to) {
		return
	}
	r.failDir(to.Path, err)
	for _, name := range names {
		dir, err := to.Open(name)
		r.failDir(Join(to.Path, name), err)
		if err == nil {
			r.deletedBelow(dir)
			dir.Close()
		}
	}
}

// entry copies one entry, unless it is there already. For a directory it then calls fill.
func (r *restore) entry(from string, to *transfer.Folder, name string, unfinished bool, fill func(*transfer.Folder)) {
	if r.ctx.Err() != nil {
		return
	}
	copied, dir, err := to.Copy(r.ctx, from, name, r.Replace)
	if err != nil || !copied.WasThere {
		r.report(Restored{copied, Join(to.Path, name), unfinished, err})
	}
	if dir != nil {
		defer dir.Close()
		fill(dir)
		r.failDir(dir.Path, dir.Finish(r.ctx))
	}
}

func (r *restore) failDir(p string, err error) {
	if err != nil && r.ctx.Err() == nil {
		r.report(Restored{Copied: transfer.Copied{Type: fs.ModeDir}, Path: p, Err: err})
	}
}

// report ends the restore after an error that the other entries would meet too.
func (r *restore) report(x Restored) {
	x.Err = Fail("restore", x.Path, x.Err)
	switch eggs.KindOf(x.Err) {
	case eggs.Quota, eggs.NoSpace, eggs.Timeout, eggs.Unavailable:
		r.stop(x.Err)
	default:
		r.Each(x)
	}
}
