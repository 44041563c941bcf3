package blockd

import (
	"bytes"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/segment"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestLabels: a block keeps the label of its certificate, in a segment and in a file. Blocks without one, which is how
// all releases have written them, and missing blocks are left out of the list. The writer can't choose a label.
func TestLabels(t *testing.T) {
	r := newRig(t, 1)
	p, d := r.dial(), r.disk(0).id
	var asked, want []*wire.BlockInfo
	for i, size := range []int{pageSize, segment.MaxBlock + pageSize} {
		plain, labeled := eggs.MakeBlockID(1, uint64(10*i+1)), eggs.MakeBlockID(1, uint64(10*i+2))
		data := pattern(labeled, size)
		require.NoError(t, p.put(d, plain, data))
		c := certFor(d, labeled, data)
		unlabeled := p.keys.WriteMAC(c)
		c.Label = [16]byte{0: byte(i + 1), 15: 7}
		cert := onWire(c, unlabeled)
		cert.Label = c.Label[:]
		_, err := r.dial().call(putRequest(cert))
		wantKind(t, err, eggs.Permission)
		cert.Mac = p.keys.WriteMAC(c)
		_, err = p.call(putRequest(cert), sumsOf(data), data)
		require.NoError(t, err)
		for _, id := range []eggs.BlockID{plain, labeled, labeled + 1<<8} {
			asked = append(asked, &wire.BlockInfo{Id: uint64(id), Size: c.Size})
		}
		want = append(want, &wire.BlockInfo{Id: uint64(labeled), Crc: c.CRC, Label: c.Label[:]})
	}
	r.restart()
	list := &wire.ListBlocks{Disk: uint64(d), Labeled: asked}
	reply, err := r.secure().call(&wire.BlockRequest{Op: &wire.BlockRequest_List{List: list}})
	if require.NoError(t, err); len(reply.Blocks) != len(want) {
		t.Fatalf("listed %v, wanted %v", reply.Blocks, want)
	}
	for i, b := range reply.Blocks {
		if b.Id != want[i].Id || b.Crc != want[i].Crc || !bytes.Equal(b.Label, want[i].Label) {
			t.Errorf("listed %v, wanted %v", b, want[i])
		}
	}
}
