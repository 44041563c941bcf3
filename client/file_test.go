package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"runtime"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/blocks"
	"eggsfs/internal/model/erasure"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/seed"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// TestSizes writes and reads files of every shape that the policy tells apart:
// none, inline, mirrored, with parity, several spans, and their edges.
func TestSizes(t *testing.T) {
	rnd := seed.Rand(t, 0)
	_, c := smallSpans(t, memcluster.Config{})
	const span = 256 << 10
	for i, n := range []int{
		0, 1, 64, 65, 4096, 10_000, 10_001, 131_072, 131_073, span - 1, span, span + 1,
		span + 64, span + 65, span + 10_001, 3*span - 4096, 3 * span,
	} {
		want := content(n)
		id := put(t, c, eggs.Root, fmt.Sprint(i), want)
		if got := get(t, c, id); !bytes.Equal(got, want) {
			t.Fatalf("%d bytes differ", n)
		}
		if a, err := c.Stat(bg, id); err != nil || a.Size != int64(n) || a.Transient {
			t.Fatalf("%+v %v", a, err)
		}
		r, err := c.Open(bg, id)
		must(t, err)
		for range 20 { // a fresh reader's random reads
			off := rnd.Int64N(int64(n + 1))
			p := make([]byte, rnd.IntN(20_000)+1)
			k, err := r.ReadAt(p, off)
			if k < len(p) && err != io.EOF || !bytes.Equal(p[:k], want[off:off+int64(k)]) {
				t.Fatalf("%d bytes: %d at %d: %v", n, k, off, err)
			}
		}
		r.Close()
	}
}

// TestRequests: a small file is one request, and one of n spans n + 1.
func TestRequests(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := smallSpans(t, memcluster.Config{Network: inMemory(t)})
		put(t, c, eggs.Root, "warm", nil)
		for n, want := range map[int]int{0: 1, 64: 1, 5000: 2, 4 * 256 << 10: 5, 4*256<<10 + 10: 5} {
			before := w.Count(wire.MethodShard)
			put(t, c, eggs.Root, fmt.Sprint(n), content(n))
			if got := w.Count(wire.MethodShard) - before; got != want {
				t.Errorf("%d bytes: %d requests, want %d", n, got, want)
			}
		}
	})
}

// TestInvisible: a name shows only whole files, and an aborted file leaves none. The writer can read back what it wrote
// at any time. That once failed as "corrupt" while the request that certifies a span was still in flight.
func TestInvisible(t *testing.T) {
	_, c := smallSpans(t, memcluster.Config{})
	wr, err := c.Create(bg, eggs.Root, "f", client.CreateOptions{Mode: 0o640})
	must(t, err)
	want := content(600_000)
	for at := 0; at < len(want); at += 10_000 {
		mustWrite(t, wr, want[at:min(at+10_000, len(want))])
	}
	_, err = c.Lookup(bg, eggs.Root, "f")
	wantKind(t, err, eggs.NotExist)
	got := make([]byte, len(want))
	if n, err := wr.ReadAt(got, 0); n != len(want) || err != nil && err != io.EOF ||
		!bytes.Equal(got, want) {
		t.Fatal("read back: ", n, err)
	}
	mode := uint32(0o600)
	mtime := eggs.Time(12345)
	wr.SetAttr(client.SetAttr{Mode: &mode, Mtime: &mtime})
	wr.Rename("g")
	mustClose(t, wr)
	e, err := c.Lookup(bg, eggs.Root, "g")
	if err != nil || e.Attr.Mode != mode || e.Attr.Mtime != mtime || !bytes.Equal(get(t, c, e.Target), want) {
		t.Fatalf("%+v %v", e.Attr, err)
	}
	_, err = wr.Write([]byte("x"))
	wantKind(t, err, eggs.ReadOnly)

	wr, err = c.Create(bg, eggs.Root, "gone", client.CreateOptions{})
	must(t, err)
	mustWrite(t, wr, want)
	wr.Abort()
	_, err = c.Lookup(bg, eggs.Root, "gone")
	wantKind(t, err, eggs.NotExist)
	if _, err := wr.Close(bg); err == nil {
		t.Fatal("closed what was given up")
	}
}

