package storecopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/maintenance/storecopy/objects"
)

const heldDir = "held/"

// holdLastCopies copies the objects that a run would delete or replace to held/, if it has for the first time failed to
// read or upload some file. A change gives a file a new inode, so after a rename nothing tells which object is its last
// copy. It precedes the commit, so that a run for which a full or archived store cannot do this changes nothing.
func (r *run) holdLastCopies(ctx context.Context, id, formerSum, sum string) error {
	former, err := manifest.Open(ctx, r.Store, formerSum)
	if err != nil || len(former) == 0 || r.DropLastCopies {
		return err
	}
	parts, err := manifest.Open(ctx, r.Store, sum)
	if err != nil {
		return err
	}
	lost, err := r.findNewLoss(ctx, former, parts)
	if err != nil || lost == nil {
		return err
	}
	if err = r.holdAll(ctx, id, former, parts); err == nil || errors.Is(err, objects.ErrTryAgain) {
		return err
	}
	if r.record.Cleanup == nil {
		if err := cmp.Or(r.deleteDir(ctx, heldDir+id+"/"), r.save(ctx)); err != nil {
			return err
		}
	}
	return refuse("%q is not copied: %s. Its last copy may be among the objects that this run would remove, "+
		"which could not be set aside: %v. Nothing was deleted. To go on regardless, run with --drop-last-copies",
		lost.Path, lost.Problem, err)
}

func (r *run) holdAll(ctx context.Context, id string, former, parts manifest.Parts) error {
	dir, count := heldDir+id+"/", 0
	list := r.temp.Buffer() // WriteTo returns its errors
	defer list.Close()
	copies := batch[*manifest.Entry]{limit: r.BatchFiles}
	copies.process = func(all []*manifest.Entry) error { return r.hold(ctx, dir, all) }
	err := r.joinChanged(ctx, former, parts, func(old, now *manifest.Entry) error {
		if !old.HasObject() || !old.IsRegular() {
			return nil
		}
		replaced := now.HasObject() && now.SHA256 != old.SHA256
		if !replaced && !vacatesKey(old, now) {
			return nil
		}
		count++
		fmt.Fprintf(list, "%s %04o %d:%d %s\n",
			old.SHA256, old.Permissions(), old.UID, old.GID, display.Quote(string(old.Path)))
		copies.weigh(old)
		return copies.add(old)
	})
	if err == nil {
		err = copies.flush()
	}
	if err != nil || count == 0 {
		return err
	}
	r.sayf("a file that could not be copied may have been renamed. Its last copy may be in %s/%s, "+
		"which keeps %s until a run has no exceptions", r.Store, dir, display.Count(count, "former object"))
	return r.putText(ctx, dir+"files.txt", list)
}

// findNewLoss returns a file whose version the run has for the first time failed to get into the store, or nil.
func (r *run) findNewLoss(ctx context.Context, former, parts manifest.Parts) (found *manifest.Entry, err error) {
	isLost := func(e *manifest.Entry) bool {
		return e != nil && e.Problem != "" && (e.Outdated || !e.HasObject())
	}
	err = r.joinChanged(ctx, former, parts, func(old, now *manifest.Entry) error {
		if isLost(now) && (!isLost(old) || old.Inode != now.Inode) {
			found = now
		}
		return nil
	})
	return found, err
}

// hold copies objects below dir. One whose longer key the store refuses goes to other/ there.
func (r *run) hold(ctx context.Context, dir string, all []*manifest.Entry) error {
	r.record.Held = true
	for _, place := range []manifest.Place{manifest.Tree, manifest.Other} {
		there := selected(all, func(e *manifest.Entry) bool { return e.Place == place || e.Place == manifest.Next })
		var failure error
		err := isolate(ctx, &r.Options, there, func(some []*manifest.Entry) error {
			if failure != nil {
				return nil
			}
			names := make([]string, len(some))
			for i, e := range some {
				names[i] = strings.TrimPrefix(e.KeyIn(place), place.Dir())
			}
			return r.Store.CopyAll(ctx, place.Dir(), dir+place.Dir(), names)
		}, func(e *manifest.Entry, _ error) {
			failure = r.Store.Copy(ctx, e.KeyIn(place), dir+e.KeyIn(manifest.Other)+"."+string(place))
		})
		if err := cmp.Or(err, failure); err != nil {
			return err
		}
	}
	return nil
}

// releaseLastCopies empties held/ once every file of the source is copied.
func (r *run) releaseLastCopies(ctx context.Context) error {
	if !r.record.Held || r.record.Exceptions > 0 {
		return nil
	}
	r.record.Held = false
	return r.deleteDir(ctx, heldDir)
}

func (r *run) deleteDir(ctx context.Context, dir string) error {
	keys := r.temp.Strings()
	defer keys.Close()
	if err := r.list(ctx, dir, keys); err != nil {
		return err
	}
	if err := r.deleteAll(ctx, keys); err != nil {
		return err
	}
	return r.Store.Prune(ctx, dir)
}
