package mirror

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/model/fileattr"
	"eggsfs/wire"
)

// locateSource finds the directory that the record's path names now.
func locateSource(ctx context.Context, c *client.Client, m *wire.Mirror) (location, error) {
	root, err := c.Walk(ctx, m.SourcePath)
	if k := eggs.KindOf(err); k == eggs.NotExist || k == eggs.NotDir || err == nil && !root.ID.IsDir() {
		return location{}, fatal(eggs.NotExist, "the source has no directory %q. The replica is unchanged. Check the "+
			"source's key, since the path starts at its volume. If the directory was moved or removed, put it "+
			"back, or run `eggs mirror promote VOLUME` to keep the replica", m.SourcePath)
	}
	if err != nil {
		return location{}, fmt.Errorf("the source: %w", err)
	}
	return location{c.Routes().GetCluster(), root.ID}, nil
}

// checkSource fails unless the source is the one that the record's snapshots are from.
func checkSource(m *wire.Mirror, source location) error {
	switch {
	case m.SourceRoot == 0:
	case m.SourceCluster != source.cluster:
		return fatal(eggs.Conflict, "the source was cluster %v and is now %v: it has been restored from a backup, or "+
			"replaced. %s", eggs.ClusterID(m.SourceCluster), eggs.ClusterID(source.cluster), resyncAdvice)
	case eggs.InodeID(m.SourceRoot) != source.root:
		return fatal(eggs.Conflict, "the source's path %q is no longer the same directory: the directory has been "+
			"replaced, or the key is for another volume. %s", m.SourcePath, resyncAdvice)
	}
	return nil
}

// checkReplica fails if the replica's cluster was restored from a backup after the record's last round began. The
// volume may have been promoted since the backup, and the blocks of its base may have been erased. The source must have
// passed checkSource, so that only the cluster's new id can have changed the pair.
func checkReplica(m *wire.Mirror, prefix string) error {
	last := pairPrefixOf(m.Round)
	if last == "" && m.Finished != 0 { // an adopted base may be of an earlier pair
		last = pairPrefixOf(m.Base)
	}
	if last == "" || last == prefix {
		return nil
	}
	return fatal(eggs.Conflict, "the replica's cluster has been restored from a backup. If the volume was promoted "+
		"after that backup, the source is outdated. %s", resyncAdvice)
}

// findBase returns the snapshots that the record names as its base.
func findBase(m *wire.Mirror, sources, replicas []client.NamedSnapshot) (b base, err error) {
	missing := func(side string) error {
		return fatal(eggs.NotExist, "the %s no longer has the snapshot %s of the last round: it has been removed or "+
			"replaced. %s", side, m.Base, resyncAdvice)
	}
	var ok bool
	if b.source, ok = findRecorded(sources, m.Base, m.BaseTime); !ok {
		return base{}, missing("source")
	}
	if b.replica, ok = findReplicaBase(replicas, m); !ok {
		return base{}, missing("replica")
	}
	return b, nil
}

// prepare decides what the round starts from, and makes the replica's tree equal to that. It sets r.target if a round
// is to be resumed.
func (r *round) prepare(ctx context.Context) (err error) {
	m := r.record()
	otherPair := cmp.Or(checkSource(m, r.source), checkReplica(m, r.prefix))
	target, resumable := findRecorded(r.sources, m.Round, m.RoundTime)
	switch {
	case resumable && otherPair == nil && m.Resync:
		r.target, r.compares = target, true
		return nil
	case r.resync:
		return r.prepareResync(ctx)
	case otherPair != nil:
		return otherPair
	case m.Base == "" && m.Round == "":
		return r.prepareFirst(ctx)
	case m.Base == "" && resumable:
		r.target = target
		return nil
	case m.Base == "" || m.Resync: // its snapshot is gone, so what it has copied is unknown
		return r.prepareResync(ctx)
	}
	if r.base, err = findBase(m, r.sources, r.replicas); err != nil {
		return err
	}
	if r.target = target; resumable || m.Round == "" {
		return nil
	}
	return r.replica.restore(ctx, r.base.replica, nil)
}

