package transfer

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/mirrors"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/model/erasure"
	"eggsfs/internal/model/share"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

var plain = client.CreateOptions{Mode: 0o644}

// TestAppend: an append to a file of many spans costs less than 1 MiB of traffic with the source, whatever the span borders.
func TestAppend(t *testing.T) {
	onPairWith(t, spans(32<<20, 1, 0), spans(5<<20, 1, 0), func(p *pair) {
		chunk, mebibytes := p.random(1<<20), seed.Sample(t, 6, 160)
		p.create(p.source.root, "log", plain, func(w client.FileWriter) {
			for range mebibytes {
				p.write(w, chunk)
			}
		})
		if c := p.complete(p.begin()); c.traffic < mebibytes<<20 {
			p.Fatalf("the first round has only %d bytes of traffic", c.traffic)
		}
		p.extend(p.source.root, "log", p.random(100_000), true)
		c := p.round()
		p.expectTransferred(c, 100_000)
		if c.traffic > 1<<20 || c.Shared() != int64(mebibytes)<<20 {
			p.Fatalf("%d bytes of traffic, %d bytes shared", c.traffic, c.Shared())
		}
	})
}

// TestRename: a renamed tree, swapped names and new attributes transfer no content.
func TestRename(t *testing.T) {
	onPair(t, func(p *pair) {
		c, ctx, root := p.source.c, p.Context(), p.source.root
		dir := memcluster.Mkdir(p, c, memcluster.Mkdir(p, c, root, "a"), "sub")
		for _, size := range []int{0, 10, 16 << 10, 110_000, 1200 << 10} {
			p.put(dir, fmt.Sprint(size), p.random(size), plain)
		}
		for _, name := range []string{"x", "y", "touched"} {
			p.put(root, name, p.random(50_000), plain)
		}
		total := p.round().Transferred()
		require.NoError(p, c.Rename(ctx, root, "a", root, "b", true))
		require.NoError(p, c.Exchange(ctx, root, "x", "y"))
		_, err := c.SetAttr(ctx, p.lookup(p.source, root, "touched").ID, client.SetAttr{Mtime: new(eggs.Time(5))})
		require.NoError(p, err)
		cost := p.round()
		if p.expectTransferred(cost, 0); cost.Shared() != total-50_000 {
			p.Fatalf("%d of %d bytes are shared", cost.Shared(), total)
		}
	})
}

// TestResume: a repeated Apply transfers only the rest. In a first round that is also how a resync compares.
func TestResume(t *testing.T) {
	const files, size = 6, 30_000
	onPair(t, func(p *pair) {
		for range 2 { // new files, then new versions
			for i := range files {
				p.put(p.source.root, fmt.Sprint(i), p.random(size), plain)
			}
			next, written := p.begin(), 0
			ctx, cancel := context.WithCancel(p.Context())
			p.rate = size // one file at a time
			_, err := p.apply(ctx, next, treesync.ApplyOptions{Done: func(a treesync.Action) {
				if !a.IsDir {
					if written++; written == 2 {
						cancel()
					}
				}
			}})
			if cancel(); err == nil {
				p.Fatal("Apply was not interrupted")
			}
			p.expectTransferred(p.complete(next), (files-2)*size)
			p.expectEqual()
		}
	})
}

// TestFailures: only a file that a working source has lost is unreadable. An outage or a lost token ends Apply.
func TestFailures(t *testing.T) {
	needs.Time(t)
	onPair(t, func(p *pair) {
		p.put(p.source.root, "lost", p.random(30_000), plain)
		for _, d := range p.source.w.Disks() {
			d.Lose()
		}
		p.put(p.source.root, "intact", p.random(30_000), plain)
		next := p.begin()
		var failed []string
		o := treesync.ApplyOptions{Failed: func(path string, err error) error {
			failed = append(failed, fmt.Sprint(path, " ", IsUnreadable(err)))
			return nil
		}}
		expect := func(kind eggs.Kind, want string) {
			p.Helper()
			failed = nil
			_, err := p.apply(p.Context(), next, o)
			got := eggs.KindOf(err)
			if got == eggs.Timeout { // the deadline of a read may pass during an attempt, or between two
				got = eggs.Unavailable
			}
			if slices.Sort(failed); got != kind || (err == nil) != (kind == eggs.Other) || IsUnreadable(err) ||
				fmt.Sprint(failed) != want {
				p.Fatalf("got %v and the failures %v, want %v and %s", err, failed, kind, want)
			}
		}
		failDisks := func(err error, nodeIsUp bool) {
			for _, d := range p.source.w.Disks() {
				d.Fail(err)
			}
			p.source.w.Nodes[len(p.source.w.Nodes)-1].Declare(nodeIsUp)
			p.source.w.Publish()
			synctest.Wait()
		}
		failDisks(eggs.E("", eggs.Unavailable, "not served"), false)
		expect(eggs.Unavailable, "[]")
		failDisks(eggs.E("", eggs.Unavailable, "not served"), true)
		expect(eggs.Other, "[intact true lost true]")
		failDisks(nil, true)
		for _, state := range []string{"absent", ""} { // unplugged from running nodes
			for _, d := range p.source.w.Disks() {
				p.source.w.SetDisk(p.Context(), p.source.w.Client(), d.ID, state)
			}
			if synctest.Wait(); state != "" {
				expect(eggs.Unavailable, "[]")
			}
		}
		p.stallSource(true)
		expect(eggs.Unavailable, "[]")
		p.stallSource(false)
		expect(eggs.Other, "[lost true]")
		p.lookup(p.replica, p.replica.root, "intact")

		p.put(p.source.root, "lost", p.random(500<<10), plain)
		next = p.begin()
		_, err := mirrors.TakeOver(p.Context(), p.replica.c, p.replica.root)
		require.NoError(p, err)
		expect(eggs.Permission, "[]")
	})
}

