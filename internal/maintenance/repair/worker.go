package repair

import (
	"context"
	"maps"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/client/blockio"
	"eggsfs/wire"
)

// Limits of the requests that wait in a worker for its rate or its memory. Beyond them it answers Busy.
const (
	maxWaiting = 256              // requests; each holds the record of one span
	maxWait    = 10 * time.Second // well within a leader's timeout
)

// replacement says which blocks of a span get new places, and where.
type replacement struct {
	at     []int         // their positions, ascending
	to     []eggs.DiskID // a disk for each; nil, and below protocol 10: the shard chooses
	avoid  []eggs.DiskID // disks that the shard must not choose
	repair bool          // also replace blocks that turn out to be bad, and take other disks if necessary
	dead   int           // how many of at are damaged or on retired disks
	widen  bool          // instead of the above: rewrite the span at the width of its policy
}

// cost returns the bytes of the new blocks, and the memory that the work takes.
func (r replacement) cost(s *client.BlockSpan) (size, memory int64) {
	if r.widen {
		size = s.WideBlockSize() * int64(s.Want.Blocks())
		return size, s.Size + size
	}
	size = int64(len(r.at)) * s.BlockSize()
	return size, int64(s.Parity.D)*s.BlockSize() + size
}

// request returns r as a message.
func (r replacement) request(s *client.BlockSpan) *wire.ReplaceBlocks {
	return &wire.ReplaceBlocks{
		File: uint64(s.File), Offset: uint64(s.Offset), Old: s.BlockIDs(), Positions: convert[uint32](r.at),
		Disks: convert[uint64](r.to), Avoid: convert[uint64](r.avoid), Repair: r.repair, Widen: r.widen,
	}
}

// parseReplacement is the inverse of request.
func parseReplacement(q *wire.ReplaceBlocks) (replacement, error) {
	valid := q.Widen == (len(q.Positions) == 0) && (len(q.Disks) == 0 || len(q.Disks) == len(q.Positions))
	for i, p := range q.Positions {
		valid = valid && p < uint32(len(q.Old)) && (i == 0 || p > q.Positions[i-1])
	}
	if !valid {
		return replacement{}, eggs.E("repair.Serve", eggs.Invalid, "the positions and disks do not fit the span")
	}
	return replacement{
		at: convert[int](q.Positions), to: convert[eggs.DiskID](q.Disks), avoid: convert[eggs.DiskID](q.Avoid),
		repair: q.Repair, widen: q.Widen,
	}, nil
}

func convert[To, From ~int | ~uint32 | ~uint64](from []From) (to []To) {
	for _, x := range from {
		to = append(to, To(x))
	}
	return to
}

// outcome is the result of a replacement.
type outcome struct {
	err        error
	unreadable bool  // with err: too few good blocks could be read
	bad        []int // positions of bad blocks that were met, and not replaced
}

// Serve does what a shard's leader asks of this node: it gives a span new blocks. It reads the span itself, so a
// request that is repeated or outdated costs one query. The error, of Kind Busy, means that the work was not begun;
// all others are in the reply.
func (m *Migrator) Serve(ctx context.Context, q *wire.ReplaceBlocks) (*wire.ReplaceBlocksReply, error) {
	s, r, release, err := m.admit(ctx, q)
	if eggs.KindOf(err) == eggs.Busy {
		return nil, err
	}
	if err != nil {
		return &wire.ReplaceBlocksReply{Error: wire.ErrorOf(err)}, nil
	}
	defer release()
	out := m.work(ctx, s, r)
	return &wire.ReplaceBlocksReply{
		Error: wire.ErrorOf(out.err), Unreadable: out.unreadable, Bad: convert[uint32](out.bad),
	}, nil
}

