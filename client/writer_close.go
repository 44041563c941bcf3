package client

import (
	"context"
	"maps"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/erasure"
	"eggsfs/wire"
)

// Close makes the file durable and visible under its name, whole.
func (w *writer) Close(ctx context.Context) (replaced eggs.InodeID, err error) {
	w.wmu.Lock()
	defer w.wmu.Unlock()
	if err := w.usable(); err != nil {
		w.giveUp(true)
		return 0, fail("Close", w.ID(), w.name, notExistIfRemoved(err))
	}
	replaced, left, err := w.publish(ctx)
	if left {
		w.finishReservation()
		return replaced, nil
	}
	if err != nil {
		w.setError(err)
		w.giveUp(eggs.KindOf(err) != eggs.Indeterminate)
		return 0, fail("Close", w.ID(), w.name, notExistIfRemoved(err))
	}
	w.end(closed)
	w.finishReservation()
	return replaced, nil
}

// publish sends what is left and links the file. left: its name will be linked later. wmu is held.
func (w *writer) publish(ctx context.Context) (replaced eggs.InodeID, left bool, err error) {
	if err := eggs.CheckName(w.name); err != nil {
		return 0, false, err
	}
	if err := w.checkIdentityFits(); err != nil {
		return 0, false, err
	}
	stop := context.AfterFunc(ctx, w.cancel) // uploads end when the caller gives up
	defer stop()
	if w.fill > 0 && !w.inline(w.fill) {
		if err := w.sendSpan(); err != nil {
			return 0, false, err
		}
	}
	if u := w.upload; u != nil {
		<-u.done
		if u.err != nil {
			return 0, false, u.err
		}
	}
	if err := w.charge(ctx, w.start+int64(w.fill), true); err != nil {
		return 0, false, err
	}
	if w.c.behind != nil && !w.strict() {
		if replaced, left, err := w.c.behind.link(ctx, w); left || err != nil {
			return replaced, left, err
		}
	}
	reply, err := w.request(ctx, w.linkVerbs)
	if err != nil {
		return 0, false, err
	}
	for i := range reply.Results {
		if r, err := resultOf[*wire.Result_Linked](reply, i); err == nil {
			w.linked(eggs.Time(r.Linked.Time))
			return eggs.InodeID(r.Linked.Replaced), false, nil
		}
	}
	return 0, false, eggs.E("client.Close", eggs.Indeterminate, "the answer does not say that it is linked")
}

// linkVerbs are what is left to be done, in one request. mu is held.
func (w *writer) linkVerbs() []*wire.Verb {
	var verbs []*wire.Verb
	fresh := w.cookie == nil
	if fresh {
		verbs = append(verbs, w.constructVerb())
	}
	verbs = append(verbs, w.settleVerbs(w.unsettled)...)
	file := w.fileRef()
	if w.fill > 0 {
		data := w.buf.Bytes[:w.fill]
		verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_AddInline{AddInline: &wire.AddInline{
			File: file, Cookie: w.cookie, Offset: uint64(w.start), Data: data,
			Crc: erasure.CRC(data),
		}}})
	}
	if late := w.lateAttr(fresh); late.Set != 0 {
		verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_SetAttr{SetAttr: late}})
	}
	xattrs := w.keptXattrs()
	for _, name := range slices.Sorted(maps.Keys(xattrs)) {
		verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_SetXattr{SetXattr: &wire.SetXattr{
			Id: file, Cookie: w.cookie, Name: name, Value: xattrs[name],
		}}})
	}
	link := &wire.LinkFile{
		File: file, Cookie: w.cookie, Dir: uint64(w.dir), Name: w.name,
		IfAbsent: w.hasReservedName(), Replaces: uint64(w.successor),
	}
	if w.state == leaving {
		link.IfAbsent, link.Replaces, link.Ctime = w.replacing == 0, uint64(w.replacing), int64(w.attr.Ctime)
	}
	w.succeed(link)
	verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: link}})
	if r := w.res; r != nil && r.dir == w.dir && r.name != w.name {
		verbs = append(verbs, r.releaseVerb())
	}
	return verbs
}

