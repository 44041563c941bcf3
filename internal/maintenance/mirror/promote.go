package mirror

import (
	"context"
	"fmt"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/mirrors"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/wire"
)

// PromoteReport describes the tree of a promoted volume.
type PromoteReport struct {
	Base     string    // the last finished round; "": there was none
	Time     eggs.Time // of the source's snapshot in that round. Later changes are only at the source
	Failed   []string  // files that this round could not read, so that they are outdated or missing
	Restored bool      // an unfinished round was undone
	// Incomplete is set by ForcePromote if the tree is that of an unfinished round.
	Incomplete bool
	// Lost is set by ForcePromote: the files of that round that the replica cannot read. One that the unfinished round
	// has replaced keeps that newer version.
	Lost      []string
	Unchecked bool // the search for them has not ended
}

// Promote makes a replica writable, with the tree of its last finished round. It needs no source, and fences the
// process that runs the mirror. After an error it can be repeated. Kinds: NotExist if the volume follows no source, and
// Conflict if a round has changed the tree and there is no base to restore, or if the base has lost files.
func Promote(ctx context.Context, replica *client.Client, volume eggs.InodeID) (PromoteReport, error) {
	report, err := promote(ctx, replica, volume, false)
	return report, fail("Promote", err)
}

// ForcePromote is Promote, but leaves the tree as it is if there is no base, or that cannot be restored. It
// accepts lost files.
func ForcePromote(ctx context.Context, replica *client.Client, volume eggs.InodeID) (PromoteReport, error) {
	report, err := promote(ctx, replica, volume, true)
	return report, fail("Promote", err)
}

func promote(ctx context.Context, c *client.Client, volume eggs.InodeID, force bool) (PromoteReport, error) {
	r := &replica{c: c, volume: volume}
	m, err := c.Mirror(ctx, volume)
	if err == nil && m.State == wire.Mirror_STARTING { // no round has run, and a stalled mount must not prevent it
		return PromoteReport{}, mirrors.CancelFollow(ctx, c, volume)
	}
	if err == nil && !force { // a refusal should not stop the round that would lift it
		err = r.checkPromotable(ctx, m)
	}
	if err == nil {
		r.w, err = mirrors.TakeOver(ctx, c, volume)
	}
	if err != nil {
		return PromoteReport{}, err
	}
	m = r.w.Record()
	report := PromoteReport{Base: m.Base, Time: eggs.Time(m.BaseTime), Failed: m.Failed}
	switch last, err := r.snapshotToRestore(ctx, m); {
	case force && IsFatal(err):
		report.Incomplete = true
	case err != nil:
		return PromoteReport{}, err
	case last.Root != 0:
		err := r.restore(ctx, last, func(path string) error {
			if !force {
				return lostFilesError([]string{path})
			}
			report.Lost = append(report.Lost, path)
			return nil
		})
		if err != nil && (!force || treesync.AffectsAll(err)) {
			return PromoteReport{}, err
		}
		report.Incomplete = err != nil || len(report.Lost) > 0
		report.Restored = !report.Incomplete
	}
	if force {
		lost, err := r.lostFiles(ctx, client.NamedSnapshot{})
		report.Unchecked = err != nil
		report.Lost = slices.Compact(slices.Sorted(slices.Values(append(report.Lost, lost...))))
	}
	if err := r.removeOtherRounds(ctx); err != nil {
		return PromoteReport{}, err
	}
	return report, r.w.Promote(ctx)
}

// checkPromotable changes nothing.
func (r *replica) checkPromotable(ctx context.Context, m *wire.Mirror) error {
	last, err := r.snapshotToRestore(ctx, m)
	if err != nil || m.State == wire.Mirror_PROMOTING {
		return err
	}
	lost, err := r.lostFiles(ctx, last)
	if len(lost) > 0 {
		return lostFilesError(lost)
	}
	if err != nil {
		return fmt.Errorf("searching for lost files, which `eggs mirror promote --force` does not need: %w", err)
	}
	return nil
}

// snapshotToRestore returns the zero value if the tree can be promoted as it is.
func (r *replica) snapshotToRestore(ctx context.Context, m *wire.Mirror) (none client.NamedSnapshot, _ error) {
	if m.Round == "" || m.State == wire.Mirror_PROMOTING {
		return none, nil
	}
	all, err := r.c.NamedSnapshots(ctx, r.volume)
	if last, ok := findReplicaBase(all, m); ok || err != nil {
		return last, err
	}
	why := "the snapshot " + m.Base + " of the last finished round has been removed"
	if m.Base == "" {
		why = "it is the first one"
		if before, ok := findSaved(all, m, beforeFollow); ok {
			if changed, err := r.listChanges(ctx, treeOf(r.c, before), r.live()); err != nil || changed.count == 0 {
				return none, err
			}
		}
	}
	return none, fatal(eggs.Conflict, "the replica has only part of a round, and %s. Let `eggs mirror run` finish "+
		"it, or run `eggs mirror promote --force VOLUME` to accept an incomplete tree", why)
}

// removeOtherRounds leaves of the pair's snapshots only the base, which a failback needs.
func (r *replica) removeOtherRounds(ctx context.Context) error {
	m := r.w.Record()
	if m.SourceRoot == 0 || m.State == wire.Mirror_PROMOTING {
		return nil
	}
	pairs := pairsOf(m, pairPrefix(location{m.SourceCluster, eggs.InodeID(m.SourceRoot)}, r.location()))
	all, err := r.c.NamedSnapshots(ctx, r.volume)
	for _, s := range all {
		ofMirror := isOfPair(s.Name, pairs) || isMarker(s)
		if err == nil && ofMirror && s.Name != m.Base && s.Key == "" && !s.Held {
			err = remove(r.w.Context(ctx), r.c, s)
		}
	}
	return err
}
