package client_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/blocks"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// dataSet is a directory of mirrored files, and the client with leases that wrote them.
type dataSet struct {
	t     *testing.T
	w     *memcluster.World
	c     *client.Client
	dir   eggs.InodeID
	names []string // in order
}

func newDataSet(t *testing.T, files int) *dataSet {
	w, _ := smallSpans(t, memcluster.Config{Nodes: 4, Disks: 4, Network: inMemory(t)})
	s := &dataSet{t: t, w: w, c: w.ClientWith(client.Options{Lease: true})}
	s.dir = mkdir(t, s.c, eggs.Root, "set")
	for i := range files {
		s.names = append(s.names, fmt.Sprintf("%04d", i))
		put(t, s.c, s.dir, s.names[i], sampleOf(s.names[i]))
	}
	return s
}

func sampleOf(name string) []byte { return bytes.Repeat([]byte(name), 1250) }

// listing returns the names in the order of ReadDir.
func (s *dataSet) listing() (names []string) {
	entries, _, _, err := s.c.ReadDir(bg, s.dir, 0, 1000, true)
	must(s.t, err)
	for _, e := range entries {
		names = append(names, e.Name)
	}
	return names
}

// read reads files as a mount does, and returns the number of queries and of block reads that it caused.
func (s *dataSet) read(names ...string) (queries, gets int) {
	s.t.Helper()
	queries, gets = s.w.Count(wire.MethodShardQuery), totalGets(s.w)
	for _, name := range names {
		e, err := s.c.Lookup(bg, s.dir, name)
		must(s.t, err)
		r, err := s.c.Open(bg, e.Target)
		must(s.t, err)
		r.(interface{ OpenedAs(eggs.InodeID, string) }).OpenedAs(s.dir, name)
		got := make([]byte, r.Size())
		if _, err := r.ReadAt(got, 0); err != nil || !bytes.Equal(got, sampleOf(name)) {
			s.t.Fatalf("%s has other bytes: %v", name, err)
		}
		r.Close()
		finishBackground()
	}
	return s.w.Count(wire.MethodShardQuery) - queries, totalGets(s.w) - gets
}

// finishBackground lets the requests that are in progress end. It must run in a bubble.
func finishBackground() {
	time.Sleep(100 * time.Millisecond)
	synctest.Wait()
}

func totalGets(w *memcluster.World) (n int) {
	for _, d := range w.Disks() {
		n += d.Gets()
	}
	return n
}

// TestSpansOfDataSet: most files of a data set are opened without a request for their span, in any order.
func TestSpansOfDataSet(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const files = 200
		s := newDataSet(t, files)
		s.listing()
		shuffled := slices.Clone(s.names)
		seed.Rand(t, 0).Shuffle(files, func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
		queries, gets := s.read(shuffled...)
		t.Logf("%d files: %d queries, %d block reads", files, queries, gets)
		if queries > files/4 || gets > files+files/4 { // three files may be in order by chance
			t.Errorf("%d files took %d queries and %d block reads", files, queries, gets)
		}
		if queries, _ := s.read(shuffled...); queries != 0 {
			t.Errorf("the second pass took %d queries", queries)
		}

		s.c = s.w.ClientWith(client.Options{Lease: true})
		s.read(s.names[100])
		if queries, gets := s.read(s.names[150], s.names[7], s.names[60]); queries != 3 || gets != 3 {
			t.Errorf("3 lookups and reads took %d queries and %d block reads", queries, gets)
		}
	})
}

// TestCachedSpanOfMovedBlocks: blocks move and are erased right after their span was cached. The file is read, and no
// block is reported. Guard: SpanRead.get trusts no cached span.
func TestCachedSpanOfMovedBlocks(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, other := smallSpans(t, memcluster.Config{Nodes: 4, Disks: 4, Network: inMemory(t)})
		c, want := w.ClientWith(client.Options{Lease: true}), content(100_000)
		id := put(t, other, eggs.Root, "f", want)
		for _, moved := range [][]int{{0}, {0, 1, 2, 3, 4, 5}} {
			wantContent(t, c, id, want)
			spans, _, err := other.BlockSpans(bg, id, 0)
			must(t, err)
			var old []eggs.DiskID
			for _, b := range spans[0].Blocks {
				old = append(old, eggs.DiskID(b.Disk))
			}
			rec, err := blocks.New(other).RecoverBlocks(bg, spans[0], moved)
			must(t, err)
			must(t, blocks.New(other).ReplaceBlocks(bg, spans[0], rec.Blocks, old))
			rec.Release()
			collectAll(t, other)
			before := c.Counters().Rebuilt
			wantContent(t, c, id, want)
			finishBackground()
			if n := c.Counters(); n.BadBlocks != 0 || n.Rebuilt != before+1 {
				t.Fatalf("%d blocks moved: %d reported, %d reconstructions", len(moved), n.BadBlocks, n.Rebuilt-before)
			}
			if wantContent(t, c, id, want); c.Counters().Rebuilt != before+1 {
				t.Fatal("the stale span is still in use")
			}
		}
	})
}

