package treesync

import (
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/errkind"
	"eggsfs/internal/lru"
	"eggsfs/wire"
)

// cachedFilesTags bounds the directories that FilesTags remembers, at about 100 bytes each.
const cachedFilesTags = 65536

// FilesTags resolves the tag files as a snapshot has it. It is safe for concurrent use.
type FilesTags struct {
	rawView
	dirs lru.Cache[eggs.InodeID, bool]
}

// NewFilesTags returns the resolver for a client's view of a snapshot, or for the client itself.
func NewFilesTags(c *client.Client, view client.API) *FilesTags {
	s, _ := client.SnapshotOf(view)
	return &FilesTags{rawView{c, s.Epoch}, lru.New[eggs.InodeID, bool](cachedFilesTags)}
}

// OfLink returns the stub of a hard link, and whether its file is changeable if this is its oldest name.
func (t *FilesTags) OfLink(ctx context.Context, dir eggs.InodeID, name string) (
	stub eggs.InodeID, changeable bool, err error,
) {
	if stub, err = t.target(ctx, dir, name); err != nil {
		return 0, false, err
	}
	own, err := t.ownTags(ctx, stub)
	if err != nil || own.GetFiles() != nil {
		return stub, own.GetFiles().GetChangeable(), err
	}
	changeable, err = t.ofDir(ctx, dir)
	return stub, changeable, err
}

func (t *FilesTags) ownTags(ctx context.Context, file eggs.InodeID) (*wire.Policies, error) {
	a, err := t.stat(ctx, file)
	if err != nil || a.Anchor == 0 {
		return nil, err
	}
	a, err = t.stat(ctx, eggs.InodeID(a.Anchor))
	return a.GetPolicies(), err
}

func (t *FilesTags) ofDir(ctx context.Context, dir eggs.InodeID) (changeable bool, err error) {
	if changeable, ok := t.dirs.Get(dir); ok {
		return changeable, nil
	}
	a, err := t.stat(ctx, dir)
	if err != nil {
		return false, errkind.IgnoreNotExist(err) // it is above the snapshot's root, and has been collected
	}
	changeable = a.Policies.GetFiles().GetChangeable()
	if a.Policies.GetFiles() == nil && a.Volume != a.Id && a.Owner != 0 {
		if changeable, err = t.ofDir(ctx, eggs.InodeID(a.Owner)); err != nil {
			return false, err
		}
	}
	t.dirs.Add(dir, changeable)
	return changeable, nil
}

// rawView reads what a client's view of a snapshot hides: stubs, anchors, and the directories above its root.
type rawView struct {
	c     *client.Client
	epoch uint64 // 0: the present
}

func (v rawView) stat(ctx context.Context, id eggs.InodeID) (*wire.Attr, error) {
	q := &wire.Stat{Ids: []uint64{uint64(id)}, Epoch: v.epoch}
	ans, err := v.c.Query(ctx, &wire.ShardQuery{Shard: uint32(id.Shard()), Query: &wire.ShardQuery_Stat{Stat: q}})
	if err != nil {
		return nil, err
	}
	if attrs := ans.GetStat().GetAttrs(); len(attrs) > 0 && attrs[0].GetId() != 0 {
		return attrs[0], nil
	}
	return nil, &eggs.Error{Op: "treesync.Stat", Inode: id, Kind: eggs.NotExist}
}

func (v rawView) target(ctx context.Context, dir eggs.InodeID, name string) (eggs.InodeID, error) {
	q := &wire.Lookup{Dir: uint64(dir), Name: name, Epoch: v.epoch}
	ans, err := v.c.Query(ctx, &wire.ShardQuery{Shard: uint32(dir.Shard()), Query: &wire.ShardQuery_Lookup{Lookup: q}})
	return eggs.InodeID(ans.GetLookup().GetTarget()), err
}
