package past

import (
	"context"
	"math"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
	"eggsfs/wire"
)

// Limits of the search for a file's later versions. Beyond them the file counts as not found.
const (
	maxRenames   = 64      // as of a log that is rotated every half hour for a day
	maxEdges     = 1 << 16 // of one name: a version a minute for 45 days
	edgesPerPage = 1000
)

// successors returns the inodes that stand for a version now: the last file under its name and under each name to
// which it was renamed, and the current version if it has hard links. It fails with Kind Permission if the file has
// left the directory, since nothing then leads to it, or if the user can reach none of its links.
func (p *Checker) successors(
	ctx context.Context, u acl.Credentials, start Place, version *inode,
) (found []*inode, err error) {
	anchors := []eggs.InodeID{version.anchor}
	at := start
	for renames := 0; at.Name != ""; renames++ {
		edges, err := p.edgesSince(ctx, at)
		if err != nil {
			return nil, err
		}
		t := follow(edges)
		if t.lost || renames == maxRenames {
			return nil, start.denied("the file has moved since that time")
		}
		if t.last != version.id && t.last != 0 && !t.last.IsDir() {
			last, err := p.stat(ctx, t.last)
			if err != nil {
				return nil, err
			}
			found = append(found, last)
		}
		anchors = append(anchors, t.anchors...)
		at.Name, at.At = t.renamedTo, t.renamedAt
	}
	slices.Sort(anchors)
	for _, anchor := range slices.Compact(anchors) {
		current, err := p.linkedFile(ctx, anchor)
		if err != nil {
			return nil, err
		}
		if current == nil {
			continue
		}
		if err := p.checkLinks(ctx, u, start, anchor); err != nil {
			return nil, err
		}
		found = append(found, current)
	}
	return slices.DeleteFunc(found, func(file *inode) bool { return file == nil }), nil
}

// trail is what the edges of one name tell about the file that had the first of them.
type trail struct {
	last      eggs.InodeID   // the last target of the name, which need not be that file
	anchors   []eggs.InodeID // of the file
	renamedTo string
	renamedAt eggs.Time
	lost      bool // it has moved to an unknown name
}

// follow reads the edges of a name. What replaces a file is its next version.
func follow(edges []*wire.SnapshotEdge) (t trail) {
	lastEdge := map[uint64]int{} // by target
	for i, e := range edges {
		if e.Target != 0 {
			t.last, lastEdge[e.Target] = eggs.InodeID(e.Target), i
		}
	}
	if len(edges) == 0 || edges[0].Target == 0 { // the collector has removed the edge
		t.lost = true
		return t
	}
	for i := 0; edges[i].Target != 0; i++ {
		i = lastEdge[edges[i].Target] // it was restored, or has kept the name beside an unfinished version
		e := edges[i]
		t.anchors = append(t.anchors, eggs.InodeID(e.Anchor))
		if i+1 == len(edges) {
			t.lost = !e.Owned
			break
		}
		next := edges[i+1]
		becameLink := e.RenamedTo == "" && e.Anchor == 0 && next.Anchor != 0
		if !e.Owned && !e.Hidden && !becameLink { // an erased version has not moved
			t.renamedTo, t.renamedAt, t.lost = e.RenamedTo, eggs.Time(next.Time), e.RenamedTo == ""
			break
		}
	}
	return t
}

// edgesSince returns the edge that a name had at its time, and all later ones. It returns none if they are too many.
func (p *Checker) edgesSince(ctx context.Context, at Place) (edges []*wire.SnapshotEdge, err error) {
	for since := int64(at.At); len(edges) < maxEdges; {
		answer, err := p.client.Query(ctx, &wire.ShardQuery{
			Shard: uint32(at.Dir.Shard()),
			Query: &wire.ShardQuery_ListSnapshots{ListSnapshots: &wire.ListSnapshots{
				Dir: uint64(at.Dir), Name: at.Name, Since: since, Limit: edgesPerPage,
			}},
		})
		if err != nil {
			return nil, err
		}
		page := answer.GetListSnapshots()
		edges = append(edges, page.GetEdges()...)
		if page.GetEnd() || len(page.GetEdges()) < 2 {
			return withoutEnded(edges, int64(at.At)), nil
		}
		since, edges = edges[len(edges)-1].Time, edges[:len(edges)-1] // the next page begins with that edge
	}
	return nil, nil
}

// withoutEnded drops the edges that had ended by a time. A shard returns the last snapshot edge before it even if the
// current edge is that old.
func withoutEnded(edges []*wire.SnapshotEdge, at int64) []*wire.SnapshotEdge {
	for len(edges) > 1 && edges[1].Time <= at {
		edges = edges[1:]
	}
	return edges
}

// linkedFile returns the current version of an anchor's file, or nil if it has no name left or anchor is 0.
func (p *Checker) linkedFile(ctx context.Context, anchor eggs.InodeID) (*inode, error) {
	if anchor == 0 {
		return nil, nil
	}
	answer, err := p.client.Query(ctx, &wire.ShardQuery{
		Shard: uint32(anchor.Shard()),
		Query: &wire.ShardQuery_Lookup{Lookup: &wire.Lookup{Dir: uint64(anchor), Name: eggs.AnchorName}},
	})
	if eggs.KindOf(err) == eggs.NotExist {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return p.stat(ctx, eggs.InodeID(answer.GetLookup().GetTarget()))
}

// checkLinks fails unless the user can search the directory of some link of an anchor, or the anchor knows none.
func (p *Checker) checkLinks(ctx context.Context, u acl.Credentials, at Place, anchor eggs.InodeID) error {
	a, err := p.stat(ctx, anchor)
	if a == nil {
		return err
	}
	for _, dir := range a.linkDirs {
		var path []*inode
		if path, _, err = p.path(ctx, Place{At: math.MaxInt64, Dir: eggs.InodeID(dir)}); err != nil {
			return err
		}
		if err = p.checkSearch(u, Place{math.MaxInt64, at.Dir, at.Name}, path); err == nil {
			break
		}
	}
	return err
}
