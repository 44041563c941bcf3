package transfer

import (
	"context"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/model/erasure"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

func (p *pair) copyAtSource(from, to string) {
	p.Helper()
	root := p.source.root
	w, err := p.source.c.CreateCopy(p.Context(), p.lookup(p.source, root, from), root, to, client.CreateOptions{})
	require.NoError(p, err)
	_, err = w.Close(p.Context())
	require.NoError(p, err)
}

// TestCopiesAreSentOnce: files that share their blocks at the source were each transferred and stored.
func TestCopiesAreSentOnce(t *testing.T) {
	onPair(t, func(p *pair) {
		const size = 300_000
		p.put(p.source.root, "original", p.random(size), client.CreateOptions{})
		p.copyAtSource("original", "a")
		p.copyAtSource("original", "z")
		p.expectTransferred(p.round(), size)
		p.copyAtSource("a", "later")
		p.expectTransferred(p.round(), 0)
		require.NoError(p, p.source.c.Unlink(p.Context(), p.source.root, "original", 0))
		p.round()
		p.copyAtSource("a", "without-original")
		p.expectTransferred(p.round(), 0)
		if n := p.replica.w.Blocks(); n != 1 {
			p.Errorf("the replica has %d blocks", n)
		}
	})
}

// TestRotatedLog: a log that was appended to and renamed between two rounds was transferred whole.
func TestRotatedLog(t *testing.T) {
	onPair(t, func(p *pair) {
		root := p.source.root
		p.put(root, "log", p.random(3<<20), client.CreateOptions{})
		p.round()
		p.extend(root, "log", []byte("ab"), true)
		require.NoError(p, p.source.c.Rename(p.Context(), root, "log", root, "log.1", false))
		p.put(root, "log", []byte("c"), client.CreateOptions{})
		p.expectTransferred(p.round(), 3)
	})
}

// TestManyHoles: the holes that a file cannot record were transferred as zeros. Data that only has the checksum of zeros
// must still be.
func TestManyHoles(t *testing.T) {
	needs.Time(t)
	onPairWith(t, spans(MinHole, 4, 2), spans(MinHole, 4, 2), func(p *pair) {
		for _, d := range p.replica.w.Disks() {
			d.Discard()
		}
		records := p.random(MinHole)
		for r := range slices.Chunk(records, eggs.PageSize) {
			n := len(r) - 4
			binary.LittleEndian.PutUint32(r[n:], ^crc32.Update(^uint32(0), erasure.Castagnoli, r[:n]))
		}
		if erasure.CRC(records) != erasure.ZerosCRC(0, MinHole) {
			p.Fatal("the records do not have the checksum of zeros")
		}
		const holes = fileattr.MaxHoles + 2
		p.create(p.source.root, "sparse", client.CreateOptions{}, func(w client.FileWriter) {
			p.write(w, records)
			for range holes {
				require.NoError(p, w.WriteZeros(MinHole))
				p.write(w, []byte("x"))
			}
		})
		p.expectTransferred(p.complete(p.begin()), MinHole+holes)
	})
}

// TestLargeFileResumes: each attempt began at byte 0, and left its part on the disks.
func TestLargeFileResumes(t *testing.T) {
	needs.Time(t)
	onPair(t, func(p *pair) {
		const size = 24 << 20
		p.put(p.source.root, "f", p.random(size), client.CreateOptions{})
		next, sent := p.begin(), int64(0)
		p.rate = 1 << 20
		for range 2 {
			ctx, cancel := context.WithTimeout(p.Context(), 9*time.Second)
			c, err := p.apply(ctx, next, treesync.ApplyOptions{})
			if cancel(); err == nil {
				p.Fatal("the attempt was not interrupted")
			}
			sent += c.Transferred()
			p.interrupted = true
		}
		if sent += p.complete(next).Transferred(); sent > size+1<<20 {
			p.Errorf("%d bytes were sent for %d", sent, size)
		}
		p.expectEqual()
		_, err := gc.NewCollector(gc.Config{Client: p.replica.c}).CollectAll(p.Context())
		require.NoError(p, err)
		require.NoError(p, p.replica.c.Unfinished(p.Context(), 0, func(client.UnfinishedFile) error { return eggs.Exist }))
		p.expectEqual()
		memcluster.Check(p, p.replica.c)
	})
}
