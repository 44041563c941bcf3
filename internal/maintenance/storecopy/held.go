package storecopy

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/storecopy/manifest"
)

const heldDir = "held/"

// holdLastCopies moves the objects that the run would delete or replace to held/, if it has for the first time failed
// to read some file. A change gives a file a new inode, so after a rename nothing tells which object is its last copy.
// A failed upload holds nothing: the source has that file, and a full store needs the room.
func (r *run) holdLastCopies(ctx context.Context, former, parts manifest.Parts) error {
	if found, err := r.hasNewLoss(ctx, former, parts); err != nil || !found {
		return err
	}
	dir, count := heldDir+r.record.Cleanup.Run+"/", 0
	list := r.temp.Buffer() // WriteTo returns its errors
	defer list.Close()
	moves := batch[*manifest.Entry]{limit: r.BatchFiles}
	moves.process = func(all []*manifest.Entry) error { return r.hold(ctx, dir, all) }
	err := r.joinChanged(ctx, former, parts, func(old, now *manifest.Entry) error {
		if !old.HasObject() || !old.IsRegular() {
			return nil
		}
		replaced := r.awaitsMove(now) && now.SHA256 != old.SHA256
		if !replaced && !vacatesKey(old, now) {
			return nil
		}
		count++
		fmt.Fprintf(list, "%s %04o %d:%d %s\n",
			old.SHA256, old.Permissions(), old.UID, old.GID, display.Quote(string(old.Path)))
		moves.weigh(old)
		return moves.add(old)
	})
	if err == nil {
		err = moves.flush()
	}
	if err != nil || count == 0 {
		return err
	}
	r.record.Held = true
	r.sayf("the source cannot read a file that it may have renamed. Its last copy may be in %s/%s, "+
		"which keeps %s until a run has no exceptions", r.Store, dir, display.Count(count, "former object"))
	return r.putText(ctx, dir+"files.txt", list)
}

// hasNewLoss reports whether the run has found a version of a file that neither the source nor the store has.
func (r *run) hasNewLoss(ctx context.Context, former, parts manifest.Parts) (found bool, err error) {
	if r.record.Exceptions == 0 || len(former) == 0 {
		return false, nil
	}
	isLost := func(e *manifest.Entry) bool {
		return e != nil && strings.HasPrefix(e.Problem, unreadablePrefix) && (e.Outdated || !e.HasObject())
	}
	err = r.joinChanged(ctx, former, parts, func(old, now *manifest.Entry) error {
		if isLost(now) {
			known := isLost(old) && old.Inode == now.Inode
			found = found || !known
		}
		return nil
	})
	return found, err
}

// hold moves objects below dir. One whose longer key the store refuses is copied to other/ there.
func (r *run) hold(ctx context.Context, dir string, all []*manifest.Entry) error {
	for _, place := range []manifest.Place{manifest.Tree, manifest.Other} {
		there := selected(all, func(e *manifest.Entry) bool { return e.Place == place || e.Place == manifest.Next })
		if len(there) == 0 {
			continue
		}
		keys, names := make([]string, len(there)), make([]string, len(there))
		for i, e := range there {
			keys[i] = e.KeyIn(place)
			names[i] = strings.TrimPrefix(keys[i], place.Dir())
		}
		moveErr := r.Store.Move(ctx, place.Dir(), dir+place.Dir(), names)
		left, err := r.Store.Stat(ctx, keys)
		if err != nil {
			return cmp.Or(moveErr, err)
		}
		for i, e := range there {
			if _, ok := left[keys[i]]; !ok {
				continue
			}
			if err := r.Store.Copy(ctx, keys[i], dir+e.KeyIn(manifest.Other)+"."+string(place)); err != nil {
				return err
			}
		}
	}
	return nil
}

// releaseLastCopies empties held/ once every file of the source is copied.
func (r *run) releaseLastCopies(ctx context.Context) error {
	if !r.record.Held || r.record.Exceptions > 0 {
		return nil
	}
	keys := r.temp.Strings()
	defer keys.Close()
	if err := r.list(ctx, heldDir, keys); err != nil {
		return err
	}
	if err := r.deleteAll(ctx, keys); err != nil {
		return err
	}
	r.record.Held = false
	return r.Store.Prune(ctx, heldDir)
}
