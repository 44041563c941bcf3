package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/erasure"
	"eggsfs/internal/rpc"
)

// spanRead is one read of a part of one span. It knows which blocks have proved bad.
type spanRead struct {
	reader *reader
	span   *span
	off    int64  // in the span, of what is wanted
	dst    []byte // gets it
	mu     sync.Mutex
	bad    map[int]error // by block: why it cannot be used
	// lost are the blocks of bad that their disk does not have, though they have not moved.
	lost []int
}

// report tells the shard of the blocks that are lost.
func (sr *spanRead) report() {
	for _, b := range sr.lost {
		sr.reader.c.badBlock(sr.reader.id, sr.span, b, sr.bad[b])
	}
	sr.lost = nil
}

// piece is a range of one block. It is read by whole pages.
type piece struct {
	block    int
	from, to uint32
}

// run reads what is wanted into dst. Kinds: Busy or Unavailable when so many disks are overloaded or out of reach that
// waiting may help, Corrupt or IO when fewer than D blocks are good.
func (sr *spanRead) run(ctx context.Context) error {
	missing := sr.readData(ctx, sr.wanted())
	if ctx.Err() != nil && len(missing) > 0 {
		return rpc.TimeoutError(ctx, false, nil)
	}
	if len(missing) > 0 {
		if err := sr.rebuild(ctx, missing); err != nil {
			return err
		}
	}
	sr.report()
	if sr.off == 0 && int64(len(sr.dst)) == sr.span.size && erasure.CRC(sr.dst) != sr.span.crc {
		return sr.salvage(ctx)
	}
	return nil
}

// wanted lists the pieces of data blocks that hold what is wanted. Of mirrored blocks one is chosen by its id, so that
// they take turns.
func (sr *spanRead) wanted() []piece {
	d := int(sr.span.layout.Parity.D)
	if d == 1 {
		first := int(sr.span.certs[0].Block>>8) % len(sr.span.certs)
		from := uint32(sr.off)
		return []piece{{first, from, from + uint32(len(sr.dst))}}
	}
	var pieces [eggs.MaxParity]piece
	for e := range sr.span.layout.Extents(sr.off, int64(len(sr.dst))) {
		q := &pieces[e.Block]
		if q.to == 0 {
			*q = piece{e.Block, e.Offset, e.Offset + e.Length}
			continue
		}
		q.to = e.Offset + e.Length // later cells lie further back in the same block
	}
	var out []piece
	for _, q := range pieces[:d] {
		if q.to > 0 {
			out = append(out, q)
		}
	}
	return out
}

// readData reads pieces at the same time, and returns those that it did not get. It does not ask disks that are known
// to be out of reach while there are others.
func (sr *spanRead) readData(ctx context.Context, want []piece) (missing []piece) {
	cluster := sr.reader.c.rpc.Map()
	var ask []piece
	for _, q := range want {
		if d := certOf(sr.span.certs[q.block]); sr.avoided(cluster, q.block) &&
			!(cluster.Reachable(d) && sr.reader.c.badDisks.tries(d)) {
			missing = append(missing, q)
			continue
		}
		ask = append(ask, q)
	}
	if len(missing) > int(sr.span.layout.Parity.P) {
		ask, missing = want, nil
	}
	get := func(q piece) {
		if err := sr.race(ctx, q); err != nil {
			sr.mu.Lock()
			missing = append(missing, q)
			sr.mu.Unlock()
		}
	}
	if len(ask) == 1 {
		get(ask[0])
		return missing
	}
	var wg sync.WaitGroup
	for _, q := range ask {
		wg.Go(func() { get(q) })
	}
	wg.Wait()
	return missing
}

// avoided reports whether a block's disk is better not asked.
func (sr *spanRead) avoided(cluster *rpc.Map, block int) bool {
	d := certOf(sr.span.certs[block])
	return !cluster.Reachable(d) || sr.reader.c.badDisks.unreadable(d)
}

// get reads one piece and notes why it failed, and how long it took.
func (sr *spanRead) get(ctx context.Context, q piece, t target) error {
	c, cert := sr.reader.c, sr.span.certs[q.block]
	begun := time.Now()
	err := c.getBlock(ctx, cert, q.from, q.to-q.from, t)
	took := time.Since(begun)
	inTime := took < c.badDisks.times.least() || took < c.lateAfter(sr.span, q)
	switch {
	case err == nil:
		c.badDisks.times.note(certOf(cert), q.to-q.from, took)
		if inTime {
			c.badDisks.readOK(certOf(cert))
		}
		return nil
	case !inTime && context.Cause(ctx) == errOvertaken:
		c.overtaken(certOf(cert))
	}
	if ctx.Err() != nil {
		return err
	}
	sr.mu.Lock()
	sr.bad[q.block] = err
	sr.mu.Unlock()
	switch kind := eggs.KindOf(err); {
	case isBusy(err): // the block is fine, and avoiding its disk would multiply the load on the others
	case kind == eggs.Unavailable:
		sr.reader.c.badDisks.avoidRead(certOf(cert))
	case kind == eggs.Permission: // the cluster's key was replaced since
		sr.reader.uncache(sr.span)
	case kind == eggs.NotExist && time.Since(sr.span.fetched) > spanTrust:
		sr.reader.uncache(sr.span) // it may have moved since
	case kind == eggs.NotExist:
		sr.mu.Lock()
		sr.lost = append(sr.lost, q.block)
		sr.mu.Unlock()
	default:
		sr.reader.c.badBlock(sr.reader.id, sr.span, q.block, err)
	}
	return err
}

