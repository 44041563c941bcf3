//go:build grow

package transfer

import (
	"context"
	"encoding/binary"
	"fmt"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/model/erasure"
	"eggsfs/internal/model/share"
	"eggsfs/internal/testing/require"
)

// TestChainOfAppends: the replica merges short extents from its own bytes, even if the source never does.
func TestChainOfAppends(t *testing.T) {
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
	onPair(t, func(p *pair) {
		for range 2 {
			p.put(p.source.root, "f", p.sealed(30_000), client.CreateOptions{Mtime: 7})
			p.expectTransferred(p.round(), 30_000)
		}
	})
}

// TestOutdatedBase: the old copy of a file that a round has skipped is not used for its rename or its next version.
func TestOutdatedBase(t *testing.T) {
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
	onPair(t, func(p *pair) {
		c := New(Config{})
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
		if !c.memory.TryAcquire(totalMemory) {
			p.Fatal("memory was not released")
		}
	})
}

// TestSmallFiles: the files of a directory are written concurrently, so that they do not wait for each other's commits.
func TestSmallFiles(t *testing.T) {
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
