package storecopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"eggsfs/client"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/maintenance/storecopy/objects"
	"eggsfs/internal/spill"
)

// cleanUp does the steps after the commit. Each can be repeated.
func (r *run) cleanUp(ctx context.Context) error {
	r.Progress.begin("replacing and deleting objects", 0)
	parts, err := manifest.Open(ctx, r.Store, r.record.Manifest)
	if err != nil {
		return err
	}
	former, err := manifest.Open(ctx, r.Store, r.record.Cleanup.Former)
	if err != nil {
		return err
	}
	if !r.record.Cleanup.Deleted {
		if err := r.deleteSurplus(ctx, former, parts); err != nil {
			return err
		}
	}
	if err := r.emptyNext(ctx, parts.Without(former)); err != nil {
		return err
	}
	if err := r.writeExceptions(ctx, parts); err != nil {
		return err
	}
	if err := r.releaseLastCopies(ctx); err != nil {
		return err
	}
	r.record.Cleanup = nil
	if err := r.save(ctx); err != nil {
		return err
	}
	if err := r.removeSnapshots(ctx, func(client.NamedSnapshot) bool { return true }); err != nil {
		return err
	}
	if err := r.deleteOtherManifests(ctx, parts); err != nil {
		return err
	}
	r.sayf("copied %s: %d uploaded, %d deleted", r.record.Snapshot.Name, r.uploaded, r.deleted)
	r.uploaded, r.deleted = 0, 0
	return nil
}

func (r *run) list(ctx context.Context, dir string, keys *spill.Strings) error {
	return r.Store.List(ctx, dir, func(key string) error {
		keys.Add(key)
		return nil
	})
}

// deleteAll deletes objects, and empties keys.
func (r *run) deleteAll(ctx context.Context, keys *spill.Strings) error {
	defer keys.Close()
	b := batch[string]{limit: r.BatchFiles, process: func(keys []string) error { return r.Store.Delete(ctx, keys) }}
	if err := r.temp.Err(); err != nil { // the keys may be the result of an incomplete comparison
		return err
	}
	for key := range keys.Sorted() {
		if err := b.add(key); err != nil {
			return err
		}
		r.Progress.advance()
	}
	return cmp.Or(b.flush(), r.temp.Err())
}

// deleteSurplus deletes the objects and directories that the new manifest does not need.
func (r *run) deleteSurplus(ctx context.Context, former, parts manifest.Parts) error {
	keys, dirs := r.temp.Strings(), r.temp.Strings()
	defer keys.Close()
	defer dirs.Close()
	if err := r.findRemoved(ctx, former, parts, keys, dirs); err != nil {
		return err
	}
	r.deleted += int64(keys.Len())
	if err := r.deleteAll(ctx, keys); err != nil {
		return err
	}
	complete := r.record.Exceptions == 0
	if r.record.Cleanup.Resync && complete {
		if err := r.Store.Delete(ctx, []string{rejectedKey}); err != nil {
			return err
		}
	}
	if r.record.Cleanup.Resync || r.record.Strays && complete {
		r.record.Strays = r.record.Strays && !complete
		if err := r.findStrays(ctx, parts, keys); err != nil {
			return err
		}
		if keys.Len() > 0 {
			dirs.Add(manifest.Tree.Dir())
		}
		r.deleted += int64(keys.Len())
		if err := r.deleteAll(ctx, keys); err != nil {
			return err
		}
	}
	for dir := range dirs.Sorted() {
		if err := r.Store.Prune(ctx, dir); err != nil && ctx.Err() == nil {
			r.sayf("the empty directory %q stays: %v", dir, err)
		}
	}
	return r.temp.Err()
}

// joinChanged visits the paths of the parts that two manifests do not share.
func (r *run) joinChanged(
	ctx context.Context, former, parts manifest.Parts, visit func(old, now *manifest.Entry) error,
) error {
	return join(former.Without(parts).Entries(ctx, r.Store), parts.Without(former).Entries(ctx, r.Store), visit)
}

