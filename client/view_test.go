package client_test

import (
	"bytes"
	"slices"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/seed"
	"eggsfs/internal/testing/wait"
)

// TestViews: a view has the file's bytes until it is released, whatever is read meanwhile. Afterwards all read-ahead
// memory is free.
func TestViews(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	const size = 12<<20 + 77
	want := content(size)
	clear(want[5<<20 : 10<<20]) // a hole
	id := put(t, c, eggs.Root, "f", want)
	before := client.Budget(c)
	r, err := c.Open(bg, id)
	must(t, err)
	rng := seed.Rand(t, 0)
	type shown struct {
		*client.View
		want []byte
	}
	var held []shown
	release := func(s shown) {
		if got := slices.Concat(s.Slices...); !bytes.Equal(got, s.want) || s.Len() != len(s.want) {
			t.Fatalf("a view of %d bytes is wrong", len(s.want))
		}
		s.Release()
	}
	off := 0
	for range 300 {
		if rng.IntN(10) == 0 {
			off = rng.IntN(size + 1000)
		}
		n := 1 << rng.IntN(22)
		v, err := r.(client.Viewer).View(make([]byte, n), int64(off))
		must(t, err)
		held = append(held, shown{v, want[min(off, size):min(off+n, size)]})
		if off += n; len(held) > 5 {
			release(held[0])
			held = held[1:]
		}
	}
	r.Close()
	for _, s := range held {
		release(s)
	}
	wait.Until(t, "all read-ahead memory is released", func() bool { return client.Budget(c) == before })
}
