package repair

import (
	"cmp"
	"context"
	"iter"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"golang.org/x/time/rate"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// defaultVerifyRate is in bytes/s: 1 TB in a day and a half, a twentieth of a disk's time.
const defaultVerifyRate = 8 << 20

// VerifierConfig configures a Verifier. Zero values mean the defaults.
type VerifierConfig struct {
	Rate   int64                // bytes/s that disks read; default 8 MiB/s; negative: no limit
	Bad    func(*wire.BadBlock) // called for each block that is damaged, or marked so and intact
	Logger *slog.Logger         // default: discard
}

// Verifier walks over files, and has the disks compare each block with its checksum, for `eggs scrub`. It repairs
// nothing. The continuous scrub that each disk makes of its own blocks is package scrub. It is safe for concurrent use.
type Verifier struct {
	c     client.Operator
	cfg   VerifierConfig
	log   *slog.Logger
	limit *rate.Limiter

	files, blocks, bytes, bad, skipped, passes atomic.Uint64
}

// VerifierStats counts what a Verifier did since it was made.
type VerifierStats struct {
	Files, Blocks, Bytes uint64 // that were checked
	Bad                  uint64 // blocks that are missing or wrong
	Skipped              uint64 // blocks on unreachable disks
	Passes               uint64 // finished
}

// NewVerifier returns a verifier. All or File starts work.
func NewVerifier(c client.Operator, cfg VerifierConfig) *Verifier {
	if cfg.Bad == nil {
		cfg.Bad = func(*wire.BadBlock) {}
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	return &Verifier{c: c, cfg: cfg, log: cfg.Logger, limit: newLimiter(cfg.Rate, defaultVerifyRate)}
}

// Stats returns what was done.
func (v *Verifier) Stats() VerifierStats {
	return VerifierStats{
		Files: v.files.Load(), Blocks: v.blocks.Load(), Bytes: v.bytes.Load(), Bad: v.bad.Load(),
		Skipped: v.skipped.Load(), Passes: v.passes.Load(),
	}
}

// All verifies every file of the cluster once.
func (v *Verifier) All(ctx context.Context) error {
	return v.pass(ctx, AllShards{}.Leads)
}

// pass verifies all shards that are taken. It begins at a random one, so that all of them have their turn though nodes
// restart.
func (v *Verifier) pass(ctx context.Context, takes func(eggs.ShardID) bool) error {
	first := rand.IntN(eggs.Shards)
	for i := range eggs.Shards {
		shard := eggs.ShardID((first + i) % eggs.Shards)
		if !takes(shard) {
			continue
		}
		if err := v.shard(ctx, shard, takes); err != nil {
			return err
		}
	}
	v.passes.Add(1)
	return nil
}

func (v *Verifier) shard(ctx context.Context, shard eggs.ShardID, takes func(eggs.ShardID) bool) error {
	for after := uint64(0); takes(shard); {
		ans, err := v.c.Query(ctx, &wire.ShardQuery{
			Shard: uint32(shard),
			Query: &wire.ShardQuery_ListFiles{ListFiles: &wire.ListFiles{After: after, Limit: page}},
		})
		if err != nil {
			return err
		}
		got := ans.GetListFiles()
		for _, id := range got.GetIds() {
			after = id
			if eggs.InodeID(id).Kind() != eggs.KindFile {
				continue
			}
			if err := v.spans(ctx, heldSpans(ctx, v.c, eggs.InodeID(id), 0)); err != nil && !fileGone(err) {
				return err
			}
		}
		if got.GetEnd() || len(got.GetIds()) == 0 {
			return nil
		}
	}
	return nil
}

// File verifies one file.
func (v *Verifier) File(ctx context.Context, id eggs.InodeID) error {
	return v.spans(ctx, Spans(ctx, v.c, id))
}

func (v *Verifier) spans(ctx context.Context, all iter.Seq2[*client.BlockSpan, error]) error {
	for span, err := range all {
		for i := 0; err == nil && i < len(span.Blocks); i++ {
			err = v.block(ctx, span, i)
		}
		if err != nil {
			return err
		}
	}
	v.files.Add(1)
	return nil
}

// block has one block checked. It fails only when ctx ends or the shard does not answer.
func (v *Verifier) block(ctx context.Context, span *client.BlockSpan, i int) error {
	b := span.Blocks[i]
	report := &wire.BadBlock{File: uint64(span.File), Offset: uint64(span.Offset), Disk: b.Disk, Block: b.Block}
	if err := waitFor(ctx, v.limit, span.BlockSize()); err != nil {
		return err
	}
	err := v.c.CheckBlock(ctx, b)
	if ctx.Err() != nil {
		return &eggs.Error{Op: "repair.Scrub", Kind: eggs.Canceled, Err: ctx.Err()}
	}
	switch findingOf(err) {
	case noAnswer:
		v.skipped.Add(1)
		return nil
	case intact:
		if slices.Contains(span.Damaged, b.Block) { // the report removes the mark
			v.cfg.Bad(report)
		}
		v.blocks.Add(1)
		v.bytes.Add(uint64(span.BlockSize()))
		return nil
	}
	now, _, qerr := v.c.BlockSpans(ctx, span.File, span.Offset)
	if qerr != nil {
		return qerr
	}
	if len(now) == 0 || now[0].Offset != span.Offset || now[0].Blocks[i].Block != b.Block {
		return nil // it was moved meanwhile
	}
	v.bad.Add(1)
	v.log.Warn("a block is bad", "file", span.File, "offset", span.Offset, "disk", eggs.DiskID(b.Disk),
		"block", eggs.BlockID(b.Block), "err", err)
	v.cfg.Bad(report)
	return nil
}
