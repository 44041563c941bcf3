package treesync

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
)

// deferLinked leaves a name to writeLinked. The record is the source's id, the destination's directory and the change.
func (a *applier) deferLinked(f *File) {
	record := idKey(f.Source.ID) + idKey(f.Dir) + f.encode()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.linked.Add(record)
}

// writeLinked writes the files that have several names. It holds the names of each in memory while it does so.
func (a *applier) writeLinked(ctx context.Context) {
	var g errgroup.Group
	g.SetLimit(parallelTasks)
	var names []*File
	submit := func() {
		if group := names; len(group) > 0 && a.changes.temp.Err() == nil {
			g.Go(func() error { a.writeGroup(ctx, group); return nil })
		}
		names = nil
	}
	for record := range a.linked.Sorted() {
		if ctx.Err() != nil {
			break
		}
		f := &File{Change: decode(record[2*idBytes:]), Dir: idAt(record[idBytes:])}
		if f.Name = baseName(f.Path); f.Path == "" {
			f.Name = a.Name
		}
		if len(names) > 0 && names[0].New.ID != f.New.ID {
			submit()
		}
		names = append(names, f)
	}
	submit()
	_ = g.Wait() // failures are reported
}

// writeGroup makes the names of one source file lead to one file.
func (a *applier) writeGroup(ctx context.Context, all []*File) {
	source, err := a.changes.source.View.Stat(ctx, all[0].New.ID)
	if err != nil {
		a.stop(err)
		return
	}
	var names []*File
	for _, f := range all {
		f.Source, f.View = &source, a.changes.source.View
		if err := a.findReplaced(ctx, f); err != nil {
			a.report(ctx, Keep, &f.Change, err)
		} else {
			names = append(names, f)
		}
	}
	if len(names) == 0 {
		return
	}
	outcomes := a.linkAll(ctx, names)
	if slices.ContainsFunc(outcomes, func(o outcome) bool { return a.postponeGroup(names, o.err) }) {
		return
	}
	for i, f := range names {
		a.report(ctx, outcomes[i].op, &f.Change, outcomes[i].err)
	}
}

// outcome is what has happened to a name.
type outcome struct {
	op  Op
	err error
}

// postponeGroup is postpone for all names of a file.
func (a *applier) postponeGroup(names []*File, err error) (postponed bool) {
	for _, f := range names {
		postponed = a.postpone(&f.Change, err)
	}
	return postponed
}

// linkAll writes or reuses one file, and gives it all names and its policies.
func (a *applier) linkAll(ctx context.Context, names []*File) []outcome {
	var first *File
	err := a.checkReadable(ctx, names...)
	lacksDir := slices.ContainsFunc(names, func(f *File) bool { return f.Dir == 0 })
	if err == nil && lacksDir && !a.DryRun {
		err = eggs.Quota // which has refused that directory
	}
	if err == nil {
		first, err = a.findReusable(ctx, names)
	}
	op, reused := Keep, eggs.InodeID(0)
	switch {
	case err != nil:
	case first != nil:
		reused = first.Replaces.ID
		op, err = a.update(ctx, first)
	default:
		first = bestKnown(names)
		op, err = first.op(), a.write(ctx, first)
	}
	outcomes, complete := make([]outcome, len(names)), true
	for i, f := range names {
		outcomes[i] = outcome{op, err}
		hadFile := f.Replaces != nil && f.Replaces.ID == reused
		if err == nil && f != first && !hadFile {
			outcomes[i] = outcome{f.op(), a.link(ctx, first, f)}
		}
		complete = complete && outcomes[i].err == nil && (hadFile || !a.DryRun)
	}
	if complete && len(names) > 1 && first.Source.ID.Kind() == eggs.KindFile {
		changed, err := a.copyLinkTags(ctx, names, reused == 0)
		outcomes[0].err = err
		if changed && outcomes[0].op == Keep {
			outcomes[0].op = Update
		}
	}
	return outcomes
}

// findReusable returns a name whose present file can become that of all names, or nil. A file that has further names
// must not change, so it qualifies only if it is the original, and everything is right already. In a mirror the further
// names of an unchanged inode are about to be removed or replaced.
func (a *applier) findReusable(ctx context.Context, names []*File) (*File, error) {
	kept := func(f *File) bool { return f.Replaces != nil && f.KeepsInode() }
	if i := slices.IndexFunc(names, kept); a.Mirror && i >= 0 {
		if same, err := a.hasContent(ctx, names[i]); same || err != nil {
			return names[i], err
		}
	}
	count := map[eggs.InodeID]uint64{}
	for _, f := range names {
		if f.Replaces != nil {
			count[f.Replaces.ID]++
		}
	}
	for _, f := range names {
		switch have := f.Replaces; {
		case have == nil || count[have.ID] == 0:
		case count[have.ID] == namesOf(have):
			if same, err := a.hasContent(ctx, f); same || err != nil {
				return f, err
			}
			delete(count, have.ID)
		case count[have.ID] == uint64(len(names)) && a.isIntactOriginal(have, f.Source):
			return f, nil
		}
	}
	return nil, nil
}

// bestKnown returns the name by which Content is most likely to find the file, or its previous version, in the old
// tree.
func bestKnown(names []*File) *File {
	best := names[0]
	for _, f := range names {
		if f.Kind == Renamed || f.KeepsInode() {
			return f
		}
		if best.Old.ID == 0 && f.Old.ID != 0 {
			best = f
		}
	}
	return best
}

func (a *applier) isIntactOriginal(have, want *client.Attr) bool {
	return a.isOriginal(have, want) && hasAttrs(have, want)
}

func (a *applier) link(ctx context.Context, from, to *File) error {
	if a.DryRun {
		return nil
	}
	if err := a.vacate(ctx, to); err != nil {
		return err
	}
	_, err := a.Client.Link(ctx, from.Dir, from.Name, to.Dir, to.Name)
	return err
}
