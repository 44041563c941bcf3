package blockd

import (
	"bytes"
	"slices"
	"sync/atomic"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// joined is a PutBlocks request.
type joined struct {
	certs   []*wire.Certificate
	payload [][]byte
}

func (j *joined) add(cert *wire.Certificate, data []byte) {
	j.certs, j.payload = append(j.certs, cert), append(j.payload, sumsOf(data), data)
}

func (j *joined) request() *wire.BlockRequest {
	return &wire.BlockRequest{Op: &wire.BlockRequest_Puts{Puts: &wire.PutBlocks{Certificates: j.certs}}}
}

func (p *peer) writeCert(d eggs.DiskID, id eggs.BlockID, data []byte) *wire.Certificate {
	c := certFor(d, id, data)
	return onWire(c, p.keys.WriteMAC(c))
}

// patterns returns a request for the blocks 1 to n of shard 3.
func (p *peer) patterns(d eggs.DiskID, n, size int) *joined {
	j := &joined{}
	for i := range n {
		id := eggs.MakeBlockID(3, uint64(1+i))
		j.add(p.writeCert(d, id, pattern(id, size)), pattern(id, size))
	}
	return j
}

func withSegments(c *Config) { c.Segments = true }

// TestPutBlocks: each buffer of blocks takes one sync, and all blocks are there after a restart.
func TestPutBlocks(t *testing.T) {
	for _, x := range []struct{ blocks, size, syncs int }{
		{2, pageSize, 1}, {wire.MaxJoinedPuts, 2 * pageSize, 1}, {18, 27 * pageSize, 1}, {5, wire.MaxJoinedBlock, 2},
	} {
		var syncs atomic.Int64
		r := newRig(t, 1, withSegments, func(c *Config) {
			c.ProbeInterval = 1 << 60
			c.Disks[0].fault = func(op, _ string) error {
				if op == "sync" {
					syncs.Add(1)
				}
				return nil
			}
		})
		p, d, first := r.dial(), r.disk(0).id, eggs.MakeBlockID(4, 1)
		require.NoError(t, p.put(d, first, pattern(first, pageSize))) // creates the segment
		syncs.Store(0)
		j := p.patterns(d, x.blocks, x.size)
		reply, err := p.call(j.request(), j.payload...)
		if require.NoError(t, err); len(reply.Puts) != x.blocks || syncs.Load() != int64(x.syncs) {
			t.Fatalf("%+v: %d replies after %d syncs", x, len(reply.Puts), syncs.Load())
		}
		r.restart()
		p = r.dial()
		for i, cert := range j.certs {
			id, want := eggs.BlockID(cert.Block), j.payload[2*i+1]
			got, _, err := p.get(d, id, cert.Size, 0, cert.Size)
			if err != nil || !bytes.Equal(got, want) ||
				!p.keys.CheckWriteProof(certFor(d, id, want), reply.Puts[i].GetProof().GetMac()) {
				t.Errorf("%+v: block %d has other bytes or no proof: %v", x, i, err)
			}
		}
	}
}

// TestPutBlocksFailOneByOne: a block that is refused is not stored, and affects neither the others nor the connection.
func TestPutBlocksFailOneByOne(t *testing.T) {
	r := newRig(t, 1, withSegments)
	p, d := r.dial(), r.disk(0).id
	id := func(n uint64) eggs.BlockID { return eggs.MakeBlockID(3, n) }
	const size = 100 * pageSize // more than receivePages reads at a time
	j := p.patterns(d, 5, size)
	require.NoError(t, p.erase(d, id(2), 0))
	j.payload[2*2][0]++   // a checksum of block 3
	j.payload[2*3+1][0]++ // the first page of block 4
	require.NoError(t, p.putOpen(d, id(6), pattern(id(6), size)))
	for _, n := range []uint64{6, 7, 7} {
		data := pattern(id(100+uint64(len(j.certs))), size)
		j.add(p.openCert(d, id(n), data), data)
	}
	reply, err := p.call(j.request(), j.payload...)
	require.NoError(t, err)
	refused := map[int]eggs.Kind{1: eggs.Stale, 2: eggs.Corrupt, 3: eggs.Corrupt, 5: eggs.Conflict, 7: eggs.Conflict}
	for i, cert := range j.certs {
		err, stored := reply.Puts[i].Error.AsError(), p.check(d, eggs.BlockID(cert.Block), cert.Size, cert.Crc) == nil
		kind, fails := refused[i]
		if fails {
			wantKind(t, err, kind)
		}
		if stored == fails || (reply.Puts[i].Proof == nil) != fails {
			t.Errorf("block %d is stored: %v; the reply is %v", i, stored, reply.Puts[i])
		}
	}
}

func TestPutBlocksRefusals(t *testing.T) {
	r := newRig(t, 2, withSegments)
	p, d, id := r.dial(), r.disk(0).id, eggs.MakeBlockID(5, 1)
	good, page := p.writeCert(d, id, pattern(id, pageSize)), pattern(id, pageSize)
	forged, labeled := p.writeCert(d, id, page), p.openCert(d, id, page)
	forged.Mac[0]++
	labeled.Label = []byte("chosen by client")
	for say, x := range map[string]struct {
		certs []*wire.Certificate
		kind  eggs.Kind
	}{
		"no block":        {nil, eggs.Invalid},
		"too many":        {slices.Repeat([]*wire.Certificate{good}, wire.MaxJoinedPuts+1), eggs.Invalid},
		"two disks":       {[]*wire.Certificate{good, p.writeCert(r.disk(1).id, id, page)}, eggs.Invalid},
		"a large block":   {[]*wire.Certificate{p.writeCert(d, id, make([]byte, transferBytes))}, eggs.Invalid},
		"a forged one":    {[]*wire.Certificate{good, forged}, eggs.Permission},
		"open with label": {[]*wire.Certificate{good, labeled}, eggs.Permission},
	} {
		if _, err := r.dial().call((&joined{certs: x.certs}).request()); eggs.KindOf(err) != x.kind {
			t.Errorf("%s: %v, want Kind %v", say, err, x.kind)
		}
	}
}

// TestPutBlocksWithoutSegments: the client is told to send single puts, and can do so on the same connection.
func TestPutBlocksWithoutSegments(t *testing.T) {
	r := newRig(t, 1, inFiles)
	p, d := r.dial(), r.disk(0).id
	j := p.patterns(d, 3, pageSize)
	_, err := p.call(j.request(), j.payload...)
	wantKind(t, err, eggs.Unsupported)
	require.NoError(t, p.put(d, eggs.BlockID(j.certs[0].Block), j.payload[1]))
}
