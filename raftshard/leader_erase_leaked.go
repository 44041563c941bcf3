package raftshard

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// MaxLeaked is how many blocks one EraseLeaked names: its answer is some 100 KiB.
const MaxLeaked = 2000

// EraseLeaked returns erase certificates for those of the named blocks that no span or block lease of this shard
// has. They stay valid: a block gets its id together with its span or lease, once, so a block that has an id and is in
// neither now will never be in a span again. EraseLeaked fails with Kind Corrupt when the shard can't read all its
// spans, as the blocks of a damaged one may still be saved. It fails with Kind Conflict while a restored shard may yet
// give one of the blocks to a span.
func (s *Shard) EraseLeaked(ctx context.Context, q *wire.EraseLeaked) (leaked *wire.LeakedBlocks, err error) {
	if caught := s.failOnPanic(func() { leaked, err = s.eraseLeaked(ctx, q) }); caught != nil {
		return nil, caught
	}
	return leaked, err
}

func (s *Shard) eraseLeaked(ctx context.Context, q *wire.EraseLeaked) (*wire.LeakedBlocks, error) {
	const op = "raftshard.EraseLeaked"
	if len(q.Blocks) != len(q.Disks) || len(q.Blocks) > MaxLeaked {
		return nil, eggs.E(op, eggs.Invalid, "a disk for each block, and not too many")
	}
	view, err := s.group.Read(ctx)
	if err != nil {
		return nil, err
	}
	defer view.Close()
	if err := checkSearched(readSearch(view), q); err != nil {
		return nil, &eggs.Error{Op: op, Err: err}
	}
	asked := make(map[uint64]bool, len(q.Blocks)) // whether it is in use
	for _, b := range q.Blocks {
		asked[b] = false
	}
	var unjudged *wire.Fault
	err = Survey(view, &wire.SurveyGroup{Group: uint32(s.id), Parts: SurveyBlocks}, func(p *wire.Survey) error {
		if len(p.Faults) > 0 {
			unjudged = p.Faults[0]
		}
		for _, span := range p.Spans {
			for _, b := range span.Blocks {
				if _, ok := asked[b]; ok {
					asked[b] = true
				}
			}
		}
		return ctx.Err()
	})
	if err != nil {
		return nil, &eggs.Error{Op: op, Kind: eggs.Canceled, Err: err}
	}
	if unjudged != nil {
		return nil, eggs.E(op, eggs.Corrupt, unjudged.Text)
	}
	next := readState(view).block
	h := mark(view, s.id, next)
	out := &wire.LeakedBlocks{}
	for i, b := range q.Blocks {
		id := eggs.BlockID(b)
		if asked[b] || id.Shard() != s.id || id >= eggs.MakeBlockID(s.id, next) {
			continue
		}
		c := &wire.Certificate{Disk: q.Disks[i], Block: b, Mark: h}
		c.Mac = s.key.Blocks().EraseMAC(blockCert(c))
		out.Erase = append(out.Erase, c)
	}
	return out, nil
}