// vacatesKey reports whether a path no longer needs the key of its former object. Either entry may be nil.
func vacatesKey(old, now *manifest.Entry) bool {
	return old.HasObject() && (!now.HasObject() || now.Keys()[0] != old.Keys()[0])
}

// awaitsMove reports whether this run has uploaded the object of an entry, which may be nil, to next/.
func (r *run) awaitsMove(e *manifest.Entry) bool {
	return e != nil && e.Place == manifest.Next && e.Run == r.record.Cleanup.Run
}

// findRemoved collects the keys, and the topmost directories, that only the former manifest has.
func (r *run) findRemoved(ctx context.Context, former, parts manifest.Parts, keys, dirs *spill.Strings) error {
	if len(former) == 0 {
		return nil
	}
	var lastDir manifest.Text
	return r.joinChanged(ctx, former, parts, func(old, now *manifest.Entry) error {
		wasDir, isDir := old != nil && old.IsDir(), now != nil && now.IsDir()
		if wasDir && !isDir && old.FitsTree() && !manifest.Below(old.Path, lastDir) {
			lastDir = old.Path
			dirs.Add(old.KeyIn(manifest.Tree))
		}
		if vacatesKey(old, now) {
			keys.Add(old.Keys()[0])
		}
		return nil
	})
}

// findStrays collects the keys that the store lists, and the manifest lacks. It finds none if one of them may be the
// only copy of a file: under a former name, or as a store spells it that changes names.
func (r *run) findStrays(ctx context.Context, parts manifest.Parts, strays *spill.Strings) error {
	listed, known, expected := r.temp.Strings(), r.temp.Strings(), r.temp.Strings()
	defer listed.Close()
	defer known.Close()
	defer expected.Close()
	if err := cmp.Or(r.list(ctx, manifest.Tree.Dir(), listed), r.list(ctx, manifest.Other.Dir(), listed)); err != nil {
		return err
	}
	unaccounted := ""
	for e, err := range parts.Entries(ctx, r.Store) {
		if err != nil {
			return err
		}
		for _, key := range e.Keys() {
			known.Add(key)
		}
		if e.HasObject() && !r.awaitsMove(e) {
			expected.Add(e.Keys()[0])
		} else if e.Problem != "" {
			unaccounted = e.KeyIn(manifest.Tree)
		}
	}
	subtract(expected, listed, func(key string) { unaccounted = key })
	subtract(listed, known, strays.Add)
	if unaccounted != "" && strays.Len() > 0 {
		r.sayf("keeping %s that the manifest lacks, since %q may be among them under another name",
			display.Count(strays.Len(), "object"), unaccounted)
		strays.Close()
	}
	return nil
}

// emptyNext moves the run's objects from next/ to tree/, and deletes what failed uploads have left there.
func (r *run) emptyNext(ctx context.Context, changed manifest.Parts) error {
	moves := batch[*manifest.Entry]{limit: r.BatchFiles}
	moves.process = func(all []*manifest.Entry) error { return r.move(ctx, all) }
	for e, err := range changed.Entries(ctx, r.Store) {
		if err == nil && r.awaitsMove(e) {
			moves.weigh(e)
			err = moves.add(e)
		}
		if err != nil {
			return err
		}
	}
	if err := moves.flush(); err != nil {
		return err
	}
	left := r.temp.Strings()
	defer left.Close()
	if err := r.list(ctx, manifest.Next.Dir(), left); err != nil {
		return err
	}
	if left.Len() == 0 && !r.record.Cleanup.Deleted { // nothing was there
		return nil
	}
	return cmp.Or(r.deleteAll(ctx, left), r.Store.Prune(ctx, manifest.Next.Dir()))
}

