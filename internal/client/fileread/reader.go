package fileread

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/client/blockio"
	"eggsfs/internal/client/flow"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/lru/capacity"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

// Limits of readers.
const (
	spanAhead      = 1 << 30          // bytes of a file whose spans are fetched at a time
	maxCachedSpans = 4096             // per file; a kilobyte each
	readerIdle     = 20 * time.Second // read-ahead that nobody has read is freed after this
	maxRefetches   = 8                // how often one read follows a span that has moved
)

// Reader reads one file. It is safe for concurrent use.
type Reader struct {
	c      *Client
	id     eggs.InodeID
	cookie []byte
	size   int64
	atime  eggs.Time
	user   any // see flow.WithUser
	ctx    context.Context
	cancel context.CancelFunc

	finished bool // the file is, so the client may cache its spans

	smu      sync.Mutex
	spans    []*blockio.Span // by offset, not overlapping
	fetch    chan struct{}
	fetching progress.Meter // of the holder of fetch

	ahead readAhead
}

// Open opens a finished file for reading. Its transfers belong to the user of ctx.
func (c *Client) Open(ctx context.Context, id eggs.InodeID) (*Reader, error) {
	r := c.openPrefetched(ctx, id)
	if r == nil {
		r = c.newReader(flow.UserOf(ctx), id)
		if err := r.load(ctx); err != nil {
			r.cancel()
			return nil, fail("Open", id, err)
		}
	}
	c.add(r)
	return r, nil
}

// load finds the size and the first spans of a finished file, in the caches or at its shard.
func (r *Reader) load(ctx context.Context) error {
	r.finished = true
	if s := r.c.inline.span(r.id); s != nil {
		if r.size = s.Size; s.Size > 0 {
			r.cacheSpans([]*blockio.Span{s})
		}
		return nil
	}
	r.size, r.spans = r.c.spans.get(r.id)
	if r.size > 0 {
		return nil
	}
	bits := r.c.spans.reserve()
	got, err := r.query(ctx, &wire.GetSpans{Length: spanAhead, NeighborBits: bits})
	if bits != 0 {
		r.c.spans.settle(got.GetNeighbors())
	}
	if err != nil {
		return err
	}
	spans, err := parseSpans(got)
	if err != nil {
		return err
	}
	if len(got.GetRead()) > 0 {
		r.c.spans.put(r.id, got, false)
	}
	r.size, r.atime = int64(got.GetSize()), eggs.Time(got.GetAtime())
	r.cacheSpans(spans)
	r.c.spans.putSome(r.id, r.size, spans)
	return nil
}

// File returns the id of the file.
func (r *Reader) File() eggs.InodeID { return r.id }

// Atime returns the access time that the file had when it was opened, or 0 if its shard was not asked.
func (r *Reader) Atime() eggs.Time { return r.atime }

// NewReader makes a reader of size bytes; cookie is needed while the file is being made.
func (c *Client) NewReader(id eggs.InodeID, cookie []byte, size int64) *Reader {
	r := c.newReader(nil, id)
	r.cookie, r.size = cookie, size
	return r
}

func (c *Client) newReader(user any, id eggs.InodeID) *Reader {
	r := &Reader{c: c, id: id, user: user, fetch: make(chan struct{}, 1)}
	r.ctx, r.cancel = context.WithCancel(flow.WithUser(c.rpc.Context(), user))
	r.ahead.r = r
	return r
}

// limit ends a transfer that makes no progress for the client's timeout. It may be waiting for spans that another one
// fetches.
func (r *Reader) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	return r.fetching.WithTimeout(ctx, r.c.cfg.Timeout)
}

// Expect announces that only the bytes in [from, to) will be read, in order. Read-ahead starts at once, and nothing
// beyond them is fetched. Call it before the first read.
func (r *Reader) Expect(from, to int64) {
	r.ahead.mu.Lock() // a prefetched file is being read already
	r.size = min(r.size, to)
	r.ahead.mu.Unlock()
	if r.size-from > chunkSize {
		r.ahead.expect(from)
	}
}

