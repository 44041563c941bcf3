package mirrors

import (
	"context"
	"fmt"
	"strings"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/rpc"
	"eggsfs/wire"
)

// List returns the mirrors whose replicas are in this cluster, by volume.
func List(ctx context.Context, c *client.Client) (all []*wire.Mirror, err error) {
	for after := uint64(0); ; after = all[len(all)-1].Volume {
		list := &wire.ListMirrors{After: after}
		ans, err := c.QueryCDC(ctx, &wire.CdcQuery{Query: &wire.CdcQuery_ListMirrors{ListMirrors: list}})
		page := ans.GetMirrors()
		if err != nil || len(page) == 0 {
			return all, rpc.Fail("Mirrors", 0, "", err)
		}
		all = append(all, page...)
	}
}

// Writer has the exclusive right to change a mirror's volume. It is for one goroutine at a time.
type Writer struct {
	c      *client.Client
	record *wire.Mirror
}

// Follow creates a mirror with the volume, the source and the lag of m. When it returns, the volume has all changes
// that write-behind clients have acknowledged, and is read-only. If one of them does not respond, it fails with an
// UnflushedError, and the volume stays an ordinary one. After any error it can be repeated. Kind Exist.
func Follow(ctx context.Context, c *client.Client, m *wire.Mirror) (*Writer, error) {
	w, _, err := follow(ctx, c, m, false)
	return w, rpc.Fail("Follow", eggs.InodeID(m.Volume), "", err)
}

// ForceFollow is Follow, but goes on without the clients that do not respond, and returns them. Their pending changes
// in the volume are lost.
func ForceFollow(ctx context.Context, c *client.Client, m *wire.Mirror) (*Writer, Unflushed, error) {
	w, skipped, err := follow(ctx, c, m, true)
	return w, skipped, rpc.Fail("Follow", eggs.InodeID(m.Volume), "", err)
}

func follow(ctx context.Context, c *client.Client, m *wire.Mirror, force bool) (*Writer, Unflushed, error) {
	w, err := acquire(ctx, c, wire.PutMirror_CREATE, &wire.Mirror{
		Volume: m.Volume, SourceAddresses: m.SourceAddresses, SourcePath: m.SourcePath, MaxLagNs: m.MaxLagNs,
		Round: m.Round,
	})
	if eggs.KindOf(err) == eggs.Exist {
		if w, err = takeOverStarting(ctx, c, eggs.InodeID(m.Volume)); err == nil {
			err = w.update(ctx, func(old *wire.Mirror) {
				old.SourceAddresses, old.SourcePath, old.MaxLagNs = m.SourceAddresses, m.SourcePath, m.MaxLagNs
			})
		}
	}
	if err != nil {
		return nil, nil, err
	}
	unflushed, err := w.drain(ctx)
	if err != nil {
		return nil, nil, err
	}
	if len(unflushed) > 0 && !force {
		if err := w.Promote(ctx); err != nil {
			return nil, nil, fmt.Errorf("undoing it, since %v has not responded: %w", unflushed, err)
		}
		return nil, nil, unflushed.asError()
	}
	return w, unflushed, w.finishStart(ctx)
}

// CancelFollow undoes a Follow that has not finished, without refusing any pending change. Kind Exist if it has.
func CancelFollow(ctx context.Context, c *client.Client, volume eggs.InodeID) error {
	w, err := takeOverStarting(ctx, c, volume)
	if err == nil {
		err = w.Promote(ctx)
	}
	return rpc.Fail("CancelFollow", volume, "", err)
}

// takeOverStarting takes over the mirror of a Follow that has not finished. Kind Exist for any other.
func takeOverStarting(ctx context.Context, c *client.Client, volume eggs.InodeID) (*Writer, error) {
	var w *Writer
	m, err := c.Mirror(ctx, volume)
	if err == nil && m.State == wire.Mirror_STARTING {
		w, err = acquire(ctx, c, wire.PutMirror_TAKE_OVER, &wire.Mirror{Volume: m.Volume})
	}
	if err == nil && (w == nil || w.record.State != wire.Mirror_STARTING) {
		return nil, eggs.E("", eggs.Exist, "the volume already follows a source")
	}
	return w, err
}

