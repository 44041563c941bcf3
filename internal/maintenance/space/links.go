package space

import (
	"cmp"
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

// parallelAnchors is how many files with hard links are examined at a time. Most need one small query.
const parallelAnchors = 32

type linkKind uint8

const (
	currentLink  linkKind = iota
	deletedLink           // a purge would remove it
	retainedLink          // a purge would leave it
	restoredLink          // it was undeleted as an independent file, which a purge would remove. Its anchor counts it
	noLink                // the anchor was found in its shard
)

// link is one name of a file with hard links.
type link struct {
	anchor eggs.InodeID
	row    int
	kind   linkKind
	file   file // of a currentLink
}

// record sorts by anchor, and then by row.
func (l link) record() spill.Record {
	r := spill.Record{uint64(l.anchor), uint64(l.row)<<8 | uint64(l.kind), uint64(l.file.size), uint64(l.file.uid) << 1}
	if l.file.unread {
		r[3] |= 1
	}
	return r
}

func linkOf(r spill.Record) link {
	return link{eggs.InodeID(r[0]), int(r[1] >> 8), linkKind(r[1]), file{int64(r[2]), uint32(r[3] >> 1), r[3]&1 != 0}}
}

// linkedFile is all names that a count has found of a file with hard links.
type linkedFile struct {
	anchor            eggs.InodeID
	file              file
	found             [noLink + 1]uint64 // by kind
	rows, currentRows []*row
}

// linkedFiles counts the files with hard links, after the walk has found their names.
func (n *count) linkedFiles(ctx context.Context) error {
	if n.Past && n.wholeCluster {
		err := treewalk.Anchors(ctx, n.Client, func(a *client.Attr) error {
			if a.Removed { // it may have outlived all of its links
				n.links.Add(link{anchor: a.ID, kind: noLink}.record())
			}
			return nil
		})
		if err != nil && eggs.KindOf(err) != eggs.Permission { // other keys cannot read such files
			return err
		}
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelAnchors)
	links := n.links.Sorted()
	for links.Valid && ctx.Err() == nil {
		f := n.nextFile(links)
		n.mu.Lock()
		n.addCurrent(f.currentRows, f.file)
		n.mu.Unlock()
		if n.Past {
			group.Go(func() error { return unlessGone(n.addAnchor(ctx, f)) })
		}
	}
	stopped := ctx.Err()
	return cmp.Or(group.Wait(), n.temp.Err(), stopped)
}

// nextFile reads the links of one file.
func (n *count) nextFile(links *spill.Reader) *linkedFile {
	f := &linkedFile{anchor: eggs.InodeID(links.Record[0])}
	for last := (link{}); links.At(uint64(f.anchor)); links.Next() {
		l := linkOf(links.Record)
		f.found[l.kind]++
		if l == last || l.kind == noLink {
			continue
		}
		last = l
		f.rows = append(f.rows, n.rows[l.row])
		if l.kind == currentLink {
			f.file = l.file
			f.currentRows = append(f.currentRows, n.rows[l.row])
		}
	}
	if len(f.rows) == 0 {
		f.rows = n.rows[:1]
	}
	return f
}

// addAnchor counts the old versions of a file with hard links. A purge removes them if it reaches all current names
// and removes all others, or if it is one of the whole cluster.
func (n *count) addAnchor(ctx context.Context, f *linkedFile) error {
	n.examined.Add(1)
	var old, current Sums
	var names, removedLinks uint64
	addVersion := func(e *wire.SnapshotEdge, a *client.Attr, retained bool) error {
		if a != nil && e.Current {
			current, names = pastFile(a, retained), a.Links
		} else if a != nil {
			old.add(pastFile(a, retained))
		}
		return nil
	}
	named := f.found[currentLink] > 0
	name := Target{f.anchor, eggs.AnchorName}
	err := edgesOf(ctx, n.Client, name, func(ctx context.Context, page *wire.SnapshotEdges) error {
		removedLinks = uint64(page.RemovedLinks)
		isOld := func(e *wire.SnapshotEdge) bool { return !e.Current }
		if named && !slices.ContainsFunc(page.Edges, isOld) {
			return nil // the usual case needs no attributes
		}
		return n.versions(ctx, page, addVersion)
	})
	if err != nil {
		return err
	}
	hasAllNames := f.found[currentLink]+f.found[deletedLink]+f.found[restoredLink] >= names+removedLinks
	if !named && (hasAllNames || n.wholeCluster) {
		old.add(current) // its names are removed, and the anchor has yet to learn that
	}
	if !named && hasAllNames { // snapshots reach an anchor only through links
		old.Deleted.Add(old.Retained)
		old.Retained = Tally{}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	addOnce(f.rows, Sums{Retained: old.Retained})
	switch {
	case hasAllNames && (named || f.found[deletedLink] > 0): // a purge follows only these links
		commonAncestor(f.rows).addUpwards(Sums{Deleted: old.Deleted})
	case n.wholeCluster:
		n.rows[0].Deleted.Add(old.Deleted)
	case old.Deleted.Files > 0:
		n.report.LinkedOutside.Add(Tally{1, old.Deleted.Bytes})
	}
	return nil
}