// Size returns the size of the file.
func (r *Reader) Size() int64 { return r.size }

// Close ends the reader; reads in progress fail.
func (r *Reader) Close() error {
	r.cancel()
	r.c.remove(r)
	r.ahead.clear()
	return nil
}

// ReadAt reads len(p) bytes, or up to the end of the file and io.EOF. No other error is io.EOF, not even when it is
// unwrapped.
func (r *Reader) ReadAt(p []byte, off int64) (int, error) {
	return r.ReadInto(context.Background(), p, off, nil)
}

// ReadInto is ReadAt that fails with Kind Canceled when ctx ends. Other reads are not affected: the chunks that they
// share are fetched until the reader is closed. With an empty view, it uses p only for bytes that are not already in
// memory. The caller releases the view, also after an error.
func (r *Reader) ReadInto(ctx context.Context, p []byte, off int64, view *View) (int, error) {
	if off < 0 {
		return 0, fail("ReadAt", r.id, eggs.Invalid)
	}
	var end error
	if off >= r.size {
		return 0, io.EOF
	}
	if int64(len(p)) > r.size-off {
		p, end = p[:r.size-off], io.EOF
	}
	n, err := r.ahead.read(ctx, p, off, view)
	if err != nil && ctx.Err() != nil {
		err = &eggs.Error{Kind: eggs.Canceled, Err: ctx.Err()}
	}
	if err != nil {
		return n, fail("ReadAt", r.id, WithoutEOF(err))
	}
	return n, end
}

// WithoutEOF removes any io.EOF from the chain of err. Otherwise a caller would mistake a closed connection for the end
// of the file, and see a truncated one.
func WithoutEOF(err error) error {
	if !errors.Is(err, io.EOF) {
		return err
	}
	return &eggs.Error{Kind: eggs.KindOf(err), Err: errors.New(err.Error())}
}

// readMode holds the options of a read from the disks.
type readMode struct {
	padded bool // it may overwrite the capacity of its buffer
	stream bool // the rest of the file will probably be read
}

// readUncached fills p from off on, without read-ahead. All bytes that it returns are verified.
func (r *Reader) readUncached(ctx context.Context, p []byte, off int64, mode readMode) (int, error) {
	n := 0
	for n < len(p) {
		s, err := r.span(ctx, off+int64(n))
		if err != nil {
			return n, err
		}
		in := off + int64(n) - s.Offset
		part := p[n:min(int64(len(p)), int64(n)+s.Size-in)]
		if s.Inline != nil {
			copy(part, s.Inline[in:])
		} else if err := r.readSpan(ctx, s, in, part, mode); err != nil {
			return n, err
		}
		n += len(part)
	}
	return n, nil
}

