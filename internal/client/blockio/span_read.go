package blockio

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/model/erasure"
	"eggsfs/wire"
)

// spanTrust is how long a Span counts as current. A block that is missing from an older one may just have moved.
const spanTrust = 5 * time.Second

// SpanOwner is told what a read finds out about a span. Its methods may be called concurrently and must not block.
type SpanOwner interface {
	// ReportBad is called with the position of a block that is missing or corrupt.
	ReportBad(s *Span, block int)
	// Invalidate is called when s may be stale and should be fetched again.
	Invalidate(s *Span)
}

// SpanRead is one read of a range of a span. It tracks the blocks that have failed.
type SpanRead struct {
	c     *Client
	file  eggs.InodeID
	owner SpanOwner
	span  *Span
	off   int64 // offset of dst in the span
	dst   []byte
	mu    sync.Mutex
	bad   map[int]error // by block: why it cannot be used
	// lost lists the blocks in bad that are missing from their disk although the span is current.
	lost []int
	// suspect lists the blocks in bad that would be reported if the span were known to be current.
	suspect []int

	padded bool // see AllowPadding
	stream bool // see Stream
	// pageSums collects the checksums of the pages in the order of the span. It is nil unless all of that is read.
	pageSums []byte
	rebuilt  atomic.Bool // some of dst is reconstructed
}

// NewSpanRead returns a SpanRead for one call of Read. file is for error messages and the log.
func (c *Client) NewSpanRead(file eggs.InodeID, s *Span, owner SpanOwner) *SpanRead {
	return &SpanRead{c: c, file: file, owner: owner, span: s, bad: make(map[int]error)}
}

// ReportLost reports the missing blocks to the owner. A successful Read does so itself. After an error, call it once it
// is clear that the blocks have not moved.
func (sr *SpanRead) ReportLost() {
	for _, b := range sr.lost {
		sr.badBlock(b, sr.bad[b])
	}
	sr.lost = nil
}

// HasSuspects reports whether blocks have failed that are not reported, since they may just have moved.
func (sr *SpanRead) HasSuspects() bool { return len(sr.suspect) > 0 }

// ReportSuspects reports those blocks. Call it if the shard has returned the same span again after the read.
func (sr *SpanRead) ReportSuspects() {
	sr.lost, sr.suspect = append(sr.lost, sr.suspect...), nil
	sr.ReportLost()
}

// TimedOut reports whether a disk of a live node has failed only by its silence, which says nothing against its block.
func (sr *SpanRead) TimedOut() bool {
	for block, err := range sr.bad {
		if stalled(err) && sr.c.rpc.Map().Reachable(diskOf(sr.span.Certs[block])) {
			return true
		}
	}
	return false
}

// AllowPadding lets Read overwrite the capacity of dst up to the end of a page, which saves a copy.
func (sr *SpanRead) AllowPadding() { sr.padded = true }

// Stream says that the rest of the span will be read soon, so that hard disks read their blocks ahead.
func (sr *SpanRead) Stream() { sr.stream = true }

// piece is a range of one block. It is read by whole pages.
type piece struct {
	block    int
	from, to uint32
}

// Read fills dst from offset off of the span. Kinds: Busy or Unavailable if too many disks are overloaded, failing or
// unreachable, so that a retry may help; Corrupt or IO if fewer than D blocks are good.
func (sr *SpanRead) Read(ctx context.Context, dst []byte, off int64) error {
	sr.dst, sr.off = dst, off
	if off == 0 && int64(len(dst)) == sr.span.Size {
		sr.pageSums = make([]byte, len(dst)/eggs.PageSize*4)
	}
	want := sr.wanted()
	if err := sr.checkReachable(want); err != nil {
		return err
	}
	missing := sr.readData(ctx, want)
	if ctx.Err() != nil && len(missing) > 0 {
		return rpc.TimeoutError(ctx, false, nil)
	}
	if len(missing) > 0 {
		if err := sr.reconstructMissing(ctx, missing); err != nil {
			return err
		}
	}
	sr.ReportLost()
	if sr.pageSums != nil && sr.checksum() != sr.span.CRC {
		return sr.salvage(ctx)
	}
	return nil
}

