package gateway

import (
	"context"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/history"
)

// Limits on reading a directory's snapshots.
const (
	pastWindow = 50000 // names that are held of one directory: some MB
	pastDirs   = 64    // directories of which they are remembered
	pastAtOnce = 32    // names whose versions are asked for at a time
)

// snapshotWindows remembers names that were deleted or replaced. The cluster has them in the order of their hashes, so
// that each read of them in the order of names goes through all.
type snapshotWindows struct {
	mu sync.Mutex
	by map[eggs.InodeID]*snapshotNames
}

// snapshotNames are names that follow each other among those of a directory that have snapshots, as nameOf returns
// them.
type snapshotNames struct {
	changed eggs.Time // when the directory had changed last
	after   string    // they are those after this one
	names   []string
	end     bool // and there are no more
}

// next returns about limit names after one. ok: they are known.
func (p *snapshotNames) next(after string, limit int) (names []string, end, ok bool) {
	if p == nil || after < p.after {
		return nil, false, false
	}
	i, exact := slices.BinarySearch(p.names, after)
	if exact {
		i++
	}
	rest := p.names[i:]
	some := rest[:min(len(rest), limit)]
	return some, p.end && len(some) == len(rest), p.end || len(rest) > 0
}

// snapshotsIn returns about limit names of a directory that have snapshots, after one.
func (g *Gateway) snapshotsIn(ctx context.Context, dir eggs.InodeID, after string, limit int) ([]string, bool, error) {
	a, err := g.c.Stat(ctx, dir)
	if err != nil {
		return nil, false, err
	}
	g.windows.mu.Lock()
	p := g.windows.by[dir]
	g.windows.mu.Unlock()
	if p != nil && p.changed == a.Ctime {
		if names, end, ok := p.next(after, limit); ok {
			return names, end, nil
		}
	}
	if p, err = g.readSnapshotNames(ctx, dir, after); err != nil {
		return nil, false, err
	}
	p.changed = a.Ctime
	g.windows.mu.Lock()
	if g.windows.by == nil || len(g.windows.by) >= pastDirs {
		g.windows.by = make(map[eggs.InodeID]*snapshotNames)
	}
	g.windows.by[dir] = p
	g.windows.mu.Unlock()
	names, end, _ := p.next(after, limit)
	return names, end, nil
}

// readSnapshotNames reads the first names after one that have snapshots.
func (g *Gateway) readSnapshotNames(ctx context.Context, dir eggs.InodeID, after string) (*snapshotNames, error) {
	p := &snapshotNames{after: after, end: true}
	keep := func() {
		slices.Sort(p.names)
		p.names = slices.Compact(p.names)
		if len(p.names) > pastWindow {
			p.names, p.end = p.names[:pastWindow], false
		}
	}
	err := g.c.History().Names(ctx, dir, func(name string, wasDir bool) {
		for name, is := range map[string]bool{name: true, name + "/": wasDir} {
			if is && name > after && (p.end || name < p.names[pastWindow-1]) {
				p.names = append(p.names, name)
			}
		}
		if len(p.names) >= 2*pastWindow {
			keep()
		}
	})
	keep()
	return p, err
}

func (t past) readDir(ctx context.Context, dirs []eggs.InodeID, after string, limit int) ([]found, bool, error) {
	entries, end, err := t.c.ReadDirByName(ctx, dirs[0], after, limit)
	if err != nil && eggs.KindOf(err) != eggs.NotExist {
		return nil, false, err
	}
	all, last := make(map[string]*client.Entry), "" // last: what is after it may lack names
	for i := range entries {
		all[nameOf(&entries[i])] = &entries[i]
	}
	if !end && len(entries) > 0 {
		last = nameOf(&entries[len(entries)-1])
	}
	was := make(map[string]bool)
	for _, dir := range dirs {
		names, whole, err := t.snapshotsIn(ctx, dir, after, limit)
		if err != nil && eggs.KindOf(err) != eggs.NotExist {
			return nil, false, err
		}
		for _, name := range names {
			was[name] = true
			if _, is := all[name]; !is {
				all[name] = nil
			}
		}
		if n := len(names); !whole && n > 0 && (last == "" || names[n-1] < last) {
			last = names[n-1]
		}
	}
	var out []found
	for name := range all {
		if last == "" || name <= last {
			out = append(out, found{name: name})
		}
	}
	slices.SortFunc(out, func(a, b found) int { return strings.Compare(a.name, b.name) })
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(pastAtOnce)
	for i := range out {
		f := &out[i]
		if e := all[f.name]; !was[f.name] && len(dirs) == 1 && e.Anchor == 0 {
			now := history.Edge{Entry: *e, Dir: dirs[0], Current: true, Owned: true}
			now.Rewritten = e.Attr != nil && e.Attr.Frozen.Rewritten
			t.fill(f, []history.Edge{now})
			continue
		}
		group.Go(func() error {
			names, err := t.names(ctx, dirs, strings.TrimSuffix(f.name, "/"))
			t.fill(f, names)
			return err
		})
	}
	return out, last == "", group.Wait()
}

// fill enters what a name was.
func (t past) fill(f *found, names []history.Edge) {
	if !strings.HasSuffix(f.name, "/") {
		f.versions = t.set.history(names)
	} else if f.dirs = dirsOf(names); len(f.dirs) > 0 {
		f.removed = !slices.ContainsFunc(names, func(e history.Edge) bool { return e.Current && e.Target.IsDir() })
		if p := names[len(names)-1]; p.Current && p.Target.IsDir() && p.Attr != nil && isObject(p.Attr) {
			f.versions = folderVersions(p.Entry)
		}
	}
	f.object = len(f.versions) > 0
}
