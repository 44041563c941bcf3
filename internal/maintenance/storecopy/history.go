package storecopy

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treesync"
)

const resyncAdvice = "If that is intended, run with --resync, which replaces the copy. " +
	"To keep it, set a new DESTINATION first"

func (r *run) makeSnapshot(ctx context.Context) (client.NamedSnapshot, error) {
	for now := time.Now().UTC(); ; now = now.Add(time.Nanosecond) {
		name := "rclone-" + r.Name + now.Format("-20060102T150405.000000000Z")
		if !slices.ContainsFunc(r.snapshots, func(s client.NamedSnapshot) bool { return s.Name == name }) {
			s, err := r.Cluster.MakeSnapshot(ctx, r.Root, name, client.SnapshotOptions{})
			if mixed := treesync.CheckConsistent(s); mixed != nil {
				return s, cmp.Or(r.Cluster.RemoveRoutineSnapshot(ctx, s), mixed)
			}
			return s, err
		}
	}
}

// listSnapshots finds the snapshots of the job's runs.
func (r *run) listSnapshots(ctx context.Context) ([]client.NamedSnapshot, error) {
	own := regexp.MustCompile(`^rclone-` + regexp.QuoteMeta(r.Name) + `-\d{8}T\d{6}\.\d{9}Z$`)
	return r.findSnapshots(ctx, own.MatchString)
}

// findSnapshots searches by name among the snapshots of the job's directory, and of removed ones that had its path.
func (r *Job) findSnapshots(ctx context.Context, matches func(name string) bool) ([]client.NamedSnapshot, error) {
	all, err := r.Cluster.NamedSnapshots(ctx)
	all = selected(all, func(s client.NamedSnapshot) bool { return matches(s.Name) })
	if err != nil || len(all) == 0 {
		return nil, err
	}
	var ids []eggs.InodeID
	for _, s := range all {
		ids = append(ids, s.Root)
	}
	roots, err := r.Cluster.SnapshotRoots(ctx, ids...)
	return slices.DeleteFunc(all, func(s client.NamedSnapshot) bool {
		return s.Root != r.Root && roots[s.Root].Path != r.Source
	}), err
}

// removeSnapshots removes some of the job's snapshots, unless the record names them.
func (r *run) removeSnapshots(ctx context.Context, selects func(client.NamedSnapshot) bool) error {
	all, err := r.listSnapshots(ctx)
	if err != nil {
		return err
	}
	for _, s := range all {
		if !selects(s) || r.record.Snapshot.is(s) || r.newestRecorded().is(s) {
			continue
		}
		if err := r.Cluster.HoldSnapshot(ctx, s, false); err != nil {
			return err
		}
		if err := r.Cluster.RemoveRoutineSnapshot(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) find(s *Snapshot) (client.NamedSnapshot, bool) {
	if i := slices.IndexFunc(r.snapshots, s.is); i >= 0 {
		return r.snapshots[i], true
	}
	return client.NamedSnapshot{}, false
}

// newestRecorded returns the pending snapshot, or else the base, or nil.
func (r *run) newestRecorded() *Snapshot {
	if r.record.Pending != nil {
		return &r.record.Pending.Snapshot
	}
	return r.record.Snapshot
}

// checkHistory refuses unless the record, the source and its snapshots belong together.
func (r *run) checkHistory(ctx context.Context) error {
	record := &r.record
	switch {
	case record.Format == 0:
		return r.checkUnused(ctx)
	case record.Job != r.Name:
		return refuse("%s belongs to the job %q. %s", r.Store, record.Job, resyncAdvice)
	case r.ClusterID != "" && record.Cluster != "" && r.ClusterID != record.Cluster:
		return refuse("%s is a copy of another cluster, or the source was restored from a backup. %s",
			r.Store, resyncAdvice)
	}
	needed := []*Snapshot{r.newestRecorded()}
	if record.Pending != nil && !record.Pending.Resync && record.Snapshot != nil {
		needed = append(needed, record.Snapshot)
	}
	for _, s := range needed {
		if _, ok := r.find(s); !ok {
			return refuse("%q lacks the snapshot %q, on which the copy is based: "+
				"it was removed, or the source was moved, replaced or restored. %s", r.Source, s.Name, resyncAdvice)
		}
	}
	newest, _ := r.find(needed[0])
	isLater := func(s client.NamedSnapshot) bool { // in a mirror's replica, either order alone may be reversed
		return s.Held && s.Time > newest.Time && s.Epoch > newest.Epoch
	}
	if slices.ContainsFunc(r.snapshots, isLater) {
		return refuse("%s is older than the last copy of %q: it was changed or rolled back. %s",
			r.Store, r.Source, resyncAdvice)
	}
	if record.Host != r.Host && !r.TakeOver {
		return refuse("the machine %q maintains %s. Stop its job, and run with --take-over", record.Host, r.Store)
	}
	return nil
}

// checkUnused is checkHistory for a store without a record.
func (r *run) checkUnused(ctx context.Context) error {
	if slices.ContainsFunc(r.snapshots, func(s client.NamedSnapshot) bool { return s.Held }) {
		return refuse("%q was copied before, but %s has no copy.json: it was changed or emptied. %s",
			r.Source, r.Store, resyncAdvice)
	}
	return r.Store.List(ctx, "", func(key string) error {
		if key == spareKey { // a first run was killed while it wrote this
			return nil
		}
		return refuse("%s is not empty, and has no copy.json. %s", r.Store, resyncAdvice)
	})
}
