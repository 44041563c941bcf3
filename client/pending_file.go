package client

import (
	"cmp"
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/client/backlog"
	"eggsfs/internal/client/registration"
	"eggsfs/internal/model/erasure"
	"eggsfs/internal/model/inherit"
	"eggsfs/wire"
)

// pendingFile is a file whose Close has returned, and that write-behind will link. It has taken over the buffer, the
// attributes and the claim from the writer. Its name and its claim no longer change.
//
// Its steps run one after the other: the upload, if it has one; the link; and after a refusal the archive.
type pendingFile struct {
	transientFile

	// Set before its operation is queued.
	replaces eggs.InodeID // the file that has the name until the link is committed; 0: none
	actor    *wire.Actor  // who replaces that file; may be nil
	dirTime  eggs.Time    // the directory's mtime and ctime after the link
	span     *spanUpload  // nil: the content is inline, or stored already

	err      error // why it was lost; guarded by mu
	archives bool  // it was lost, and archiveAfter has taken it over; set before its operation ends
}

// attr returns the attributes that the file has once it is linked. Its operation is not queued yet.
func (p *pendingFile) attr() Attr {
	a := p.attrs.Attr
	a.Size, a.Holes, a.Lineage = p.content.size(), p.content.holes, p.succession.Lineage(p.id)
	a.Versioning = Versioning{History: inherit.HistoryOf(p.attrs.base.GetHistory())}
	a.Versioning.FirstOfOpen = p.firstOfOpen()
	a.Versioning.Partial = p.partial()
	return a
}

// setAttr changes the attributes, before the link is sent.
func (p *pendingFile) setAttr(s SetAttr, now eggs.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.attrs.set(s, now)
	p.attrs.freezeTimes()
}

// prepareUpload makes the buffer a span that op waits for, and returns the bytes of memory that its upload takes. op is
// not queued yet.
func (p *pendingFile) prepareUpload(op *pendingOp, l erasure.Layout) (bytes int) {
	data, size := p.content.buffered(), p.content.size()
	p.pinned = true // programs know the id, even if the upload fails
	p.span = &spanUpload{
		file: &p.transientFile, size: size, class: p.content.class(size), buf: p.content.takeBuffer(), pending: op,
		initiated: make(chan struct{}),
		encode:    func(l erasure.Layout) (*erasure.Encoded, error) { return erasure.Encode(l, data) },
	}
	return cap(data) + int(l.Parity.P)*int(l.BlockSize())
}

// encodeSpan computes the blocks of the span.
func (p *pendingFile) encodeSpan() error {
	u := p.span
	l, err := erasure.Plan(u.size, u.class.Parity, p.content.cell())
	if err == nil {
		u.enc, err = u.encode(l)
	}
	return err
}

// initiateVerbs returns the file's Construct and InitiateSpan, for a request that it shares with others.
func (p *pendingFile) initiateVerbs(avoid []eggs.DiskID) []*wire.Verb {
	p.mu.Lock()
	defer p.mu.Unlock()
	verbs, _ := p.span.initiateVerbs(avoid, false)
	verbs[1].GetInitiateSpan().After = 0 // the leader need not look for earlier spans
	return verbs
}

// initiated records the results of initiateVerbs, of which sent is the first.
func (p *pendingFile) initiated(sent *wire.Construct, results []*wire.Result) {
	p.span.granted, _ = p.span.parseInitiated(&wire.ShardReply{Results: results}, nil)
	p.mu.Lock()
	defer p.mu.Unlock()
	// Unless they have changed, the link needs no SetAttr for the times.
	if a := &p.attrs; a.Mtime != 0 && a.Atime != 0 && int64(a.Mtime) == sent.Mtime && int64(a.Atime) == sent.Atime {
		a.mtimeSet, a.atimeSet, a.mtimeSent, a.atimeSent = false, false, false, false
	}
}

// cacheSpan lets the next Open read the file from memory, unless its upload has ended.
func (p *pendingFile) cacheSpan() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if u := p.span; u.buf != nil {
		p.c.reads.KeepInline(p.id, u.buf.Bytes[:u.size])
	}
}

// releaseSpan frees the memory of the span, after its upload.
func (p *pendingFile) releaseSpan() {
	u := p.span
	if u.enc != nil {
		u.enc.Release()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	u.buf.Release()
	u.buf, u.encode = nil, nil
}

// linkVerbs complete and link the file in one request, as the lease cache has decided. mu is held.
func (p *pendingFile) linkVerbs() []*wire.Verb {
	link := p.newLink()
	link.IfAbsent, link.Replaces = link.IfAbsent || p.replaces == 0, cmp.Or(link.Replaces, uint64(p.replaces))
	link.Ctime, link.DirTime = int64(p.attrs.Ctime), int64(p.dirTime)
	p.markExclusive(link, false)
	v := linkVerb(link)
	v.Actor = p.actor
	return append(p.completeVerbs(), v)
}

// joinedVerbs returns linkVerbs for a request that the file shares with others, and the reservation of its name or nil.
func (p *pendingFile) joinedVerbs() ([]*wire.Verb, *registration.Claim) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.linkVerbs(), p.reservation()
}

// commitLink is the pendingOp.run of a file. It links the file with a request of its own.
func commitLink(ctx context.Context, op *pendingOp) error {
	p := op.created
	stored, err := op.awaitContent()
	if err != nil {
		if !stored {
			p.c.spawn(p.scrapper(p.scrapVerbs(true)))
		}
		return p.end(ctx, op, stored, err)
	}
	reply, err := p.requestFor(ctx, op, p.linkVerbs)
	kind := eggs.KindOf(err)
	refusedByShard := reply != nil && kind != eggs.BadSession
	refusedByFence := kind == eggs.Exist || kind == eggs.Evicted
	return p.end(ctx, op, refusedByShard || refusedByFence, err)
}

// end frees the buffer and the claim, and returns err, the outcome of the link. With archive, a file that was not
// linked is kept.
func (p *pendingFile) end(ctx context.Context, op *pendingOp, archive bool, err error) error {
	if err == nil {
		p.cacheSmall()
		p.release()
		p.endClaim(ctx)
		return nil
	}
	p.mu.Lock()
	p.err = failIn("Close", p.dir, p.name, &eggs.Error{Kind: eggs.IO, Err: err})
	p.mu.Unlock()
	p.archives = archive && p.archiveAfter(op, err)
	if !p.archives {
		p.release()
	}
	if p.claim != nil {
		p.claim.Release(ctx) // the next reservation in the directory waits for this
	}
	return err
}

func (p *pendingFile) release() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.releaseContent()
}

// archiveAfter archives a file whose link was refused, in the background. Its requests would wait for that operation,
// so they start when it is done. It reports whether it has taken over the buffer.
func (p *pendingFile) archiveAfter(op *pendingOp, refusal error) bool {
	return p.content.size() > 0 && p.c.spawn(func() {
		<-op.done
		defer p.release()
		err := p.sendContent(p.c.ctx)
		if err == nil {
			err = p.archive(p.c.ctx)
		}
		loss := op.loss(refusal)
		loss.Revises, loss.Fate = true, backlog.Unsaved
		if err != nil {
			p.c.log.Warn("a refused file could not be archived", "dir", p.dir, "name", p.name, "err", err)
		} else {
			loss.Fate, loss.Version = backlog.Kept, p.attrs.Ctime
		}
		p.c.writeBehind.tellLoss(loss)
	})
}

// linkErr returns why the file was lost, or nil.
func (p *pendingFile) linkErr() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}
