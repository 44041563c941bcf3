package client

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// markInitiated records where the span is stored, and which spans the same request has attached.
func (u *spanUpload) markInitiated(reply *wire.ShardReply, attach []*spanUpload) error {
	w := u.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if u.inScratch && u.cookie == nil {
		r, err := resultOf[*wire.Result_Constructed](reply, len(reply.Results)-2)
		if err != nil {
			return err
		}
		u.scratch, u.cookie = eggs.InodeID(r.Constructed.Id), r.Constructed.Cookie
	}
	w.spans.markAttached(attach)
	if !slices.Contains(w.spans.unattached, u) {
		w.spans.unattached = append(w.spans.unattached, u)
	}
	return nil
}

// markAttached records that the shard has attached the next spans. w.mu is held.
func (s *spanStream) markAttached(spans []*spanUpload) {
	for _, u := range spans {
		s.attached = u.off + u.size
	}
	s.unattached = s.unattached[len(spans):]
}

// attachVerbs attach spans whose blocks are written: each is certified, and adopted if it is in a scratch file. w.mu is
// held.
func (s *spanStream) attachVerbs(spans []*spanUpload) (verbs []*wire.Verb) {
	for _, u := range spans {
		certify := &wire.CertifySpan{File: s.w.fileRef(), Cookie: s.w.cookie, Offset: uint64(u.off), Proofs: u.proofs}
		if u.inScratch {
			certify.File, certify.Cookie, certify.Offset = uint64(u.scratch), u.cookie, 0
		}
		verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_CertifySpan{CertifySpan: certify}})
		if u.inScratch {
			verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_AdoptSpan{AdoptSpan: &wire.AdoptSpan{
				File: uint64(s.w.id), Cookie: s.w.cookie, Offset: uint64(u.off),
				Scratch: uint64(u.scratch), ScratchCookie: u.cookie,
			}}})
		}
	}
	return verbs
}

// pendingVerbs construct the file if necessary, attach spans, and add the queue, which follows them. w.mu is held.
func (s *spanStream) pendingVerbs(spans []*spanUpload) (verbs []*wire.Verb) {
	if s.w.cookie == nil {
		verbs = append(verbs, s.w.attrs.construct(s.w.dir, s.w.name))
	}
	return slices.Concat(verbs, s.attachVerbs(spans), s.queue.Verbs(s.w.fileRef(), s.w.cookie))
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
	reply, err := s.w.request(s.w.ctx, func() []*wire.Verb { return s.pendingVerbs(spans) })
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
