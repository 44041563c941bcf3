package client

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/blockio"
	"eggsfs/internal/erasure"
	"eggsfs/wire"
)

// Limits of a repair.
const (
	// scratchLife is the lifetime of a scratch file that a crashed repair leaves behind. It bounds how long one span
	// may take.
	scratchLife = 5 * time.Minute
	// replaceTries is how often other disks are requested after a failed write.
	replaceTries = 4
)

// BlockSpan is a span of blocks of a linked file, as it was when it was fetched.
type BlockSpan struct {
	File   eggs.InodeID
	Offset int64 // in the file, bytes
	Size   int64 // bytes of the span
	Parity eggs.Parity
	Want   eggs.Parity         // what its policy wanted, when the span is narrower; otherwise zero
	Blocks []*wire.Certificate // the read certificate of each block: disk, id, size in bytes, checksum

	// Since protocol 7.
	Damaged     []uint64 // ids of the blocks that are known to be missing or corrupt
	Provisional bool     // its parity may be the default of a small cluster

	span *blockio.Span
}

// BlockSize is the bytes of each block.
func (b *BlockSpan) BlockSize() int64 { return int64(b.span.Layout.BlockSize()) }

// BlockIDs returns the ids of the span's blocks, in order.
func (b *BlockSpan) BlockIDs() []uint64 {
	ids := make([]uint64, len(b.Blocks))
	for i, block := range b.Blocks {
		ids[i] = block.Block
	}
	return ids
}

// BlockSpans lists spans of a file from offset on, without inline ones. next is the offset of the next page, or 0 at
// the end. Kind NotExist when the file is gone, Permission while it is under construction or being destroyed.
func (c *Client) BlockSpans(ctx context.Context, id eggs.InodeID, offset int64) (
	spans []*BlockSpan, next int64, err error,
) {
	got, size, err := c.reads.Spans(ctx, id, offset)
	if err != nil {
		return nil, 0, fail("BlockSpans", id, "", err)
	}
	for _, s := range got {
		if next = s.End(); s.Inline == nil {
			spans = append(spans, &BlockSpan{
				File: id, Offset: s.Offset, Size: s.Size, Parity: s.Layout.Parity, Want: s.Want, Blocks: s.Certs,
				Damaged: s.Damaged, Provisional: s.Provisional, span: s,
			})
		}
	}
	if next >= size || len(got) == 0 {
		next = 0
	}
	return spans, next, nil
}

// Class returns the storage class that the span requires, or eggs.ClassAny.
func (b *BlockSpan) Class() uint8 { return uint8(b.span.Class) }

// Recovered is the result of RecoverBlocks.
type Recovered struct {
	Blocks map[int][]byte // by position: the requested blocks, and others that turned out to be bad
	Bad    []int          // positions that were not requested and are missing or corrupt
	Copied int            // of Blocks, those that were read from their own disk
	bufs   []*erasure.Buffer
}

// Release frees the blocks' memory.
func (r *Recovered) Release() {
	for _, b := range r.bufs {
		b.Release()
	}
	r.bufs, r.Blocks = nil, nil
}

// RecoverBlocks returns blocks of a span by position. It reads them from their own disks if possible, and otherwise
// reconstructs them. Every block is verified as a whole. Kinds: Corrupt if fewer than D blocks are good; Unavailable or
// Busy if that is because disks are unreachable or overloaded.
func (c *Client) RecoverBlocks(ctx context.Context, b *BlockSpan, want []int) (*Recovered, error) {
	r, err := c.blocks.Recover(ctx, b.File, b.span, want)
	if err != nil {
		return nil, fail("RecoverBlocks", b.File, "", err)
	}
	return &Recovered{Blocks: r.Blocks, Bad: r.Bad, Copied: r.Copied, bufs: r.Buffers}, nil
}

// ReplaceBlocks writes blocks, by position, to other disks than those in avoid, and atomically swaps them into the span
// if that still has the blocks listed in b. The garbage collector erases the old blocks. Kinds: Conflict if the span or
// its file has changed, NoSpace if no disks are available, BadDisk if disks fail.
func (c *Client) ReplaceBlocks(ctx context.Context, b *BlockSpan, blocks map[int][]byte, avoid []eggs.DiskID) error {
	most := max(1, min(eggs.MaxParity, int(eggs.MaxSpan/b.BlockSize())))
	for part := range slices.Chunk(slices.Sorted(maps.Keys(blocks)), most) {
		m := &blockMove{c: c, b: b, avoid: slices.Clone(avoid), span: b.scratch(part), swap: b.swap(part)}
		for _, i := range part {
			m.cells = append(m.cells, [][]byte{blocks[i]})
			m.pages = append(m.pages, erasure.PageCRCs(nil, blocks[i]))
		}
		if err := m.run(ctx); err != nil {
			return fail("ReplaceBlocks", b.File, "", err)
		}
	}
	return nil
}

// blockMove writes blocks of a span to other disks, through a scratch file.
type blockMove struct {
	c     *Client
	b     *BlockSpan
	avoid []eggs.DiskID
	span  *wire.InitiateSpan // the scratch span
	pages [][]byte           // of each new block: the checksums of its pages
	cells [][][]byte         // of each new block: its bytes
	// swap returns the verb that moves the blocks of the scratch file into the span.
	swap func(scratch uint64, cookie []byte) *wire.Verb
	// accept may refuse the disks that were chosen, before anything is written to them. It may be nil.
	accept func([]*wire.Certificate) error

	file   uint64 // the scratch file; 0: not made yet
	cookie []byte
	certs  []*wire.Certificate
}