// TakeOver fences the present writer of a mirror. It finishes an interrupted Follow, and so may fail with an
// UnflushedError. Kind NotExist if the volume follows no source.
func TakeOver(ctx context.Context, c *client.Client, volume eggs.InodeID) (*Writer, error) {
	w, err := acquire(ctx, c, wire.PutMirror_TAKE_OVER, &wire.Mirror{Volume: uint64(volume)})
	switch {
	case err != nil:
	case w.record.State == wire.Mirror_PROMOTING: // others may have written already, so only Promote is left to do
	case w.record.State == wire.Mirror_STARTING:
		var unflushed Unflushed
		if unflushed, err = w.drain(ctx); err == nil {
			err = unflushed.asError()
		}
		if err == nil {
			err = w.finishStart(ctx)
		}
	default:
		err = w.guard(ctx, wire.GuardVolume_READ_ONLY)
	}
	return w, rpc.Fail("TakeOverMirror", volume, "", err)
}

// acquire stores a new token.
func acquire(ctx context.Context, c *client.Client, change wire.PutMirror_Change, m *wire.Mirror) (
	*Writer, error,
) {
	w := &Writer{c: c}
	m.Token = max(c.Connection().Random(), 1)
	if err := w.put(ctx, change, m); err != nil {
		return nil, err
	}
	return w, nil
}

// finishStart makes a drained volume read-only.
func (w *Writer) finishStart(ctx context.Context) error {
	if err := w.guard(ctx, wire.GuardVolume_READ_ONLY); err != nil {
		return err
	}
	return w.update(ctx, func(m *wire.Mirror) { m.State = wire.Mirror_FOLLOWING })
}

func (w *Writer) guard(ctx context.Context, stage wire.GuardVolume_Stage) error {
	g := &wire.GuardVolume{Volume: w.record.Volume, Version: w.record.Version, Stage: stage, Token: w.record.Token}
	if stage == wire.GuardVolume_OPEN {
		g.Token = 0
	}
	return inAllShards(ctx, func(ctx context.Context, shard eggs.ShardID) error {
		_, err := w.c.Shard(ctx, shard, &wire.Verb{Verb: &wire.Verb_GuardVolume{GuardVolume: g}})
		return err
	})
}

func inAllShards(ctx context.Context, f func(context.Context, eggs.ShardID) error) error {
	g, ctx := errgroup.WithContext(ctx)
	for shard := range eggs.Shards {
		g.Go(func() error { return f(ctx, eggs.ShardID(shard)) })
	}
	return g.Wait()
}

func (w *Writer) put(ctx context.Context, change wire.PutMirror_Change, m *wire.Mirror) error {
	reply, err := w.c.CDC(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_PutMirror{
		PutMirror: &wire.PutMirror{Change: change, Mirror: m},
	}})
	if err == nil {
		w.record = reply.Mirror
	}
	return err
}

// Record returns the mirror as this writer has last stored it. The caller must not change it.
func (w *Writer) Record() *wire.Mirror { return w.record }

// Context returns the context for changing the volume and its snapshots. Such calls fail once the writer is fenced, and
// so do those that change anything outside the volume. The client must not use write-behind.
func (w *Writer) Context(ctx context.Context) context.Context {
	return client.WithMirrorToken(ctx, w.record.Token)
}

// Update stores the record with some changes. change must leave its volume, state and token alone.
func (w *Writer) Update(ctx context.Context, change func(*wire.Mirror)) error {
	return rpc.Fail("UpdateMirror", eggs.InodeID(w.record.Volume), "", w.update(ctx, change))
}

func (w *Writer) update(ctx context.Context, change func(*wire.Mirror)) error {
	encoded, err := w.record.MarshalVT()
	m := &wire.Mirror{}
	if err == nil {
		err = m.UnmarshalVT(encoded)
	}
	if err != nil {
		return err
	}
	change(m)
	return w.put(ctx, wire.PutMirror_UPDATE, m)
}

// Promote makes the volume writable as it is, and removes its mirror. After an error it can be repeated.
func (w *Writer) Promote(ctx context.Context) error {
	err := w.update(ctx, func(m *wire.Mirror) { m.State = wire.Mirror_PROMOTING })
	if err == nil {
		err = w.guard(ctx, wire.GuardVolume_OPEN)
	}
	if err == nil {
		err = w.put(ctx, wire.PutMirror_REMOVE, w.record)
	}
	return rpc.Fail("Promote", eggs.InodeID(w.record.Volume), "", err)
}

// IsFenced reports whether an error says that a Writer has lost its right.
func IsFenced(err error) bool {
	return eggs.KindOf(err) == eggs.Permission && strings.Contains(err.Error(), wire.MirrorFenced)
}
