package client_test

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/synctest"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/piececache"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
)

// TestPieces: any range arrives whole, and no failure looks like its end. A loop that is left early holds no memory.
func TestPieces(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const size = 5<<20 + 5
		w, c := newCluster(t, memcluster.Config{Network: inMemory(t)})
		want := content(size)
		id, budget := put(t, c, eggs.Root, "f", want), client.Budget(c)
		read := func(isViewer bool, from, to, enough int64) (got []byte, err error) {
			r, err := c.Open(bg, id)
			must(t, err)
			defer r.Close()
			if !isViewer {
				r = struct{ client.Reader }{r}
			}
			for piece, err := range client.Pieces(r, from, to) {
				if got = append(got, piece...); err != nil || int64(len(got)) > enough {
					return got, err
				}
			}
			return got, nil
		}
		for _, x := range []struct {
			from, to, enough, end int64
			err                   error
		}{
			{0, size, size, size, nil},
			{7, 7, size, 7, nil},
			{7, 3<<20 + 1, size, 3<<20 + 1, nil},
			{0, size, 3 << 20, 4 << 20, nil},
			{4 << 20, size + 1, size, size, io.ErrUnexpectedEOF},
		} {
			for _, isViewer := range []bool{true, false} {
				got, err := read(isViewer, x.from, x.to, x.enough)
				isLeftEarly := x.enough < size && int64(len(got)) > x.enough && bytes.HasPrefix(want[:x.end], got)
				if err != x.err || !isLeftEarly && !bytes.Equal(got, want[x.from:x.end]) {
					t.Errorf("%+v: %d bytes, %v", x, len(got), err)
				}
			}
		}
		synctest.Wait()
		if left := client.Budget(c); left != budget {
			t.Errorf("%d bytes of the budget were not returned", budget-left)
		}
		w.LoseContent(c, id, false)
		if _, err := read(true, 0, size, size); !errors.Is(err, eggs.IO) {
			t.Errorf("lost content: %v", err)
		}
	})
}

// TestCachedPiecesCount: a hit needs no disk, and counts as a read in the client's load.
func TestCachedPiecesCount(t *testing.T) {
	w, writer := smallSpans(t, memcluster.Config{})
	want, cache := content(2<<20+5), piececache.New(16<<20)
	id := put(t, writer, eggs.Root, "f", want)
	read := func(c *client.Client) {
		r, err := c.Open(bg, id)
		must(t, err)
		defer r.Close()
		var got []byte
		for piece, err := range client.CachedPieces(cache, r, 0, r.Size()) {
			must(t, err)
			got = append(got, piece...)
		}
		if !bytes.Equal(got, want) {
			t.Fatal("other bytes")
		}
	}
	read(writer)
	c, gets := w.Client(), totalGets(w)
	c.CountLoad()
	read(c)
	var counted uint64
	for _, row := range c.TakeMeter().Report().GetRows() {
		counted += row.GetReadBytes()
	}
	if n := totalGets(w) - gets; n != 0 || counted != uint64(len(want)) {
		t.Errorf("a cached read of %d bytes took %d block reads, and counts with %d bytes", len(want), n, counted)
	}
}
