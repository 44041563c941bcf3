package client

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/client/blocklease"
	"eggsfs/internal/model/erasure"
	"eggsfs/wire"
)

func (c *Client) newBlockLeases() *blocklease.Pool {
	return blocklease.New(blocklease.Config{
		Map: c.rpc.Map, Logger: c.log,
		Commit: func(ctx context.Context, shard eggs.ShardID, v *wire.Verb) (*wire.ShardReply, error) {
			return c.commit(ctx, shardChange{shard: shard}, v)
		},
	})
}

// publishLeased is uploadLeased. Unless done is set, nothing has changed and the caller uploads the bytes as usual. wmu
// is held.
func (w *writer) publishLeased(ctx context.Context, l erasure.Layout) (replaced eggs.InodeID, done bool, err error) {
	done, err = w.sendLeased(w.ctx, l, func() (refused bool, err error) {
		if err := w.charge(ctx, w.content.size(), true); err != nil {
			return false, err
		}
		replaced, err = w.link(ctx)
		return refusesSlot(err), err
	})
	return replaced, done, err
}

// saveLeased is publishLeased for Save: one commit constructs the file with its first span. wmu is held.
//
// A caller with a deadline gets an upload in the background instead, after which it can try again. A commit that times
// out fails the writer.
func (w *writer) saveLeased(ctx context.Context) (done bool, err error) {
	s, size := &w.content, int64(w.content.fill)
	if _, limited := ctx.Deadline(); limited || s.start > 0 || s.inline(s.fill) {
		return false, nil
	}
	l, err := erasure.Plan(size, s.class(size).Parity, s.cell())
	if err != nil || !w.mayLeaseBlocks(l) {
		return false, nil
	}
	putCtx, cancel := context.WithCancel(w.ctx)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	return w.sendLeased(putCtx, l, func() (refused bool, err error) {
		if err = w.sendContent(ctx); err != nil && !refusesSlot(err) {
			return false, w.setError(err) // the shard may or may not have the span
		}
		return err != nil, err
	})
}

// sendLeased writes the buffer to the blocks of a slot, and calls commit, whose request adds them to the file. The
// bytes stay in the buffer until that has succeeded. done is false if there is no slot, or if it fails or is refused.
func (w *writer) sendLeased(ctx context.Context, l erasure.Layout, commit func() (refused bool, err error)) (
	done bool, err error,
) {
	s, size := &w.spans, int64(w.content.fill)
	if w.charge(w.ctx, size, false) != nil {
		return false, nil
	}
	u := &spanUpload{file: &w.transientFile, size: size, class: s.class(size), enc: &erasure.Encoded{Layout: l}}
	kind := blocklease.Kind{Shard: w.shard, Parity: l.Parity, Class: u.class.Class, ByDefault: s.byDefault}
	slot := w.c.blockLeases.Take(kind, l.BlockSize(), u.avoided())
	if slot == nil {
		return false, nil
	}
	defer func() { slot.Done(done && err == nil) }()
	if u.enc, err = erasure.Encode(l, s.buffered()); err != nil {
		return false, nil
	}
	defer u.enc.Release()
	for i, cert := range slot.Certificates {
		cert.Size, cert.Crc = l.BlockSize(), u.enc.BlockCRCs[i]
	}
	proofs, failures := u.putBlocks(ctx, slot.Certificates)
	if failures.Err != nil {
		w.c.replaced.Add(1)
		w.c.log.Debug("leased blocks failed, others are chosen", "file", w.ID(), "err", failures.Err)
		return false, nil
	}
	s.setLeased(&wire.AddLeasedSpan{Span: u.describe(), Lease: slot.Lease, Proofs: proofs})
	defer s.setLeased(nil)
	refused, err := commit()
	return !refused, err
}

// refusesSlot reports whether a disk or a shard has certainly refused a request, perhaps only because of its lease.
func refusesSlot(err error) bool {
	k := eggs.KindOf(err)
	return err != nil && (k == eggs.Expired || k == eggs.Stale || k == eggs.Permission || k == eggs.Invalid)
}

func (s *spanStream) setLeased(v *wire.AddLeasedSpan) {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	s.leased = v
}
