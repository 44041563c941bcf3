package sim

import (
	"hash/crc32"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/wire"
)

// writtenSpan is what the writer of a span knows of it.
type writtenSpan struct {
	parity eggs.Parity
	want   eggs.Parity // what the policy wants, if the span has fewer blocks
	cell   uint32
	size   uint64
	crc    uint32
	blocks []uint32 // checksums
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func crcOf(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

// contentOf returns the bytes of a small file.
func contentOf(token uint64) []byte {
	return []byte{byte(token), byte(token >> 8), byte(token >> 16), 'x'}
}

// inlineSpans returns the spans of a small file.
func inlineSpans(token uint64) []writtenSpan {
	data := contentOf(token)
	return []writtenSpan{{size: uint64(len(data)), crc: crcOf(data)}}
}

// shortLife is how long the files of slow writers may stay under construction. Others have two hours.
const shortLife = 4 * time.Second

// writer is a file under construction.
type writer struct {
	c      *actor
	f      *file
	to     place
	file   uint64 // 0 until it is constructed
	cookie []byte
	short  bool // the file expires after shortLife
	offset uint64

	certify *wire.Verb // certifies the last span; sent with the next request
}

// write makes a file, with its bytes in the shard or in spans. It returns nil if the file certainly does not exist.
func (c *actor) write() *file {
	w := &writer{c: c, to: c.newPlace(), short: c.to(6) == 0}
	w.f = &file{token: c.token()}
	if c.to(3) == 0 {
		w.f.spans = inlineSpans(w.f.token)
		_, err := c.create(w.to.dir, w.to.name, w.f.token, c.to(2) == 0)
		return w.linked(err)
	}
	if c.to(4) == 0 {
		return w.writeLeased()
	}
	for range 1 + c.to(3) {
		if !w.span() {
			return nil // the collector removes what is left
		}
		if w.short && c.to(3) == 0 && !backoff.Sleep(c.w.ctx, c.w.seed.between(0, 2*shortLife, 'l', c.next())) {
			return nil
		}
	}
	w.f.id = eggs.InodeID(w.file)
	if c.to(4) == 0 {
		w.tryWrongCookie()
	}
	return w.linked(c.change(w.to.dir, w.withCertify(&wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: &wire.LinkFile{
		File: w.file, Cookie: w.cookie, Dir: uint64(w.to.dir), Name: w.to.name, IfAbsent: c.to(2) == 0,
	}}})...))
}

// linked records the outcome of the request that gives the file its name.
func (w *writer) linked(err error) *file {
	w.refused("link", err)
	w.c.noteCreate(w.f.token, err)
	if err != nil && eggs.KindOf(err) != eggs.Indeterminate {
		return nil
	}
	w.f.at, w.f.absent, w.f.was = []place{w.to}, err != nil, w.to
	return w.f
}

// refused checks a failed request. The directory may have been removed, and a slow writer's file may have expired, but
// no other.
func (w *writer) refused(what string, err error) {
	w.c.checkError(what, err)
	if eggs.KindOf(err) == eggs.Expired && !w.short && !w.c.w.clockLeaps {
		w.c.w.fault(28, "client %d: file %x has expired, though its writer was not slow", w.c.id, w.file)
	}
}

// tryWrongCookie tries to change the file with its id and another file's cookie, which must fail.
func (w *writer) tryWrongCookie() {
	other := w.c.w.key.Cookie(eggs.InodeID(w.file + 1))
	verb := pick(w.c.stream, []*wire.Verb{
		{Verb: &wire.Verb_Scrap{Scrap: &wire.Scrap{File: w.file, Cookie: other}}},
		{Verb: &wire.Verb_LinkFile{LinkFile: &wire.LinkFile{
			File: w.file, Cookie: other, Dir: uint64(w.to.dir), Name: w.c.newPlace().name,
		}}},
	})
	if w.c.change(w.to.dir, verb) == nil {
		w.c.w.fault(29, "client %d: file %x was changed by somebody who has not its cookie", w.c.id, w.file)
	}
}

// withCertify returns a verb, preceded by the certification of the last span if that is still to be sent.
func (w *writer) withCertify(v *wire.Verb) []*wire.Verb {
	if w.certify == nil {
		return []*wire.Verb{v}
	}
	return []*wire.Verb{w.certify, v}
}

