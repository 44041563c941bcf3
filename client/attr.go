package client

import (
	"context"

	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// The bits of wire.SetAttr.Set.
const (
	setMode     = 1
	setUID      = 2
	setGID      = 4
	setMtime    = 8
	setAtime    = 16
	setMtimeNow = 32
	setAtimeNow = 64
)

// attrOf converts an attribute from the wire.
func attrOf(a *wire.Attr) Attr {
	if a == nil {
		return Attr{}
	}
	return Attr{
		ID: eggs.InodeID(a.Id), Mode: a.Mode, UID: a.Uid, GID: a.Gid, Size: int64(a.Size),
		Mtime: eggs.Time(a.Mtime), Atime: eggs.Time(a.Atime), Ctime: eggs.Time(a.Ctime),
		Owner: eggs.InodeID(a.Owner), Symlink: string(a.Symlink), Xattrs: shownXattrs(a.Xattrs), Holes: holesOf(a),
		First:    firstOf(a),
		Policies: a.Policies, Transient: a.Transient, Removed: a.Removed,
		Usage: eggs.Usage{
			Files: int64(a.Usage.GetFiles()), Directories: int64(a.Usage.GetDirectories()),
			Bytes: int64(a.Usage.GetBytes()),
		},
		LastOwner: eggs.InodeID(a.LastOwner), LastTime: eggs.Time(a.LastTime), Released: a.Released,
		Unfinished: isUnfinished(a),
	}
}

// apply makes the changes now.
func (s SetAttr) apply(a *Attr, now eggs.Time) {
	for to, v := range map[*uint32]*uint32{&a.Mode: s.Mode, &a.UID: s.UID, &a.GID: s.GID} {
		if v != nil {
			*to = *v
		}
	}
	for to, v := range map[*eggs.Time]*eggs.Time{&a.Mtime: s.Mtime, &a.Atime: s.Atime} {
		if v != nil {
			*to = *v
		}
	}
	if s.MtimeNow {
		a.Mtime = now
	}
	if s.AtimeNow {
		a.Atime = now
	}
	a.Ctime = now
}

// add makes s say what both say, the second one after the first.
func (s *SetAttr) add(next SetAttr) {
	for to, v := range map[**uint32]*uint32{&s.Mode: next.Mode, &s.UID: next.UID, &s.GID: next.GID} {
		if v != nil {
			*to = v
		}
	}
	if next.Mtime != nil || next.MtimeNow {
		s.Mtime, s.MtimeNow = next.Mtime, next.MtimeNow
	}
	if next.Atime != nil || next.AtimeNow {
		s.Atime, s.AtimeNow = next.Atime, next.AtimeNow
	}
}

// setAttrOf converts a change of attributes to the wire.
func setAttrOf(id eggs.InodeID, s SetAttr) *wire.SetAttr {
	w := &wire.SetAttr{Id: uint64(id)}
	if s.Mode != nil {
		w.Set, w.Mode = w.Set|setMode, *s.Mode
	}
	if s.UID != nil {
		w.Set, w.Uid = w.Set|setUID, *s.UID
	}
	if s.GID != nil {
		w.Set, w.Gid = w.Set|setGID, *s.GID
	}
	switch {
	case s.MtimeNow:
		w.Set |= setMtimeNow
	case s.Mtime != nil:
		w.Set, w.Mtime = w.Set|setMtime, int64(*s.Mtime)
	}
	switch {
	case s.AtimeNow:
		w.Set |= setAtimeNow
	case s.Atime != nil:
		w.Set, w.Atime = w.Set|setAtime, int64(*s.Atime)
	}
	return w
}

// Stat returns attributes. Kind NotExist.
func (c *Client) Stat(ctx context.Context, id eggs.InodeID) (Attr, error) {
	if l := c.leases.Load(); l != nil {
		a, err := l.stat(ctx, id)
		return a, fail("Stat", id, "", err)
	}
	a, err := c.stat(ctx, id)
	return a, fail("Stat", id, "", err)
}

func (c *Client) stat(ctx context.Context, id eggs.InodeID) (Attr, error) {
	ans, err := c.Query(ctx, &wire.ShardQuery{
		Shard: uint32(id.Shard()),
		Query: &wire.ShardQuery_Stat{Stat: &wire.Stat{Ids: []uint64{uint64(id)}}},
	})
	if err != nil {
		return Attr{}, err
	}
	attrs := ans.GetStat().GetAttrs()
	if len(attrs) != 1 || attrs[0].GetId() == 0 {
		return Attr{}, eggs.NotExist
	}
	return attrOf(attrs[0]), nil
}

// Limits of StatMany.
const (
	statBatch    = 4096 // ids of one query, which a shard answers in some ms
	statParallel = 256  // queries under way at a time; those of one moment share frames and read checks
)

// StatMany asks each shard once, all at the same time. An absent inode has ID 0 in the answer.
func (c *Client) StatMany(ctx context.Context, ids []eggs.InodeID) ([]Attr, error) {
	out := make([]Attr, len(ids))
	var left []int // what is not leased
	if l := c.leases.Load(); l != nil {
		var err error
		if left, err = l.statMany(ctx, ids, out); err != nil {
			return nil, fail("StatMany", 0, "", err)
		}
	} else {
		for i := range ids {
			left = append(left, i)
		}
	}
	var byShard [eggs.Shards][]int
	for _, i := range left {
		s := ids[i].Shard()
		byShard[s] = append(byShard[s], i)
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(statParallel)
	for s := range byShard {
		for at := byShard[s]; len(at) > 0; {
			part := at[:min(len(at), statBatch)]
			at = at[len(part):]
			g.Go(func() error { return c.statPart(ctx, eggs.ShardID(s), ids, part, out) })
		}
	}
	if err := g.Wait(); err != nil {
		return nil, fail("StatMany", 0, "", err)
	}
	return out, nil
}

// statPart fills out[i] for each i of part; the ids live in one shard.
func (c *Client) statPart(ctx context.Context, shard eggs.ShardID, ids []eggs.InodeID,
	part []int, out []Attr,
) error {
	q := &wire.Stat{Ids: make([]uint64, len(part))}
	for n, i := range part {
		q.Ids[n] = uint64(ids[i])
	}
	ans, err := c.Query(ctx, &wire.ShardQuery{
		Shard: uint32(shard),
		Query: &wire.ShardQuery_Stat{Stat: q},
	})
	if half := len(part) / 2; half > 0 && eggs.KindOf(err) == eggs.TooLarge { // long symlinks, or extended attributes
		if err := c.statPart(ctx, shard, ids, part[:half], out); err != nil {
			return err
		}
		return c.statPart(ctx, shard, ids, part[half:], out)
	}
	if err != nil {
		return err
	}
	attrs := ans.GetStat().GetAttrs()
	if len(attrs) != len(part) {
		return eggs.E("client.StatMany", eggs.Corrupt, "the answer has another length")
	}
	for n, i := range part {
		out[i] = attrOf(attrs[n])
	}
	return nil
}

// SetAttr changes attributes and returns them as they are then.
func (c *Client) SetAttr(ctx context.Context, id eggs.InodeID, s SetAttr) (Attr, error) {
	w := setAttrOf(id, s)
	if c.behind != nil && w.Set != 0 {
		if a, ok, err := c.behind.setAttr(ctx, id, s); ok || err != nil {
			return a, fail("SetAttr", id, "", err)
		}
	}
	if w.Set != 0 {
		reply, err := c.Shard(ctx, id.Shard(), &wire.Verb{Verb: &wire.Verb_SetAttr{SetAttr: w}})
		if err != nil {
			return Attr{}, fail("SetAttr", id, "", err)
		}
		for _, a := range reply.GetLease().GetAttrs() {
			if a.Id == uint64(id) {
				return attrOf(a), nil
			}
		}
	}
	a, err := c.stat(ctx, id)
	if w.Set != 0 && eggs.KindOf(err) != eggs.NotExist {
		err = indeterminate(err)
	}
	return a, fail("SetAttr", id, "", err)
}

// SetXattr sets one extended attribute. create: Kind Exist when it is there; replace: Kind NotExist when it is not.
func (c *Client) SetXattr(ctx context.Context, id eggs.InodeID, name string, value []byte,
	create, replace bool,
) error {
	set := &wire.Verb{Verb: &wire.Verb_SetXattr{SetXattr: &wire.SetXattr{
		Id: uint64(id), Name: name, Value: value, Create: create, Replace: replace,
	}}}
	_, err := c.Shard(ctx, id.Shard(), set)
	if eggs.KindOf(err) == eggs.TooLarge && id.Kind() == eggs.KindFile {
		// The list of holes gives way to the user's attributes. The shard applies both verbs or neither.
		dropHoles := &wire.Verb{Verb: &wire.Verb_SetXattr{SetXattr: &wire.SetXattr{
			Id: uint64(id), Name: holesXattr, Remove: true,
		}}}
		if _, again := c.Shard(ctx, id.Shard(), dropHoles, set); eggs.KindOf(again) != eggs.NotExist {
			err = again
		}
	}
	return fail("SetXattr", id, name, err)
}

// RemoveXattr removes one extended attribute. Kind NotExist.
func (c *Client) RemoveXattr(ctx context.Context, id eggs.InodeID, name string) error {
	x := &wire.SetXattr{Id: uint64(id), Name: name, Remove: true}
	_, err := c.Shard(ctx, id.Shard(), &wire.Verb{Verb: &wire.Verb_SetXattr{SetXattr: x}})
	return fail("RemoveXattr", id, name, err)
}