// TestCachedSpansOfLargeFile: ranged reads of a file with many spans need no query after the first. When all blocks of
// two spans have moved, it is read whole, no block is reported, and the cache has the new places.
func TestCachedSpansOfLargeFile(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, other := smallSpans(t, memcluster.Config{Nodes: 4, Disks: 4, Network: inMemory(t)})
		c, want := w.ClientWith(client.Options{Lease: true}), content(1_500_000)
		id := put(t, other, eggs.Root, "f", want)
		readRanges := func() (queries int) {
			before := w.Count(wire.MethodShardQuery)
			for off := len(want) - 100; off >= 0; off -= 200_000 {
				r, err := c.Open(bg, id)
				must(t, err)
				got := make([]byte, 100)
				if _, err := r.ReadAt(got, int64(off)); err != nil || !bytes.Equal(got, want[off:off+100]) {
					t.Fatalf("other bytes at %d: %v", off, err)
				}
				r.Close()
			}
			finishBackground()
			return w.Count(wire.MethodShardQuery) - before
		}
		readRanges()
		if n := readRanges(); n != 0 {
			t.Errorf("reads of cached spans took %d queries", n)
		}

		spans, _, err := other.BlockSpans(bg, id, 0)
		must(t, err)
		for _, s := range spans[1:3] {
			var old []eggs.DiskID
			for _, b := range s.Blocks {
				old = append(old, eggs.DiskID(b.Disk))
			}
			rec, err := blocks.New(other).RecoverBlocks(bg, s, []int{0, 1, 2, 3, 4, 5})
			must(t, err)
			must(t, blocks.New(other).ReplaceBlocks(bg, s, rec.Blocks, old))
			rec.Release()
		}
		collectAll(t, other)
		wantContent(t, c, id, want)
		readRanges()
		if n, bad := readRanges(), c.Counters().BadBlocks; n != 0 || bad != 0 {
			t.Errorf("after the move: %d queries, and %d blocks reported", n, bad)
		}
	})
}

// TestCachedSpanOfLostBlocks: a block of a cached span that is really lost is reported.
func TestCachedSpanOfLostBlocks(t *testing.T) {
	for _, lost := range []int{1, 3} {
		bubble.Run(t, func(t *testing.T) {
			w, other := smallSpans(t, memcluster.Config{Network: inMemory(t)})
			c, want := w.ClientWith(client.Options{Lease: true}), content(100_000)
			id := put(t, other, eggs.Root, "f", want)
			wantContent(t, c, id, want)
			spans, _, err := other.BlockSpans(bg, id, 0)
			must(t, err)
			for _, b := range spans[0].Blocks[:lost] {
				w.Disk(eggs.DiskID(b.Disk)).Lose()
			}
			if lost > 2 {
				_, err := contentOf(c, id)
				wantKind(t, err, eggs.IO)
			} else {
				wantContent(t, c, id, want)
			}
			finishBackground()
			if n := c.Counters().BadBlocks; n != uint64(lost) {
				t.Errorf("%d of %d lost blocks were reported", n, lost)
			}
		})
	}
}

