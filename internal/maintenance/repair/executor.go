package repair

import (
	"context"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/blockio"
	"eggsfs/wire"
)

// Executor does the work that a Scheduler finds. A *Worker does it in this process, and a *Dispatcher sends it to
// storage nodes.
type Executor interface {
	// execute gives a span new blocks, within the executor's limits of rate and memory.
	execute(context.Context, *client.BlockSpan, replacement) outcome
	// remoteSlots returns how many spans at a time keep the other nodes busy; 0 if the work is done in this process.
	remoteSlots() int
}

// replacement says which blocks of a span get new places, and where.
type replacement struct {
	at     []int         // their positions, ascending
	to     []eggs.DiskID // a disk for each; nil: the shard chooses
	avoid  []eggs.DiskID // disks that the shard must not choose
	repair bool          // also replace blocks that turn out to be bad, and take other disks if necessary
	dead   int           // how many of at are damaged or on absent or retired disks
	widen  bool          // instead of the above: rewrite the span at the width of its policy

	space blockio.Space // that the new blocks may take
}

// outcome is the result of a replacement.
type outcome struct {
	err        error
	unreadable bool  // with err: too few good blocks could be read
	bad        []int // positions of bad blocks that were met, and not replaced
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

// avoided returns a copy of as much of avoid as a shard accepts beside the span's own disks.
func (r replacement) avoided() []eggs.DiskID {
	return slices.Clone(r.avoid[:min(len(r.avoid), maxAvoid+1)])
}

// request returns r as a message.
func (r replacement) request(s *client.BlockSpan) *wire.ReplaceBlocks {
	return &wire.ReplaceBlocks{
		File: uint64(s.File), Offset: uint64(s.Offset), Old: s.BlockIDs(), Positions: convert[uint32](r.at),
		Disks: convert[uint64](r.to), Avoid: convert[uint64](r.avoided()), Repair: r.repair, Widen: r.widen,
		KeepHeadroom: r.space == blockio.KeepHeadroom, KeepHalfHeadroom: r.space == blockio.KeepHalfHeadroom,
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
	space := blockio.FreeSpace
	if q.KeepHeadroom {
		space = blockio.KeepHeadroom
	} else if q.KeepHalfHeadroom {
		space = blockio.KeepHalfHeadroom
	}
	return replacement{
		at: convert[int](q.Positions), to: convert[eggs.DiskID](q.Disks), avoid: convert[eggs.DiskID](q.Avoid),
		repair: q.Repair, widen: q.Widen, space: space,
	}, nil
}

func convert[To, From ~int | ~uint32 | ~uint64](from []From) (to []To) {
	for _, x := range from {
		to = append(to, To(x))
	}
	return to
}

// lost reports whether an error says that too few good blocks of a span are reachable.
func lost(err error) bool {
	k := eggs.KindOf(err)
	return k == eggs.Corrupt || k == eggs.IO || k == eggs.Unavailable
}
