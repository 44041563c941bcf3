package sim

import (
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// writeLeased makes a file of one span in one commit, from the first slot of a new block lease. The writer may die at
// each step, or pause so that the collector ends its lease.
func (w *writer) writeLeased() *file {
	c, shard := w.c, w.to.dir.Shard()
	s := writtenSpan{parity: eggs.Parity{D: 2, P: 1}, crc: uint32(c.next()), cell: eggs.CellAlign, size: eggs.CellAlign}
	slots := 1 + c.to(3)
	reply, err := c.Shard(c.w.ctx, shard, &wire.Verb{Verb: &wire.Verb_LeaseBlocks{LeaseBlocks: &wire.LeaseBlocks{
		Count: uint32(slots), D: uint32(s.parity.D), P: uint32(s.parity.P), BlockSize: s.cell,
	}}})
	if c.checkError("lease blocks", err); err != nil || c.to(20) == 0 {
		return nil
	}
	certs := reply.Results[0].GetBlocksLeased().GetCertificates()[:s.parity.Blocks()]
	if c.to(4) > 0 {
		defer c.endBlockLease(shard, certs[0].Block, 1<<slots-2)
	}
	if c.to(6) == 0 && !backoff.Sleep(c.w.ctx, c.w.seed.between(0, 5*time.Second, 'b', c.next())) {
		return nil
	}
	for _, cert := range certs {
		cert.Size, cert.Crc = s.cell, uint32(c.next())
		s.blocks = append(s.blocks, cert.Crc)
	}
	proofs, bad := w.put(certs, make([]*wire.Proof, len(certs)))
	if bad != 0 || c.to(10) == 0 {
		return nil
	}
	w.f.spans, w.short = []writtenSpan{s}, true // a disk that leaves makes the slot expire
	reply, err = c.Shard(c.w.ctx, shard,
		&wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{Mode: 0o644, Uid: uint32(w.f.token)}}},
		&wire.Verb{Verb: &wire.Verb_AddLeasedSpan{AddLeasedSpan: &wire.AddLeasedSpan{
			Span: w.initiation(s, nil, false).GetInitiateSpan(), Lease: certs[0].Block, Proofs: proofs,
		}}},
		&wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: &wire.LinkFile{
			Dir: uint64(w.to.dir), Name: w.to.name, IfAbsent: c.to(2) == 0,
		}}})
	if err == nil {
		w.f.id = eggs.InodeID(reply.Results[0].GetConstructed().Id)
	}
	return w.linked(err)
}

func (c *actor) endBlockLease(shard eggs.ShardID, lease uint64, unsent uint32) {
	_, err := c.Shard(c.w.ctx, shard, &wire.Verb{Verb: &wire.Verb_EndBlockLease{
		EndBlockLease: &wire.EndBlockLease{Lease: lease, Unsent: unsent},
	}})
	c.checkError("end block lease", err)
}

// leasedBlocks returns the blocks of a shard's free slots.
func leasedBlocks(r keys, shard eggs.ShardID) map[eggs.BlockID]bool {
	leased, some := map[eggs.BlockID]bool{}, false
	if each(r, 'B', func(_, _ []byte) { some = true }); !some {
		return leased
	}
	q := &wire.SurveyGroup{Group: uint32(shard), Parts: raftshard.SurveyBlocks}
	_ = raftshard.Survey(r, q, func(part *wire.Survey) error { // it fails only if this function does
		for _, s := range part.Spans {
			for _, b := range s.Blocks {
				if s.File == 0 {
					leased[eggs.BlockID(b)] = true
				}
			}
		}
		return nil
	})
	eachDeferredErase(r, func(b eggs.BlockID) { delete(leased, b) }) // the survey lists them without a file too
	return leased
}

// eachDeferredErase calls f with the blocks that a disk has yet to erase, although their span is gone.
func eachDeferredErase(r keys, f func(eggs.BlockID)) {
	each(r, 'X', func(k, _ []byte) { f(eggs.BlockID(u64(k[9:]))) })
}
