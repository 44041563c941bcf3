package treesync

import (
	"cmp"
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/errkind"
)

// A file that is being written counts as its size, up to copyBuffer, towards copyMemory. Both are in bytes.
const (
	copyBuffer = 2 << 20
	copyMemory = 64 << 20
)

// writeAll creates the directories, and writes all files.
func (a *applier) writeAll(ctx context.Context) {
	a.linked = a.changes.temp.Strings()
	defer a.linked.Close()
	a.writeEntries(ctx)
	if err := a.Client.Sync(ctx); err != nil {
		a.stop(err)
	}
	a.writeLinked(ctx)
}

// writeEntries creates the directories, and writes the files that have one name.
func (a *applier) writeEntries(ctx context.Context) {
	a.pass(ctx, visitor{
		wants: func(c *Change) bool { return c.Kind != Removed },
		enter: a.findOrCreate,
		file: func(ctx context.Context, e *entry) {
			f := &File{Change: e.Change, Source: e.source, View: a.changes.source.View, Dir: e.parent.id, Name: e.name}
			if e.New.Linked {
				a.deferLinked(f)
				return
			}
			if op, err := a.writeSingle(ctx, f, e.parent); !a.postpone(&f.Change, err) {
				a.report(ctx, op, &f.Change, err)
			}
		},
	})
}

func (a *applier) writeSingle(ctx context.Context, f *File, dir *directory) (Op, error) {
	if err := cmp.Or(a.checkReadable(ctx, f), dir.refusal); err != nil {
		return Keep, err
	}
	if !dir.empty {
		if err := a.findReplaced(ctx, f); err != nil {
			return Keep, err
		}
	}
	if f.Replaces != nil && namesOf(f.Replaces) == 1 {
		switch same, err := a.hasContent(ctx, f); {
		case err != nil:
			return Keep, err
		case same:
			return a.update(ctx, f)
		}
	}
	return f.op(), a.write(ctx, f)
}

// findReplaced sets f.Replaces.
func (a *applier) findReplaced(ctx context.Context, f *File) (err error) {
	if f.Replaces, err = a.lookup(ctx, f.Dir, f.Name); err != nil || f.Replaces == nil || !f.Replaces.ID.IsDir() {
		return err
	}
	if f.Replaces = nil; a.DryRun { // it would have been removed
		return nil
	}
	return refusal(eggs.IsDir, "a directory is in the way of the file")
}

// op returns what giving the name to another file amounts to.
func (f *File) op() Op {
	if f.Replaces == nil {
		return Create
	}
	return Replace
}

// update corrects the attributes of f.Replaces.
func (a *applier) update(ctx context.Context, f *File) (Op, error) {
	switch {
	case hasAttrs(f.Replaces, f.Source):
		return Keep, nil
	case a.DryRun:
		return Update, nil
	}
	return Update, setAttrs(ctx, a.Client, f.Replaces, f.Source)
}

// write gives the name to a new file. Other names of the old one keep it.
func (a *applier) write(ctx context.Context, f *File) error {
	if a.DryRun {
		return nil
	}
	source, o := f.Source, a.createOptions(f.Source)
	o.Mtime, o.Unregistered = source.Mtime, true
	if source.ID.Kind() == eggs.KindSymlink {
		if err := a.vacate(ctx, f); err != nil {
			return err
		}
		made, err := a.Client.Symlink(ctx, f.Dir, f.Name, source.Symlink, o)
		if err != nil {
			return err
		}
		return setAttrs(ctx, a.Client, &made, source)
	}
	weight := min(source.Size, copyBuffer)
	if err := a.copying.Acquire(ctx, weight); err != nil {
		return err
	}
	defer a.copying.Release(weight)
	w, err := a.Content.Create(ctx, f, o)
	if err != nil {
		return err
	}
	if len(source.Xattrs) > 0 {
		w.SetXattrs(xattrsFor(source, w.ID()))
	}
	w.SetAttr(timesOfCopy(source))
	_, err = w.Close(ctx)
	return err
}

// vacate frees a name for a symlink or a hard link, which cannot replace a file.
func (a *applier) vacate(ctx context.Context, f *File) error {
	if f.Replaces == nil {
		return nil
	}
	if err := a.checkVacate(ctx, f); err != nil {
		return err
	}
	return errkind.IgnoreNotExist(a.Client.Unlink(ctx, f.Dir, f.Name, 0))
}