// TestChainOfAppends: the replica merges short extents from its own bytes, even if the source never does.
func TestChainOfAppends(t *testing.T) {
	needs.Time(t)
	onPair(t, func(p *pair) {
		p.put(p.source.root, "log", p.random(1100<<10), plain)
		p.round()
		for range 40 {
			p.extend(p.source.root, "log", p.random(20_000), false)
			p.expectTransferred(p.complete(p.begin()), 20_000)
		}
		p.expectEqual()
		if n := len(p.extents(p.replica, p.lookup(p.replica, p.replica.root, "log"))); n < 2 || n > 8 {
			p.Fatalf("the replica has %d extents", n)
		}
	})
}

// TestOverwrite: a change in the middle transfers only the source's span, and holes stay holes.
func TestOverwrite(t *testing.T) {
	needs.Time(t)
	const span, data, hole = 256 << 10, 6 * 256 << 10, 5 << 20
	onPairWith(t, spans(span, 1, 0), spans(400<<10, 1, 0), func(p *pair) {
		root := p.source.root
		p.create(root, "f", plain, func(w client.FileWriter) {
			p.write(w, p.random(data))
			require.NoError(p, w.WriteZeros(hole))
			p.write(w, p.random(10))
		})
		p.expectTransferred(p.round(), data+10)
		old := p.lookup(p.source, root, "f")
		p.create(root, "f", plain, func(w client.FileWriter) {
			src := &share.Source{ID: old.ID}
			kept, err := w.Extents(src, []share.Range{{Size: 3 * span}, {Offset: 4 * span, Size: old.Size - 4*span}})
			require.NoError(p, err)
			require.NoError(p, w.Share(src, kept[0]))
			p.write(w, p.random(span))
			require.NoError(p, w.Share(src, kept[1]))
		})
		p.expectTransferred(p.round(), span)
	})
}

// TestSameFingerprint: a new version is transferred although its size, mtime and CRC are those of the base's file.
func TestSameFingerprint(t *testing.T) {
	needs.Time(t)
	onPair(t, func(p *pair) {
		for range 2 {
			p.put(p.source.root, "f", p.sealed(30_000), client.CreateOptions{Mtime: 7})
			p.expectTransferred(p.round(), 30_000)
		}
	})
}

// TestOutdatedBase: the old copy of a file that a round has skipped is not used for its rename or its next version.
func TestOutdatedBase(t *testing.T) {
	needs.Time(t)
	const size = 1100 << 10
	onPair(t, func(p *pair) {
		root := p.source.root
		putAll := func() {
			p.put(root, "renamed", p.random(size), client.CreateOptions{Mtime: 7})
			p.put(root, "extended", p.random(size), client.CreateOptions{Mtime: 7})
			p.put(root, "retried", p.sealed(100), client.CreateOptions{Mtime: 7})
			p.put(root, "sealed", p.sealed(100), client.CreateOptions{Mtime: 7})
		}
		putAll()
		p.complete(p.begin())
		putAll()
		p.end(p.begin())
		p.forced = []string{"retried"}
		p.outdated = []eggs.InodeID{p.lookup(p.source, root, "sealed").ID} // the CRC reveals the others
		require.NoError(p, p.source.c.Rename(p.Context(), root, "renamed", root, "a", true))
		require.NoError(p, p.source.c.Rename(p.Context(), root, "sealed", root, "b", true))
		p.extend(root, "extended", p.random(50), false)
		p.expectTransferred(p.round(), 2*size+2*100+2*50)
	})
}

