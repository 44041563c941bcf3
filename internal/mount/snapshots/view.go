package snapshots

import (
	"context"
	"fmt"

	"eggsfs/client"
	"eggsfs/eggs"
)

// ID identifies a snapshot among all that have ever existed. Several can share an epoch, or have had the same name.
type ID struct {
	Root  eggs.InodeID
	Name  string
	Epoch uint64
}

func idOf(s client.NamedSnapshot) ID { return ID{s.Root, s.Name, s.Epoch} }

// View is a snapshot as a mount reads it. There may be several of one snapshot, which behave as one.
type View struct {
	ID   ID
	Tree client.API
	Salt uint64 // a hash of ID, for inode numbers

	watcher *watcher
}

// View returns the view of a snapshot, without a request.
func (f *Finder) View(s client.NamedSnapshot) *View {
	id := idOf(s)
	return &View{ID: id, Tree: f.config.Client.InSnapshot(s), Salt: eggs.NameHash(fmt.Sprint(id)), watcher: f.watcher}
}

// Use precedes each answer about the snapshot, and has it watched for CacheTime. It fails with Kind Stale if the
// snapshot has been removed. It needs no request while the snapshot is watched.
func (v *View) Use(ctx context.Context) error { return v.watcher.use(ctx, v.ID, 0) }

// Open is Use for a file that is being opened. Unless it fails, the snapshot is watched until Close.
func (v *View) Open(ctx context.Context) error { return v.watcher.use(ctx, v.ID, 1) }

// Close ends what Open has begun.
func (v *View) Close() { v.watcher.close(v.ID) }

// Explain returns the error for a failure to read what the snapshot is known to contain: Kind Stale if the snapshot has
// been removed. It is never of Kind NotExist, which readdir(3) would take for the end of a directory.
func (v *View) Explain(ctx context.Context, err error) error {
	if k := eggs.KindOf(err); err == nil || k == eggs.Canceled || k == eggs.Timeout { // the caller waits no longer
		return err
	}
	if poll, failed := v.watcher.check(ctx, v.ID); failed == nil && poll.Epoch != v.ID.Epoch {
		return errRemoved(v.ID)
	}
	if eggs.KindOf(err) == eggs.NotExist {
		return eggs.E("fuse.read", eggs.Corrupt, "the snapshot "+v.ID.Name+" is incomplete: "+err.Error())
	}
	return err
}
