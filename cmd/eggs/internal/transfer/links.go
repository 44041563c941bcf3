package transfer

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"eggsfs/eggs"
)

// linkTable remembers the source files that have several names, each until its last name is reached.
type linkTable struct {
	mu     sync.Mutex
	groups map[fileID]*linkGroup
	kept   map[fileID]*linkGroup // by the file of an earlier run that the group has taken as its copy
}

// linkGroup is a source file with several names.
type linkGroup struct {
	// Guarded by linkTable.mu.
	names, seen, done uint64
	claimed           fileID // its key in linkTable.kept

	mu   sync.Mutex // held while one of the names is copied or verified
	path string     // of the first name in the destination
	copy fileID     // zero until a name is done
	link linkFunc
	// unmatched counts the earlier names of the claimed file that have not turned out to be names of this group.
	unmatched uint64
}

// enter returns the locked group of a source file. The caller calls leave when it is done with the name.
func (t *linkTable) enter(source *attrs, path string) (g *linkGroup, leave func()) {
	t.mu.Lock()
	if t.groups == nil {
		t.groups, t.kept = map[fileID]*linkGroup{}, map[fileID]*linkGroup{}
	}
	if g = t.groups[source.id]; g == nil {
		g = &linkGroup{names: source.links, path: path}
		t.groups[source.id] = g
	}
	g.seen++
	t.mu.Unlock()
	g.mu.Lock()
	return g, func() {
		g.mu.Unlock()
		t.mu.Lock()
		defer t.mu.Unlock()
		if g.done++; g.done == g.seen && g.seen >= g.names {
			delete(t.groups, source.id)
			if g.unmatched == 0 { // otherwise another group could take the file by one of these names
				delete(t.kept, g.claimed)
			}
		}
	}
}

// claim reports whether a file of the destination may be the copy of a source file, whose group the caller has entered
// if it has several names. It may not if it is the copy of another.
func (t *linkTable) claim(have, source *attrs) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	g := t.groups[source.id]
	if other := t.kept[have.id]; other != nil || g == nil {
		return other == g
	}
	delete(t.kept, g.claimed)
	g.claimed, t.kept[have.id] = have.id, g
	g.unmatched = max(have.links, 1) - 1
	return true
}

// split yields the loss of each file of which names were not reached, and empties the table.
func (t *linkTable) split(yield func(path string, lost losses) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	groups := t.groups
	t.groups, t.kept = nil, nil
	for _, g := range groups {
		lost := lostAttr{
			cause: "link count (the source has names outside of the copy)",
			text: fmt.Sprintf("link count (the source has %d names, %d of them outside of the copy)",
				g.names, g.names-g.seen),
		}
		if !yield(g.path, losses{lost}) {
			return
		}
	}
}

// linked copies the first name of a file with several names, and links the others to it. A name that cannot be linked
// becomes a separate file.
func (t *copier) linked(ctx context.Context, from node, name string, to target) (err error) {
	want, path := from.attrs(), to.dir.pathOf(name)
	g, leave := t.links.enter(want, path)
	defer leave()
	if g.link == nil {
		if g.copy, err = t.single(ctx, from, want, name, to); err == nil {
			g.path, g.link = path, to.dir.linker(name, g.copy)
		}
		return err
	}
	have, err := t.existing(ctx, name, to)
	if err != nil {
		return err
	}
	if have != nil {
		have.close()
		if have.attrs().id == g.copy {
			g.unmatched -= min(g.unmatched, 1)
			t.Progress.Skip(want.size)
			return nil
		}
	}
	err = g.link(ctx, to.dir, name)
	if _, refused := errors.AsType[refusal](err); !refused {
		if err == nil {
			t.Progress.Add(1, want.size)
		}
		return err
	}
	var lost losses
	lost.addValue("hard link", "to "+quote(g.path), err)
	separate := *want
	separate.id, separate.links = fileID{}, 1
	if _, err = t.single(ctx, from, &separate, name, to); err == nil {
		t.report(ctx, path, lost)
	}
	return err
}

// errReplaced refuses a link to a name that no longer has the file that was copied to it.
var errReplaced = refusal{eggs.E("", eggs.Conflict, "that file was replaced during the copy")}
