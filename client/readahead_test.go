package client_test

import (
	"bytes"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
)

// TestReadAheadOutOfOrder: the kernel asks for the next megabytes of a stream all at once, and the
// requests come in any order. Each byte is fetched once all the same.
func TestReadAheadOutOfOrder(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		_, c := newCluster(t, memcluster.Config{Network: inMemory(t)})
		const mib, size = 1 << 20, 24 << 20
		want := content(size)
		id := put(t, c, eggs.Root, "f", want)
		r, err := c.Open(bg, id)
		must(t, err)
		before := c.Counters().BytesGot
		p := make([]byte, mib)
		for at := 0; at < size; at += 4 * mib {
			for _, i := range []int{2, 0, 3, 1} {
				off := at + i*mib
				if n, err := r.ReadAt(p, int64(off)); n < mib || !bytes.Equal(p, want[off:off+mib]) {
					t.Fatalf("%d bytes at %d: %v", n, off, err)
				}
			}
		}
		r.Close()
		if got := c.Counters().BytesGot - before; got > size {
			t.Errorf("%d bytes were fetched for a file of %d", got, size)
		}
	})
}
