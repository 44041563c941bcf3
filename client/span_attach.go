package client

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// markInitiated records where the span is stored, and which spans the same request has attached.
func (u *spanUpload) markInitiated(reply *wire.ShardReply, attach []*spanUpload) error {
	u.file.mu.Lock()
	defer u.file.mu.Unlock()
	if u.inScratch && u.cookie == nil {
		r, err := resultOf(reply, len(reply.Results)-2, (*wire.Result).GetConstructed)
		if err != nil {
			return err
		}
		u.scratch, u.cookie = eggs.InodeID(r.Id), r.Cookie
	}
	s := &u.file.content
	s.markAttached(attach)
	if !slices.Contains(s.unattached, u) {
		s.unattached = append(s.unattached, u)
	}
	return nil
}

// attachVerbs attach spans whose blocks are written: each is certified, and adopted if it is in a scratch file. mu is
// held.
func (f *transientFile) attachVerbs(spans []*spanUpload) (verbs []*wire.Verb) {
	for _, u := range spans {
		certify := &wire.CertifySpan{File: f.fileRef(), Cookie: f.cookie, Offset: uint64(u.off), Proofs: u.proofs}
		if u.inScratch {
			certify.File, certify.Cookie, certify.Offset = uint64(u.scratch), u.cookie, 0
		}
		verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_CertifySpan{CertifySpan: certify}})
		if u.inScratch {
			verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_AdoptSpan{AdoptSpan: &wire.AdoptSpan{
				File: uint64(f.id), Cookie: f.cookie, Offset: uint64(u.off),
				Scratch: uint64(u.scratch), ScratchCookie: u.cookie,
			}}})
		}
	}
	return verbs
}

// pendingVerbs construct the file if necessary, attach spans, and add the queue, which follows them. mu is held.
func (f *transientFile) pendingVerbs(spans []*spanUpload) (verbs []*wire.Verb) {
	if f.cookie == nil {
		verbs = append(verbs, f.construct())
	}
	return slices.Concat(verbs, f.attachVerbs(spans), f.content.queue.Verbs(f.fileRef(), f.cookie))
}

// attachSpans waits for all uploads, and gives the shard all that has left the buffer, so that it can be read. w.wmu is
// held.
func (s *spanStream) attachSpans() error {
	if u := s.last; u != nil {
		if <-u.done; u.err != nil {
			return s.w.setError(u.err)
		}
	}
	s.w.mu.Lock()
	spans, queued := slices.Clone(s.unattached), s.queue.Len()
	s.w.mu.Unlock()
	if len(spans)+queued == 0 {
		return nil
	}
	reply, err := s.w.request(s.w.ctx, func() []*wire.Verb { return s.w.pendingVerbs(spans) })
	if err == nil {
		err = s.w.constructed(reply)
	}
	if err != nil {
		return s.w.setError(err)
	}
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	s.attached, s.unattached = s.start, nil
	s.queue.Sent()
	return nil
}