// admit checks a request against its span, and waits for the rate and for memory, which release returns.
func (m *Migrator) admit(ctx context.Context, q *wire.ReplaceBlocks) (
	s *client.BlockSpan, r replacement, release func(), err error,
) {
	const op = "repair.Serve"
	defer m.waiting.Add(-1)
	if m.waiting.Add(1) > maxWaiting {
		return nil, r, nil, eggs.E(op, eggs.Busy, "too many requests are waiting")
	}
	if r, err = parseReplacement(q); err != nil {
		return nil, r, nil, err
	}
	if s, err = m.reread(ctx, &client.BlockSpan{File: eggs.InodeID(q.File), Offset: int64(q.Offset)}); err != nil {
		return nil, r, nil, err
	}
	if s == nil || !slices.Equal(s.BlockIDs(), q.Old) {
		return nil, r, nil, eggs.E(op, eggs.Conflict, "the span has other blocks than the request names")
	}
	size, memory := r.cost(s)
	wait, ok := m.served.reserve(size, maxWait)
	if !ok {
		return nil, r, nil, eggs.E(op, eggs.Busy, "the node is at its repair rate")
	}
	if wait > 0 && !backoff.Sleep(ctx, wait) {
		return nil, r, nil, canceled(ctx)
	}
	limited, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	if release, err = m.reserveMemory(limited, memory); err != nil && ctx.Err() == nil {
		err = eggs.E(op, eggs.Busy, "the node's memory for repair is in use")
	}
	return s, r, release, err
}

// work reads blocks of a span, or reconstructs them, and puts them elsewhere. The caller has reserved the memory.
func (m *Migrator) work(ctx context.Context, s *client.BlockSpan, r replacement) outcome {
	if m.cfg.Send != nil { // on a node; the command line runs at the rate that its user asks for
		ctx = blockio.WithPriority(ctx, wire.BlockRequest_REPAIR)
	}
	if r.widen {
		return outcome{err: m.widen(ctx, s, r)}
	}
	rec, err := m.c.RecoverBlocks(ctx, s, r.at)
	if err != nil {
		unreadable := lost(err) && ctx.Err() == nil
		if unreadable {
			m.count.lost.Add(1)
		}
		return outcome{err: err, unreadable: unreadable}
	}
	defer rec.Release()
	var out outcome
	if !r.repair {
		out.bad = rec.Bad
		maps.DeleteFunc(rec.Blocks, func(i int, _ []byte) bool { return !slices.Contains(r.at, i) })
	}
	if out.err = m.put(ctx, s, r, rec.Blocks); out.err != nil {
		return out
	}
	n := len(rec.Blocks)
	m.countSpan(n, int64(n)*s.BlockSize())
	m.count.rebuilt.Add(uint64(n - rec.Copied))
	m.log.Debug("a span has new blocks", "file", s.File, "offset", s.Offset, "blocks", n, "rebuilt", n-rec.Copied)
	return out
}

// placing is what a client that can name the disks of new blocks has in addition to client.Operator.
type placing interface {
	ReplaceBlocksOn(ctx context.Context, b *client.BlockSpan, blocks map[int][]byte, disks []eggs.DiskID) error
}

// put writes blocks, and swaps them into their span.
func (m *Migrator) put(ctx context.Context, s *client.BlockSpan, r replacement, blocks map[int][]byte) error {
	avoid := slices.Clone(r.avoid)
	if c, ok := m.c.(placing); ok && len(r.to) > 0 && len(r.to) == len(blocks) {
		err := c.ReplaceBlocksOn(ctx, s, blocks, r.to)
		kind := eggs.KindOf(err)
		if !r.repair || ctx.Err() != nil || kind != eggs.NoSpace && kind != eggs.BadDisk && kind != eggs.Timeout {
			return err
		}
	}
	if !r.repair {
		return m.c.ReplaceBlocks(ctx, s, blocks, avoid)
	}
	// Leaving disks are never chosen; that of a bad block is only if there is no other.
	for _, i := range slices.Sorted(maps.Keys(blocks)) {
		avoid = append(avoid, eggs.DiskID(s.Blocks[i].Disk))
	}
	err := m.c.ReplaceBlocks(ctx, s, blocks, avoid)
	if eggs.KindOf(err) == eggs.NoSpace {
		err = m.c.ReplaceBlocks(ctx, s, blocks, nil)
	}
	return err
}

func (m *Migrator) widen(ctx context.Context, s *client.BlockSpan, r replacement) error {
	c, ok := m.c.(widening)
	if !ok {
		return eggs.E("repair.Widen", eggs.Unsupported, "the client can't widen spans")
	}
	if err := c.Widen(ctx, s); err != nil {
		return err
	}
	size, _ := r.cost(s)
	m.countSpan(s.Want.Blocks(), size)
	return nil
}