// checkReachable fails if the cluster map shows that a wanted block is away, and that too few others are left to
// reconstruct it. A read that waits for disks would otherwise fetch those others at each attempt.
func (sr *SpanRead) checkReachable(want []piece) error {
	cluster, certs := sr.c.rpc.Map(), sr.span.Certs
	isAway := func(q piece) bool { return !cluster.Reachable(diskOf(certs[q.block])) }
	if !slices.ContainsFunc(want, isAway) {
		return nil
	}
	lacking := int(sr.span.Layout.Parity.D)
	for _, cert := range certs {
		if cluster.Reachable(diskOf(cert)) {
			lacking--
		}
	}
	if lacking <= 0 {
		return nil
	}
	for b, cert := range certs {
		r := diskRequest{op: "GetBlock", disk: diskOf(cert)}
		if !cluster.Reachable(r.disk) {
			sr.bad[b] = r.wrap(eggs.Unavailable, errors.New("no node serves this disk now"))
		} else if slices.Contains(sr.span.Damaged, cert.Block) { // so that nobody waits for a span that is lost
			sr.bad[b] = r.wrap(eggs.Corrupt, errors.New("the block is marked as damaged"))
		}
	}
	return sr.tooFewBlocks(lacking)
}

// checksum returns that of dst, which holds the whole span. Pages that were verified are not read a second time.
func (sr *SpanRead) checksum() uint32 {
	if sr.rebuilt.Load() {
		return erasure.CRC(sr.dst)
	}
	rest := sr.dst[len(sr.pageSums)/4*eggs.PageSize:]
	return crc32.Update(erasure.CombinePages(sr.pageSums), erasure.Castagnoli, rest)
}

// keepSums copies the checksums of verified pages of a data block to their positions in pageSums.
func (sr *SpanRead) keepSums(block int, at uint32, sums []byte) {
	l := sr.span.Layout
	if l.Parity.D == 1 {
		block = 0
	}
	for len(sums) > 0 {
		run := min(int(l.CellSize-at%l.CellSize)/eggs.PageSize*4, len(sums))
		if to := l.SpanOffset(block, at) / eggs.PageSize * 4; to < int64(len(sr.pageSums)) {
			copy(sr.pageSums[to:], sums[:run])
		}
		sums, at = sums[run:], at+uint32(run/4*eggs.PageSize)
	}
}

// wanted lists the pieces of data blocks that cover dst. For a mirrored span it picks one replica by block id, to
// spread the load.
func (sr *SpanRead) wanted() []piece {
	d := int(sr.span.Layout.Parity.D)
	if d == 1 {
		first := int(sr.span.Certs[0].Block>>8) % len(sr.span.Certs)
		from := uint32(sr.off)
		return []piece{{first, from, from + uint32(len(sr.dst))}}
	}
	var pieces [eggs.MaxParity]piece
	for e := range sr.span.Layout.Extents(sr.off, int64(len(sr.dst))) {
		q := &pieces[e.Block]
		if q.to == 0 {
			*q = piece{e.Block, e.Offset, e.Offset + e.Length}
			continue
		}
		q.to = e.Offset + e.Length // later cells follow in the same block
	}
	var out []piece
	for _, q := range pieces[:d] {
		if q.to > 0 {
			out = append(out, q)
		}
	}
	return out
}

// readData reads pieces concurrently, and returns those that it did not get. It skips avoided disks if parity can
// replace them.
func (sr *SpanRead) readData(ctx context.Context, want []piece) (missing []piece) {
	cluster := sr.c.rpc.Map()
	var ask []piece
	for _, q := range want {
		d := diskOf(sr.span.Certs[q.block])
		if !cluster.Reachable(d) || sr.behindSlowLink(cluster, q.block) ||
			sr.c.avoid.unreadable(d) && !sr.c.avoid.probe(d) {
			missing = append(missing, q)
			continue
		}
		ask = append(ask, q)
	}
	if len(missing) > int(sr.span.Layout.Parity.P) {
		ask, missing = want, nil
	}
	get := func(q piece) {
		if err := sr.getPatiently(ctx, q); err != nil {
			sr.mu.Lock()
			missing = append(missing, q)
			sr.mu.Unlock()
		}
	}
	var wg sync.WaitGroup
	for i, q := range ask {
		if i == len(ask)-1 {
			get(q)
		} else {
			wg.Go(func() { get(q) })
		}
	}
	wg.Wait()
	return missing
}

// getPatiently is hedgedGet, but stays with an overloaded disk until the budget allows a reconstruction.
func (sr *SpanRead) getPatiently(ctx context.Context, q piece) error {
	for {
		err := sr.hedgedGet(ctx, q)
		parity := sr.span.Layout.Parity
		if !IsBusy(err) || ctx.Err() != nil || parity.P == 0 || sr.c.budget.take(int(parity.D), q.to-q.from) {
			return err
		}
		sr.mu.Lock()
		delete(sr.bad, q.block)
		sr.mu.Unlock()
	}
}

