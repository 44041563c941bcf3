package client

import (
	"context"
	"maps"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/client/undelete"
	"eggsfs/internal/errkind"
)

// pastListing finds the versions that the names of a directory had at a time.
type pastListing struct {
	*versionDir
	at     eggs.Time
	isCopy bool // they are restored into another directory, which lacks the unchanged files too
	visit  func(undelete.Version) error
}

// list visits the current entries that are unchanged since the time, and then the names that have a history.
func (l *pastListing) list(ctx context.Context) error {
	links := map[string]bool{} // a linked file can change without an edge of its name
	for page, err := range EntryPages(ctx, l.c, l.id, entriesPage, l.isCopy) {
		if errkind.IgnoreNotExist(err) != nil { // otherwise it is removed
			return err
		}
		for _, e := range page {
			v := Version{Name: e.Name, Target: e.Target, From: e.Time, Attr: e.Attr}
			if e.Anchor != 0 {
				links[e.Name] = true
			} else if err := l.visitEdges(ctx, []Version{v}); err != nil {
				return err
			}
		}
	}
	err := l.c.Past(ctx, l.id, func(edges []Version) error {
		last := edges[len(edges)-1]
		delete(links, last.Name)
		if wasVisited := last.To == 0 && last.Anchor == 0 && last.From <= l.at; wasVisited {
			return nil
		}
		return l.visitEdges(ctx, edges)
	})
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(links)) {
		edges, err := l.c.edgesSince(ctx, l.id, name, l.at)
		if err == nil {
			err = l.visitEdges(ctx, edges)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// visitEdges visits the version that a name with some edges had at the time, unless the target has it unchanged.
func (l *pastListing) visitEdges(ctx context.Context, edges []Version) error {
	v, ok := l.versionAmong(edges)
	if link := versionOf(v); ok && link.Anchor != 0 {
		var err error
		if edges, err = l.c.withLinkedVersions(ctx, edges, l.at); err != nil {
			return err
		}
		if then, ok := l.versionAmong(edges); ok {
			v = then
		} else { // the content of that time has been collected
			v.Own = &Version{Name: link.Name, Target: link.Target, Anchor: link.Anchor, To: l.at + 1, Shared: true}
		}
	}
	if !ok {
		return nil
	}
	last, own := edges[len(edges)-1], versionOf(v)
	isUnchanged := last.To == 0 && last.Target == own.Target && !own.Shared
	if isUnchanged && !l.isCopy && !own.Target.IsDir() {
		return nil
	}
	return l.visit(v)
}

// versionAmong returns the version of the time.
func (l *pastListing) versionAmong(versions []Version) (undelete.Version, bool) {
	for item, v := range ItemsOf(versions, true) {
		if !v.Unfinished() && item.IsOf(l.at) {
			return undelete.Version{Item: item, Own: v}, true
		}
	}
	return undelete.Version{}, false
}