// TestReplace: a create over a file replaces it at Close, and says what it replaced.
func TestReplace(t *testing.T) {
	_, c := smallSpans(t, memcluster.Config{})
	old := put(t, c, eggs.Root, "f", content(100_000))
	wr, _ := c.Create(bg, eggs.Root, "f", client.CreateOptions{})
	wr.Write([]byte("new"))
	if got := get(t, c, old); len(got) != 100_000 {
		t.Fatal("the old content went before Close")
	}
	replaced, err := wr.Close(bg)
	if err != nil || replaced != old {
		t.Fatal(replaced, err)
	}
}

// TestExclusive: O_EXCL is decided at Create, between clients and within one.
func TestExclusive(t *testing.T) {
	w, c := smallSpans(t, memcluster.Config{})
	other := w.Client()
	o := client.CreateOptions{Exclusive: true}
	wr, err := c.Create(bg, eggs.Root, "lock", o)
	must(t, err)
	_, err = other.Create(bg, eggs.Root, "lock", o)
	wantKind(t, err, eggs.Exist)
	_, err = c.Create(bg, eggs.Root, "lock", o)
	wantKind(t, err, eggs.Exist)
	wr.Abort()
	wait.NoError(t, "the name is released", func() error {
		wr, err = other.Create(bg, eggs.Root, "lock", o)
		return err
	})
	mustClose(t, wr)
	_, err = c.Create(bg, eggs.Root, "lock", o)
	wantKind(t, err, eggs.Exist)
}

// TestDiskFails: a disk that refuses, hangs or is gone costs a span one more attempt, and is not asked again soon.
func TestDiskFails(t *testing.T) {
	for name, fail := range map[string]func(w *memcluster.World){
		"an error": func(w *memcluster.World) {
			w.Disks()[1].Fail(eggs.E("test", eggs.IO, "broken"))
		},
		"full": func(w *memcluster.World) {
			w.Disks()[1].Fail(eggs.E("test", eggs.NoSpace, ""))
			w.Disks()[4].Fail(eggs.E("test", eggs.NoSpace, ""))
		},
		"its node is gone": func(w *memcluster.World) {
			leadAll(w, 0)
			w.Nodes[2].Stop() // not published: nobody knows yet
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				w, c := smallSpans(t, memcluster.Config{Disks: 4, Network: inMemory(t)})
				fail(w)
				want := content(1_000_000)
				id := put(t, c, eggs.Root, "f", want)
				wantContent(t, c, id, want)
				if n := c.Counters().Replaced; n == 0 || n > 2 {
					t.Fatalf("%d spans were relocated", n)
				}
			})
		})
	}
}

// TestNodeStarts: for a second or two after its start, a node's port is open and its disks are not. That costs the
// spans in flight one more attempt, however many disks the node has.
func TestNodeStarts(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := smallSpans(t, memcluster.Config{Disks: 10, Network: inMemory(t)})
		w.Nodes[1].Starting(true)
		want := content(300_000)
		id := put(t, c, eggs.Root, "f", want)
		if n := c.Counters().Replaced; n == 0 || n > 2 {
			t.Errorf("%d spans were relocated", n)
		}
		w.Nodes[1].Starting(false)
		wantContent(t, c, id, want)
	})
}

