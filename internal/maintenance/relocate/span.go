package relocate

import (
	"context"
	"fmt"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/blocks"
	"eggsfs/internal/model/erasure"
	"eggsfs/wire"
)

// relocate gives one span the candidates that it lacks, and marks the blocks that stay missing.
func (p *pass) relocate(
	ctx context.Context, file eggs.InodeID, offset uint64, missing []uint64, candidates []candidate,
) error {
	s, err := p.getSpan(ctx, file, offset)
	if s == nil {
		return err
	}
	v := &wire.RelocateSpan{File: uint64(file), Offset: offset, Class: s.Class}
	gone := &wire.MarkDamaged{File: uint64(file), Offset: offset} // missing on a disk that was listed
	same, improved := chooseSame(s, missing, candidates), false
	for i, b := range s.Locations[0].Blocks {
		v.Old = append(v.Old, b.Id)
		switch c := same.blocks[i]; {
		case c != nil:
			improved = improved || c.id != b.Id
		case p.listed[b.Disk]:
			gone.Damaged = append(gone.Damaged, b.Id)
		}
	}
	if same.spare() < 0 || len(gone.Damaged) > 0 {
		if err := p.tryOthers(ctx, s, same, candidates, v); err != nil {
			return err
		}
	}
	if v.Location == nil && improved {
		v.Location = p.locationOf(same, s.Locations[0])
	}
	var verbs []*wire.Verb
	if v.Location != nil {
		verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_RelocateSpan{RelocateSpan: v}})
	}
	if slices.ContainsFunc(gone.Damaged, func(b uint64) bool { return !slices.Contains(s.Damaged, b) }) {
		verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_MarkDamaged{MarkDamaged: gone}})
	}
	if len(verbs) == 0 {
		return nil
	}
	if _, err := p.cfg.Client.Shard(ctx, p.shard, verbs...); err != nil {
		return err // also when repair was faster: the next pass sees its blocks
	}
	if v.Location != nil {
		p.relocated.Add(1)
	}
	return nil
}

// getSpan returns a span of blocks that a file holds, or nil if there is none.
func (p *pass) getSpan(ctx context.Context, file eggs.InodeID, offset uint64) (*wire.Span, error) {
	q := &wire.GetSpans{File: uint64(file), Offset: offset, Length: 1, Own: true, Maintenance: true}
	a, err := p.cfg.Client.Query(ctx, &wire.ShardQuery{
		Shard: uint32(p.shard), Query: &wire.ShardQuery_GetSpans{GetSpans: q},
	})
	if kind := eggs.KindOf(err); kind == eggs.NotExist || kind == eggs.Permission { // gone, or being destroyed
		return nil, nil
	}
	if spans := a.GetGetSpans().GetSpans(); len(spans) > 0 && spans[0].Offset == offset && len(spans[0].Locations) > 0 {
		return spans[0], nil
	}
	return nil, err
}

// tryOthers sets the location of v to another layout, if there is one that can be read and has more spare blocks.
func (p *pass) tryOthers(ctx context.Context, s *wire.Span, same choice, all []candidate, v *wire.RelocateSpan) error {
	others := chooseOthers(s, all)
	for _, c := range others {
		if c.spare() < 0 || c.spare() <= same.spare() {
			break
		}
		sums, err := p.checksums(ctx, eggs.InodeID(v.File), s, c)
		if kind := eggs.KindOf(err); kind == eggs.Corrupt || kind == eggs.Invalid {
			p.cfg.Logger.Warn("rewritten blocks can't be used", "file", eggs.InodeID(v.File), "offset", v.Offset,
				"err", err)
			continue
		} else if err != nil {
			return err
		}
		if v.Location = p.locationOf(c, sums); v.Location != nil {
			v.Class = uint32(c.class)
			return nil
		}
	}
	p.unresolved = p.unresolved || same.spare() < 0 && len(others) > 0
	return nil
}

// locationOf returns the location of a span with the chosen blocks, and the layout and checksums of base. A position
// without a chosen block keeps that of base if its disk is free. Otherwise it gets any free disk, and the shard marks
// it as damaged. It returns nil if the cluster knows too few disks for that.
func (p *pass) locationOf(c choice, base *wire.Location) *wire.Location {
	l := &wire.Location{
		D: base.D, P: base.P, Stripes: base.Stripes, CellSize: base.CellSize, StripeCrcs: base.StripeCrcs,
	}
	taken := map[uint64]bool{0: true}
	for _, b := range c.blocks {
		if b != nil {
			taken[b.disk] = true
		}
	}
	for i, b := range base.Blocks {
		block := &wire.Block{Crc: b.Crc}
		if found := c.blocks[i]; found != nil {
			block.Disk, block.Id = found.disk, found.id
		} else if !taken[b.Disk] {
			block.Disk, block.Id, taken[b.Disk] = b.Disk, b.Id, true
		}
		l.Blocks = append(l.Blocks, block)
	}
	for _, b := range l.Blocks {
		if b.Disk != 0 {
			continue
		}
		if b.Disk = p.freeDisk(taken); b.Disk == 0 {
			return nil
		}
		taken[b.Disk] = true
	}
	return l
}

