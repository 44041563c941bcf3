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
	entryOverhead   = 80              // bytes of an entry besides its encoded span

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

// spanCache holds the spans of finished files that have only one. They are hints: the content never changes, but the
// blocks may have moved or been erased, and the certificates may have expired. A nil *spanCache holds nothing.
type spanCache struct {
	mu       sync.Mutex
	new, old map[eggs.InodeID]cachedSpan
	bytes    int       // of new
	begun    time.Time // when new was
	credit   int
	lookups  int // that may still ask for a span
}

// cachedSpan is an encoded wire.Spans, which is a third of the size of a parsed one and has no pointers.
type cachedSpan struct {
	encoded  []byte
	neighbor bool // it was fetched as one, and has not been used yet
}

func newSpanCache() *spanCache {
	return &spanCache{new: map[eggs.InodeID]cachedSpan{}, begun: time.Now()}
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
	s.delete(id)
	if s.bytes >= capacity.Of(generationBytes) {
		s.rotate(time.Now())
	}
	s.new[id] = cachedSpan{encoded, neighbor}
	s.bytes += len(encoded) + entryOverhead
}

// get returns the span of a file that is being opened, or nil.
func (s *spanCache) get(id eggs.InodeID) *blockio.Span {
	if s == nil {
		return nil
	}
	var w wire.Spans
	if w.UnmarshalVT(s.use(id)) != nil || len(w.Spans) != 1 {
		return nil
	}
	span, _, err := blockio.ParseSpan(w.Spans[0], w.Read)
	if err != nil || span.Inline != nil { // the cache is not for content
		s.remove(id)
	}
	if err != nil {
		return nil
	}
	span.Cached = true
	return span
}

// use returns an encoded span or nil, and counts the hit or miss.
func (s *spanCache) use(id eggs.InodeID) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lookups = lookupsPerOpen
	for _, generation := range [...]map[eggs.InodeID]cachedSpan{s.new, s.old} {
		e, ok := generation[id]
		if e.neighbor {
			generation[id] = cachedSpan{encoded: e.encoded}
			s.credit = min(s.credit+hitCredit, maxCredit)
		}
		if ok {
			return e.encoded
		}
	}
	s.credit = min(s.credit+missCredit, maxCredit)
	return nil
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

// remove evicts a file's span.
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
		s.bytes -= len(e.encoded) + entryOverhead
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
	s.old, s.new, s.bytes, s.begun = s.new, map[eggs.InodeID]cachedSpan{}, 0, now
}
