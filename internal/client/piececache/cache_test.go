package piececache

import (
	"bytes"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/model/erasure"
)

const (
	pieceBytes = 4096
	capacity   = 100 // pieces
)

func newCache() *Cache { return New(capacity * (pieceBytes + overheadBytes)) }

func keyOf(n int) Key        { return Key{File: eggs.InodeID(n), To: pieceBytes} }
func contentOf(n int) []byte { return bytes.Repeat([]byte{byte(n)}, pieceBytes) }

// read reads the pieces [from, to) through the cache, and returns how many it had.
func read(t *testing.T, c *Cache, from, to int) (hits int) {
	t.Helper()
	for n := from; n < to; n++ {
		content, release := c.Get(keyOf(n))
		if content == nil {
			buffer := erasure.NewBuffer(pieceBytes)
			copy(buffer.Bytes, contentOf(n))
			c.Add(keyOf(n), buffer)
			continue
		}
		if !bytes.Equal(content, contentOf(n)) {
			t.Fatalf("piece %d has other bytes", n)
		}
		release()
		hits++
	}
	return hits
}

// TestScanSparesHotPieces: pieces that were read twice outlast scans of ten times the cache.
func TestScanSparesHotPieces(t *testing.T) {
	c := newCache()
	read(t, c, 0, 70)
	read(t, c, 0, 70)
	for range 2 {
		read(t, c, 1000, 1000+10*capacity)
	}
	if hits := read(t, c, 0, 70); hits != 70 {
		t.Errorf("%d of 70 hot pieces are left", hits)
	}
}

// TestNewPiecesReplaceProtectedOnes: a cache that is full of formerly hot pieces learns another working set, also one that
// exceeds the space for probation.
func TestNewPiecesReplaceProtectedOnes(t *testing.T) {
	c := newCache()
	for range 2 {
		read(t, c, 0, capacity)
	}
	for range 2 {
		read(t, c, 1000, 1060)
	}
	if hits := read(t, c, 1000, 1060); hits != 60 {
		t.Errorf("%d of 60 new hot pieces are cached", hits)
	}
}

// TestPiecesInUseCount: evicted pieces keep their content and their space until they are released.
func TestPiecesInUseCount(t *testing.T) {
	c := newCache()
	read(t, c, 0, capacity)
	var contents [][]byte
	var releases []func()
	for n := range capacity {
		content, release := c.Get(keyOf(n))
		contents, releases = append(contents, content), append(releases, release)
	}
	read(t, c, 1000, 1010)
	if hits := read(t, c, 1000, 1010); hits != 0 {
		t.Errorf("%d pieces were added beyond the size", hits)
	}
	for n, release := range releases {
		if !bytes.Equal(contents[n], contentOf(n)) {
			t.Errorf("piece %d has changed while it was in use", n)
		}
		release()
	}
	read(t, c, 1000, 1010)
	if hits := read(t, c, 1000, 1010); hits != 10 {
		t.Errorf("%d of 10 pieces were added after the release", hits)
	}
}