// TestAnyBlocks: any P blocks may be missing, corrupt or unreachable. With any P+1 a read fails, and never returns a
// wrong byte.
func TestAnyBlocks(t *testing.T) {
	harm := map[string]func(d *memcluster.Disk){
		"missing":  func(d *memcluster.Disk) { d.Lose() },
		"corrupt":  func(d *memcluster.Disk) { d.Corrupt(false) },
		"refusing": func(d *memcluster.Disk) { d.Fail(eggs.E("test", eggs.IO, "broken")) },
	}
	for name, harm := range harm {
		t.Run(name, func(t *testing.T) {
			for a := range 6 {
				for b := a + 1; b < 6; b++ {
					if (a+b)%3 != 0 { // a third of the pairs says as much
						continue
					}
					w, c := smallSpans(t, memcluster.Config{})
					want := content(300_000)
					id := put(t, c, eggs.Root, "f", want)
					harm(w.Disks()[a])
					harm(w.Disks()[b])
					if got, err := contentOf(c, id); err != nil || !bytes.Equal(got, want) {
						t.Fatalf("without %d and %d: %v", a, b, err)
					}
					p := make([]byte, 100)
					r, _ := c.Open(bg, id)
					if _, err := r.ReadAt(p, 150_000); err != nil || !bytes.Equal(p, want[150_000:150_100]) {
						t.Fatal("a small read: ", err)
					}
					r.Close()
					harm(w.Disks()[(b+1)%6])
					if (b+1)%6 == a {
						continue
					}
					got, err := contentOf(w.Client(), id)
					if k := eggs.KindOf(err); k != eggs.Corrupt && k != eggs.IO {
						t.Fatal("with too few blocks: ", err)
					}
					if errors.Is(err, eggs.NotExist) { // a program might create the file again
						t.Fatal("a missing block looks like a missing file: ", err)
					}
					if len(got) > 0 && bytes.Equal(got, want) {
						t.Fatal("read what is not there")
					}
				}
			}
		})
	}
}

// TestWrongBlock: a block whose pages are good, but which is not the one that was written, is found when the whole span
// is read, and the span is rebuilt without it.
func TestWrongBlock(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := smallSpans(t, memcluster.Config{Network: inMemory(t)})
		want := content(200_000)
		id := put(t, c, eggs.Root, "f", want)
		w.Disks()[0].Corrupt(true)
		w.Disks()[3].Corrupt(true)
		if got, err := contentOf(c, id); err != nil || !bytes.Equal(got, want) {
			t.Fatal(err)
		}
		if c.Counters().BadBlocks == 0 {
			t.Fatal("nothing was reported")
		}
	})
}

// TestReadWithoutNode: reads continue when a node is down, without waiting for it, and its disks are not asked again
// for each read.
func TestReadWithoutNode(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := smallSpans(t, memcluster.Config{Network: inMemory(t)})
		want := content(2_000_000)
		id := put(t, c, eggs.Root, "f", want)
		leadAll(w, 0)
		check := within(t, noTimeout)
		w.Nodes[1].Stop()
		wantContent(t, c, id, want)
		check()
		w.Nodes[2].Stop() // now too few: the read waits for one to come back
		time.AfterFunc(200*time.Millisecond, func() {
			w.Nodes[1].Start()
			w.Publish()
		})
		if got, err := contentOf(c, id); err != nil || !bytes.Equal(got, want) {
			t.Fatal(err)
		}
	})
}

// TestParallelReaders: many goroutines read one file at once, in order and at
// random, through one Reader, and get the right bytes.
func TestParallelReaders(t *testing.T) {
	_, c := smallSpans(t, memcluster.Config{})
	want := content(5_000_000)
	id := put(t, c, eggs.Root, "f", want)
	r, err := c.Open(bg, id)
	must(t, err)
	defer r.Close()
	var wg sync.WaitGroup
	for g := range 8 {
		wg.Go(func() {
			rnd := rand.New(rand.NewSource(seed.Rand(t, uint64(g)).Int64()))
			p := make([]byte, 64<<10)
			for i := range 60 {
				off := int64(i) * int64(len(p))
				if g%2 == 1 {
					off = rnd.Int63n(int64(len(want)))
				}
				n, err := r.ReadAt(p, off)
				if err != nil && !errors.Is(err, io.EOF) || !bytes.Equal(p[:n], want[off:off+int64(n)]) {
					t.Errorf("at %d: %d %v", off, n, err)
					return
				}
			}
		})
	}
	wg.Wait()
}

