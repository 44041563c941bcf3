package sim

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/wire"
)

// versionsClient does all that could damage a named snapshot, to a few names in a few directories that it shares with
// others. It predicts nothing: the journal has the results.
func (c *actor) versionsClient(changes int) {
	for range changes {
		if !c.think() {
			return
		}
		at := place{c.firstDir(), c.someName()}
		e, err := c.Lookup(c.w.ctx, at.dir, at.name)
		switch n := c.to(20); {
		case n < 1:
			err = c.changeAttributes(at.dir)
		case n < 2 && !c.w.keepsAll:
			err = c.SetPolicy(c.w.ctx, at.dir, &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}, 0)
		case n < 3:
			c.purge(at.dir, pick(c.stream, []string{at.name, c.dirIn(at.dir, at.name)}), c.to(2) == 0)
		case n < 4:
			err = c.removeEdges(at)
		case n < 6:
			err = c.deleteVersion(at)
		case n < 12 && err != nil:
			err = c.undeleteAny(at)
		case err != nil && c.to(8) == 0:
			_, err = c.Symlink(c.w.ctx, at.dir, at.name, fmt.Sprint(c.token()), client.CreateOptions{})
		case err != nil:
			err = c.newVersion(at, 0)
		default:
			err = c.changeEntry(at, e)
		}
		c.checkError("a change of versions", err)
	}
}

// someName returns one of the names of versionsClient.
func (c *actor) someName() string { return fmt.Sprint("v", c.to(3)) }

// changeEntry changes a name that exists, or its file.
func (c *actor) changeEntry(at place, e client.Entry) error {
	ctx, to := c.w.ctx, place{c.firstDir(), c.someName()}
	switch n := c.to(20); {
	case n < 3:
		return c.changeAttributes(e.Attr.ID)
	case n < 4 && e.Anchor == 0:
		return c.moveAndPurge(at, e)
	case n < 6:
		return c.Rename(ctx, at.dir, at.name, to.dir, to.name, false)
	case n < 8:
		return c.Rename(ctx, at.dir, at.name, at.dir, to.name, false)
	case n < 9:
		return c.Exchange(ctx, at.dir, at.name, to.name)
	case n < 12 || e.Attr.Symlink != "":
		return c.Unlink(ctx, at.dir, at.name, 0)
	case n < 14:
		return c.addLink(at, e, to)
	case e.Anchor != 0:
		return c.newVersion(place{e.Anchor, eggs.AnchorName}, e.Attr.ID)
	case n < 16 && e.Target.Shard() == at.dir.Shard():
		return c.join(at, e, to.name)
	}
	return c.newVersion(at, e.Target)
}

// moveAndPurge tries to destroy a file under another name, which may become a hard link before.
func (c *actor) moveAndPurge(at place, e client.Entry) error {
	ctx, to := c.w.ctx, c.placeIn(c.firstDir())
	err := c.Rename(ctx, at.dir, at.name, to.dir, to.name, true)
	if err == nil && e.Attr.Symlink == "" && c.to(3) > 0 {
		_, err = c.Anchor(ctx, to.dir, to.name, e.Attr)
	}
	if err == nil {
		err = c.Unlink(ctx, to.dir, to.name, 0)
		c.purge(to.dir, to.name, false)
	}
	return err
}

func (c *actor) changeAttributes(id eggs.InodeID) error {
	if c.to(2) == 0 {
		return c.SetXattr(c.w.ctx, id, testXattr, contentOf(c.next()), false, false)
	}
	mode := uint32(c.to(0o1000))
	_, err := c.SetAttr(c.w.ctx, id, client.SetAttr{Mode: &mode})
	return err
}

// addLink sometimes stops after the first half, which only gives the file an anchor.
func (c *actor) addLink(at place, e client.Entry, to place) (err error) {
	if e.Anchor == 0 {
		e.Attr.Anchor, err = c.Anchor(c.w.ctx, at.dir, at.name, e.Attr)
	}
	if err != nil || c.to(4) == 0 {
		return err
	}
	return c.AddLink(c.w.ctx, e.Attr, to.dir, to.name)
}

// newVersion writes a file. If that follows another one, it writes several, which the collector will thin out.
func (c *actor) newVersion(at place, follows eggs.InodeID) error {
	for range 1 + c.to(3) {
		token := c.token()
		c.w.noteVersion(token, &linkedFile{token: token}, inlineSpans(token))
		verbs := c.creation(at.dir, at.name, token)
		verbs[2].GetLinkFile().Follows = uint64(follows)
		reply, err := c.Shard(c.w.ctx, at.dir.Shard(), verbs...)
		if c.noteCreate(token, err); err != nil || follows == 0 {
			return err
		}
		follows = eggs.InodeID(reply.Results[0].GetConstructed().GetId())
	}
	return nil
}

