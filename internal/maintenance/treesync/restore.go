package treesync

import (
	"context"
	"fmt"
	"slices"

	"eggsfs/client"
	"eggsfs/internal/maintenance/loss"
)

// DiffForRestore is Diff from the present tree to a snapshot's. Files that are known to be lost count as Modified, so
// that Apply reports them even if both trees have them.
func DiffForRestore(ctx context.Context, c *client.Client, present, snapshot Tree) (*Changes, error) {
	survey, err := loss.NewSurvey(ctx, c)
	if err != nil {
		return nil, err
	}
	lost, err := survey.Paths(ctx, snapshot.View, snapshot.Root)
	if err != nil {
		return nil, err
	}
	return Diff(ctx, present, snapshot, DiffOptions{Force: lost})
}

// isRestore reports whether the destination goes back to a snapshot of its own cluster.
func (a *applier) isRestore() bool {
	_, shares := a.Content.(SharedSpans)
	return shares && !a.Clone
}

// createOptions returns those of a copy of an inode.
func (a *applier) createOptions(like *client.Attr) client.CreateOptions {
	o, restores := createOptions(like), a.isRestore()
	o.Copy = client.CopyOptions{NoAtime: true, Clone: !restores, Exact: restores}
	o.IgnoreStored = restores
	return o
}

// prepare makes the checks that precede the first change.
func (a *applier) prepare(ctx context.Context) (err error) {
	if _, shares := a.Content.(SharedSpans); shares && !a.AcceptLost {
		if a.checker, err = loss.NewChecker(ctx, a.Source); err != nil {
			return err
		}
	}
	if !a.isRestore() {
		return nil
	}
	if err := a.findKeptDirs(ctx); err != nil {
		return err
	}
	return a.checkQuotas(ctx)
}

// checkReadable fails if the source's file with these names is to be shared, but cannot be read. A clone replaces
// nothing, so it relies on what the cluster knows.
func (a *applier) checkReadable(ctx context.Context, names ...*File) error {
	if a.checker == nil || !slices.ContainsFunc(names, func(f *File) bool { return !f.KeepsInode() }) {
		return nil
	}
	check := a.checker.Probe
	if a.Clone {
		check = a.checker.Check
	}
	err := check(ctx, names[0].Source)
	if err == nil {
		return nil
	}
	if a.hasSurplus && slices.ContainsFunc(names, func(f *File) bool { return f.Old.ID == 0 }) {
		a.keepsSurplus.Store(true)
		return fmt.Errorf("the snapshot's file is not restored: %w. It may have another name now, so no file is "+
			"removed until this path exists", err)
	}
	return fmt.Errorf("the snapshot's file is not restored: %w", err)
}

// findKeptDirs sets a.keptDirs.
func (a *applier) findKeptDirs(ctx context.Context) error {
	a.keptDirs = map[string]bool{}
	var previous Change
	for c := range a.relevantChanges {
		displacesDir := previous.displaced && previous.IsDir() && previous.Path == c.Path
		previous = c
		if !displacesDir || a.checker == nil {
			continue
		}
		if err := a.checker.Probe(ctx, &client.Attr{ID: c.New.ID, Size: c.New.Size}); loss.IsUnreadable(err) {
			a.keptDirs[c.Path] = true
		} else if err != nil {
			return err
		}
	}
	return nil
}
