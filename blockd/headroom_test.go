package blockd

import (
	"errors"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// TestHeadroom: a disk stops repair at its headroom, however old the sender's cluster map is, and takes other puts.
func TestHeadroom(t *testing.T) {
	dir := tmpfs(t, "40m")
	r := newRig(t, 0, func(c *Config) {
		c.Reserve = 1 << 20
		c.Disks = append(c.Disks, DiskConfig{Path: dir})
	})
	p, disk, data := r.dial(), r.disk(0).id, make([]byte, 1<<20)
	var err error
	for n := uint64(1); err == nil; n++ {
		cert := certFor(disk, eggs.MakeBlockID(1, n), data)
		request := putRequest(onWire(cert, p.keys.WriteMAC(cert)))
		request.GetPut().KeepHeadroom = true
		_, err = p.call(request, sumsOf(data), data)
	}
	st := r.measured()[0]
	if !errors.Is(err, eggs.NoSpace) || st.Headroom != 4<<20 || st.Free < st.Headroom || st.Free > 6<<20 {
		t.Errorf("%v: %v", err, st)
	}
	require.NoError(t, p.put(disk, eggs.MakeBlockID(1, 100), data))
}

// TestHeadroomOfFewBlocks: a trial cluster on a workstation whose drive is 95 % full is still repaired.
func TestHeadroomOfFewBlocks(t *testing.T) {
	if few, many := headroom(1e12, 200), headroom(1e12, 30_000); few != 1<<30 || many != 1e11 {
		t.Errorf("%d bytes with few blocks, %d with many", few, many)
	}
}