// span writes one more span. When a disk fails it tries others, a few times. It reports false when the writer gives up
// or dies.
func (w *writer) span() bool {
	c := w.c
	parities := []eggs.Parity{{D: 1, P: 1}, {D: 2, P: 1}, {D: 4, P: 2}}
	s := writtenSpan{parity: pick(c.stream, parities), crc: uint32(c.next()), cell: eggs.CellAlign}
	s.size = 1 + c.next()%(uint64(s.parity.D)*eggs.CellAlign)
	if c.to(4) == 0 { // as a client does that finds too few disks
		if p, ok := s.parity.Fit(s.parity.Blocks() - 1 - c.to(3)); ok {
			s.parity, s.want, s.cell = p, s.parity, eggs.CellAlign*uint32(s.parity.D)
		}
	}
	for range s.parity.Blocks() {
		s.blocks = append(s.blocks, uint32(c.next()))
	}
	var avoid []uint64
	old := make([]*wire.Proof, len(s.blocks)) // proofs of blocks that were replaced
	for try := range 6 {
		certs, ok := w.initiate(s, avoid, try > 0)
		if !ok || c.to(80) == 0 {
			return false
		}
		proofs, bad := w.put(certs, old)
		if bad == 0 && c.to(8) > 0 {
			w.certify = w.certification(proofs)
			w.f.spans = append(w.f.spans, s)
			w.offset += s.size
			return true
		}
		avoid = nil
		if bad != 0 && c.to(2) == 0 {
			avoid = append(avoid, bad)
		}
		old = proofs
	}
	return false
}

func (w *writer) certification(proofs []*wire.Proof) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_CertifySpan{CertifySpan: &wire.CertifySpan{
		File: w.file, Cookie: w.cookie, Offset: w.offset, Proofs: slices.Clone(proofs),
	}}}
}

// initiation returns the verb that asks for the blocks of a span.
func (w *writer) initiation(s writtenSpan, avoid []uint64, replace bool) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_InitiateSpan{InitiateSpan: &wire.InitiateSpan{
		File: w.file, Cookie: w.cookie, Offset: w.offset, Size: s.size, Crc: s.crc,
		D: uint32(s.parity.D), P: uint32(s.parity.P), Stripes: 1, CellSize: s.cell,
		WantD: uint32(s.want.D), WantP: uint32(s.want.P),
		BlockCrcs: s.blocks, StripeCrcs: []uint32{s.crc}, Blacklist: avoid, Replace: replace,
	}}}
}

// initiate requests disks for a span. Sometimes it repeats the request with only the blacklist changed. The response
// must name the same blocks, or the first ones would leak.
func (w *writer) initiate(s writtenSpan, avoid []uint64, replace bool) ([]*wire.Certificate, bool) {
	c := w.c
	verbs := w.withCertify(w.initiation(s, avoid, replace))
	if w.file == 0 {
		made := &wire.Construct{Mode: 0o644, Uid: uint32(w.f.token), Dir: uint64(w.to.dir), Name: w.to.name}
		if w.short {
			made.LifeNs = int64(shortLife)
		}
		verbs = slices.Insert(verbs, 0, &wire.Verb{Verb: &wire.Verb_Construct{Construct: made}})
	}
	reply, err := c.Shard(c.w.ctx, w.to.dir.Shard(), verbs...)
	if w.refused("initiate", err); err != nil {
		return nil, false
	}
	if w.file == 0 {
		made := reply.Results[0].GetConstructed()
		w.file, w.cookie = made.Id, made.Cookie
	}
	w.certify = nil
	certs := reply.Results[len(reply.Results)-1].GetSpanInitiated().GetCertificates()
	if c.to(5) > 0 {
		return certs, true
	}
	reply, err = c.Shard(c.w.ctx, w.to.dir.Shard(), w.initiation(s, []uint64{certs[0].Disk}, false))
	if w.refused("initiate", err); err != nil {
		return nil, false
	}
	for i, x := range reply.Results[0].GetSpanInitiated().GetCertificates() {
		if x.Block != certs[i].Block {
			c.w.fault(24, "client %d: block %x of file %x was chosen, and then %x in its place", c.id, certs[i].Block,
				w.file, x.Block)
		}
	}
	return certs, true
}

// put writes the blocks. bad is a disk that failed; it may have stored its block anyway.
func (w *writer) put(certs []*wire.Certificate, old []*wire.Proof) (proofs []*wire.Proof, bad uint64) {
	proofs = make([]*wire.Proof, len(certs))
	mistaken := -1
	for i, cert := range certs {
		if old[i].GetDisk() == cert.Disk && mistaken < 0 {
			mistaken, proofs[i] = i, old[i]
			continue
		}
		p, err := w.c.w.putBlock(w.c.w.ctx, w.c.id, cert)
		if err != nil {
			return proofs, cert.Disk
		}
		proofs[i] = p
	}
	if mistaken < 0 || w.tryWrongProof(proofs) {
		return proofs, 0
	}
	p, err := w.c.w.putBlock(w.c.w.ctx, w.c.id, certs[mistaken])
	if err != nil {
		return proofs, certs[mistaken].Disk
	}
	proofs[mistaken] = p
	return proofs, 0
}

// tryWrongProof certifies a span with the proof of a replaced block, which was on the same disk with the same bytes.
// It reports whether the shard accepted that. Then the span has a block that nobody wrote, and the checks will find
// it.
func (w *writer) tryWrongProof(proofs []*wire.Proof) bool {
	return w.c.change(w.to.dir, w.certification(proofs)) == nil
}
