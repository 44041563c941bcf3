package mirror

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/mirrors"
	"eggsfs/internal/errkind"
	"eggsfs/internal/maintenance/loss"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/model/fileattr"
	"eggsfs/wire"
)

// replica is a mirror's volume, with the right to change it. It needs no source.
type replica struct {
	c      *client.Client
	volume eggs.InodeID
	w      *mirrors.Writer
}

func (r *replica) location() location { return location{r.c.Routes().GetCluster(), r.volume} }

func (r *replica) live() treesync.Tree { return treesync.Tree{View: r.c, Root: r.volume} }

func (r *replica) destination() treesync.Destination {
	return treesync.Destination{Client: r.c, Dir: r.volume}
}

func (r *replica) snapshot(ctx context.Context, name string, expireAfter time.Duration) (client.NamedSnapshot, error) {
	return r.c.MakeSnapshot(r.w.Context(ctx), r.volume, name, client.SnapshotOptions{ExpireAfter: expireAfter})
}

// save keeps the tree in the snapshot PREFIX-TIME, unless an earlier attempt has done so.
func (r *replica) save(ctx context.Context, prefix string, expireAfter time.Duration) (client.NamedSnapshot, error) {
	all, err := r.c.NamedSnapshots(ctx, r.volume)
	if s, ok := findSaved(all, r.w.Record(), prefix); ok || err != nil {
		return s, err
	}
	first := prefix + time.Now().UTC().Format("20060102T150405Z")
	for name, n := first, 2; ; name, n = fmt.Sprint(first, "-", n), n+1 {
		if _, taken := findSnapshot(all, func(s client.NamedSnapshot) bool { return s.Name == name }); !taken {
			return r.snapshot(ctx, name, expireAfter)
		}
	}
}

// freeName removes the snapshot of a round that is not committed. An interrupted attempt may have created it, or any
// client key.
func (r *replica) freeName(ctx context.Context, all []client.NamedSnapshot, name string) error {
	s, ok := findSnapshot(all, func(s client.NamedSnapshot) bool { return s.Name == name })
	if !ok {
		return nil
	}
	if ctx = r.w.Context(ctx); s.Held {
		if err := r.c.HoldSnapshot(ctx, s, false); err != nil {
			return err
		}
	}
	return remove(ctx, r.c, s)
}

// restore makes the tree equal to its base again, and ends the unfinished round. See undo for unreadable.
func (r *replica) restore(ctx context.Context, base client.NamedSnapshot, unreadable func(path string) error) error {
	err := r.w.Update(ctx, func(m *wire.Mirror) { m.Round, m.RoundTime, m.Resync = restoring, 0, false })
	if err != nil {
		return err
	}
	changes, err := r.changesBackTo(ctx, base)
	if err != nil {
		return err
	}
	defer changes.Close()
	if err := r.undo(ctx, changes, unreadable); err != nil {
		return fmt.Errorf("restoring the snapshot %s: %w", base.Name, err)
	}
	return r.w.Update(ctx, func(m *wire.Mirror) { m.Round = "" })
}

// undo applies the result of changesBackTo. If the base's file cannot be read, the path is left as it is and passed to
// unreadable. If that is nil, such a file is restored like any other, for a round to fetch it again.
func (r *replica) undo(ctx context.Context, changes *treesync.Changes, unreadable func(path string) error) error {
	return treesync.Apply(r.w.Context(ctx), changes, r.destination(), treesync.ApplyOptions{
		Source: r.c, Content: treesync.SharedSpans{Client: r.c}, Mirror: true, AcceptLost: unreadable == nil,
		Failed: func(path string, err error) error {
			if loss.IsUnreadable(err) {
				return unreadable(path)
			}
			return fileError{path, err}
		},
	})
}

// changesBackTo compares the tree with its base. It does so in a temporary snapshot, for which Diff reads only what has
// changed, and which waits for the transactions that a fenced writer has begun.
func (r *replica) changesBackTo(ctx context.Context, base client.NamedSnapshot) (*treesync.Changes, error) {
	from := r.live()
	pair := cmp.Or(pairPrefixOf(r.w.Record().Round), pairPrefixOf(base.Name))
	now, err := r.snapshot(ctx, undoPrefix+newRoundName(pair), 24*time.Hour)
	if err == nil {
		defer remove(r.w.Context(ctx), r.c, now) // otherwise it is pruned, or expires
		from = treeOf(r.c, now)
	} else if eggs.KindOf(err) != eggs.TooLarge { // the limit of snapshots must not prevent a failover
		return nil, err
	}
	return treesync.Diff(ctx, from, treeOf(r.c, base), treesync.DiffOptions{})
}

// listChanges returns the changes between two of the replica's trees that a mirror is concerned with.
func (r *replica) listChanges(ctx context.Context, from, to treesync.Tree) (*examples, error) {
	changes, err := treesync.Diff(ctx, from, to, treesync.DiffOptions{})
	if err != nil {
		return nil, err
	}
	defer changes.Close()
	found := &examples{}
	for c, err := range changes.All() {
		if err != nil {
			return nil, err
		}
		if c.Implied || c.NewPath != "" || fileattr.BelongsToGateway(c.Path) {
			continue
		}
		if found.count < maxExamples && (c.Kind == treesync.Modified || c.Kind == treesync.Attributes) {
			if same, err := r.isRestored(ctx, from, to, &c); err != nil {
				return nil, err
			} else if same {
				continue
			}
		}
		found.add("%v %q", c.Kind, "/"+c.Path)
	}
	return found, nil
}

// isRestored reports whether a change has replaced an entry by an equal one, as undoing a round does.
func (r *replica) isRestored(ctx context.Context, from, to treesync.Tree, c *treesync.Change) (bool, error) {
	was, err := from.View.Stat(ctx, c.Old.ID)
	is, other := to.View.Stat(ctx, c.New.ID)
	if err = cmp.Or(err, other); err != nil {
		return false, errkind.IgnoreNotExist(err)
	}
	if c.IsDir() {
		is.Mtime = was.Mtime // as in Diff
	}
	p := &pair{path: c.Path, attrs: [2]*client.Attr{&was, &is}}
	err = p.compare(ctx, Config{Source: r.c, Replica: r.c})
	return len(p.differences) == 0, err
}