// TestReadOnce: a program that reads a file from end to end has each byte fetched once, however large the pieces.
// Random reads fetch only what they touch.
func TestReadOnce(t *testing.T) {
	needs.Time(t)
	bubble.Run(t, func(t *testing.T) {
		w := memcluster.New(t, memcluster.Config{Network: inMemory(t)})
		const size = 24 << 20
		want := content(size)
		id := put(t, w.Client(), eggs.Root, "f", want)
		for _, piece := range []int{4 << 10, 128 << 10, 1 << 20, 1<<20 + 4096, 5 << 20, size} {
			c := w.Client()
			r, err := c.Open(bg, id)
			must(t, err)
			p := make([]byte, piece)
			for off := 0; off < size; off += piece {
				n, err := r.ReadAt(p, int64(off))
				if err != nil && err != io.EOF || !bytes.Equal(p[:n], want[off:off+n]) {
					t.Fatal(piece, off, n, err)
				}
			}
			r.Close()
			if got := c.Counters().BytesGot; got < size || got > size+size/8 {
				t.Errorf("in pieces of %d: %d bytes fetched for %d", piece, got, size)
			}
		}
		c := w.Client()
		r, err := c.Open(bg, id)
		must(t, err)
		defer r.Close()
		p := make([]byte, 4096)
		for i := range 100 {
			_, err := r.ReadAt(p, int64(i*7919%(size>>12)<<12))
			must(t, err)
		}
		if got := c.Counters().BytesGot; got > 100*2*4096 {
			t.Errorf("random reads: %d bytes fetched for %d", got, 100*4096)
		}
	})
}

// TestMemory: a stream of many spans holds what doc.go says, not the file.
func TestMemory(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	for _, d := range w.Disks() {
		d.Discard() // the disks share the heap with the client
	}
	c := w.Client()
	wr, err := c.Create(bg, eggs.Root, "f", client.CreateOptions{})
	must(t, err)
	defer wr.Abort()
	p := content(1 << 20)
	var before, m runtime.MemStats
	erasure.FreeIdle(time.Now()) // the stream would reuse the buffers of earlier tests unnoticed
	runtime.GC()
	runtime.ReadMemStats(&before)
	var high uint64
	for i := range 256 {
		mustWrite(t, wr, p)
		if i%16 == 15 {
			runtime.GC()
			runtime.ReadMemStats(&m)
			high = max(high, m.HeapAlloc-min(before.HeapAlloc, m.HeapAlloc))
		}
	}
	t.Logf("%d MiB at most", high>>20)
	if high > 144<<20 {
		t.Fatalf("%d MiB for one stream", high>>20)
	}
}

// TestBlocksTravelTogether: the blocks of a span do not wait for one another, or a file would take as long as all its
// disks together. One disk after another is silent, and the others still get theirs.
func TestBlocksTravelTogether(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{Nodes: 3, Disks: 2})
	for i, d := range w.Disks() {
		d.Stall(true)
		f, err := w.Client().Create(bg, eggs.Root, fmt.Sprint(i), client.CreateOptions{})
		must(t, err)
		before := w.Blocks()
		mustWrite(t, f, content(1<<20))
		ctx, cancel := context.WithCancel(bg)
		ended := make(chan struct{})
		go func() {
			f.Close(ctx)
			close(ended)
		}()
		wait.Until(t, fmt.Sprintf("all disks but %d have their block", i), func() bool { return w.Blocks() >= before+5 })
		cancel()
		<-ended
		f.Abort()
		d.Stall(false)
	}
}

