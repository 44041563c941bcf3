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

// publishLeased is uploadLeased. The bytes stay in the buffer. Unless done is set, nothing has changed and the caller
// uploads them as usual. wmu is held.
func (w *writer) publishLeased(ctx context.Context, l erasure.Layout) (replaced eggs.InodeID, done bool, err error) {
	s, size := &w.spans, int64(w.content.fill)
	if w.charge(w.ctx, size, false) != nil {
		return 0, false, nil
	}
	u := &spanUpload{file: &w.transientFile, size: size, class: s.class(size)}
	kind := blocklease.Kind{Shard: w.shard, Parity: l.Parity, Class: u.class.Class, ByDefault: s.byDefault}
	slot := w.c.blockLeases.Take(kind, l.BlockSize(), w.c.blocks.Unwritable())
	if slot == nil {
		return 0, false, nil
	}
	defer func() { slot.Done(done && err == nil) }()
	if u.enc, err = erasure.Encode(l, s.buffered()); err != nil {
		return 0, false, nil
	}
	defer u.enc.Release()
	for i, cert := range slot.Certificates {
		cert.Size, cert.Crc = l.BlockSize(), u.enc.BlockCRCs[i]
	}
	proofs, failures := u.putBlocks(w.ctx, slot.Certificates)
	if failures.err != nil {
		w.c.replaced.Add(1)
		w.c.log.Debug("leased blocks failed, others are chosen", "file", w.ID(), "err", failures.err)
		return 0, false, nil
	}
	if err := w.charge(ctx, size, true); err != nil {
		return 0, true, err
	}
	s.setLeased(&wire.AddLeasedSpan{Span: u.describe(), Lease: slot.Lease, Proofs: proofs})
	defer s.setLeased(nil)
	replaced, err = w.link(ctx)
	return replaced, !refusesSlot(err), err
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
