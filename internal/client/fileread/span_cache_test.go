package fileread

import (
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

func inlineSpans(size int) *wire.Spans {
	return &wire.Spans{Size: uint64(size), Spans: []*wire.Span{{Size: uint64(size), Inline: make([]byte, size)}}}
}

// TestSpanCacheIsBounded: the cache keeps two generations, by size and by age.
func TestSpanCacheIsBounded(t *testing.T) {
	const size, files = 16 << 10, 3 * generationBytes / (16 << 10)
	s, w := newSpanCache(), inlineSpans(size)
	for id := range eggs.InodeID(files) {
		s.put(id, w, false)
	}
	if n := len(s.new) + len(s.old); n*size > 2*generationBytes || s.use(0).encoded != nil {
		t.Errorf("%d spans of %d bytes are cached", n, size)
	}
	for i, want := range []bool{true, true, false} {
		if got := s.use(files-1).encoded != nil; got != want {
			t.Errorf("after %d generations the newest span is cached: %v", i, got)
		}
		s.expire(s.begun.Add(generationTime + time.Second))
	}
}

// TestSpanCacheRefusesPartOfFile: a cached span gives the size of its file, so the first of several would truncate it.
func TestSpanCacheRefusesPartOfFile(t *testing.T) {
	s, w := newSpanCache(), inlineSpans(10)
	w.Size++
	if s.put(1, w, false); s.use(1).encoded != nil {
		t.Error("it is cached")
	}
}

// TestUselessNeighborsAreLimited: neighbors that nobody reads are fetched in proportion to the misses.
func TestUselessNeighborsAreLimited(t *testing.T) {
	const misses = 1000
	s, group, fetched := newSpanCache(), make([]*wire.Spans, 128), 0
	for i := range group {
		group[i] = &wire.Spans{}
	}
	for id := range eggs.InodeID(misses) {
		if s.use(id); s.reserve() != 0 {
			s.settle(group)
			fetched += len(group)
		}
	}
	if fetched == 0 || fetched > misses*missCredit+len(group) {
		t.Errorf("%d misses fetched %d neighbors", misses, fetched)
	}
}
