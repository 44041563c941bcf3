package mirror

import (
	"context"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/loss"
)

// findLost sets r.lost to the files of the base that the replica's cluster knows to be lost. That may take a walk,
// so it is not repeated while the cluster has the same lost files: old snapshots and other volumes may keep them.
func (r *round) findLost(ctx context.Context) (err error) {
	if r.checker, err = loss.NewChecker(ctx, r.cfg.Replica); err != nil {
		return err
	}
	if r.losses, err = r.checker.ConfirmedSurvey(ctx); err != nil || r.losses.Equal(r.repaired) {
		return err
	}
	tree := treeOf(r.cfg.Replica, r.base.replica)
	if r.lost, err = r.losses.Paths(ctx, tree.View, tree.Root); len(r.lost) > 0 {
		r.log.Warn("the replica has lost files, which are fetched again", "files", len(r.lost), "first", "/"+r.lost[0])
	}
	return err
}

// noteRepaired follows the commit of a round.
func (r *round) noteRepaired() {
	r.moreLost = len(r.lost) == loss.MaxPaths
	if !r.moreLost {
		r.repaired = r.losses
	}
}

// lostSearchTime bounds how long a failover waits for the names of lost files. The replica may have a billion files.
const lostSearchTime = 2 * time.Minute

// lostFiles returns the files that are known to be lost in the tree that a promotion would give. With an error it
// returns those that it has found.
func (r *replica) lostFiles(ctx context.Context, toRestore client.NamedSnapshot) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, lostSearchTime)
	defer cancel()
	checker, err := loss.NewChecker(ctx, r.c)
	if err != nil {
		return nil, err
	}
	survey, err := checker.ConfirmedSurvey(ctx)
	if err != nil {
		return nil, err
	}
	tree := r.live()
	if toRestore.Root != 0 {
		tree = treeOf(r.c, toRestore)
	}
	return survey.Paths(ctx, tree.View, tree.Root)
}

func lostFilesError(paths []string) error {
	var lost examples
	for _, p := range paths {
		lost.add("%q", "/"+p)
	}
	return fatal(eggs.Conflict, "the replica cannot read %s of its last round: %v. If the source still exists, let "+
		"`eggs mirror run VOLUME --source-key-file FILE` fetch them again. Otherwise run "+
		"`eggs mirror promote --force VOLUME`",
		display.Count(len(paths), "file"), &lost)
}