// move moves objects to tree/. One whose name the store refuses there is copied to other/. Any other failure ends
// the run, and the next one tries again, unless it is a resync: that is the way past a refusal in unknown words.
func (r *run) move(ctx context.Context, all []*manifest.Entry) error {
	if !r.record.Cleanup.Deleted {
		r.record.Cleanup.Deleted = true
		if err := r.save(ctx); err != nil {
			return err
		}
	}
	keys, names := make([]string, len(all)), make([]string, len(all))
	for i, e := range all {
		keys[i] = e.KeyIn(manifest.Next)
		names[i] = strings.TrimPrefix(keys[i], manifest.Next.Dir())
	}
	moveErr := r.Store.Move(ctx, manifest.Next.Dir(), manifest.Tree.Dir(), names)
	if errors.Is(moveErr, objects.ErrTryAgain) {
		return moveErr
	}
	left, err := r.Store.Stat(ctx, keys)
	if err != nil {
		return cmp.Or(moveErr, err)
	}
	givesUp := r.Resync && moveErr != nil && !errors.Is(moveErr, objects.ErrPassing)
	for i, e := range all {
		_, isLeft := left[keys[i]]
		isRefused := errors.Is(moveErr, objects.BadName(e.KeyIn(manifest.Tree))) || givesUp
		if !isLeft || !isRefused {
			continue
		}
		if err := r.Store.Copy(ctx, keys[i], e.KeyIn(manifest.Other)); err != nil {
			return err
		}
		delete(left, keys[i])
		r.sayf("%q is stored as %s: %v", e.Path, e.KeyIn(manifest.Other), moveErr)
	}
	if len(left) > 0 {
		first := slices.Min(slices.Collect(maps.Keys(left)))
		return fmt.Errorf("move %q in %s: %w. If that lasts, 'eggs-rclone --resync JOB' keeps the file in other/",
			first, r.Store, cmp.Or(moveErr, errNotMoved))
	}
	r.Progress.Done.Add(int64(len(all)))
	return nil
}

var errNotMoved = errors.New("an object was not moved to tree/")

// exceptionOf says what the store has of a file with a problem.
func exceptionOf(e *manifest.Entry) string {
	switch {
	case !e.HasObject():
		return "not copied"
	case e.Outdated:
		return "earlier copy kept"
	}
	return "copy kept"
}

// writeExceptions lists the problems in the store, and reports them.
func (r *run) writeExceptions(ctx context.Context, parts manifest.Parts) error {
	text := r.temp.Buffer() // WriteTo returns its errors
	defer text.Close()
	parts = selected(parts, func(p manifest.Part) bool { return p.Problems > 0 })
	for e, err := range parts.Entries(ctx, r.Store) {
		if err != nil {
			return err
		}
		if e.Problem != "" {
			fmt.Fprintf(text, "%s: %s\n", exceptionOf(e), display.Quote(string(e.Path)))
			r.Problem(string(e.Path), fmt.Errorf("%s: %s", exceptionOf(e), e.Problem))
		}
	}
	return r.putText(ctx, exceptionsKey, text)
}

func (r *run) putText(ctx context.Context, key string, text io.WriterTo) error {
	write := func(w io.Writer) error {
		_, err := text.WriteTo(w)
		return err
	}
	return r.Store.Put(ctx, []objects.Upload{{Key: key, Write: write}})
}

// deleteOtherManifests also notices a missing part that the run had no need to read.
func (r *run) deleteOtherManifests(ctx context.Context, parts manifest.Parts) error {
	listed, needed, others := r.temp.Strings(), r.temp.Strings(), r.temp.Strings()
	defer listed.Close()
	defer needed.Close()
	defer others.Close()
	if err := r.list(ctx, manifest.Dir, listed); err != nil {
		return err
	}
	needed.Add(manifest.Key(r.record.Manifest))
	for _, p := range parts {
		needed.Add(manifest.Key(p.Sum))
	}
	var missing error
	subtract(needed, listed, func(key string) {
		missing = fmt.Errorf("list %s/%s: %w: the object is missing", r.Store, key, manifest.ErrDamaged)
	})
	subtract(listed, needed, others.Add)
	if err := cmp.Or(r.temp.Err(), missing); err != nil {
		return err
	}
	return r.deleteAll(ctx, others)
}
