package client

import (
	"context"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/blockio"
	"eggsfs/internal/erasure"
	"eggsfs/wire"
)

// maxReplace bounds how often disks are chosen anew for one span.
const maxReplace = 8

// spanUpload is one span on its way to its blocks.
type spanUpload struct {
	w         *writer
	off, size int64
	class     eggs.SpanClass   // of the policy
	enc       *erasure.Encoded // narrower than that, when there are too few disks
	encode    encoder
	begun     chan struct{}   // closed when it has its disks, or has failed
	done      chan struct{}   // closed when it has arrived, or failed, and so have those before it
	arrived   chan struct{}   // closed when it has arrived
	buf       *erasure.Buffer // until done; mu

	// Where the span lies until the file gets it; mu.
	ahead   bool // in a scratch file, since the file lacks an earlier span
	scratch eggs.InodeID
	cookie  []byte // of scratch, once constructed

	// Set before done is closed.
	err    error
	proofs []*wire.Proof // also before arrived is closed
}

// encoder cuts the bytes of a span as a layout says.
type encoder func(erasure.Layout) (*erasure.Encoded, error)

// finished reports whether the span has arrived, or failed.
func (u *spanUpload) finished() bool {
	select {
	case <-u.done:
		return true
	default:
		return false
	}
}

// readBuffered reads from the span while it is in memory. After that it returns 0.
func (u *spanUpload) readBuffered(p []byte, off int64) int {
	u.w.mu.Lock()
	defer u.w.mu.Unlock()
	if u.buf == nil {
		return 0
	}
	return copy(p, u.buf.Bytes[off-u.off:u.size])
}

// sendSpan hands the span that is full over to the background. wmu is held.
func (w *writer) sendSpan() error {
	size := int64(w.fill)
	if err := w.charge(w.ctx, w.start+size, false); err != nil {
		return w.setError(err)
	}
	class := w.class(size)
	l, err := erasure.Plan(size, class.Parity, w.cell())
	if err != nil {
		return w.setError(err)
	}
	data := w.buf.Bytes[:size]
	if size >= minHole && blockio.OnlyZeros(nil, [][]byte{data}) {
		w.noteHole(w.start, size)
	}
	encode := func(l erasure.Layout) (*erasure.Encoded, error) { return erasure.Encode(l, data) }
	return w.startUpload(class, l, encode)
}

// startUpload has the next span encoded and sent in the background. It waits while two spans are on their way already.
// encode must be able to make the same bytes for another layout until the span has arrived. wmu is held.
func (w *writer) startUpload(class eggs.SpanClass, l erasure.Layout, encode encoder) error {
	if w.older != nil {
		<-w.older.done
	}
	prev := w.upload
	u := &spanUpload{
		w: w, off: w.start, size: l.Size, class: class, encode: encode, buf: w.buf,
		begun: make(chan struct{}), arrived: make(chan struct{}), done: make(chan struct{}),
	}
	w.mu.Lock()
	w.buf = nil
	w.start += u.size
	w.fill = 0
	w.mu.Unlock()
	w.older, w.upload = prev, u
	if !w.c.spawn(func() { u.run(l, prev) }) {
		u.err = eggs.E("client.Write", eggs.Canceled, "the client is closed")
		close(u.begun)
		close(u.done)
	}
	return nil
}

// run encodes the span, uploads it while the one before is on its way, and frees its memory.
func (u *spanUpload) run(l erasure.Layout, prev *spanUpload) {
	enc, err := u.encode(l)
	if u.enc = enc; err == nil {
		if err = u.awaitTurn(prev); err == nil {
			err = u.transfer()
		}
	}
	if err == nil {
		close(u.arrived)
	}
	if enc := u.enc; enc != nil {
		enc.Release()
	}
	u.w.mu.Lock()
	buf := u.buf
	u.buf = nil
	u.w.mu.Unlock()
	buf.Release()
	if prev != nil {
		if <-prev.done; prev.err != nil {
			err = prev.err
		}
	}
	u.err = err
	if u.failedToBegin() {
		close(u.begun)
	}
	close(u.done)
}

// awaitTurn returns when the span before has its disks. In a cluster that can't adopt spans it must have arrived.
func (u *spanUpload) awaitTurn(prev *spanUpload) error {
	if prev == nil {
		return nil
	}
	<-prev.begun
	u.w.mu.Lock()
	adopts := u.w.adopts
	u.w.mu.Unlock()
	if !adopts {
		<-prev.done
	}
	if prev.finished() {
		return prev.err
	}
	return nil
}

// failedToBegin reports whether no initiate was answered.
func (u *spanUpload) failedToBegin() bool {
	select {
	case <-u.begun:
		return false
	default:
		return true
	}
}

// transfer initiates the span and writes its blocks. When disks fail it begins anew on others.
func (u *spanUpload) transfer() error {
	ctx := u.w.ctx
	var failed, busy []eggs.DiskID
	for try := 0; ; try++ {
		certs, err := u.initiate(ctx, failed, busy, try > 0)
		if err != nil {
			return err
		}
		if try == 0 {
			close(u.begun)
		}
		proofs, failures := u.putBlocks(ctx, certs)
		if failures.err == nil {
			u.proofs = proofs
			return nil
		}
		if ctx.Err() != nil {
			return &eggs.Error{Op: "client.Write", Kind: eggs.Canceled, Err: ctx.Err()}
		}
		if try == maxReplace {
			return failures.final("client.Write")
		}
		u.w.c.replaced.Add(1)
		u.w.c.log.Warn("a span's disks failed, others are chosen", "file", u.w.ID(),
			"offset", u.off, "disks", failures.bad, "busy", failures.busy, "err", failures.err)
		failed, busy = append(failed, failures.bad...), failures.busy
	}
}