// avoided reports whether a block's disk is unreachable or avoided.
func (sr *SpanRead) avoided(cluster *rpc.Map, block int) bool {
	d := diskOf(sr.span.Certs[block])
	return !cluster.Reachable(d) || sr.c.avoid.unreadable(d) || sr.behindSlowLink(cluster, block)
}

// behindSlowLink reports whether a block's node is so slow that a reconstruction is faster.
func (sr *SpanRead) behindSlowLink(cluster *rpc.Map, block int) bool {
	address := func(cert *wire.Certificate) string {
		return cluster.Node(eggs.NodeID(cluster.Disk(diskOf(cert)).GetNode())).GetAddress()
	}
	return sr.c.flow.Slow(address(sr.span.Certs[block]), int(sr.span.Layout.Parity.D), func() (others []string) {
		for _, cert := range sr.span.Certs {
			if cluster.Reachable(diskOf(cert)) {
				others = append(others, address(cert))
			}
		}
		return others
	})
}

// get reads a piece that the caller of Read wants.
func (sr *SpanRead) get(ctx context.Context, q piece, t target) error {
	t.stream = sr.stream
	return sr.fetch(ctx, q, t)
}

// fetch reads one piece, and records its latency or the reason for its failure.
func (sr *SpanRead) fetch(ctx context.Context, q piece, t target) error {
	c, cert := sr.c, sr.span.Certs[q.block]
	started := time.Now()
	err := c.get(ctx, cert, q.from, q.to-q.from, t)
	took := time.Since(started)
	inTime := took < c.latency.minDelay() || took < c.hedgeDelay(sr.span, q)
	switch {
	case PriorityOf(ctx) != wire.BlockRequest_CLIENT: // its latency is that of the queue
		if err == nil {
			return nil
		}
	case err == nil:
		c.budget.earn(q.to - q.from)
		c.latency.observe(diskOf(cert), q.to-q.from, took)
		if inTime {
			c.readOK(diskOf(cert))
		}
		return nil
	case !inTime && context.Cause(ctx) == errLostHedge:
		c.lostHedge(diskOf(cert))
	}
	if ctx.Err() != nil {
		return err
	}
	sr.mu.Lock()
	sr.bad[q.block] = err
	sr.mu.Unlock()
	switch kind := eggs.KindOf(err); {
	case IsBusy(err): // the block is fine, and avoiding its disk would multiply the load on the others
	case kind == eggs.Unavailable, kind == eggs.BadDisk:
		sr.c.avoid.avoidRead(diskOf(cert))
	case kind == eggs.Permission: // the cluster's key has been rotated
		sr.owner.Invalidate(sr.span)
	case sr.span.Cached, kind == eggs.NotExist && time.Since(sr.span.fetched) > spanTrust:
		sr.owner.Invalidate(sr.span) // the block may have moved
		sr.mu.Lock()
		sr.suspect = append(sr.suspect, q.block)
		sr.mu.Unlock()
	case kind == eggs.NotExist:
		sr.mu.Lock()
		sr.lost = append(sr.lost, q.block)
		sr.mu.Unlock()
	default:
		sr.badBlock(q.block, err)
	}
	return err
}

// dest returns the part of dst for n bytes of a data block, or nil if it is not contiguous.
func (sr *SpanRead) dest(block int, at uint32, n int) []byte {
	if sr.padded {
		return sr.part(sr.dst[:cap(sr.dst)], block, at, n)
	}
	return sr.part(sr.dst, block, at, n)
}

// part is dest for a slice that begins where dst does.
func (sr *SpanRead) part(dst []byte, block int, at uint32, n int) []byte {
	l := sr.span.Layout
	if l.Parity.D == 1 {
		block = 0
	}
	from := l.SpanOffset(block, at) - sr.off
	if l.Parity.D > 1 && at%l.CellSize+uint32(n) > l.CellSize || from < 0 || from+int64(n) > int64(len(dst)) {
		return nil
	}
	return dst[from : from+int64(n)]
}

// scatter copies bytes of a data block to their positions in dst. Different blocks never overlap there, so it needs no
// lock.
func (sr *SpanRead) scatter(block int, at uint32, data []byte) {
	l := sr.span.Layout
	if l.Parity.D == 1 {
		block = 0
	}
	for len(data) > 0 {
		run := min(int(l.CellSize-at%l.CellSize), len(data))
		from := l.SpanOffset(block, at) - sr.off // in dst
		part := data[:run]
		data, at = data[run:], at+uint32(run)
		if from < 0 {
			part = part[min(-from, int64(len(part))):]
			from = 0
		}
		if from < int64(len(sr.dst)) {
			copy(sr.dst[from:], part)
		}
	}
}

