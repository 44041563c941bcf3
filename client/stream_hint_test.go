package client_test

import (
	"bytes"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
)

// TestStreamHint: a stream asks disks to read ahead, also around a failed disk. Partial reads and hedges don't.
func TestStreamHint(t *testing.T) {
	needs.Time(t)
	bubble.Run(t, func(t *testing.T) {
		const mib, size = 1 << 20, 8 << 20
		w, c := newCluster(t, memcluster.Config{Network: inMemory(t), Class: eggs.ClassHDD})
		want := content(size)
		id := put(t, c, eggs.Root, "f", want)
		hints := func(disks []*memcluster.Disk) (n int) {
			for _, d := range disks {
				n += d.StreamGets()
			}
			return n
		}
		read := func(what string, from, to int, disks []*memcluster.Disk, wantHints bool) {
			t.Helper()
			before, p := hints(disks), make([]byte, mib)
			r, err := c.Open(bg, id)
			must(t, err)
			for off := from; off < to; off += mib {
				if n, err := r.ReadAt(p, int64(off)); n < mib || !bytes.Equal(p, want[off:off+mib]) {
					t.Fatalf("%s: %d bytes at %d: %v", what, n, off, err)
				}
			}
			r.Close()
			time.Sleep(10 * time.Millisecond) // requests that Close has canceled are still on the network
			if n := hints(disks) - before; n > 0 != wantHints {
				t.Errorf("%s: %d hints", what, n)
			}
		}
		read("a header", 0, mib, w.Disks(), false)
		read("a part", mib, 7*mib, w.Disks(), false)
		read("a long start", 0, 3*mib, w.Disks(), true)
		read("a long start again", 0, 3*mib, w.Disks(), false)

		spans, _, err := c.BlockSpans(bg, id, 0)
		must(t, err)
		var disks []*memcluster.Disk
		for _, b := range spans[0].Blocks {
			disks = append(disks, w.Disk(eggs.DiskID(b.Disk)))
		}
		c = w.Client()
		client.SetSlowAfter(c, slowAfter)
		disks[2].Slow(20 * slowAfter)
		read("a hedge", 0, 3*mib, disks[4:], false)
		if c.Counters().Hedged == 0 {
			t.Error("no read was hedged")
		}
		c = w.Client()
		disks[2].Slow(0)
		disks[1].Fail(eggs.E("test", eggs.Unavailable, "dead"))
		read("a reconstruction", 0, size, disks[4:], true)
	})
}