func (m *blockMove) run(ctx context.Context) error {
	proofs, err := m.write(ctx)
	if err == nil {
		certify := &wire.CertifySpan{File: m.file, Cookie: m.cookie, Proofs: proofs}
		_, err = m.c.Shard(ctx, m.b.File.Shard(),
			&wire.Verb{Verb: &wire.Verb_CertifySpan{CertifySpan: certify}}, m.swap(m.file, m.cookie))
	}
	if err != nil && m.file != 0 && eggs.KindOf(err) != eggs.Indeterminate {
		// The collector need not wait for the file to expire.
		if serr := m.c.apply(ctx, m.b.File, scrapVerb(eggs.InodeID(m.file), m.cookie)); serr != nil {
			m.c.log.Debug("a scratch file is left to expire", "file", eggs.InodeID(m.file), "err", serr)
		}
	}
	return err
}

// write makes the new blocks durable. When disks fail it retries on others.
func (m *blockMove) write(ctx context.Context) ([]*wire.Proof, error) {
	for try := 0; ; try++ {
		if err := m.initiate(ctx); err != nil {
			return nil, err
		}
		if m.accept != nil {
			if err := m.accept(m.certs); err != nil {
				return nil, err
			}
		}
		proofs, failures := m.put(ctx)
		if failures.err == nil {
			return proofs, nil
		}
		if ctx.Err() != nil {
			return nil, &eggs.Error{Op: "client.PutBlock", Kind: eggs.Canceled, Err: ctx.Err()}
		}
		if try == replaceTries {
			return nil, failures.final("client.PutBlock")
		}
		m.avoid = append(m.avoid, failures.bad...)
	}
}

// scratch is a span that has the blocks at some positions of b, and nothing else.
func (b *BlockSpan) scratch(at []int) *wire.InitiateSpan {
	size := uint32(b.BlockSize())
	init := &wire.InitiateSpan{
		Size: uint64(len(at)) * uint64(size), D: uint32(len(at)), Stripes: 1, CellSize: size, Class: b.span.Class,
	}
	for i, cert := range b.Blocks {
		if !slices.Contains(at, i) {
			init.Apart = append(init.Apart, cert.Disk)
		}
	}
	for n, i := range at {
		crc := b.Blocks[i].Crc
		init.BlockCrcs = append(init.BlockCrcs, crc)
		if n == 0 {
			init.Crc = crc
		} else {
			init.Crc = erasure.CombineCRC(init.Crc, crc, int64(size))
		}
	}
	init.StripeCrcs = []uint32{init.Crc}
	return init
}

// swap exchanges the blocks at some positions of b for those of a scratch file.
func (b *BlockSpan) swap(at []int) func(uint64, []byte) *wire.Verb {
	return func(scratch uint64, cookie []byte) *wire.Verb {
		swap := &wire.SwapSpan{File: uint64(b.File), Offset: uint64(b.Offset), Scratch: scratch, Cookie: cookie}
		for _, i := range at {
			swap.Positions = append(swap.Positions, uint32(i))
			swap.Old = append(swap.Old, b.Blocks[i].Block)
		}
		return &wire.Verb{Verb: &wire.Verb_SwapSpan{SwapSpan: swap}}
	}
}

// initiate requests disks for the scratch span.
func (m *blockMove) initiate(ctx context.Context) error {
	init := m.span
	init.File, init.Cookie, init.Replace, init.Blacklist = m.file, m.cookie, m.file != 0, nil
	for _, d := range m.avoid {
		init.Blacklist = append(init.Blacklist, uint64(d))
	}
	var verbs []*wire.Verb
	if m.file == 0 {
		verbs = append(verbs, constructVerb(&wire.Construct{
			Mode: 0o600, Name: "repair of " + m.b.File.String(), LifeNs: int64(scratchLife),
		}))
	}
	verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_InitiateSpan{InitiateSpan: init}})
	reply, err := m.c.Shard(ctx, m.b.File.Shard(), verbs...)
	if err != nil {
		return err
	}
	if m.file == 0 {
		made, err := resultOf[*wire.Result_Constructed](reply, 0)
		if err != nil {
			return err
		}
		m.file, m.cookie = made.Constructed.Id, made.Constructed.Cookie
	}
	got, err := resultOf[*wire.Result_SpanInitiated](reply, len(verbs)-1)
	if err != nil {
		return err
	}
	if m.certs = got.SpanInitiated.Certificates; len(m.certs) != len(m.cells) {
		return eggs.E("client.ReplaceBlocks", eggs.Corrupt, "the answer has too few certificates")
	}
	return nil
}

// put writes all blocks concurrently.
func (m *blockMove) put(ctx context.Context) (proofs []*wire.Proof, failures putFailures) {
	proofs = make([]*wire.Proof, len(m.certs))
	var mu sync.Mutex
	var wg sync.WaitGroup
	for n, cert := range m.certs {
		wg.Go(func() {
			proof, perr := m.c.blocks.Put(ctx, cert, m.pages[n], m.cells[n])
			proofs[n] = proof
			if perr != nil {
				mu.Lock()
				defer mu.Unlock()
				failures.add(diskOf(cert), perr)
			}
		})
	}
	wg.Wait()
	return proofs, failures
}
