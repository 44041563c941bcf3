package client

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/model/erasure"
	"eggsfs/wire"
)

// Close atomically makes the file durable and visible under its name.
func (w *writer) Close(ctx context.Context) (replaced eggs.InodeID, err error) {
	w.wmu.Lock()
	defer w.wmu.Unlock()
	deferred := false
	if err = w.usable(); err == nil {
		replaced, deferred, err = w.publish(ctx)
	}
	if err != nil {
		if unknown := eggs.KindOf(err) == eggs.Indeterminate; unknown || !w.keepOpen {
			w.setError(err)
			w.abandon(!unknown)
		}
		return 0, failIn("Close", w.ID(), w.name, err)
	}
	w.charged.file.Linked(w.spans.size())
	if deferred {
		w.currentClaim().Deferred()
		return replaced, nil
	}
	w.end(closed)
	w.currentClaim().Linked(ctx, w.dir, w.name)
	return replaced, nil
}

// publish uploads the remaining bytes and links the file. deferred means that the link is still pending. wmu is held.
func (w *writer) publish(ctx context.Context) (replaced eggs.InodeID, deferred bool, err error) {
	if err := eggs.CheckName(w.name); err != nil {
		return 0, false, err
	}
	if err := w.checkIdentityFits(); err != nil {
		return 0, false, err
	}
	stop := context.AfterFunc(ctx, w.cancel) // cancels the uploads
	defer stop()
	w.spans.reserved.Close(2 * w.spans.fill) // with parity
	defer w.spans.reserved.Release()
	if replaced, deferred, err = w.c.behind().deferUpload(ctx, w); deferred || err != nil {
		return replaced, deferred, err
	}
	if replaced, done, err := w.publishLeased(ctx); done {
		return replaced, false, err
	}
	if err := w.spans.sendTail(); err != nil {
		return 0, false, err
	}
	if u := w.spans.last; u != nil {
		<-u.done
		if u.err != nil {
			return 0, false, u.err
		}
	}
	if err := w.charge(ctx, w.spans.size(), true); err != nil {
		return 0, false, err
	}
	return w.link(ctx)
}

// contentVerbs construct the file if necessary, add what has left the buffer, and add the buffered bytes as an inline
// or leased span. mu is held.
func (w *writer) contentVerbs() []*wire.Verb {
	verbs := w.spans.pendingVerbs(w.spans.unattached)
	if w.spans.fill == 0 {
		return verbs
	}
	if v := w.spans.leased; v != nil {
		v.Span.File, v.Span.Cookie = w.fileRef(), w.cookie
		return append(verbs, &wire.Verb{Verb: &wire.Verb_AddLeasedSpan{AddLeasedSpan: v}})
	}
	data := w.spans.buf.Bytes[:w.spans.fill]
	return append(verbs, &wire.Verb{Verb: &wire.Verb_AddInline{AddInline: &wire.AddInline{
		File: w.fileRef(), Cookie: w.cookie, Offset: uint64(w.spans.start), Data: data, Crc: erasure.CRC(data),
	}}})
}

// linkVerbs complete and link the file in one request. mu is held.
func (w *writer) linkVerbs() []*wire.Verb {
	verbs, file := w.contentVerbs(), w.fileRef()
	if set := w.attrs.unsent(file, w.cookie); set.Set != 0 {
		verbs = append(verbs, setAttrVerb(set))
	}
	xattrs := w.storedXattrs()
	for name := range w.attrs.sent {
		if _, kept := xattrs[name]; !kept {
			verbs = append(verbs, xattrVerb(&wire.SetXattr{Id: file, Cookie: w.cookie, Name: name, Remove: true}))
		}
	}
	verbs = append(verbs, xattrVerbs(file, w.cookie, xattrs)...)
	link := &wire.LinkFile{
		File: file, Cookie: w.cookie, Dir: uint64(w.dir), Name: w.name, Replaces: uint64(w.mustReplace),
		ObjectLock: wire.ObjectLockOf(w.version.lock), Origin: int64(w.version.origin), FreeSince: int64(w.freeSince),
	}
	if w.state == linkPending {
		link.IfAbsent, link.Replaces, link.Ctime = w.replacing == 0, uint64(w.replacing), int64(w.attrs.Ctime)
		link.DirTime = int64(w.attrs.dirTime)
	}
	w.succeed(link)
	w.markExclusive(link)
	return append(verbs, linkVerb(link))
}

// linked records that the shard has linked the file at t.
func (w *writer) linked(t eggs.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.attrs.linked(t)
}

// end frees what the writer holds. wmu is held.
func (w *writer) end(state writerState) {
	if state == closed {
		w.spans.cacheSmall()
	}
	w.cancel()
	w.endCharge()
	w.c.files.removeWriter(w)
	if w.spans.reader != nil {
		w.spans.reader.Close()
		w.spans.reader = nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.state = state
	w.spans.release()
}

// Abort discards the file, unless Close has returned.
func (w *writer) Abort() {
	w.mu.Lock()
	pending := w.state == linkPending
	w.mu.Unlock()
	if pending {
		return // write-behind holds wmu until the cluster answers
	}
	w.cancel() // cancels the uploads
	w.wmu.Lock()
	defer w.wmu.Unlock()
	w.abandon(true)
}

// abandon ends the writer. With scrap it also tells the shard to discard the file, mostly in the background;
// otherwise the file expires at its deadline. wmu is held.
func (w *writer) abandon(scrap bool) {
	w.mu.Lock()
	state, isHolder := w.state, w.isHolder
	w.mu.Unlock()
	if state != writing {
		return
	}
	w.cancel()
	if w.spans.last != nil {
		<-w.spans.last.done
	}
	w.end(aborted)
	w.currentClaim().Leave()
	switch verbs := w.scrapVerbs(scrap); {
	case isHolder: // repair and the safety counts cover its shared spans only once it is scrapped
		w.scrapper(verbs)()
	case len(verbs) > 0:
		w.c.spawn(w.scrapper(verbs))
	}
}

// scrapper returns a function that sends scrapVerbs on a best-effort basis.
func (w *writer) scrapper(verbs []*wire.Verb) func() {
	w.mu.Lock()
	s, id := w.sess, w.id
	w.mu.Unlock()
	return func() {
		ctx, cancel := context.WithTimeout(w.c.ctx, scrapTimeout)
		defer cancel()
		for _, v := range verbs {
			if _, err := w.c.commit(ctx, shardChange{shard: w.shard, session: s}, v); err != nil {
				w.c.log.Debug("an abandoned file is left to its deadline", "file", id, "err", err)
			}
		}
	}
}

// scrapVerbs discard the file and its scratch files. An id that was certainly not used is returned to the pool, since a
// session may have only a limited number of unused ones.
func (w *writer) scrapVerbs(scrap bool) (verbs []*wire.Verb) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if scrap && w.cookie != nil {
		verbs = append(verbs, scrapVerb(w.id, w.cookie))
	}
	for _, u := range w.spans.unattached {
		if u.inScratch {
			verbs = append(verbs, scrapVerb(u.scratch, u.cookie))
		}
	}
	switch {
	case w.cookie != nil || w.idMaybeUsed:
	case w.pinned:
		w.c.spendID(w.sess, w.id)
	default:
		returnID(w.sess, w.id)
	}
	return verbs
}
