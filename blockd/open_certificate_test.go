package blockd

import (
	"bytes"
	"testing"
	"testing/synctest"

	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

func (p *peer) openCert(d eggs.DiskID, id eggs.BlockID, data []byte) *wire.Certificate {
	c := certFor(d, id, data)
	wc := onWire(c, p.keys.OpenMAC(c))
	wc.Open = true
	return wc
}

func (p *peer) putOpen(d eggs.DiskID, id eggs.BlockID, data []byte) error {
	_, err := p.call(putRequest(p.openCert(d, id, data)), sumsOf(data), data)
	return err
}

// TestOpenCertificate: an open certificate writes its block, also repeatedly, but never with other bytes, and not
// after an erase.
func TestOpenCertificate(t *testing.T) {
	r := newRig(t, 1)
	d := r.disk(0).id
	for i, size := range []int{2 * pageSize, 1 << 20} {
		p, id := r.dial(), eggs.MakeBlockID(3, uint64(1+i))
		data := pattern(id, size)
		reply, err := p.call(putRequest(p.openCert(d, id, data)), sumsOf(data), data)
		if err != nil || !p.keys.CheckWriteProof(certFor(d, id, data), reply.Proof.Mac) {
			t.Fatalf("no valid proof: %v", err)
		}
		require.NoError(t, p.putOpen(d, id, data))
		r.restart()
		p = r.dial()
		for _, n := range []int{size, pageSize, size + pageSize, 2 << 20} {
			wantKind(t, p.putOpen(d, id, pattern(id+1, n)), eggs.Conflict)
		}
		_, err = p.call(&wire.BlockRequest{Op: &wire.BlockRequest_Zeros{
			Zeros: &wire.PutZeros{Certificate: p.openCert(d, id, make([]byte, size))},
		}})
		wantKind(t, err, eggs.Conflict)
		if got, _, err := p.get(d, id, uint32(size), 0, uint32(size)); err != nil || !bytes.Equal(got, data) {
			t.Errorf("the block has other bytes, %v", err)
		}
		require.NoError(t, p.erase(d, id, 0))
		wantKind(t, p.putOpen(d, id, data), eggs.Stale)
	}
	for kind, spoil := range map[eggs.Kind]func(*wire.Certificate){
		eggs.Permission: func(c *wire.Certificate) { c.Block += 1 << 8 },
		eggs.Invalid:    func(c *wire.Certificate) { c.Size = wire.MaxOpenBlock + pageSize },
	} {
		p := r.dial()
		cert := p.openCert(d, eggs.MakeBlockID(3, 9), make([]byte, pageSize))
		spoil(cert)
		_, err := p.call(putRequest(cert))
		wantKind(t, err, kind)
	}
}

// TestOpenPutsRace: a put that has begun must not replace a block that was proved meanwhile. So while it lasts, only
// the same bytes are admitted.
func TestOpenPutsRace(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newPipeRig(t, 1)
		slow, p, d, id := r.pipe(), r.pipe(), r.disk(0).id, eggs.MakeBlockID(3, 1)
		data := pattern(id, pageSize)
		require.NoError(t, slow.send(putRequest(slow.openCert(d, id, data)), sumsOf(data)))
		synctest.Wait()
		_, err := r.pipe().call(putRequest(p.openCert(d, id, pattern(id+1, pageSize))))
		wantKind(t, err, eggs.Conflict)
		require.NoError(t, p.putOpen(d, id, data))
		_, err = slow.nc.Write(data)
		require.NoError(t, err)
		_, err = slow.receive()
		require.NoError(t, err)
	})
}
