package blockd

import (
	"bytes"
	"os"
	"syscall"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

func (p *peer) zeros(c auth.BlockCert) error {
	_, err := p.call(&wire.BlockRequest{Op: &wire.BlockRequest_Zeros{
		Zeros: &wire.PutZeros{Certificate: onWire(c, p.keys.WriteMAC(c))},
	}})
	return err
}

// A block of zeros that was not sent has the same file as one that was, but for the time in it, and takes no space.
func TestBlockOfZeros(t *testing.T) {
	r := newRig(t, 1)
	p, d := r.dial(), r.disk(0).id
	data := make([]byte, 4<<20)
	id, size := eggs.MakeBlockID(3, 1), uint32(len(data))
	cert := certFor(d, id, data)
	require.NoError(t, p.zeros(cert))
	hole, err := os.ReadFile(r.file(0, id))
	require.NoError(t, err)
	var st syscall.Stat_t
	require.NoError(t, syscall.Stat(r.file(0, id), &st))
	if st.Blocks*512 > int64(size)/64 {
		t.Errorf("%d bytes of zeros take %d", size, st.Blocks*512)
	}
	require.NoError(t, p.check(d, id, size, cert.CRC))
	if got, _, err := p.get(d, id, size, 0, size); err != nil || !bytes.Equal(got, data) {
		t.Errorf("it reads as other bytes, %v", err)
	}
	require.NoError(t, p.put(d, id, data))
	sent, err := os.ReadFile(r.file(0, id))
	require.NoError(t, err)
	written := int(size) + 24 // 8 bytes of time, and the header's checksum
	for _, b := range [][]byte{hole, sent} {
		clear(b[written:][:8])
		clear(b[int(size)+60:][:4])
	}
	if !bytes.Equal(hole, sent) {
		t.Error("its file differs from one that was sent")
	}
	require.NoError(t, p.erase(d, id, 0))
	wantKind(t, p.zeros(cert), eggs.Stale)
	wantKind(t, p.zeros(certFor(d, id+1<<8, pattern(id, pageSize))), eggs.Corrupt)
}
