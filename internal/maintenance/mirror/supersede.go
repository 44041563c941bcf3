package mirror

import (
	"cmp"
	"context"
	"path"
	"slices"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/treesync"
)

// noteFailure decides whether the next attempt resumes the round, or supersedes it. An outage says nothing about the
// round. A timeout without any progress may be that of one file.
func (m *Mirror) noteFailure(err error, report *Report) {
	progressed := report.Transferred > 0 || report.Written > 0
	switch {
	case !treesync.AffectsAll(err), eggs.KindOf(err) == eggs.Timeout && !progressed:
		m.stuck = true
	case progressed:
		m.stuck = false
	}
}

// supersede replaces the recorded round by one with a new snapshot of the source, which may no longer have the cause of
// its failure. It undoes only the paths at which the two snapshots differ. Each path of the replica then is as in the
// base or as in both snapshots, so either round can go on from there.
func (r *round) supersede(ctx context.Context) error {
	failed := r.target
	if err := r.snapshotSource(ctx); err != nil {
		return err
	}
	from, to := treeOf(r.cfg.Source, failed), treeOf(r.cfg.Source, r.target)
	later, err := treesync.Diff(ctx, from, to, treesync.DiffOptions{})
	if err != nil {
		return err
	}
	defer later.Close()
	if err := r.replica.freeName(ctx, r.replicas, failed.Name); err != nil || isEmpty(later) {
		return err
	}
	if !r.compares {
		return r.undoOutdated(ctx, r.base.replica, later)
	}
	// A resync can go on from any tree, so undoing only serves to free space.
	saved, ok := findSaved(r.replicas, r.record(), beforeResync)
	if !ok {
		saved, ok = findSaved(r.replicas, r.record(), beforeFollow)
	}
	if ok && r.lackedSpace() {
		if err := r.undoOutdated(ctx, saved, later); treesync.AffectsAll(err) {
			return err
		}
	}
	return nil
}

// lackedSpace reports whether the last attempt, which may have been another process's, has failed for lack of space.
func (r *round) lackedSpace() bool { return r.record().Error != "" && r.record().LackedSpace }

// undoOutdated takes the paths of later back to the tree from which the round began.
func (r *round) undoOutdated(ctx context.Context, start client.NamedSnapshot, later *treesync.Changes) error {
	undo, err := r.replica.changesBackTo(ctx, start)
	if err != nil {
		return err
	}
	defer undo.Close()
	if err := undo.Restrict(later); err != nil {
		return err
	}
	err = r.replica.undo(ctx, undo, nil)
	if eggs.KindOf(err) == eggs.Quota && r.base.replica.Root != 0 { // the mixture is larger than the base
		err = r.replica.restore(ctx, r.base.replica, nil)
	}
	if err != nil || !r.lackedSpace() {
		return err
	}
	return r.freeUndone(ctx, undo)
}

func isEmpty(changes *treesync.Changes) bool {
	for range changes.All() {
		return false
	}
	return true
}

// freeUndone frees the files that only the failed round has had. The policy would retain them, and they may be what has
// filled the disks. A name that also has older versions is left to the policy, since those would go too.
func (r *round) freeUndone(ctx context.Context, undone *treesync.Changes) error {
	c, m := r.cfg.Replica, r.record()
	isOlder := func(v client.Version) bool { return v.To != 0 && int64(v.To) <= cmp.Or(m.Finished, m.Since) }
	var g errgroup.Group
	g.SetLimit(parallelFiles)
	for change, err := range undone.All() {
		if err = cmp.Or(err, context.Cause(ctx)); err != nil {
			return cmp.Or(g.Wait(), err)
		}
		if change.Old.ID.Kind() != eggs.KindFile || change.Old.ID == change.New.ID || change.Old.Size == 0 {
			continue
		}
		g.Go(func() error {
			dir, name := change.Old.Parent(), path.Base(change.Path)
			versions, err := c.Versions(ctx, dir, name)
			if err == nil && !slices.ContainsFunc(versions, isOlder) {
				_, err = gc.NewCollector(gc.Config{Client: c}).CollectNow(ctx, dir, name)
			}
			if err != nil { // as for the version that the base retains
				r.log.Debug("a version stays", "path", "/"+change.Path, "error", display.ErrorText(err))
			}
			return nil
		})
	}
	return g.Wait()
}