// TestKeepAlive: an open file outlives the deadlines of its shard, and keeps its name reserved.
func TestKeepAlive(t *testing.T) {
	w, c := smallSpans(t, memcluster.Config{})
	large, err := c.Create(bg, eggs.Root, "large", client.CreateOptions{})
	must(t, err)
	large.Write(content(300_000))
	// The first span is sent in the background. The clock must not jump by hours while its request awaits the reply.
	wait.Until(t, "the first span reaches the disks", func() bool { return w.Blocks() > 0 })
	small, err := c.Create(bg, eggs.Root, "small", client.CreateOptions{Exclusive: true})
	must(t, err)
	small.Write([]byte("x"))
	for i := range 8 { // four hours
		w.Advance(30 * time.Minute)
		client.KeepWriters(c, time.Now().Add(time.Duration(i+1)*30*time.Minute))
	}
	_, err = w.Client().Create(bg, eggs.Root, "small", client.CreateOptions{Exclusive: true})
	wantKind(t, err, eggs.Exist)
	for _, wr := range []client.Writer{large, small} {
		mustClose(t, wr)
	}
}

// TestBlockTLS: blocks travel the same with TLS.
func TestBlockTLS(t *testing.T) {
	w, c := smallSpans(t, memcluster.Config{})
	want := content(300_000)
	id := put(t, w.ClientWith(client.Options{BlockTLS: "on"}), eggs.Root, "f", want)
	if !bytes.Equal(get(t, w.ClientWith(client.Options{BlockTLS: "on"}), id), want) ||
		!bytes.Equal(get(t, c, id), want) {
		t.Fatal("the bytes differ")
	}
}

// TestListBlocks: blocks are listed over TLS even by a client whose block connections do without it, as disks refuse it
// otherwise. The two sorts of connections are not mixed up.
func TestListBlocks(t *testing.T) {
	_, c := smallSpans(t, memcluster.Config{})
	for i := range 3 {
		want := content(300_000 + i)
		id := put(t, c, eggs.Root, fmt.Sprint(i), want)
		found := 0
		for _, d := range c.Routes().Disks {
			blocks, end, err := blocks.New(c).ListBlocks(bg, eggs.DiskID(d.Id), 0, 1000)
			if err != nil || !end {
				t.Fatal(err, end)
			}
			found += len(blocks)
		}
		if found == 0 {
			t.Fatal("no block is listed")
		}
		wantContent(t, c, id, want)
	}
}

// TestManyStreams: many large files at once share the memory that a few may have.
func TestManyStreams(t *testing.T) {
	needs.Time(t)
	_, c := newCluster(t, memcluster.Config{})
	const streams, size = 24, 5 << 20
	p := content(1 << 20)
	var writers []client.Writer
	for i := range streams {
		wr, err := c.Create(bg, eggs.Root, fmt.Sprint(i), client.CreateOptions{})
		must(t, err)
		writers = append(writers, wr)
	}
	for range size >> 20 {
		for _, wr := range writers {
			mustWrite(t, wr, p)
		}
	}
	for _, wr := range writers {
		mustClose(t, wr)
	}
	got := get(t, c, writers[streams-1].ID())
	for at := 0; at < size; at += len(p) {
		if !bytes.Equal(got[at:at+len(p)], p) {
			t.Fatal("the bytes differ at ", at)
		}
	}
}

// TestAbortedWriterLeavesDisks: when a writer is aborted just after a block has arrived, that block's connection is not
// used again, since the abort may reach it late. The next file would take its disk for one that hangs.
func TestAbortedWriterLeavesDisks(t *testing.T) {
	_, c := smallSpans(t, memcluster.Config{})
	data := content(256 << 10)
	for i := range 60 {
		w, err := c.Create(bg, eggs.Root, "aborted", client.CreateOptions{})
		must(t, err)
		mustWrite(t, w, data)
		time.Sleep(time.Duration(i%20) * 100 * time.Microsecond)
		w.Abort()
		put(t, c, eggs.Root, "next", data)
	}
	if n := c.Counters().Replaced; n != 0 {
		t.Errorf("%d spans went to other disks, and none had failed", n)
	}
}
