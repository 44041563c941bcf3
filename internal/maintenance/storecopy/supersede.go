package storecopy

import (
	"context"
	"errors"

	"eggsfs/client"
	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/maintenance/storecopy/objects"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/spill"
)

// maySupersede reports whether a newer snapshot might avoid the failure of the pending run. A first run does not give
// way, since its checkpoint is all that the store can restore. A resync gives way to the next resync.
func (r *run) maySupersede(failure error) bool {
	return r.record.Pending != nil && !r.record.Pending.Resync && r.record.Manifest != "" &&
		!errors.Is(failure, objects.ErrTryAgain) && !errors.Is(failure, manifest.ErrDamaged)
}

// supersede makes a new run the pending one, and frees the space of the uploads that it cannot reuse.
func (r *run) supersede(ctx context.Context, p *plan, next *Pending) error {
	next.Run, next.Supersedes = r.record.Pending.Run, true
	r.record.Pending, r.record.Strays = next, true
	if err := r.save(ctx); err != nil {
		return err
	}
	keys := r.temp.Strings()
	defer keys.Close()
	if err := r.findOutdated(ctx, p, keys); err != nil {
		return err
	}
	if err := r.deleteAll(ctx, keys); err != nil {
		r.sayf("some uploads of %s stay until a run has no exceptions: %v", r.stuck.Name, err)
	}
	return r.removeSnapshots(ctx, func(client.NamedSnapshot) bool { return true })
}

// findOutdated collects the keys that the stuck run may have written for paths that have changed since.
func (r *run) findOutdated(ctx context.Context, p *plan, keys *spill.Strings) error {
	now := treesync.Tree{View: p.view, Root: p.snapshot.Root}
	then := treesync.Tree{View: r.Cluster.InSnapshot(*r.stuck), Root: r.stuck.Root}
	undo, err := treesync.Diff(ctx, now, then, treesync.DiffOptions{Spill: r.Spill})
	if err != nil {
		return err
	}
	defer undo.Close()
	return join(p.base.Entries(ctx, r.Store), (&plan{changes: undo}).changed, func(old, e *manifest.Entry) error {
		if e == nil || e.Inode == 0 || e.IsDir() {
			return nil
		}
		e.Run = r.record.Pending.Run
		keys.Add(e.KeyIn(manifest.Other))
		if !e.FitsTree() {
			return nil
		}
		keys.Add(e.KeyIn(manifest.Next))
		if old == nil {
			keys.Add(e.KeyIn(manifest.Tree))
		}
		return nil
	})
}
