package client_test

import (
	"bytes"
	"testing"
	"testing/synctest"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

// TestReadAheadOutOfOrder: the kernel asks for the next megabytes of a stream all at once, and the
// requests come in any order. Each byte is fetched once all the same.
func TestReadAheadOutOfOrder(t *testing.T) {
	needs.Time(t)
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

// TestStreamsReadWholeBlocks: a stream gets each block of a spinning disk with one request, and cells of other disks.
// It returns its memory, and can still read a span in which three blocks have bad pages, at most two in a stripe.
func TestStreamsReadWholeBlocks(t *testing.T) {
	needs.Time(t)
	const mib, size = 1 << 20, 24 << 20
	want := content(size)
	// The first two spans are fetched before the reader counts as a stream.
	for class, wantGets := range map[uint8]int{eggs.ClassHDD: 16 + 4, eggs.ClassFlash: 16 + 8} {
		bubble.Run(t, func(t *testing.T) {
			w, c := newCluster(t, memcluster.Config{Network: inMemory(t), Class: class})
			must(t, c.SetPolicy(bg, eggs.Root, &wire.Policies{
				Span: &wire.SpanPolicy{Classes: []*wire.SpanClass{{MaxSize: 8 * mib, D: 4, P: 2}}},
			}, 0))
			id, p, full := put(t, c, eggs.Root, "f", want), make([]byte, mib), client.Budget(c)
			stream := func(end int) {
				r, err := c.Open(bg, id)
				must(t, err)
				for off := 0; off < end; off += mib {
					if n, err := r.ReadAt(p, int64(off)); n < mib || !bytes.Equal(p, want[off:off+mib]) {
						t.Fatalf("%d bytes at %d: %v", n, off, err)
					}
				}
				r.Close()
				synctest.Wait()
				if left := client.Budget(c); left != full {
					t.Errorf("%d bytes of the budget were not returned", full-left)
				}
			}
			stream(size)
			gets := 0
			for _, d := range w.Disks() {
				gets += d.Gets()
			}
			if got := c.Counters().BytesGot; gets != wantGets || got != size {
				t.Errorf("class %d: %d bytes with %d gets, want %d", class, got, gets, wantGets)
			}
			if class == eggs.ClassHDD {
				stream(17 * mib)
				spans, _, err := c.BlockSpans(bg, id, 0)
				must(t, err)
				for i, b := range spans[2].Blocks[:3] {
					w.Disk(eggs.DiskID(b.Disk)).FlipBit(eggs.BlockID(b.Block), i%2*mib)
				}
				stream(size)
			}
		})
	}
}

// TestStreamsReadEachCellOnce: chunks of 1 MiB took two requests for most cells of other sizes. And with a node down, a
// stream fetched a whole stripe for each missing cell, beside the cells that it could read.
func TestStreamsReadEachCellOnce(t *testing.T) {
	needs.Time(t)
	const span, cells = 6400 << 10, 8 // of 800 KiB
	want := content(2 * span)
	for absent := range 3 {
		bubble.Run(t, func(t *testing.T) {
			w, c := newCluster(t, memcluster.Config{Network: inMemory(t), Class: eggs.ClassFlash})
			must(t, c.SetPolicy(bg, eggs.Root, &wire.Policies{
				Span: &wire.SpanPolicy{Classes: []*wire.SpanClass{{MaxSize: span, D: 4, P: 2}}},
			}, 0))
			id := put(t, c, eggs.Root, "f", want)
			spans, _, err := c.BlockSpans(bg, id, 0)
			must(t, err)
			for _, b := range spans[0].Blocks[1:][:absent] {
				w.SetDisk(bg, c, eggs.DiskID(b.Disk), "absent")
			}
			finishBackground()
			r, err := c.Open(bg, id)
			must(t, err)
			defer r.Close()
			r.(interface{ Expect(from, to int64) }).Expect(0, r.Size())
			var got []byte
			for piece, err := range client.Pieces(r, 0, r.Size()) {
				must(t, err)
				got = append(got, piece...)
			}
			if !bytes.Equal(got, want) {
				t.Errorf("%d disks absent: other bytes", absent)
			}
			count := c.Counters()
			if gets := totalGets(w); gets != 2*cells || count.BytesGot != 2*span || (count.Rebuilt > 0) != (absent > 0) {
				t.Errorf("%d disks absent: %d gets, %+v", absent, gets, count)
			}
		})
	}
}