// dest returns where n bytes of a data block belong in dst, or nil if they do not lie together there.
func (sr *spanRead) dest(block int, at uint32, n int) []byte {
	l := sr.span.layout
	if l.Parity.D == 1 {
		block = 0
	}
	from := l.SpanOffset(block, at) - sr.off
	if at%l.CellSize+uint32(n) > l.CellSize || from < 0 || from+int64(n) > int64(len(sr.dst)) {
		return nil
	}
	return sr.dst[from:][:n]
}

// scatter copies bytes of a data block to where they belong in dst. Bytes of several blocks never go to the same place,
// so it needs no lock.
func (sr *spanRead) scatter(block int, at uint32, data []byte) {
	l := sr.span.layout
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

// rebuild makes the missing pieces from D other blocks.
func (sr *spanRead) rebuild(ctx context.Context, missing []piece) error {
	sr.reader.c.count.rebuilt.Add(1)
	from, to := missing[0].from, missing[0].to
	want := make([]int, 0, len(missing))
	for _, q := range missing {
		from, to = min(from, q.from), max(to, q.to)
		want = append(want, q.block)
	}
	good, others := sr.order(want)
	made, err := sr.remake(ctx, want, from, to, append(good, others...))
	defer made.release()
	if err == nil {
		sr.place(made)
	}
	return err
}

// place copies remade blocks to where they belong in dst.
func (sr *spanRead) place(made *remade) {
	for _, b := range made.want {
		sr.scatter(b, made.from, made.blocks[b])
	}
}

// tooFew says why a span cannot be read. The blocks' errors are part of its text only: that a block does not exist must
// not look as if the file did not.
func (sr *spanRead) tooFew(missing int) error {
	sr.mu.Lock()
	defer sr.mu.Unlock()
	var all error
	kind := eggs.Kind(eggs.Other)
	for _, err := range sr.bad {
		all = errors.Join(all, err)
		switch k := eggs.KindOf(err); {
		case k == eggs.Busy || kind == eggs.Busy:
			kind = eggs.Busy
		case k == eggs.Unavailable || kind == eggs.Unavailable:
			kind = eggs.Unavailable
		case k == eggs.Corrupt || kind == eggs.Corrupt:
			kind = eggs.Corrupt
		default:
			kind = eggs.IO
		}
	}
	if kind == eggs.Other {
		kind = eggs.Unavailable // blocks were only avoided
	}
	return &eggs.Error{Op: "client.ReadAt", Inode: sr.reader.id, Kind: kind, Err: fmt.Errorf(
		"span at %d of %s lacks %d good blocks: %v", sr.span.off, sr.span.layout.Parity, missing, all)}
}

// salvage fills dst with the whole span when each page was good by itself, and the span's checksum is wrong: some block
// is not the one that was written. It uses only blocks whose own checksum is right.
func (sr *spanRead) salvage(ctx context.Context) error {
	size := sr.span.layout.BlockSize()
	d := int(sr.span.layout.Parity.D)
	blocks := make([][]byte, len(sr.span.certs))
	good := 0
	var want []int
	for b := range blocks {
		whole := make([]byte, size)
		err := sr.get(ctx, piece{b, 0, size}, intoBuffer(whole, 0))
		if err == nil && erasure.CRC(whole) != sr.span.crcs[b] {
			err = eggs.E("client.ReadAt", eggs.Corrupt, "a block holds other bytes than were written")
			sr.bad[b] = err
			sr.reader.c.badBlock(sr.reader.id, sr.span, b, err)
		}
		if err == nil {
			blocks[b] = whole
			good++
		} else if b < d {
			want = append(want, b)
		}
	}
	if good < d {
		return sr.tooFew(d - good)
	}
	if err := erasure.Rebuild(sr.span.layout, blocks, want); err != nil {
		return err
	}
	for b := range d {
		sr.scatter(b, 0, blocks[b])
	}
	if found := erasure.CRC(sr.dst); found != sr.span.crc {
		return &eggs.Error{Op: "client.ReadAt", Inode: sr.reader.id, Kind: eggs.Corrupt, Err: fmt.Errorf(
			"span at %d: checksum %08x, wanted %08x", sr.span.off, found, sr.span.crc)}
	}
	return nil
}

// badBlock counts and reports a block that is missing or wrong.
func (c *Client) badBlock(file eggs.InodeID, s *span, block int, err error) {
	c.count.badBlocks.Add(1)
	c.reportBad(file, s, block)
	c.log.Warn("a block is bad, its bytes are rebuilt", "file", file, "offset", s.off,
		"disk", certOf(s.certs[block]), "block", eggs.BlockID(s.certs[block].Block), "err", err)
}