// TestCachedSpanOfReplacedFile: the name leads to the new content, and the old file is gone, not damaged.
func TestCachedSpanOfReplacedFile(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, other := memcluster.NewWithPolicy(t, memcluster.Config{Network: inMemory(t)}, memcluster.Policy(0, 0))
		c, first, second := w.ClientWith(client.Options{Lease: true}), content(50_000), content(50_001) // one span
		id := put(t, other, eggs.Root, "f", first)
		wantContent(t, c, id, first)
		put(t, other, eggs.Root, "f", second)
		w.Advance(24 * time.Hour)
		collectAll(t, other)
		e, err := c.Lookup(bg, eggs.Root, "f")
		must(t, err)
		wantContent(t, c, e.Target, second)
		r, err := c.Open(bg, id) // from the cache
		must(t, err)
		defer r.Close()
		_, err = r.ReadAt(make([]byte, len(first)), 0)
		wantKind(t, err, eggs.NotExist)
		_, err = c.Open(bg, id)
		wantKind(t, err, eggs.NotExist)
		if n := c.Counters().BadBlocks; n != 0 {
			t.Errorf("%d blocks were reported", n)
		}
	})
}

// TestPrefetchInOrder: after three files in order the next eight are fetched, then more, and each only once. Two files
// out of order end that, and free the memory.
func TestPrefetchInOrder(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := newDataSet(t, 40)
		for _, order := range [][]string{s.names, s.listing()} {
			s.c = s.w.ClientWith(client.Options{Lease: true})
			s.listing()
			budget := client.Budget(s.c)
			wantGets := func(want int, names ...string) {
				t.Helper()
				if _, gets := s.read(names...); gets != want {
					t.Fatalf("%v took %d block reads, want %d", names, gets, want)
				}
			}
			wantGets(2, order[:2]...)
			wantGets(1+8, order[2])
			wantGets(10+10, order[3:13]...)
			wantGets(2, order[38], order[35])
			if client.Budget(s.c) != budget {
				t.Error("prefetched files are kept after the order has ended")
			}
			wantGets(3+8, order[:3]...)
			time.Sleep(time.Minute)
			if finishBackground(); client.Budget(s.c) != budget {
				t.Error("prefetched files are kept although nobody reads")
			}
		}
	})
}

// TestPrefetchAcrossTree: a program that reads directory after directory in order stops waiting for listings and files,
// and each file is fetched once. If it then reads only first files, prefetching ends.
func TestPrefetchAcrossTree(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const files = 5
		s := newDataSet(t, 0)
		top, names := s.dir, []string{"0000", "0001", "0002", "0003", "0004"}
		var dirs []eggs.InodeID
		for i := range 8 {
			dirs = append(dirs, mkdir(t, s.c, top, fmt.Sprint(i)))
			for _, name := range names {
				put(t, s.c, dirs[i], name, sampleOf(name))
			}
		}
		s.c = s.w.ClientWith(client.Options{Lease: true})
		s.listing()
		before := totalGets(s.w)
		for i, dir := range dirs {
			s.dir = dir
			queries, ahead := s.w.Count(wire.MethodShardQuery), totalGets(s.w)-before-i*files
			s.listing()
			if i >= 1 && s.w.Count(wire.MethodShardQuery) != queries {
				t.Errorf("directory %d was not listed ahead", i)
			}
			if i >= 2 && ahead < files {
				t.Errorf("%d files of directory %d were prefetched", ahead, i)
			}
			s.read(names...)
		}
		if gets := totalGets(s.w) - before; gets != len(dirs)*files {
			t.Errorf("%d files took %d block reads", len(dirs)*files, gets)
		}
		time.Sleep(time.Minute)
		for i, dir := range dirs {
			s.dir = dir
			s.listing()
			if _, gets := s.read(names[0]); i >= 1 && gets != 1 {
				t.Errorf("the first file of directory %d took %d block reads", i, gets)
			}
		}
	})
}

// TestPrefetchForSlowProgram: prefetched files are kept while the program advances. They expired after 20 s.
func TestPrefetchForSlowProgram(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := newDataSet(t, 12)
		s.listing()
		_, all := s.read(s.names[:3]...)
		for _, name := range s.names[3:] {
			time.Sleep(10 * time.Second)
			_, gets := s.read(name)
			all += gets
		}
		if all != len(s.names) {
			t.Errorf("%d files took %d block reads", len(s.names), all)
		}
	})
}

