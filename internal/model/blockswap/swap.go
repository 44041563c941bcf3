package blockswap

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/model/erasure"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

const (
	// ScratchPrefix and the id of the file are the name of a scratch file, in all releases.
	ScratchPrefix = "repair of "
	// scratchLife is the lifetime of a scratch file that a crashed repair leaves behind.
	scratchLife = 5 * time.Minute
	// renewEvery is how often that lifetime is restarted while blocks are written. Several renewals in a row may fail.
	renewEvery = scratchLife / 5
	// MaxAvoid bounds Swap.Avoid. A shard takes 1024 disks, including the span's own and those that fail.
	MaxAvoid = 950
	// retries is how often other disks are requested after a failed write.
	retries = 4
)

// Swap writes new blocks through a scratch file, and exchanges them with those of a span.
type Swap struct {
	File    eggs.InodeID
	Scratch *wire.InitiateSpan // the span of the new blocks; if it names disks, no others are tried
	Avoid   []eggs.DiskID
	Label   Label // of the new blocks; their class and positions are filled in
	// Exchange returns the verb that moves the blocks of the scratch file into the span.
	Exchange func(scratch uint64, cookie []byte) *wire.Verb
	// Accept may refuse the disks that were chosen, before anything is written to them. It may be nil.
	Accept func([]*wire.Certificate) error
	// Shard sends one request.
	Shard func(context.Context, eggs.ShardID, ...*wire.Verb) (*wire.ShardReply, error)
	// Put writes the new blocks. With an error it returns the disks to avoid in the next attempt.
	Put    func(context.Context, []*wire.Certificate) ([]*wire.Proof, []eggs.DiskID, error)
	Logger *slog.Logger

	at      []int  // the positions of the new blocks; nil: all
	scratch uint64 // 0: not made yet
	cookie  []byte
}

// Positions returns a Swap of some blocks of a span for blocks with the same bytes. blocks are all of the span.
func Positions(file eggs.InodeID, offset int64, blocks []*wire.Certificate, class uint32, at []int) *Swap {
	size := blocks[0].Size
	init := &wire.InitiateSpan{
		Size: uint64(len(at)) * uint64(size), D: uint32(len(at)), Stripes: 1, CellSize: size, Class: class,
	}
	for i, cert := range blocks {
		if !slices.Contains(at, i) {
			init.Apart = append(init.Apart, cert.Disk)
		}
	}
	for n, i := range at {
		crc := blocks[i].Crc
		init.BlockCrcs = append(init.BlockCrcs, crc)
		if n == 0 {
			init.Crc = crc
		} else {
			init.Crc = erasure.CombineCRC(init.Crc, crc, int64(size))
		}
	}
	init.StripeCrcs = []uint32{init.Crc}
	return &Swap{File: file, Scratch: init, at: at, Exchange: func(scratch uint64, cookie []byte) *wire.Verb {
		swap := &wire.SwapSpan{File: uint64(file), Offset: uint64(offset), Scratch: scratch, Cookie: cookie}
		for _, i := range at {
			swap.Positions = append(swap.Positions, uint32(i))
			swap.Old = append(swap.Old, blocks[i].Block)
		}
		return &wire.Verb{Verb: &wire.Verb_SwapSpan{SwapSpan: swap}}
	}}
}

// Run makes the swap. It may be called once.
func (s *Swap) Run(ctx context.Context) error {
	s.addLabels()
	proofs, err := s.write(ctx)
	if err == nil {
		certify := &wire.CertifySpan{File: s.scratch, Cookie: s.cookie, Proofs: proofs}
		_, err = s.Shard(ctx, s.File.Shard(),
			&wire.Verb{Verb: &wire.Verb_CertifySpan{CertifySpan: certify}}, s.Exchange(s.scratch, s.cookie))
	}
	if err != nil && s.scratch != 0 && eggs.KindOf(err) != eggs.Indeterminate {
		// The collector need not wait for the file to expire.
		scrap := &wire.Verb{Verb: &wire.Verb_Scrap{Scrap: &wire.Scrap{File: s.scratch, Cookie: s.cookie}}}
		if _, serr := s.Shard(ctx, s.File.Shard(), scrap); serr != nil {
			s.Logger.Debug("a scratch file is left to expire", "file", eggs.InodeID(s.scratch), "err", serr)
		}
	}
	return err
}

// write makes the new blocks durable. When disks fail it retries on others.
func (s *Swap) write(ctx context.Context) ([]*wire.Proof, error) {
	for try := 0; ; try++ {
		certs, err := s.initiate(ctx)
		if err == nil && s.Accept != nil {
			err = s.Accept(certs)
		}
		if err != nil {
			return nil, err
		}
		proofs, bad, err := s.putRenewing(ctx, certs)
		switch {
		case err == nil:
			return proofs, nil
		case ctx.Err() != nil:
			return nil, &eggs.Error{Op: "client.PutBlock", Kind: eggs.Canceled, Err: ctx.Err()}
		case try == retries || len(s.Scratch.Disks) > 0:
			return nil, err
		}
		s.Avoid = slices.Concat(s.Avoid, bad)
	}
}

// putRenewing calls Put, and keeps the scratch file from expiring however long that takes.
func (s *Swap) putRenewing(ctx context.Context, certs []*wire.Certificate) ([]*wire.Proof, []eggs.DiskID, error) {
	renewing, stop := context.WithCancel(progress.Isolate(ctx))
	var renewer sync.WaitGroup
	defer renewer.Wait()
	defer stop()
	renewer.Go(func() {
		for backoff.Sleep(renewing, renewEvery) {
			touch := &wire.Verb{Verb: &wire.Verb_SetAttr{SetAttr: &wire.SetAttr{Id: s.scratch, Cookie: s.cookie}}}
			if _, err := s.Shard(renewing, s.File.Shard(), touch); err != nil {
				s.Logger.Debug("a scratch file may expire", "file", eggs.InodeID(s.scratch), "err", err)
			}
		}
	})
	return s.Put(ctx, certs)
}

// initiate requests disks for the scratch span.
func (s *Swap) initiate(ctx context.Context) ([]*wire.Certificate, error) {
	init := s.Scratch
	init.File, init.Cookie, init.Replace, init.Blacklist = s.scratch, s.cookie, s.scratch != 0, nil
	for _, d := range s.Avoid {
		init.Blacklist = append(init.Blacklist, uint64(d))
	}
	var verbs []*wire.Verb
	if s.scratch == 0 {
		verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{
			Mode: 0o600, Name: ScratchPrefix + s.File.String(), LifeNs: int64(scratchLife),
		}}})
	}
	verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_InitiateSpan{InitiateSpan: init}})
	reply, err := s.Shard(ctx, s.File.Shard(), verbs...)
	if err != nil {
		return nil, err
	}
	var certs []*wire.Certificate
	for _, r := range reply.GetResults() {
		if made := r.GetConstructed(); made != nil {
			s.scratch, s.cookie = made.Id, made.Cookie
		}
		certs = r.GetSpanInitiated().GetCertificates()
	}
	if s.scratch == 0 || len(certs) != len(init.BlockCrcs) {
		return nil, eggs.E("client.ReplaceBlocks", eggs.Corrupt, "the answer lacks the scratch file or certificates")
	}
	for i, d := range init.Disks {
		if i >= len(certs) || certs[i].Disk != d {
			return nil, eggs.E("client.ReplaceBlocks", eggs.Unsupported, "the shard chose other disks than were named")
		}
	}
	return certs, nil
}
