package client

import (
	"context"
	"errors"

	"eggsfs/eggs"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/model/fileattr"
	"eggsfs/wire"
)

// Saver is a Writer that can make a file durable before it has a name. The writers of a Client implement it.
type Saver interface {
	Writer
	// Save makes what was written durable. Until Close it has no name; Unfinished lists it.
	Save(ctx context.Context) error
	// Leave ends the writer. The saved content is retained for UnfinishedLife.
	Leave()
}

// Save makes what was written durable. Each call ends the current span.
func (w *writer) Save(ctx context.Context) error {
	w.wmu.Lock()
	defer w.wmu.Unlock()
	err := w.save(ctx)
	return failIn("Save", w.ID(), w.name, err)
}

func (w *writer) save(ctx context.Context) error {
	if err := w.usable(); err != nil {
		return err
	}
	if err := w.spans.sendTail(); err != nil {
		return err
	}
	if u := w.spans.last; u != nil {
		select {
		case <-u.done:
		case <-ctx.Done():
			return rpc.TimeoutError(ctx, false, nil)
		}
		if u.err != nil {
			return w.setError(u.err)
		}
	}
	if w.spans.fill == 0 {
		return w.spans.attachSpans()
	}
	if err := w.charge(ctx, w.spans.size(), false); err != nil {
		return err
	}
	return w.sendContent(ctx)
}

// sendContent attaches the uploaded spans, and adds the buffered bytes as an inline span. wmu is held.
func (w *writer) sendContent(ctx context.Context) error {
	reply, err := w.request(ctx, w.contentVerbs)
	if err == nil {
		err = w.constructed(reply)
	}
	if err != nil {
		return w.setError(err) // the shard may or may not have these bytes
	}
	w.spans.markSaved()
	return nil
}

// Leave ends the writer. The saved content expires at the file's deadline.
func (w *writer) Leave() {
	w.wmu.Lock()
	defer w.wmu.Unlock()
	w.abandon(false)
}

// Archiver is a Writer that can keep an unfinished file as a snapshot. The writers of a Client implement it.
type Archiver interface {
	Saver
	// Archive ends the writer. What was written becomes an Unfinished version of the name that the file was to get. The
	// name keeps its current target, so from protocol 8 on no quota, reservation or eviction refuses it. An empty file
	// is discarded. After an error, as in a removed directory, the file remains as after Leave.
	Archive(ctx context.Context) error
}

var _ Archiver = (*writer)(nil)

// archiveTries bounds the retries of archiveByRelink while other clients change the name.
const archiveTries = 4

// Archive keeps what was written as an unfinished version.
func (w *writer) Archive(ctx context.Context) error {
	w.wmu.Lock()
	defer w.wmu.Unlock()
	if w.Size() == 0 {
		w.abandon(true)
		return nil
	}
	defer w.abandon(false)
	err := w.save(ctx) // first, so that the content is durable even if the rest fails
	if err == nil {
		err = w.archive(ctx)
	}
	return failIn("Archive", w.ID(), w.name, err)
}

// archiveAfter archives a file whose write-behind link was refused, in the background. Its requests would wait for
// that operation, so they start when it is done. It reports whether it has taken over the writer. wmu is held.
func (w *writer) archiveAfter(done <-chan struct{}) bool {
	return w.spans.size() > 0 && w.c.spawn(func() {
		<-done
		w.wmu.Lock()
		defer w.wmu.Unlock()
		defer w.end(aborted)
		err := w.sendContent(w.ctx)
		if err == nil {
			err = w.archive(w.ctx)
		}
		if err != nil {
			w.c.log.Warn("a refused file could not be archived", "dir", w.dir, "name", w.name, "err", err)
		}
	})
}

// archive makes the saved file a snapshot of its name. wmu is held.
func (w *writer) archive(ctx context.Context) error {
	if !w.c.registrations.Supported() {
		return w.archiveByRelink(ctx)
	}
	_, err := w.requestLink(ctx, func() []*wire.Verb { return w.unfinishedVerbs(&wire.LinkFile{Archive: true}) })
	return err
}

// archiveByRelink is archive for older nodes: it links the file and unlinks it again, in one atomic request. Quotas
// and reservations can refuse that.
func (w *writer) archiveByRelink(ctx context.Context) error {
	for try := 1; ; try++ {
		now, err := w.c.direct.lookupName(ctx, w.dir, w.name)
		if err != nil && !errors.Is(err, eggs.NotExist) {
			return err
		}
		if now.Target != 0 && !w.spans.adopts { // an earlier version ignores LinkFile.replaces
			return eggs.E("", eggs.Unsupported, "the cluster is of an earlier version")
		}
		_, err = w.request(ctx, func() []*wire.Verb { return w.relinkVerbs(now) })
		changed := errors.Is(err, eggs.Conflict) || errors.Is(err, eggs.Exist)
		if !changed || try == archiveTries {
			return err
		}
	}
}

// unfinishedVerbs complete the file, mark it as unfinished, and end with link, for the file's name. mu is held.
func (w *writer) unfinishedVerbs(link *wire.LinkFile) []*wire.Verb {
	link.File, link.Cookie, link.Dir, link.Name = w.fileRef(), w.cookie, uint64(w.dir), w.name
	verbs := []*wire.Verb{xattrVerb(&wire.SetXattr{
		Id: link.File, Cookie: w.cookie, Name: fileattr.Unfinished, Value: fileattr.Value[uint64](w.id),
	})}
	for _, v := range w.linkVerbs() {
		if v.GetLinkFile() == nil {
			verbs = append(verbs, v)
		}
	}
	return append(verbs, linkVerb(link))
}

// relinkVerbs link the unfinished file in place of the name's current target, and restore that. mu is held.
func (w *writer) relinkVerbs(now Entry) []*wire.Verb {
	verbs := w.unfinishedVerbs(&wire.LinkFile{IfAbsent: now.Target == 0, Replaces: uint64(now.Target)})
	if now.Target == 0 {
		verbs = append(verbs, unlinkVerb(w.dir, w.name, w.id))
		// LinkFile has ended the reservation of the name, which another writer may still need.
		if v := w.c.registrations.Renewal(w.dir, w.name, w.claim); v != nil {
			verbs = append(verbs, v)
		}
		return verbs
	}
	return append(verbs, &wire.Verb{Verb: &wire.Verb_Undelete{Undelete: &wire.Undelete{
		Dir: uint64(w.dir), Name: w.name, Time: int64(now.Time), Target: uint64(now.Target), To: w.name, Replace: true,
	}}})
}