// TestAnticipate: while files are read whole, an announced file is fetched at once, and only once. One that is not read
// ends that, and frees its memory.
func TestAnticipate(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := memcluster.New(t, memcluster.Config{Network: inMemory(t)})
		c, data := w.ClientWith(client.Options{Lease: true}), content(512<<10) // four data blocks
		var ids []eggs.InodeID
		for i := range 5 {
			ids = append(ids, put(t, c, eggs.Root, fmt.Sprint(i), data))
		}
		budget := client.Budget(c)
		var unread func()
		wantGets := func(want int, step string, i int) {
			t.Helper()
			before := totalGets(w)
			if step == "read" {
				wantContent(t, c, ids[i], data)
			} else {
				unread = c.AnticipateOpen(bg, ids[i])
			}
			if finishBackground(); totalGets(w)-before != want {
				t.Fatalf("%s of file %d took %d block reads, want %d", step, i, totalGets(w)-before, want)
			}
		}
		wantGets(0, "open", 0)
		wantGets(4, "read", 0)
		wantGets(4, "read", 1)
		wantGets(4, "open", 2)
		wantGets(0, "read", 2)
		wantGets(4, "open", 3)
		unread()
		if wantGets(0, "open", 4); client.Budget(c) != budget {
			t.Error("a file that was not read is kept")
		}
	})
}

// TestFailedPrefetch: a file whose prefetch has failed is read as if there had been none.
func TestFailedPrefetch(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := newDataSet(t, 12)
		s.listing()
		s.read(s.names[:2]...)
		e, err := s.c.Lookup(bg, s.dir, s.names[2])
		must(t, err)
		r, err := s.c.Open(bg, e.Target)
		must(t, err)
		defer r.Close()
		s.w.Refuse(wire.MethodShardQuery, 2, eggs.IO)
		for _, d := range s.w.Disks() {
			d.Fail(eggs.IO)
		}
		r.(interface{ OpenedAs(eggs.InodeID, string) }).OpenedAs(s.dir, s.names[2])
		finishBackground()
		s.w.Calm()
		for _, d := range s.w.Disks() {
			d.Fail(nil)
		}
		s.read(s.names[3:]...)
	})
}

// TestWholeFetch: while files are read to their ends, no byte is fetched twice. While only their headers are read, the
// rest is not fetched.
func TestWholeFetch(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		_, c := newCluster(t, memcluster.Config{Network: inMemory(t)})
		const size, piece = 1<<20 + 256<<10, 128 << 10
		want := content(size)
		id := put(t, c, eggs.Root, "f", want)
		fetched := func(n int) int {
			before := c.Counters().BytesGot
			r, err := c.Open(bg, id)
			must(t, err)
			defer r.Close()
			p := make([]byte, piece)
			for off := 0; off < n; off += piece {
				if _, err := r.ReadAt(p, int64(off)); err != nil || !bytes.Equal(p, want[off:][:piece]) {
					t.Fatalf("other bytes at %d: %v", off, err)
				}
			}
			finishBackground()
			return int(c.Counters().BytesGot - before)
		}
		for i, step := range []struct{ read, want int }{
			{size, size}, {size, size}, {size, size}, {piece, size}, {piece, piece},
		} {
			if got := fetched(step.read); got != step.want {
				t.Errorf("step %d: %d bytes were fetched for %d, want %d", i, got, step.read, step.want)
			}
		}
	})
}

// TestExpectedRange: an announced range is fetched before it is read, and nothing else is.
func TestExpectedRange(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		_, c := newCluster(t, memcluster.Config{Network: inMemory(t)})
		const mib, to = 1 << 20, 3<<20 + 8192
		want := content(4 * mib)
		id := put(t, c, eggs.Root, "f", want)
		for _, from := range []int{0, mib / 2} {
			before := c.Counters().BytesGot
			r, err := c.Open(bg, id)
			must(t, err)
			r.(interface{ Expect(from, to int64) }).Expect(int64(from), to)
			finishBackground()
			early := int(c.Counters().BytesGot - before)
			for off := from; off < to; {
				p := make([]byte, min(to-off, mib-off%mib))
				if _, err := r.ReadAt(p, int64(off)); err != nil || !bytes.Equal(p, want[off:][:len(p)]) {
					t.Fatalf("other bytes at %d: %v", off, err)
				}
				off += len(p)
			}
			r.Close()
			if all := int(c.Counters().BytesGot - before); early != to-from || all != to-from {
				t.Errorf("from %d: %d bytes were fetched before the first read, and %d in all", from, early, all)
			}
		}
	})
}