// lateAttr is what has changed since construct. If construct is part of the same request, it is what construct cannot
// say, since a time of 0 means none there. If nothing is said, the shard takes the last change of the bytes as mtime.
// mu is held.
func (w *writer) lateAttr(fresh bool) *wire.SetAttr {
	s := &wire.SetAttr{
		Id: w.fileRef(), Cookie: w.cookie, Set: w.set,
		Mode: w.attr.Mode, Uid: w.attr.UID, Gid: w.attr.GID,
	}
	if fresh {
		if w.mtimeSet && w.attr.Mtime == 0 {
			s.Set |= setMtime
		}
		if w.atimeSet && w.attr.Atime == 0 {
			s.Set |= setAtime
		}
		return s
	}
	switch {
	case w.mtimeSet:
		s.Set, s.Mtime = s.Set|setMtime, int64(w.attr.Mtime)
	case w.mtimeSent:
		s.Set |= setMtimeNow
	}
	switch {
	case w.atimeSet:
		s.Set, s.Atime = s.Set|setAtime, int64(w.attr.Atime)
	case w.atimeSent:
		s.Set |= setAtimeNow
	}
	return s
}

// linked notes the attributes that the file has from now on.
func (w *writer) linked(t eggs.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.attr.Size = w.start + int64(w.fill)
	w.attr.Ctime, w.attr.Transient = t, false
	if !w.mtimeSet {
		w.attr.Mtime = t
	}
	if !w.atimeSet {
		w.attr.Atime = t
	}
}

// end frees what the writer holds. wmu is held.
func (w *writer) end(s writerState) {
	if s == closed {
		w.keepSmall()
	}
	w.cancel()
	w.endCharge(s == closed)
	w.c.files.removeWriter(w)
	if w.reader != nil {
		w.reader.Close()
		w.reader = nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.state = s
	if w.stream {
		w.stream = false
		w.c.streams.Add(-1)
	}
	w.start, w.fill = w.start+int64(w.fill), 0
	w.buf.Release()
	w.buf = nil
}

// keepSmall keeps the content of a file that lies in the shard, for those who read it soon. wmu is held.
func (w *writer) keepSmall() {
	if w.start > 0 || w.fill > 0 && !w.inline(w.fill) || len(w.holes) > 0 {
		return
	}
	var content []byte
	if w.buf != nil {
		content = w.buf.Bytes[:w.fill]
	}
	w.c.small.put(w.ID(), content)
}

// Abort gives the file up.
func (w *writer) Abort() {
	w.cancel() // uploads end now
	w.wmu.Lock()
	defer w.wmu.Unlock()
	w.giveUp(true)
}

// giveUp ends the writer. With scrap it tells the shard, in the background and as well as it can; the file's deadline
// does the same later. wmu is held.
func (w *writer) giveUp(scrap bool) {
	w.mu.Lock()
	state := w.state
	w.mu.Unlock()
	if state != writing {
		return
	}
	w.cancel()
	if w.upload != nil {
		<-w.upload.done
	}
	w.end(aborted)
	w.leaveReservation()
	if verbs := w.scrapVerbs(scrap); len(verbs) > 0 {
		w.scrapInBackground(verbs)
	}
}

// scrapInBackground tells the shard what is given up.
func (w *writer) scrapInBackground(verbs []*wire.Verb) {
	w.mu.Lock()
	s, id := w.sess, w.id
	w.mu.Unlock()
	w.c.spawn(func() {
		ctx, cancel := context.WithTimeout(w.c.ctx, scrapTime)
		defer cancel()
		for _, v := range verbs {
			if _, err := w.c.shardIn(ctx, w.shard, s, v); err != nil {
				w.c.log.Debug("an abandoned file is left to its deadline", "file", id, "err", err)
			}
		}
	})
}

// scrapVerbs tell the shard what is not needed any more. An id that was certainly not used is kept for the next file,
// since a session may have only so many.
func (w *writer) scrapVerbs(scrap bool) (verbs []*wire.Verb) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if scrap && w.cookie != nil {
		verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_Scrap{
			Scrap: &wire.Scrap{File: uint64(w.id), Cookie: w.cookie},
		}})
	}
	for _, u := range w.unsettled {
		if u.ahead {
			verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_Scrap{
				Scrap: &wire.Scrap{File: uint64(u.scratch), Cookie: u.cookie},
			}})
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