// initiate asks for the span's disks. failed are the disks that this span has met. When there are too few disks for the
// policy, the span waits as long as a restart takes. After that it makes do with those that there are. The busy
// disks are avoided only if enough others remain.
func (u *spanUpload) initiate(ctx context.Context, failed, busy []eggs.DiskID, replace bool) (
	[]*wire.Certificate, error,
) {
	c := u.w.c
	for try := 0; ; try++ {
		all := c.blocks.Unwritable()
		own := slices.DeleteFunc(slices.Clone(failed), func(d eggs.DiskID) bool { return !slices.Contains(all, d) })
		all = append(all, busy...)
		avoid := own
		if try%2 == 0 { // disks on which other spans failed are avoided, too, unless that leaves too few
			avoid = all
		}
		var settled []*spanUpload
		reply, err := u.w.request(ctx, func() (verbs []*wire.Verb) {
			verbs, settled = u.initiateVerbs(avoid, replace)
			return verbs
		})
		wide := u.enc.Layout.Parity == u.class.Parity
		if err == nil {
			c.shortages.end(u.enc.Layout.Parity.Blocks())
			return u.initiated(reply, settled)
		}
		switch {
		case eggs.KindOf(err) != eggs.NoSpace:
			return nil, err
		case try%2 == 0 && len(all) > len(own):
		case !wide || u.shortageLasts(ctx):
			if ok, nerr := u.narrow(own); nerr != nil {
				return nil, nerr
			} else if !ok {
				return nil, err
			}
		default:
			select {
			case <-ctx.Done():
				return nil, err
			case <-time.After(noSpaceWait):
			}
		}
	}
}

// initiateVerbs begin the span: construct, if it is the first one, what gives the file the spans before that have
// arrived, and initiate. If the file still lacks one, this span begins in a scratch file. mu is held.
func (u *spanUpload) initiateVerbs(avoid []eggs.DiskID, replace bool) (verbs []*wire.Verb, settled []*spanUpload) {
	w := u.w
	if w.cookie == nil {
		verbs = append(verbs, w.constructVerb())
	}
	if !replace {
		for _, s := range w.unsettled {
			if !s.hasArrived() {
				break
			}
			settled = append(settled, s)
		}
		verbs = append(verbs, w.settleVerbs(settled)...)
		u.ahead = len(settled) < len(w.unsettled)
	}
	file, cookie, offset := w.fileRef(), w.cookie, u.off
	if u.ahead {
		file, cookie, offset = uint64(u.scratch), u.cookie, 0
		if u.cookie == nil {
			verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{}}})
		}
	}
	l := u.enc.Layout
	init := &wire.InitiateSpan{
		File: file, Cookie: cookie, Offset: uint64(offset), Size: uint64(u.size), After: uint64(w.id),
		Crc: u.enc.CRC, D: uint32(l.Parity.D), P: uint32(l.Parity.P), Stripes: uint32(l.Stripes),
		CellSize: l.CellSize, Class: uint32(u.class.Class),
		BlockCrcs: u.enc.BlockCRCs, StripeCrcs: u.enc.StripeCRCs, Replace: replace, ByDefault: w.byDefault,
	}
	if p := u.class.Parity; p != l.Parity {
		init.WantD, init.WantP = uint32(p.D), uint32(p.P)
	}
	for _, d := range avoid {
		init.Blacklist = append(init.Blacklist, uint64(d))
	}
	return append(verbs, &wire.Verb{Verb: &wire.Verb_InitiateSpan{InitiateSpan: init}}), settled
}

// initiated takes cookies and certificates from the answer, and notes the spans that the file has got.
func (u *spanUpload) initiated(reply *wire.ShardReply, settled []*spanUpload) ([]*wire.Certificate, error) {
	if err := u.w.constructed(reply); err != nil {
		return nil, err
	}
	if err := u.noteBegun(reply, settled); err != nil {
		return nil, err
	}
	r, err := resultOf[*wire.Result_SpanInitiated](reply, len(reply.Results)-1)
	if err != nil {
		return nil, err
	}
	certs := r.SpanInitiated.GetCertificates()
	if len(certs) != u.enc.Layout.Parity.Blocks() {
		return nil, eggs.E("client.Write", eggs.Corrupt, "the answer has too few certificates")
	}
	return certs, nil
}

// fileRef is the file in a verb. 0 means the file that the same request constructs. mu is held.
func (w *writer) fileRef() uint64 {
	if w.cookie == nil {
		return 0
	}
	return uint64(w.id)
}

// constructVerb makes the file with the attributes as of now. mu is held.
func (w *writer) constructVerb() *wire.Verb {
	v := &wire.Construct{
		Id: uint64(w.id), Mode: w.attr.Mode, Uid: w.attr.UID, Gid: w.attr.GID,
		Dir: uint64(w.dir), Name: w.name,
	}
	if w.mtimeSet {
		v.Mtime = int64(w.attr.Mtime)
	}
	w.mtimeSent = w.mtimeSet
	w.atimeSent = w.atimeSet
	if w.atimeSet {
		v.Atime = int64(w.attr.Atime)
	}
	w.set = 0
	return &wire.Verb{Verb: &wire.Verb_Construct{Construct: v}}
}

// constructed takes the cookie from the answer to a request that began with construct.
func (w *writer) constructed(reply *wire.ShardReply) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cookie != nil {
		return nil
	}
	r, err := resultOf[*wire.Result_Constructed](reply, 0)
	if err != nil {
		return err
	}
	if eggs.InodeID(r.Constructed.Id) != w.id || len(r.Constructed.Cookie) == 0 {
		return eggs.E("client.Write", eggs.Corrupt, "another file was constructed")
	}
	w.cookie, w.adopts = r.Constructed.Cookie, r.Constructed.Adopts
	return nil
}
