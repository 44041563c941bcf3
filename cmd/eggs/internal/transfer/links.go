package transfer

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"eggsfs/internal/maintenance/fsnode"
)

// linkTable remembers the source files that have several names, each until its last name is reached.
type linkTable struct {
	mu     sync.Mutex
	groups map[fsnode.FileID]*linkGroup
	kept   map[fsnode.FileID]*linkGroup // by the file of an earlier run that the group has taken as its copy
}

// linkGroup is a source file with several names.
type linkGroup struct {
	// Guarded by linkTable.mu.
	names, seen, done uint64
	claimed           fsnode.FileID // its key in linkTable.kept

	mu   sync.Mutex    // held while one of the names is copied or verified
	path string        // of the first name in the destination
	copy fsnode.FileID // zero until a name is done
	link fsnode.LinkFunc
	// unmatched counts the earlier names of the claimed file that have not turned out to be names of this group.
	unmatched uint64
}

// enter returns the locked group of a source file. The caller calls leave when it is done with the name.
func (t *linkTable) enter(source *fsnode.Attrs, path string) (g *linkGroup, leave func()) {
	t.mu.Lock()
	if t.groups == nil {
		t.groups, t.kept = map[fsnode.FileID]*linkGroup{}, map[fsnode.FileID]*linkGroup{}
	}
	if g = t.groups[source.ID]; g == nil {
		g = &linkGroup{names: source.Links, path: path}
		t.groups[source.ID] = g
	}
	g.seen++
	t.mu.Unlock()
	g.mu.Lock()
	return g, func() {
		g.mu.Unlock()
		t.mu.Lock()
		defer t.mu.Unlock()
		if g.done++; g.done == g.seen && g.seen >= g.names {
			delete(t.groups, source.ID)
			if g.unmatched == 0 { // otherwise another group could take the file by one of these names
				delete(t.kept, g.claimed)
			}
		}
	}
}

// claim reports whether a file of the destination may be the copy of a source file, whose group the caller has entered
// if it has several names. It may not if it is the copy of another.
func (t *linkTable) claim(have, source *fsnode.Attrs) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	g := t.groups[source.ID]
	if other := t.kept[have.ID]; other != nil || g == nil {
		return other == g
	}
	delete(t.kept, g.claimed)
	g.claimed, t.kept[have.ID] = have.ID, g
	g.unmatched = max(have.Links, 1) - 1
	return true
}

// split yields the loss of each file of which names were not reached, and empties the table.
func (t *linkTable) split(yield func(path string, lost fsnode.Losses) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	groups := t.groups
	t.groups, t.kept = nil, nil
	for _, g := range groups {
		lost := fsnode.Loss{
			Cause: "link count (the source has names outside of the copy)",
			Text: fmt.Sprintf("link count (the source has %d names, %d of them outside of the copy)",
				g.names, g.names-g.seen),
		}
		if !yield(g.path, fsnode.Losses{lost}) {
			return
		}
	}
}

// linked copies the first name of a file with several names, and links the others to it. A name that cannot be linked
// becomes a separate file.
func (t *copier) linked(ctx context.Context, from fsnode.Node, name string, to target) (err error) {
	want, path := from.Attrs(), to.dir.PathOf(name)
	g, leave := t.links.enter(want, path)
	defer leave()
	if g.link == nil {
		if g.copy, err = t.single(ctx, from, want, name, to); err == nil {
			g.path, g.link = path, to.dir.Linker(name, g.copy)
		}
		return err
	}
	have, err := t.existing(ctx, name, to)
	if err != nil {
		return err
	}
	if have != nil {
		have.Close()
		if have.Attrs().ID == g.copy {
			g.unmatched -= min(g.unmatched, 1)
			t.Progress.Skip(want.Size)
			return nil
		}
	}
	err = g.link(ctx, to.dir, name)
	if _, refused := errors.AsType[fsnode.Refusal](err); !refused {
		if err == nil {
			t.Progress.Add(1, want.Size)
		}
		return err
	}
	var lost fsnode.Losses
	lost.AddValue("hard link", "to "+quote(g.path), err)
	separate := *want
	separate.ID, separate.Links = fsnode.FileID{}, 1
	if _, err = t.single(ctx, from, &separate, name, to); err == nil {
		t.report(ctx, path, lost)
	}
	return err
}
