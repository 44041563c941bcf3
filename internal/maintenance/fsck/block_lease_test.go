package fsck_test

import (
	"hash/crc32"
	"net"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/blocks"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

// leaseBlocks leases two slots, and returns the certificate of the first block, whose id is the lease's.
func (w *world) leaseBlocks() *wire.Certificate {
	reply, err := w.c.Shard(w.ctx, eggs.Root.Shard(), &wire.Verb{Verb: &wire.Verb_LeaseBlocks{
		LeaseBlocks: &wire.LeaseBlocks{Count: 2, D: 1, P: 1},
	}})
	w.must(err)
	return reply.Results[0].GetBlocksLeased().Certificates[0]
}

// putLeased writes a page of zeros with an open certificate.
func (w *world) putLeased(cert *wire.Certificate) {
	cert.Size, cert.Crc = eggs.PageSize, crc32.Checksum(make([]byte, eggs.PageSize), crc32.MakeTable(crc32.Castagnoli))
	conn, err := net.Dial("tcp", w.c.Routes().Nodes[0].Address)
	w.must(err)
	defer conn.Close()
	_, err = conn.Write([]byte(wire.PlainBlockMagic))
	w.must(err)
	put := &wire.BlockRequest{Op: &wire.BlockRequest_Zeros{Zeros: &wire.PutZeros{Certificate: cert}}}
	w.must(wire.WriteBlockFrame(conn, put))
	var proof wire.BlockReply
	w.must(wire.ReadBlockFrame(conn, &proof))
	w.must(proof.Error.AsError())
}

// TestLeasedBlocks: the blocks of a lease are neither missing nor leaked, whether or not they are written. When the
// lease has ended, the collector erases them.
func TestLeasedBlocks(t *testing.T) {
	w := &world{TB: t, ctx: t.Context(), data: t.TempDir()}
	w.open()
	cert := w.leaseBlocks()
	w.putLeased(cert)
	if r := w.check(false); r.Found() > 0 || r.Blocks != 0 {
		t.Errorf("%d blocks in files, and the faults %v", r.Blocks, faults(r))
	}
	_, err := w.c.Shard(w.ctx, eggs.Root.Shard(), &wire.Verb{Verb: &wire.Verb_EndBlockLease{
		EndBlockLease: &wire.EndBlockLease{Lease: cert.Block},
	}})
	w.must(err)
	w.collect()
	if left, _, err := blocks.New(w.c).ListBlocks(w.ctx, eggs.DiskID(cert.Disk), 0, 0); err != nil || len(left) > 0 {
		t.Errorf("left on the disk: %v, %v", left, err)
	}
}

// TestRestoreWithBlockLease: a slot that is free in a backup may be in a file of a newer one. After a restore the
// collector must leave its blocks: they are leaked blocks, which only the operator erases.
func TestRestoreWithBlockLease(t *testing.T) {
	needs.Time(t)
	w := &world{TB: t, ctx: t.Context(), data: t.TempDir()}
	w.open()
	cert := w.leaseBlocks()
	safe := w.backup()
	w.putLeased(cert)
	w.restored(safe)
	a, err := w.c.Query(w.ctx, &wire.ShardQuery{
		Shard: uint32(eggs.Root.Shard()),
		Query: &wire.ShardQuery_ListTransient{ListTransient: &wire.ListTransient{
			Due: true, DueBefore: time.Now().Add(time.Hour).UnixNano(),
		}},
	})
	w.must(err)
	if due := a.GetListTransient(); len(due.GetBlockLeases())+len(due.GetFiles()) > 0 {
		t.Errorf("the collector will erase the blocks of %v", due)
	}
	w.collect()
	if r := w.check(false); r.Found() != 1 || r.Faults[0].What != "leaked blocks" {
		t.Errorf("want one leaked block: %v", faults(r))
	}
}