// readSpan fills p from offset in of a span, and follows blocks that have moved. It waits until ctx is done for disks
// that are busy, or away and may return, and while a node is down. For other unreachable disks it waits for GoneAfter.
// With NoTimeout it waits for all disks that are not known to be lost.
func (r *Reader) readSpan(ctx context.Context, s *blockio.Span, in int64, p []byte, mode readMode) error {
	pause := 20 * time.Millisecond
	moved := 0
	var failing, unreachable time.Time // since when; the first attempt may have waited long for its turn
	outage := r.c.blocks.NewOutage()
	defer outage.End()
	for {
		sr := r.c.blocks.NewSpanRead(r.id, s, (*spanOwner)(r))
		if mode.stream && r.ahead.covers(s) {
			sr.Stream()
		}
		if mode.padded {
			sr.AllowPadding()
		}
		err := sr.Read(ctx, p, in)
		if err == nil {
			if s.Cached && sr.HasSuspects() {
				r.checkSuspects(sr, s)
			}
			return nil
		}
		next, ferr := r.refetch(ctx, s)
		if ferr == nil && !sameCerts(s, next) && moved < maxRefetches {
			s = next
			moved++
			continue
		}
		if k := eggs.KindOf(ferr); s.Cached && ferr != nil && (k == eggs.NotExist || k == eggs.Permission) {
			return ferr // the file was destroyed, as Open would have found without the cache
		}
		if eggs.KindOf(err) == eggs.IO && (errors.Is(ferr, eggs.Timeout) || errors.Is(ferr, eggs.Busy)) {
			return ferr // only the shard can tell lost blocks from moved ones
		}
		if ferr == nil && sameCerts(s, next) {
			sr.ReportSuspects()
		}
		sr.ReportLost()
		final := &eggs.Error{Op: "client.ReadAt", Kind: eggs.IO, Err: err}
		if eggs.KindOf(err) == eggs.Busy || sr.TimedOut() {
			unreachable, final.Kind = time.Now(), eggs.Timeout
		} else if eggs.KindOf(err) != eggs.Unavailable {
			return err
		}
		if r.c.rpc.Hard() {
			if ferr == nil && outage.RetryRead(ctx, sr, err) {
				continue
			}
			return final
		}
		if outage.AwaitsDisks(ctx, sr) {
			unreachable, final.Err = time.Now(), fmt.Errorf("%w: %w", blockio.ErrDisksAway, err)
		}
		if failing.IsZero() {
			failing, unreachable = time.Now(), time.Now()
		} else if time.Since(failing) >= r.c.cfg.Timeout { // ctx takes the good blocks of each attempt for progress
			return final
		}
		whole := r.c.rpc.Map().AllUpSince
		if !whole.IsZero() && min(time.Since(whole), time.Since(unreachable)) > blockio.GoneAfter {
			return final
		}
		if !backoff.Sleep(ctx, pause) {
			return final
		}
		pause = min(2*pause, time.Second)
	}
}

// checkSuspects reports the blocks of a cached span that a successful read has found bad, unless they have moved. It
// asks the shard in the background.
func (r *Reader) checkSuspects(sr *blockio.SpanRead, s *blockio.Span) {
	r.c.background(func(ctx context.Context) {
		if next, err := r.refetch(ctx, s); err == nil && sameCerts(s, next) {
			sr.ReportSuspects()
		}
	})
}

// sameCerts reports whether two spans have the same blocks and certificates. Those change when the cluster's key is
// rotated.
func sameCerts(a, b *blockio.Span) bool {
	return a.Inline == nil && b.Inline == nil && a.Offset == b.Offset &&
		slices.EqualFunc(a.Certs, b.Certs, func(a, b *wire.Certificate) bool {
			return a.Block == b.Block && a.Disk == b.Disk && bytes.Equal(a.Mac, b.Mac)
		})
}

// span returns the span that holds byte off, from memory or from the shard.
func (r *Reader) span(ctx context.Context, off int64) (*blockio.Span, error) {
	if s := r.cachedSpan(off); s != nil {
		return s, nil
	}
	select { // one caller fetches, and the others find the result in the cache
	case r.fetch <- struct{}{}:
	case <-ctx.Done():
		return nil, rpc.TimeoutError(ctx, false, nil)
	}
	defer func() { <-r.fetch }()
	if s := r.cachedSpan(off); s != nil {
		return s, nil
	}
	spans, size, err := r.getSpans(r.fetching.Observe(ctx), &wire.GetSpans{Offset: uint64(off), Length: spanAhead})
	if err != nil {
		return nil, err
	}
	r.cacheSpans(spans)
	if r.finished {
		r.c.spans.putSome(r.id, size, spans)
	}
	for _, s := range spans {
		if s.Offset <= off && off < s.End() {
			return s, nil
		}
	}
	return nil, eggs.E("client.GetSpans", eggs.Corrupt, "the shard knows no span there")
}

func (r *Reader) cachedSpan(off int64) *blockio.Span {
	r.smu.Lock()
	defer r.smu.Unlock()
	i := sort.Search(len(r.spans), func(i int) bool { return r.spans[i].End() > off })
	if i < len(r.spans) && r.spans[i].Offset <= off {
		return r.spans[i]
	}
	return nil
}