// prepareResync saves the replica's last consistent tree.
func (r *round) prepareResync(ctx context.Context) error {
	m := r.record()
	if last, ok := findReplicaBase(r.replicas, m); ok && m.Round != "" && !m.Resync {
		if err := r.replica.restore(ctx, last, nil); err != nil {
			return err
		}
	}
	prefix := beforeResync
	if m.Base == "" && m.Round == "" {
		prefix = beforeFollow
	}
	saved, err := r.replica.save(ctx, prefix, 0)
	if err == nil {
		r.compares = true
		r.reportSaved(saved, "comparing the whole replica with the source. Its present tree stays in a snapshot")
	}
	return err
}

// prepareFirst accepts a volume that is empty, or that has been the source or the replica of the other side.
func (r *round) prepareFirst(ctx context.Context) error {
	before, err := r.replica.save(ctx, beforeFollow, 0)
	if err != nil {
		return err
	}
	if common, ok := newestCommon(r.sources, r.replicas); ok {
		return r.adopt(ctx, common, before)
	}
	for page, err := range client.EntryPages(ctx, r.cfg.Replica.InSnapshot(before), before.Root, 100, false) {
		if err != nil {
			return err
		}
		if slices.ContainsFunc(page, func(e client.Entry) bool { return !fileattr.BelongsToGateway(e.Name) }) {
			return fatal(eggs.NotEmpty, "the volume is not empty, and has no snapshot of a round in common with the "+
				"source. %s", resyncAdvice)
		}
	}
	return nil
}

// newestCommon returns the last round that both sides have. The cluster key has created its snapshot on the side that
// was the replica.
func newestCommon(sources, replicas []client.NamedSnapshot) (base, bool) {
	for _, here := range slices.Backward(replicas) {
		there, ok := findSnapshot(sources, func(s client.NamedSnapshot) bool { return s.Name == here.Name })
		if ok && isRoundName(here.Name) && (here.Key == "" || there.Key == "") {
			return base{there, here}, true
		}
	}
	return base{}, false
}

// adopt makes a round of an earlier mirror the base. The volume may have changed since. The two snapshots may differ
// too, if that round was partial or a key has replaced one.
func (r *round) adopt(ctx context.Context, b base, before client.NamedSnapshot) error {
	const advice = "The replica is unchanged. To keep it, run `eggs mirror promote VOLUME`. To discard this, run " +
		"`eggs mirror run --rollback VOLUME --source-key-file FILE`; the snapshot %s keeps it"
	changed, err := r.replica.listChanges(ctx, treeOf(r.cfg.Replica, b.replica), treeOf(r.cfg.Replica, before))
	if err != nil {
		return err
	}
	if changed.count > 0 && !r.cfg.Rollback {
		return fatal(eggs.Conflict, "the volume has changes that the source lacks, since the snapshot %s: %v. "+advice,
			b.replica.Name, changed, before.Name)
	}
	r.log.Info("comparing the last snapshot that both sides have", "snapshot", b.replica.Name)
	var differing examples
	_, err = compare(ctx, r.cfg, b, nil, nil, func(d Difference) { differing.add("%s of %q", d.Property, "/"+d.Path) })
	if err != nil {
		return err
	}
	if differing.count > 0 && !r.cfg.Rollback {
		return fatal(eggs.Conflict, "the volume's snapshot %s differs from the source's, as after a partial round: "+
			"%v. "+advice, b.replica.Name, &differing, before.Name)
	}
	if differing.count > 0 {
		return r.prepareResync(ctx)
	}
	if changed.count > 0 {
		r.reportSaved(before, fmt.Sprintf("discarding %s that the source lacks. The present tree stays in a snapshot",
			display.Count(changed.count, "change")))
	}
	err = r.replica.w.Update(ctx, func(m *wire.Mirror) {
		m.Base, m.BaseTime, m.BaseEpoch, m.Round = b.source.Name, int64(b.source.Time), b.replica.Epoch, restoring
		m.SourceCluster, m.SourceRoot = r.source.cluster, uint64(r.source.root)
	})
	if err != nil {
		return err
	}
	r.base, r.pairs = b, pairsOf(r.record(), r.prefix)
	return r.replica.restore(ctx, b.replica, nil) // even without changes, the times of directories may differ
}