// join makes a new file of the spans of another, as the completion of a multipart upload does.
func (c *actor) join(at place, part client.Entry, name string) error {
	c.w.mu.Lock()
	spans := c.w.links.versions[uint64(part.Attr.UID)].spans
	c.w.mu.Unlock()
	token := c.token()
	c.w.noteVersion(token, &linkedFile{token: token}, spans)
	verbs := c.creation(at.dir, name, token)
	verbs[1] = &wire.Verb{Verb: &wire.Verb_JoinFile{JoinFile: &wire.JoinFile{
		Dir: uint64(at.dir), Name: at.name, Target: uint64(part.Target),
	}}}
	err := c.change(at.dir, verbs...)
	if c.noteCreate(token, err); err == nil {
		c.w.noteEvent(joins)
	}
	return err
}

// edgesOf returns the history of a name.
func (c *actor) edgesOf(at place) ([]*wire.SnapshotEdge, error) {
	answer, err := c.Query(c.w.ctx, &wire.ShardQuery{
		Shard: uint32(at.dir.Shard()),
		Query: &wire.ShardQuery_ListSnapshots{ListSnapshots: &wire.ListSnapshots{Dir: uint64(at.dir), Limit: 1000}},
	})
	edges := slices.Clone(answer.GetListSnapshots().GetEdges()) // the trace keeps the answer
	return slices.DeleteFunc(edges, func(e *wire.SnapshotEdge) bool { return e.Name != at.name }), err
}

// undeleteAny restores an old version of a name, or else writes a new one.
func (c *actor) undeleteAny(at place) error {
	versions, err := c.Versions(c.w.ctx, at.dir, at.name)
	c.checkError("versions", err)
	versions = slices.DeleteFunc(versions, func(v client.Version) bool { return !v.Owned || v.To == 0 })
	if len(versions) == 0 {
		return c.newVersion(at, 0)
	}
	return c.Undelete(c.w.ctx, at.dir, pick(c.stream, versions), c.someName(), true)
}

// deleteVersion deletes any edge of a name, with a clearance that the coordinator must ignore.
func (c *actor) deleteVersion(at place) error {
	edges, err := c.edgesOf(at)
	edges = slices.DeleteFunc(edges, func(e *wire.SnapshotEdge) bool { return e.Hidden })
	if len(edges) == 0 {
		return err
	}
	e := pick(c.stream, edges)
	_, err = c.CDC(c.w.ctx, &wire.CdcRequest{Op: &wire.CdcRequest_DeleteVersion{DeleteVersion: &wire.DeleteVersion{
		Dir: uint64(at.dir), Name: at.name, Clearance: &wire.Clearance{Epoch: 1 << 40},
		Edge: &wire.EdgeRef{Time: e.Time, Target: e.Target, Owned: e.Owned || e.Current},
	}}})
	switch {
	case err == nil:
		c.w.noteEvent(versionDeleted)
	case eggs.KindOf(err) == eggs.Permission:
		c.w.noteEvent(versionKept)
		return nil
	}
	return err
}

// removeEdges removes the snapshot edges of a name from the oldest, without clearance. Unlike a collector it goes on
// after one that a snapshot retains. The shard then has to keep that edge's end, provided that any epoch is pinned.
func (c *actor) removeEdges(at place) error {
	goesOn := c.w.snapshots.permanent.Load()
	edges, err := c.edgesOf(at)
	for _, e := range edges {
		switch {
		case e.Current:
		case e.Owned && eggs.InodeID(e.Target).Shard() != at.dir.Shard():
			_, err = c.CDC(c.w.ctx, &wire.CdcRequest{Op: &wire.CdcRequest_HardUnlink{HardUnlink: &wire.HardUnlink{
				Dir: uint64(at.dir), Name: e.Name, Time: e.Time, Target: e.Target,
			}}})
		default:
			err = c.change(at.dir, &wire.Verb{Verb: &wire.Verb_RemoveSnapshotEdge{
				RemoveSnapshotEdge: &wire.RemoveSnapshotEdge{
					Dir: uint64(at.dir), Name: e.Name, Time: e.Time, Target: e.Target, Owned: e.Owned,
				},
			}})
		}
		retained := eggs.KindOf(err) == eggs.Conflict && strings.Contains(err.Error(), "named snapshot")
		if retained {
			c.w.noteEvent(purgeRefused)
		}
		if err != nil && !(retained && goesOn) {
			break
		}
	}
	return err
}

// purge does what eggs gc --now does with a name. Its errors are expected: it reports all that it has to leave.
func (c *actor) purge(dir eggs.InodeID, name string, uncleared bool) {
	k := &maintenance{actor: c, node: c.w.nodes[0], turns: map[eggs.GroupID]chan struct{}{}}
	cfg := gc.Config{Client: k, Clock: k.node.clock, Facts: k.node.facts}
	if uncleared {
		cfg.Client = unclearedCollector{k}
	}
	_, _ = gc.NewCollector(cfg).CollectNow(c.w.ctx, dir, name)
}

// unclearedCollector never learns of presences, and so sends no clearance. The shard must protect the snapshots itself.
type unclearedCollector struct{ *maintenance }

// Query sends a query to a shard.
func (k unclearedCollector) Query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	if list := q.GetListSnapshots(); list != nil {
		list.Presences = false
	}
	return k.maintenance.Query(ctx, q)
}
