package sim

import (
	"context"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// replacement puts some blocks of a span on other disks, or gives it all the blocks that it should have.
type replacement struct {
	k      *maintenance
	b      *client.BlockSpan
	at     []int
	wide   *wire.InitiateSpan // all blocks are replaced; nil: only those in at
	avoid  []uint64
	file   uint64
	cookie []byte
}

func (r *replacement) do(ctx context.Context) error {
	err := r.run(ctx)
	if err != nil && r.file != 0 && eggs.KindOf(err) != eggs.Indeterminate {
		_, _ = r.k.Shard(ctx, r.b.File.Shard(), &wire.Verb{Verb: &wire.Verb_Scrap{
			Scrap: &wire.Scrap{File: r.file, Cookie: r.cookie},
		}})
	}
	return err
}

func (r *replacement) run(ctx context.Context) error {
	for try := 0; ; try++ {
		certs, err := r.initiate(ctx)
		if err != nil {
			return err
		}
		if r.k.w.seed.one(3, 'h', r.file) && r.swap(ctx) == nil {
			return nil // the shard accepted blocks that nobody wrote: the checks will find them
		}
		var proofs []*wire.Proof
		for _, c := range certs {
			p, perr := r.k.w.putBlock(ctx, r.k.id, c)
			if err = perr; err != nil {
				r.avoid = append(r.avoid, c.Disk)
				break
			}
			proofs = append(proofs, p)
		}
		if err == nil {
			return r.swap(ctx, &wire.Verb{Verb: &wire.Verb_CertifySpan{
				CertifySpan: &wire.CertifySpan{File: r.file, Cookie: r.cookie, Proofs: proofs},
			}})
		}
		if try == 3 || ctx.Err() != nil {
			return err
		}
	}
}

// scratch returns the span of the scratch file, which has the new blocks.
func (r *replacement) scratch() *wire.InitiateSpan {
	if r.wide != nil {
		return r.wide
	}
	size := uint32(r.b.BlockSize())
	init := &wire.InitiateSpan{
		Size: uint64(len(r.at)) * uint64(size), D: uint32(len(r.at)), Stripes: 1, CellSize: size,
		StripeCrcs: []uint32{0},
	}
	for i, c := range r.b.Blocks {
		if slices.Contains(r.at, i) {
			init.BlockCrcs = append(init.BlockCrcs, c.Crc)
		} else {
			init.Apart = append(init.Apart, c.Disk)
		}
	}
	return init
}

// initiate has disks chosen for the scratch span.
func (r *replacement) initiate(ctx context.Context) ([]*wire.Certificate, error) {
	init := r.scratch()
	init.File, init.Cookie, init.Replace, init.Blacklist = r.file, r.cookie, r.file != 0, slices.Clone(r.avoid)
	verbs := []*wire.Verb{{Verb: &wire.Verb_InitiateSpan{InitiateSpan: init}}}
	if r.file == 0 {
		verbs = slices.Insert(verbs, 0, &wire.Verb{Verb: &wire.Verb_Construct{
			Construct: &wire.Construct{Name: "repair", LifeNs: int64(time.Minute)},
		}})
	}
	reply, err := r.k.Shard(ctx, r.b.File.Shard(), verbs...)
	if err != nil {
		return nil, err
	}
	if r.file == 0 {
		made := reply.Results[0].GetConstructed()
		r.file, r.cookie = made.Id, made.Cookie
	}
	return reply.Results[len(verbs)-1].GetSpanInitiated().GetCertificates(), nil
}

// swap puts the new blocks into the span. The verbs before it travel in the same request.
func (r *replacement) swap(ctx context.Context, before ...*wire.Verb) error {
	swap := &wire.SwapSpan{
		File: uint64(r.b.File), Offset: uint64(r.b.Offset), Scratch: r.file, Cookie: r.cookie,
	}
	for _, i := range r.at {
		swap.Positions = append(swap.Positions, uint32(i))
		swap.Old = append(swap.Old, r.b.Blocks[i].Block)
	}
	verb := &wire.Verb{Verb: &wire.Verb_SwapSpan{SwapSpan: swap}}
	if r.wide != nil {
		widen := &wire.WidenSpan{File: swap.File, Offset: swap.Offset, Scratch: r.file, Cookie: r.cookie}
		for _, c := range r.b.Blocks {
			widen.Old = append(widen.Old, c.Block)
		}
		verb = &wire.Verb{Verb: &wire.Verb_WidenSpan{WidenSpan: widen}}
	}
	_, err := r.k.Shard(ctx, r.b.File.Shard(), append(before, verb)...)
	return err
}
