package fileread

import (
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/blockio"
	"eggsfs/internal/lru/capacity"
	"eggsfs/wire"
)

// Limits of the span cache, which has two generations.
const (
	generationBytes = 12 << 20        // about 35,000 files with three blocks
	generationTime  = 5 * time.Minute // a cached span keeps a reader from using blocks that were repaired since
	entryOverhead   = 112             // bytes of an entry besides its spans
	parsedSpanBytes = 1 << 10

	// lookupsPerOpen is how many lookups after an Open ask for the file's span. Several threads may look up their
	// files before one of them opens the next.
	lookupsPerOpen = 16
)

// A shard numbers its files in the order of their creation, so a file's neighbors by id mostly belong to the same data
// set. Fetching their spans is paid for with credit, counted in spans. A request costs about as much as 32 of them.
const (
	neighborBits = 15 // 128 ids of one shard
	missCredit   = 8  // so neighbors that are never read make requests a quarter more expensive
	hitCredit    = 32 // for the first use of a neighbor
	minCredit    = 64 // to ask for neighbors
	maxCredit    = 1024
)

// spanCache holds the spans of finished files. They are hints: the content never changes, but the blocks may have moved
// or been erased, and the certificates may have expired. A nil *spanCache holds nothing.
type spanCache struct {
	mu       sync.Mutex
	new, old map[eggs.InodeID]cachedSpans
	bytes    int       // of new
	begun    time.Time // when new was
	credit   int
	lookups  int // that may still ask for a span
}

// cachedSpans is the entry of a file.
type cachedSpans struct {
	// encoded is the wire.Spans of a file with one span. It has no pointers, and a third of the parsed size.
	encoded  []byte
	neighbor bool // it was fetched as one, and has not been used yet

	// parsed are the known spans of any other file, by offset. Each ranged read opens the file, and needs few of them.
	// Readers share the slice, so it is replaced and never changed.
	parsed []*blockio.Span
	size   int64 // of that file
}

func (e cachedSpans) bytes() int {
	return len(e.encoded) + len(e.parsed)*parsedSpanBytes + entryOverhead
}

func newSpanCache() *spanCache {
	return &spanCache{new: map[eggs.InodeID]cachedSpans{}, begun: time.Now()}
}

// WantsSpan reports whether a lookup should ask for the span of its file, because files are being opened.
func (c *Client) WantsSpan() bool {
	s := c.spans
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	wants := s.lookups > 0
	s.lookups = max(s.lookups-1, 0)
	return wants
}

// KeepSpan caches the span that came with a lookup. w may be nil.
func (c *Client) KeepSpan(id eggs.InodeID, w *wire.Spans) { c.spans.put(id, w, false) }

// put caches the spans of a file if there is exactly one, which covers it.
func (s *spanCache) put(id eggs.InodeID, w *wire.Spans, neighbor bool) {
	if s == nil || len(w.GetSpans()) != 1 || w.Spans[0].Offset != 0 || w.Spans[0].Size != w.Size {
		return
	}
	encoded, err := (&wire.Spans{Spans: w.Spans, Read: w.Read}).MarshalVT()
	if err != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.add(id, cachedSpans{encoded: encoded, neighbor: neighbor})
}

// putSome caches spans that the shard has just returned for a file of that size, unless it has only one. They join
// those of the current generation, so that none outlasts two.
func (s *spanCache) putSome(id eggs.InodeID, size int64, spans []*blockio.Span) {
	if s == nil || len(spans) == 0 || spans[0].Size == size {
		return
	}
	hints := make([]*blockio.Span, 0, len(spans))
	for _, span := range spans {
		if span.Inline == nil { // the cache is not for content
			hint := *span
			hint.Cached = true
			hints = append(hints, &hint)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.add(id, cachedSpans{parsed: withSpans(s.new[id].parsed, hints), size: size})
}

// add replaces the entry of a file. mu is held.
func (s *spanCache) add(id eggs.InodeID, e cachedSpans) {
	s.delete(id)
	if s.bytes >= capacity.Of(generationBytes) {
		s.rotate(time.Now())
	}
	s.new[id] = e
	s.bytes += e.bytes()
}

// get returns the size and the known spans of a file that is being opened, or 0. The caller must not change the slice.
func (s *spanCache) get(id eggs.InodeID) (size int64, spans []*blockio.Span) {
	if s == nil {
		return 0, nil
	}
	e := s.use(id)
	var w wire.Spans
	if w.UnmarshalVT(e.encoded) != nil || len(w.Spans) != 1 {
		return e.size, e.parsed
	}
	span, _, err := blockio.ParseSpan(w.Spans[0], w.Read)
	if err != nil || span.Inline != nil { // the cache is not for content
		s.remove(id)
	}
	if err != nil {
		return 0, nil
	}
	span.Cached = true
	return span.Size, []*blockio.Span{span}
}

// use returns the entry of a file or the zero value, and counts the hit or miss.
func (s *spanCache) use(id eggs.InodeID) cachedSpans {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lookups = lookupsPerOpen
	for _, generation := range [...]map[eggs.InodeID]cachedSpans{s.new, s.old} {
		e, ok := generation[id]
		if e.neighbor {
			generation[id] = cachedSpans{encoded: e.encoded}
			s.credit = min(s.credit+hitCredit, maxCredit)
		}
		if ok {
			return e
		}
	}
	s.credit = min(s.credit+missCredit, maxCredit)
	return cachedSpans{}
}

// reserve returns the value for GetSpans.neighbor_bits. If that is not 0, settle must follow.
func (s *spanCache) reserve() (bits uint32) {
	if s == nil {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.credit < minCredit {
		return 0
	}
	s.credit -= minCredit
	return neighborBits
}

// settle caches neighbors, and charges their number instead of what was reserved.
func (s *spanCache) settle(neighbors []*wire.Spans) {
	for _, w := range neighbors {
		s.put(eggs.InodeID(w.File), w, true)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.credit += minCredit - len(neighbors)
}

// remove evicts a file's spans.
func (s *spanCache) remove(id eggs.InodeID) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.delete(id)
}

// delete is remove with mu held.
func (s *spanCache) delete(id eggs.InodeID) {
	if e, ok := s.new[id]; ok {
		s.bytes -= e.bytes()
		delete(s.new, id)
	}
	delete(s.old, id)
}

// expire starts a new generation if it is time.
func (s *spanCache) expire(now time.Time) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.begun) >= generationTime {
		s.rotate(now)
	}
}

// rotate drops the old generation. mu is held.
func (s *spanCache) rotate(now time.Time) {
	s.old, s.new, s.bytes, s.begun = s.new, map[eggs.InodeID]cachedSpans{}, 0, now
}
