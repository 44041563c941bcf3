package blockd

import (
	"bytes"
	"os"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// TestDiskElsewhere: a disk is taken out of its node and put into another. It is the same disk there, with its
// blocks, and a write that was delayed since before the move brings none back that was erased. Guard: service.load
// notes what the disk's own journal says of erased blocks before anything is written.
func TestDiskElsewhere(t *testing.T) {
	r := newRig(t, 1, func(c *Config) { c.Node = 1 })
	p := r.dial()
	d := r.disk(0).id
	kept, gone := eggs.MakeBlockID(3, 10), eggs.MakeBlockID(3, 11)
	data := pattern(kept, 3*pageSize)
	require.NoError(t, p.put(d, kept, data))
	require.NoError(t, p.put(d, gone, data))
	require.NoError(t, p.erase(d, gone, uint64(eggs.MakeBlockID(3, 5))))
	r.stop()

	old := r.config.Disks[0].Path
	r.config.Node = 2
	r.config.Disks[0] = DiskConfig{Path: old + "-moved", Want: d}
	require.NoError(t, os.Rename(old, old+"-moved"))
	r.start()
	if st := r.status(0); st.Id != uint64(d) || st.Node != 2 || !st.Writable || st.Error != "" {
		t.Fatal(st)
	}
	p = r.dial()
	got, _, err := p.get(d, kept, uint32(len(data)), 0, uint32(len(data)))
	require.NoError(t, err)
	if !bytes.Equal(got, data) {
		t.Fatal("other bytes")
	}
	wantKind(t, p.put(d, gone, data), eggs.Stale)
	wantKind(t, p.put(d, eggs.MakeBlockID(3, 4), data), eggs.Stale) // below the mark
	require.NoError(t, p.put(d, eggs.MakeBlockID(3, 12), data))
}
