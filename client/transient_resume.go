package client

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// A request may be in flight when its machine loses the network. An hour later the session has expired, and the stored
// answer with it. The request can't be applied any more, so the state of the file tells whether it was.

// findOutcome reports whether such a request has appended its content. Its other verbs can be repeated. It returns
// unknown if the request may have linked the file.
func (f *transientFile) findOutcome(ctx context.Context, verbs []*wire.Verb, unknown error) (appended bool, _ error) {
	links := slices.ContainsFunc(verbs, func(v *wire.Verb) bool { return v.GetLinkFile() != nil })
	f.mu.Lock()
	id, cookie, attached := f.id, f.cookie, f.content.attached
	f.mu.Unlock()
	switch {
	case links && cookie == nil:
		return false, unknown
	case links:
		if a, err := f.c.direct.stat(ctx, id); err != nil || !a.Transient {
			return false, unknown
		}
		if f.c.apply(ctx, id, setAttrVerb(&wire.SetAttr{Id: uint64(id), Cookie: cookie})) != nil {
			return false, unknown // a file that was linked and deleted is transient too
		}
		return false, nil
	case cookie == nil: // it starts again with another id
		return false, nil
	}
	size, err := f.c.certifiedSize(ctx, id, cookie)
	if err != nil && eggs.KindOf(err) != eggs.NotExist {
		return false, unknown
	}
	return size > attached, f.asExpired(err)
}

func appendsContent(v *wire.Verb) bool {
	switch v.Verb.(type) {
	case *wire.Verb_CertifySpan, *wire.Verb_AdoptSpan, *wire.Verb_AddInline, *wire.Verb_AddLeasedSpan,
		*wire.Verb_ShareSpans:
		return true
	}
	return false
}

// asExpired gives the refusal of a file that the collector has removed the same Kind as before the removal.
func (f *transientFile) asExpired(err error) error {
	e, ok := errors.AsType[*eggs.Error](err)
	if !ok || e.Kind != eggs.NotExist || e.Inode == 0 {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	isScratch := slices.ContainsFunc(f.content.unattached, func(u *spanUpload) bool { return u.scratch == e.Inode })
	if e.Inode != f.id && !isScratch {
		return err
	}
	return errDiscarded(err)
}

func errDiscarded(cause error) error {
	return &eggs.Error{Kind: eggs.Expired, Err: fmt.Errorf("the unfinished file is no longer retained: %w", cause)}
}
