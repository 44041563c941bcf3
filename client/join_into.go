package client

import (
	"context"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// IsAtomicJoin reports whether one request can join all these parts.
func IsAtomicJoin(parts []Part) bool { return len(firstRequest(parts)) == len(parts) }

// JoinInto joins files of the directory from, and gives the result a name in dir as a Writer's Close does. That is one
// request, so of several calls that share a part only one succeeds. The others fail with Kind NotExist.
//
// It fails with Kind CrossDir and changes nothing unless IsAtomicJoin holds, and both directories have the same shard,
// volume and quotas. Join and Move work in that case. A key of the role client needs a snapshot policy of from that
// keeps nothing, as for a larger Join.
func (c *Client) JoinInto(
	ctx context.Context, from eggs.InodeID, parts []Part, dir eggs.InodeID, name string, o JoinOptions,
) (Attr, error) {
	if err := c.checkJoinInto(ctx, from, parts, dir); err != nil {
		return Attr{}, failIn("Join", dir, name, err)
	}
	o.Unregistered, o.Beside = true, 0
	w, err := c.create(ctx, dir, name, o.CreateOptions)
	if err != nil {
		return Attr{}, failIn("Join", dir, name, err)
	}
	if o.Xattrs != nil {
		w.SetXattrs(o.Xattrs(w.ID()))
	}
	joins, size := joinVerbs(0, nil, 0, from, parts)
	w.wmu.Lock()
	defer w.wmu.Unlock()
	if err = w.checkACL(); err == nil {
		err = w.linkJoined(ctx, joins)
	}
	if err != nil {
		w.abandon(eggs.KindOf(err) != eggs.Indeterminate)
		return Attr{}, failIn("Join", dir, name, err)
	}
	a := w.Attr()
	a.Size = size
	w.end()
	w.endClaim(ctx)
	return a, nil
}

func (c *Client) checkJoinInto(ctx context.Context, from eggs.InodeID, parts []Part, dir eggs.InodeID) error {
	if from.Shard() != dir.Shard() || !IsAtomicJoin(parts) {
		return eggs.CrossDir
	}
	here, err := c.effective(ctx, from)
	if err != nil {
		return err
	}
	there, err := c.effective(ctx, dir)
	if err == nil && (here.volume != there.volume || !slices.Equal(here.quotas, there.quotas)) {
		return eggs.CrossDir
	}
	return err
}

// linkJoined constructs an empty writer's file, applies JoinFile verbs to it, and links it. wmu is held.
func (w *writer) linkJoined(ctx context.Context, joins []*wire.Verb) error {
	if w.ifAbsent && !w.hasReservedName() {
		end, err := w.c.registrations.Exclude(ctx, w.dir, w.name)
		if err != nil {
			return err
		}
		defer end()
	}
	linked, err := w.requestLink(ctx, func() []*wire.Verb { return slices.Insert(w.linkVerbs(), 1, joins...) })
	if err == nil {
		w.attrs.linked(eggs.Time(linked.Time))
	}
	return err
}