// reconstructMissing computes the missing pieces from D other blocks.
func (sr *SpanRead) reconstructMissing(ctx context.Context, missing []piece) error {
	sr.c.count.reconstructed.Add(1)
	from, to := missing[0].from, missing[0].to
	want := make([]int, 0, len(missing))
	for _, q := range missing {
		from, to = min(from, q.from), max(to, q.to)
		want = append(want, q.block)
	}
	good, others := sr.order(want)
	// The stream's next read goes to a busy disk again, but around a failed one.
	lasting := slices.ContainsFunc(want, func(b int) bool { return !IsBusy(sr.bad[b]) })
	result := &reconstruction{want: want, stream: sr.stream && lasting, afterData: true}
	err := sr.compute(ctx, result, from, to, append(good, others...))
	defer result.release()
	if err == nil {
		sr.place(result)
	}
	return err
}

// place copies reconstructed blocks to their positions in dst.
func (sr *SpanRead) place(result *reconstruction) {
	sr.rebuilt.Store(true)
	for _, b := range result.want {
		sr.scatter(b, result.from, result.blocks[b])
	}
}

// tooFewBlocks returns the error for an unreadable span. It includes the blocks' errors as text only, so that a missing
// block is not mistaken for a missing file.
func (sr *SpanRead) tooFewBlocks(missing int) error {
	sr.mu.Lock()
	defer sr.mu.Unlock()
	var all error
	kind := eggs.Kind(eggs.Other)
	for _, err := range sr.bad {
		all = errors.Join(all, err)
		switch k := eggs.KindOf(err); {
		case k == eggs.Busy || kind == eggs.Busy:
			kind = eggs.Busy
		case k == eggs.Unavailable || k == eggs.BadDisk || kind == eggs.Unavailable:
			kind = eggs.Unavailable
		case k == eggs.Corrupt || kind == eggs.Corrupt:
			kind = eggs.Corrupt
		default:
			kind = eggs.IO
		}
	}
	if kind == eggs.Other {
		kind, all = eggs.Unavailable, errors.New("too many of its disks are away or retired: 'eggs status' names them")
	}
	return &eggs.Error{Op: "client.ReadAt", Inode: sr.file, Kind: kind, Err: fmt.Errorf(
		"span at %d of %s lacks %d good blocks: %v", sr.span.Offset, sr.span.Layout.Parity, missing, all)}
}

// salvage fills dst with the whole span when every page is valid but the span's checksum is not, which means that some
// block is not the one that was written. It uses only blocks whose whole-block checksum matches.
func (sr *SpanRead) salvage(ctx context.Context) error {
	size := sr.span.Layout.BlockSize()
	d := int(sr.span.Layout.Parity.D)
	blocks := make([][]byte, len(sr.span.Certs))
	good := 0
	var want []int
	for b := range blocks {
		whole := make([]byte, size)
		err := sr.get(ctx, piece{b, 0, size}, intoBuffer(whole, 0))
		if err == nil && erasure.CRC(whole) != sr.span.crcs[b] {
			err = eggs.E("client.ReadAt", eggs.Corrupt, "a block holds other bytes than were written")
			sr.bad[b] = err
			sr.badBlock(b, err)
		}
		if err == nil {
			blocks[b] = whole
			good++
		} else if b < d {
			want = append(want, b)
		}
	}
	if good < d {
		return sr.tooFewBlocks(d - good)
	}
	if err := erasure.Rebuild(sr.span.Layout, blocks, want); err != nil {
		return err
	}
	for b := range d {
		sr.scatter(b, 0, blocks[b])
	}
	if found := erasure.CRC(sr.dst); found != sr.span.CRC {
		return &eggs.Error{Op: "client.ReadAt", Inode: sr.file, Kind: eggs.Corrupt, Err: fmt.Errorf(
			"span at %d: checksum %08x, wanted %08x", sr.span.Offset, found, sr.span.CRC)}
	}
	return nil
}

// badBlock counts, reports and logs a block that is missing or corrupt.
func (sr *SpanRead) badBlock(block int, err error) {
	c, s := sr.c, sr.span
	c.count.badBlocks.Add(1)
	sr.owner.ReportBad(s, block)
	c.cfg.Logger.Warn("a block is bad, its bytes are rebuilt", "file", sr.file, "offset", s.Offset,
		"disk", diskOf(s.Certs[block]), "block", eggs.BlockID(s.Certs[block].Block), "err", err)
}