// TestLostBase: bytes that the replica has lost come from the source.
func TestLostBase(t *testing.T) {
	needs.Time(t)
	onPair(t, func(p *pair) {
		p.put(p.source.root, "f", p.random(1100<<10), plain)
		p.complete(p.begin())
		for _, d := range p.replica.w.Disks() {
			d.Lose()
		}
		p.extend(p.source.root, "f", p.random(600<<10), false) // so long that the replica merges the extents
		p.expectTransferred(p.round(), 1700<<10)
	})
}

// TestRate: all files share the rate, also one far below the size of a read, and nothing is fetched ahead of it.
func TestRate(t *testing.T) {
	needs.Time(t)
	onPair(t, func(p *pair) {
		const size = 1300 << 10
		p.put(p.source.root, "a", p.random(size), plain)
		p.put(p.source.root, "b", p.random(size), plain)
		next := p.begin()
		p.rate = 20 << 10
		ctx, cancel := context.WithTimeout(p.Context(), 30*time.Second)
		defer cancel()
		start := time.Now()
		if c, err := p.apply(ctx, next, treesync.ApplyOptions{}); err == nil || c.traffic > 30*int(p.rate) {
			p.Fatalf("got %v after %d bytes", err, c.traffic)
		}
		if took := time.Since(start); took > 31*time.Second {
			p.Fatalf("Apply ended after %v", took)
		}
		start = time.Now()
		c := p.complete(next)
		if took := time.Since(start).Seconds(); took < 129 || took > 135 || c.traffic > 2*size*21/20 {
			p.Fatalf("%d bytes took %v s, want 130 s", c.traffic, took)
		}
		p.expectEqual()
	})
}

// TestMemory: a third large file waits until one of two has been closed or aborted.
func TestMemory(t *testing.T) {
	needs.Time(t)
	onPair(t, func(p *pair) {
		c, err := New(t.Context(), Config{}, nil)
		require.NoError(t, err)
		start := func(size int64) (client.Writer, error) {
			ctx, cancel := context.WithTimeout(p.Context(), time.Second)
			defer cancel()
			return c.withMemory(ctx, size, func() (client.Writer, error) {
				return p.source.c.Create(ctx, p.source.root, "f", plain)
			})
		}
		var open []client.Writer
		for _, size := range []int64{1 << 62, 1 << 30, 110_000} {
			w, err := start(size)
			require.NoError(p, err)
			open = append(open, w)
		}
		if _, err := start(1 << 30); err == nil {
			p.Fatal("three large files are being written")
		}
		for _, w := range open[1:] {
			_, err := w.Close(p.Context())
			require.NoError(p, err)
		}
		open[0].Abort()
		if !c.memory.TryAcquire(Memory) {
			p.Fatal("memory was not released")
		}
	})
}

// TestSmallFiles: the files of a directory are written concurrently, so that they do not wait for each other's commits.
func TestSmallFiles(t *testing.T) {
	needs.Time(t)
	const files, commit = 600, 10 * time.Millisecond
	onPairWith(t, spans(32<<20, 1, 0), spans(32<<20, 1, 0), func(p *pair) {
		for i := range files {
			p.put(p.source.root, fmt.Sprint(i), p.random(110_000), plain)
		}
		next := p.begin()
		p.replica.w.SlowCommits(commit)
		start := time.Now()
		c, err := p.apply(p.Context(), next, treesync.ApplyOptions{})
		require.NoError(p, err)
		p.expectTransferred(c, files*110_000)
		if commits := time.Since(start) / commit; commits > files/10 {
			p.Fatalf("Apply has waited for %d commits in a row", commits)
		}
	})
}

// sealed returns bytes that end with their own CRC, so that all have the same one.
func (p *pair) sealed(n int) []byte {
	b := p.random(n - 4)
	return binary.LittleEndian.AppendUint32(b, erasure.CRC(b))
}

func (p *pair) stallSource(on bool) {
	for _, d := range p.source.w.Disks() {
		d.Stall(on)
	}
}

// TestTimeoutsAreRetried: a round outlasts a silence of the source's disks that fails a read.
func TestTimeoutsAreRetried(t *testing.T) {
	onPair(t, func(p *pair) {
		p.put(p.source.root, "f", p.random(30_000), plain)
		p.stallSource(true)
		time.AfterFunc(40*time.Second, func() { p.stallSource(false) })
		p.expectTransferred(p.round(), 30_000)
	})
}

// TestInlineTraffic: the content of an inline file crosses the link once.
func TestInlineTraffic(t *testing.T) {
	const files, size = 20, 4096
	onPair(t, func(p *pair) {
		for i := range files {
			p.put(p.source.root, fmt.Sprint(i), p.random(size), plain)
		}
		c := p.round()
		p.expectTransferred(c, files*size)
		if c.gets > 0 || c.traffic > files*size*5/4 {
			p.Errorf("%d bytes took %d on the link, and %d reads of disks", files*size, c.traffic, c.gets)
		}
	})
}
