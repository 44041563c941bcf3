package transfer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/internal/maintenance/fsnode"
	"eggsfs/internal/model/fileattr"
)

// surplusWalk finds the names that only the destination has. It lists the destination, and looks each name up in the
// source. So a source that cannot be read, or whose listing is cut short, makes no name a surplus one. Neither
// does a past time that may lack names.
type surplusWalk struct {
	*copier
	deletes bool        // otherwise it reports the topmost surplus names
	source  fsnode.Node // the top directory
}

// deleteSurplus runs before the copy: a name may have changed its type, and removals change link counts and the times
// of directories. It returns an error if the copy must not begin.
func (t *copier) deleteSurplus(ctx context.Context, j job) error {
	if err := t.checkDeletes(ctx, j); err != nil {
		return err
	}
	(&surplusWalk{copier: t, deletes: true}).enter(ctx, j.from, j.name, target{dir: j.to})
	t.wait()
	return nil
}

// checkDeletes refuses a source that is no directory, or that would empty the destination.
func (t *copier) checkDeletes(ctx context.Context, j job) error {
	from, err := j.from.Open(ctx)
	if err != nil {
		return err
	}
	defer from.Close()
	if !from.Attrs().IsDir() {
		return fmt.Errorf("%s: not a directory, which --delete needs", quote(from.Attrs().Path))
	}
	if empty, err := t.isEmpty(ctx, from, j.name); err != nil || !empty {
		return err
	}
	dir, err := openDir(ctx, j.to, j.name)
	if dir == nil {
		return err
	}
	defer dir.Close()
	if empty, err := t.isEmpty(ctx, dir, j.name); err != nil || empty {
		return err
	}
	return fmt.Errorf("%s: the source is empty, so --delete would remove everything in %s: check that it is mounted",
		quote(from.Attrs().Path), quote(dir.Attrs().Path))
}

// isEmpty reports whether a top directory of a job has only excluded names.
func (t *copier) isEmpty(ctx context.Context, dir fsnode.Node, name string) (bool, error) {
	d := &copiedDir{path: t.pathIn(nil, name)}
	isIncluded := func(e fsnode.Entry) bool { return !t.isExcluded(d, e.Name, e.IsDir) }
	for page, err := range dir.List(ctx) {
		if err != nil || slices.ContainsFunc(page, isIncluded) {
			return false, err
		}
	}
	return true, nil
}

// openDir opens a directory of the destination. It returns nil if the name is free, or has something else.
func openDir(ctx context.Context, parent fsnode.Node, name string) (fsnode.Node, error) {
	dir, err := parent.Open(ctx, name)
	if err != nil {
		return nil, fspath.UnlessGone(err)
	}
	if !dir.Attrs().IsDir() {
		dir.Close()
		return nil, nil
	}
	return dir, nil
}

// reportSurplus reports the surplus names of the jobs that have their destination to themselves.
func (t *copier) reportSurplus(ctx context.Context, jobs []job) {
	names := map[string]int{}
	for _, j := range jobs {
		names[j.name]++
	}
	if names["."] > 0 && len(jobs) > 1 {
		return
	}
	for _, j := range jobs {
		if j.from.IsDir && names[j.name] == 1 {
			(&surplusWalk{copier: t}).enter(ctx, j.from, j.name, target{dir: j.to})
		}
	}
}

// enter compares a directory of the source with the one that has a name in the destination.
func (w *surplusWalk) enter(ctx context.Context, source fsnode.Entry, name string, in target) {
	if w.isExcluded(in.d, name, true) {
		return
	}
	w.folder(ctx, in.d, w.pathIn(in.d, name), func(d *copiedDir) (func() error, error) {
		dir, err := openDir(ctx, in.dir, name)
		if dir == nil {
			return nil, err
		}
		d.hold(dir)
		from, err := openSource(ctx, source)
		if from != nil {
			d.hold(from)
			err = from.CheckComplete(ctx)
		}
		if from == nil || err != nil {
			if !w.DryRun { // the copy and the comparison report it
				err = nil
			}
			return nil, err
		}
		if in.d == nil {
			w.source = from
		} else if w.deletes && isSameDir(dir, w.source) {
			return nil, errKept(dir, isTheSource)
		}
		to := target{dir: dir, d: d}
		return nil, w.eachEntry(ctx, dir, func(e fsnode.Entry) {
			if e.IsDir {
				w.Failures.Add(ctx, w.compare(ctx, from, e, to))
			} else {
				w.file(ctx, d, func() error { return w.compare(ctx, from, e, to) })
			}
		})
	})
}

