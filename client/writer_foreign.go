package client

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/client/registration"
	"eggsfs/internal/model/lease"
	"eggsfs/wire"
)

// isForeign reports whether the file is in another shard than its directory: see CreateOptions.Beside.
func (w *writer) isForeign() bool { return w.shard != w.dir.Shard() }

// requestLink is request for verbs that end with the file's LinkFile. The coordinator links a foreign file, after a
// request with the other verbs. Those stay in effect if the link is refused. wmu is held.
func (w *writer) requestLink(ctx context.Context, verbs func() []*wire.Verb) (*wire.Linked, error) {
	var link *wire.LinkFile
	var xattrs map[string][]byte
	var claim *registration.Claim
	reply, err := w.request(ctx, func() []*wire.Verb {
		all := verbs()
		if last := all[len(all)-1]; w.isForeign() {
			if link, xattrs = last.GetLinkFile(), w.storedXattrs(); w.hasReservedName() {
				claim = w.claim
			}
			last.Verb = &wire.Verb_CompleteFile{CompleteFile: &wire.CompleteFile{File: link.File, Cookie: link.Cookie}}
		}
		return all
	})
	if err == nil && link == nil {
		if r := reply.Results[len(reply.Results)-1].GetLinked(); r != nil {
			return r, nil
		}
		err = eggs.E("client.Close", eggs.Indeterminate, "the answer does not say that it is linked")
	}
	if err == nil {
		err = w.constructed(reply)
	}
	if err != nil {
		return nil, err
	}
	w.spans.markSaved()
	w.mu.Lock()
	link.File, link.Cookie, link.Size, w.attrs.sent = uint64(w.id), nil, uint64(w.spans.size()), xattrs
	w.mu.Unlock()
	return w.c.linkForeign(ctx, link, claim)
}

// linkForeign sends a LinkFile to the coordinator. It fences that as commit does.
func (c *Client) linkForeign(ctx context.Context, link *wire.LinkFile, claim *registration.Claim) (
	*wire.Linked, error,
) {
	var reply *wire.CdcReply
	send := func(fence []*wire.RegistrationId) (_ eggs.Time, err error) {
		reply, err = c.meta.transact(ctx, &wire.CdcRequest{
			Op: &wire.CdcRequest_LinkFile{LinkFile: link}, Client: c.registrations.Client(), Registrations: fence,
		})
		return eggs.Time(reply.GetTime()), err
	}
	var err error
	if link.Archive {
		_, err = send(nil)
	} else {
		touched := []lease.Touch{{Inode: link.Dir, Name: link.Name}}
		err = c.registrations.Fence(ctx, registration.Change{Touched: touched, Claim: claim}, send)
	}
	return &wire.Linked{Time: reply.GetTime(), Replaced: reply.GetReplaced()}, err
}