// cacheSpans keeps spans for the reader.
func (r *Reader) cacheSpans(spans []*blockio.Span) {
	r.smu.Lock()
	defer r.smu.Unlock()
	r.spans = withSpans(r.spans, spans)
}

// withSpans returns a list in which fresh spans replace the known ones in their range. It drops all known ones if there
// would be too many. It changes neither argument.
func withSpans(known, fresh []*blockio.Span) []*blockio.Span {
	if len(fresh) == 0 {
		return known
	}
	if len(known)+len(fresh) > capacity.Of(maxCachedSpans) {
		known = nil
	}
	from, to := fresh[0].Offset, fresh[len(fresh)-1].End()
	before := sort.Search(len(known), func(i int) bool { return known[i].End() > from })
	after := sort.Search(len(known), func(i int) bool { return known[i].Offset >= to })
	return slices.Concat(known[:before], fresh, known[after:])
}

// spanOwner is a reader as a blockio.SpanOwner. It is a separate type to keep these methods off the public Reader.
type spanOwner Reader

// ReportBad reports a missing or corrupt block to the file's shard.
func (r *spanOwner) ReportBad(s *blockio.Span, block int) { r.c.ReportBad(r.id, s, block) }

// Invalidate removes a span from the caches, so that the next read fetches it again.
func (r *spanOwner) Invalidate(s *blockio.Span) {
	r.c.spans.remove(r.id)
	r.smu.Lock()
	defer r.smu.Unlock()
	if i := slices.Index(r.spans, s); i >= 0 {
		r.spans = slices.Delete(slices.Clone(r.spans), i, i+1)
	}
}

// refetch fetches the current location of a span's blocks.
func (r *Reader) refetch(ctx context.Context, s *blockio.Span) (*blockio.Span, error) {
	r.c.spans.remove(r.id)
	spans, _, err := r.getSpans(ctx, &wire.GetSpans{Offset: uint64(s.Offset), Length: 1})
	if err != nil {
		return nil, err
	}
	r.cacheSpans(spans)
	for _, n := range spans {
		if n.Offset == s.Offset && n.Size == s.Size {
			return n, nil
		}
	}
	return nil, eggs.E("client.GetSpans", eggs.Corrupt, "the span is gone")
}

// Spans fetches the spans of a file from off on, as many as one reply holds, and returns the file's size. It is for
// maintenance: the file may be under construction.
func (c *Client) Spans(ctx context.Context, id eggs.InodeID, off int64) ([]*blockio.Span, int64, error) {
	return (&Reader{c: c, id: id}).getSpans(ctx, &wire.GetSpans{Offset: uint64(off), Maintenance: true})
}

// getSpans fetches the spans of a query, in order, and returns the file's size.
func (r *Reader) getSpans(ctx context.Context, q *wire.GetSpans) ([]*blockio.Span, int64, error) {
	got, err := r.query(ctx, q)
	if err != nil {
		return nil, 0, err
	}
	spans, err := parseSpans(got)
	return spans, int64(got.GetSize()), err
}

// query completes q with the file, and sends it to its shard.
func (r *Reader) query(ctx context.Context, q *wire.GetSpans) (*wire.Spans, error) {
	q.File, q.Cookie = uint64(r.id), r.cookie
	ans, err := r.c.cfg.Query(ctx, &wire.ShardQuery{
		Shard: uint32(r.id.Shard()), Query: &wire.ShardQuery_GetSpans{GetSpans: q},
	})
	return ans.GetGetSpans(), err
}

func parseSpans(got *wire.Spans) (out []*blockio.Span, err error) {
	certs := got.GetRead()
	for _, w := range got.GetSpans() {
		s, n, err := blockio.ParseSpan(w, certs)
		if err != nil {
			return nil, err
		}
		certs = certs[n:]
		if k := len(out); k > 0 && out[k-1].End() != s.Offset {
			return nil, eggs.E("client.GetSpans", eggs.Corrupt, "spans do not follow each other")
		}
		out = append(out, s)
	}
	return out, nil
}