// compare handles an entry of the destination by what has its name in the source.
func (w *surplusWalk) compare(ctx context.Context, from fsnode.Node, e fsnode.Entry, in target) error {
	if w.isExcluded(in.d, e.Name, e.IsDir) {
		return nil
	}
	source, err := from.Lookup(ctx, e.Name)
	absent := errors.Is(err, fs.ErrNotExist) && !errors.Is(err, client.ErrSnapshotRemoved)
	if absent { // its version may have expired since enter
		if err := from.CheckComplete(ctx); err != nil {
			return err
		}
	}
	switch {
	case err != nil && !absent:
		return err
	case !absent && w.isExcluded(in.d, e.Name, source.IsDir):
	case !absent && e.Name == fileattr.SnapshotDir: // a mount has this name in every directory
	case !absent && source.IsDir == e.IsDir:
		if e.IsDir {
			w.enter(ctx, source, e.Name, in)
		}
	case w.deletes && e.IsDir, absent && w.Delete && e.IsDir && len(w.Exclude) > 0: // it may have had to stay
		w.deleteTree(ctx, e, in)
	case w.deletes, absent && w.Delete:
		return w.delete(ctx, e, in.dir)
	case absent:
		w.Surplus(in.dir.PathOf(e.Name))
	}
	return nil
}

// deleteTree removes a directory after all that is in it. Excluded names stay, with the directories above them.
func (w *surplusWalk) deleteTree(ctx context.Context, e fsnode.Entry, in target) {
	w.folder(ctx, in.d, w.pathIn(in.d, e.Name), func(d *copiedDir) (func() error, error) {
		dir, err := openDir(ctx, in.dir, e.Name)
		if dir == nil {
			return nil, err
		}
		d.hold(dir)
		switch {
		case dir.IsBoundary(in.dir):
			return nil, errKept(dir, "it is a volume or a mount point")
		case isSameDir(dir, w.source):
			return nil, errKept(dir, isTheSource)
		case e.Name == fileattr.GatewayDir && isInCluster(dir):
			return nil, errKept(dir, "it has the accounts, settings or uploads of an S3 gateway")
		}
		finish := func() error {
			if d.keeps.Load() {
				in.d.keeps.Store(true)
				return nil
			}
			return w.delete(ctx, e, in.dir)
		}
		return finish, w.eachEntry(ctx, dir, func(below fsnode.Entry) {
			if w.isExcluded(d, below.Name, below.IsDir) {
				d.keeps.Store(true)
			} else if below.IsDir {
				w.deleteTree(ctx, below, target{dir: dir, d: d})
			} else {
				w.file(ctx, d, func() error { return w.delete(ctx, below, dir) })
			}
		})
	})
}

// delete removes a file or an empty directory. The verification reports it instead.
func (w *surplusWalk) delete(ctx context.Context, e fsnode.Entry, dir fsnode.Node) error {
	if !w.deletes {
		return fmt.Errorf("%s: only the destination has it, despite --delete", quote(dir.PathOf(e.Name)))
	}
	if !w.DryRun {
		if err := dir.RemoveEntry(ctx, e); err != nil {
			return fspath.UnlessGone(err)
		}
	}
	w.Surplus(dir.PathOf(e.Name))
	return nil
}

const isTheSource = "it is the source of the copy"

func errKept(dir fsnode.Node, why string) error {
	return fmt.Errorf("%s: --delete leaves it alone, since %s", quote(dir.Attrs().Path), why)
}

// isInCluster reports whether a node is in EggsFS, also by way of a mount.
func isInCluster(n fsnode.Node) bool {
	local, ok := n.(*fsnode.Local)
	return !ok || isEggsMount(local.Attrs().ID.Device)
}

// isSameDir reports whether two directories are the same, of which at most one is local. That may be on a mount.
func isSameDir(a, b fsnode.Node) bool {
	if _, ok := a.(*fsnode.Local); ok {
		a, b = b, a
	}
	local, ok := b.(*fsnode.Local)
	if !ok {
		return a.Attrs().ID == b.Attrs().ID
	}
	var one destinations
	one.add(a.(*clusterNode).stored.ID)
	return one.hasLocal(local.Info)
}
