package raftshard

import (
	"encoding/binary"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// settlePage is how many certificates SettleErases returns. Its session remembers the answer, of about 10 KiB.
const settlePage = 256

// deferErases records the blocks of a condemned span that have no proof of erasure. A block id is never reused, so no
// span can have these blocks again.
func (a *apply) deferErases(s *span, proofs []*wire.Proof) {
	for _, l := range s.locations {
		for i, b := range l.Blocks {
			if len(proofs[i].Mac) == 0 {
				a.tx.Set(key2(tableDeferred, b.Disk, b.Id), binary.BigEndian.AppendUint32(nil, blockSize(l)))
			}
		}
		proofs = proofs[len(l.Blocks):]
	}
}

// settleErases drops the records of blocks that are erased, and returns certificates for the disk's next ones.
func (a *apply) settleErases(v *wire.SettleErases) (*wire.Result, error) {
	if a.listed(a.entry.Unproven) {
		return nil, fail(eggs.Permission, 0, "", "wrong proof")
	}
	for _, p := range v.Proofs {
		a.tx.Delete(key2(tableDeferred, p.GetDisk(), p.GetBlock()))
	}
	next := &wire.SpanCondemned{}
	mark := a.mark()
	from, end := key2(tableDeferred, v.Disk, v.After+1), after(key1(tableDeferred, v.Disk))
	a.tx.Scan(from, end, false, func(k, size []byte) bool {
		if len(size) == 4 {
			next.Erase = append(next.Erase, &wire.Certificate{
				Disk: v.Disk, Block: u64(k[9:]), Size: binary.BigEndian.Uint32(size), Mark: mark,
			})
		}
		return len(next.Erase) < settlePage
	})
	return &wire.Result{Result: &wire.Result_SpanCondemned{SpanCondemned: next}}, nil
}

// deferredDisks lists the disks that have deferred erases. It reads one key for each.
func deferredDisks(r statestore.Reader) (disks []uint64) {
	for from := []byte{tableDeferred}; ; {
		known := len(disks)
		r.Scan(from, []byte{tableDeferred + 1}, false, func(k, _ []byte) bool {
			disks = append(disks, u64(k[1:]))
			return false
		})
		if len(disks) == known {
			return disks
		}
		from = after(key1(tableDeferred, disks[known]))
	}
}
