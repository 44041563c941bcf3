package blockd

import (
	"errors"
	"testing"

	"google.golang.org/protobuf/proto"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/wire"
)

// TestHeadroom: a disk stops each kind of put at its own limit, however old the sender's cluster map is.
func TestHeadroom(t *testing.T) {
	const mib = 1 << 20
	dir := tmpfs(t, "40m")
	r := newRig(t, 0, func(c *Config) {
		c.Reserve = 8 * mib
		c.Disks = append(c.Disks, DiskConfig{Path: dir})
	})
	p, id, data, n := r.dial(), r.disk(0).id, make([]byte, mib), uint64(0)
	for _, c := range []struct {
		put   *wire.PutBlock
		label byte
		free  uint64 // MiB of the file system, rounded down
	}{
		{&wire.PutBlock{KeepHeadroom: true}, 1, 12},
		{&wire.PutBlock{KeepHalfHeadroom: true}, 1, 10},
		{&wire.PutBlock{}, 1, 8},
		{&wire.PutBlock{UseReserve: true}, 0, 8},
		{&wire.PutBlock{UseReserve: true}, 1, 6},
	} {
		var err error
		for ; err == nil; n++ {
			cert := certFor(id, eggs.MakeBlockID(1, n+1), data)
			cert.Label[0] = c.label
			c.put.Certificate = onWire(cert, p.keys.WriteMAC(cert))
			if c.label != 0 {
				c.put.Certificate.Label = cert.Label[:]
			}
			request := putRequest(nil)
			proto.Merge(request.GetPut(), c.put)
			_, err = p.call(request, sumsOf(data), data)
		}
		if space, _ := disk.SpaceAt(dir); !errors.Is(err, eggs.NoSpace) || space.Free/mib != c.free {
			t.Errorf("%v: %d bytes are free, want %d MiB: %v", c.put, space.Free, c.free, err)
		}
	}
	if st := r.measured()[0]; st.Headroom != 4*mib {
		t.Errorf("the status: %v", st)
	}
}

// TestHeadroomOfFewBlocks: a trial cluster on a workstation whose drive is 95 % full is still repaired.
func TestHeadroomOfFewBlocks(t *testing.T) {
	if few, many := headroom(1e12, 200), headroom(1e12, 30_000); few != 1<<30 || many != 1e11 {
		t.Errorf("%d bytes with few blocks, %d with many", few, many)
	}
}