// freeDisk returns a disk that is not taken, a served one if possible; 0 if there is none.
func (p *pass) freeDisk(taken map[uint64]bool) uint64 {
	for _, d := range p.disks {
		if !taken[d] {
			return d
		}
	}
	for _, d := range p.cfg.Facts().GetDisks() {
		if !taken[d.Id] {
			return d.Id
		}
	}
	return 0
}

// checksums reads a span from the chosen blocks, and verifies it. It returns their layout with the checksums of all
// blocks and stripes, and without disks and ids.
func (p *pass) checksums(ctx context.Context, file eggs.InodeID, s *wire.Span, c choice) (*wire.Location, error) {
	l := erasure.Layout{
		Size: int64(s.Size), Parity: c.parity, Stripes: c.stripes, CellSize: c.blockSize / uint32(c.stripes),
	}
	if err := l.Check(); err != nil {
		return nil, err
	}
	select {
	case p.reads <- struct{}{}:
		defer func() { <-p.reads }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	data, err := p.read(ctx, file, l, c)
	if err != nil {
		return nil, err
	}
	e, err := erasure.Encode(l, data)
	if err != nil {
		return nil, err
	}
	defer e.Release()
	if e.CRC != s.Crc {
		return nil, eggs.E("relocate.Verify", eggs.Corrupt, fmt.Sprintf(
			"as %s the span has checksum %08x, wanted %08x", c.parity, e.CRC, s.Crc))
	}
	out := &wire.Location{
		D: uint32(c.parity.D), P: uint32(c.parity.P), Stripes: uint32(c.stripes), CellSize: l.CellSize,
		StripeCrcs: e.StripeCRCs,
	}
	for i, crc := range e.BlockCRCs {
		if b := c.blocks[i]; b != nil && b.crc != crc {
			c.blocks[i] = nil
		}
		out.Blocks = append(out.Blocks, &wire.Block{Crc: crc})
	}
	return out, nil
}

// read returns the bytes of a span from the chosen blocks.
func (p *pass) read(ctx context.Context, file eggs.InodeID, l erasure.Layout, c choice) ([]byte, error) {
	blocks, have := make([][]byte, len(c.blocks)), 0
	var failed error
	for i, b := range c.blocks {
		if b == nil || have == int(l.Parity.D) {
			continue
		}
		got, err := p.readBlock(ctx, file, b)
		if err != nil {
			if failed == nil || eggs.KindOf(err) != eggs.Corrupt { // while a disk may yet answer, the pass is repeated
				failed = err
			}
			continue
		}
		defer got.Release()
		blocks[i] = got.Blocks[0]
		have++
	}
	if have < int(l.Parity.D) {
		return nil, failed
	}
	var lost []int
	for i, b := range blocks[:l.Parity.D] {
		if b == nil {
			lost = append(lost, i)
		}
	}
	if err := erasure.Rebuild(l, blocks, lost); err != nil {
		return nil, err
	}
	data := make([]byte, l.Size, l.Padded())
	for e := range l.Extents(0, l.Size) {
		copy(data[e.Span:], blocks[e.Block][e.Offset:][:e.Length])
	}
	return data, nil
}

// readBlock reads and verifies one block, as a span that has no other.
func (p *pass) readBlock(ctx context.Context, file eggs.InodeID, b *candidate) (*blocks.Recovered, error) {
	cert := &wire.Certificate{Disk: b.disk, Block: b.id, Size: b.size, Crc: b.crc}
	p.cfg.SignRead(cert)
	block := &wire.Block{Disk: b.disk, Id: b.id, Crc: b.crc}
	alone := &wire.Location{D: 1, Stripes: 1, CellSize: b.size, Blocks: []*wire.Block{block}}
	spans, err := client.ParseBlockSpans(file, &wire.Spans{
		Spans: []*wire.Span{{Size: uint64(b.size), Locations: []*wire.Location{alone}}},
		Read:  []*wire.Certificate{cert},
	})
	if err != nil {
		return nil, err
	}
	return blocks.New(p.cfg.Client).RecoverBlocks(ctx, spans[0], []int{0})
}
