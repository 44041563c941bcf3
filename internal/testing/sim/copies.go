package sim

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// draft is a file under construction that shares spans.
type draft struct {
	id     uint64
	cookie []byte
	spans  []writtenSpan
}

func sizeOf(spans []writtenSpan) (n uint64) {
	for _, s := range spans {
		n += s.size
	}
	return n
}

// copyFile makes a file of some spans of another one, which may be deleted, and of bytes of its own. Sometimes it goes
// through a file under construction, as a mount does that retains a version. It returns nil if the copy certainly does
// not exist.
func (c *actor) copyFile(source *file) *file {
	if source.id == 0 {
		return nil
	}
	from := &draft{id: uint64(source.id), spans: source.spans}
	w := &writer{c: c, to: c.strayPlace(), f: &file{token: c.token()}}
	if c.to(3) == 0 {
		if from = c.share(from, 0, source); from == nil {
			return nil
		}
		if c.to(3) > 0 { // otherwise it expires
			scrap := &wire.Scrap{File: from.id, Cookie: from.cookie}
			defer c.change(source.id, &wire.Verb{Verb: &wire.Verb_Scrap{Scrap: scrap}})
		}
	}
	d := c.share(from, w.f.token, source)
	if d == nil {
		return nil
	}
	w.f.id, w.f.spans = eggs.InodeID(d.id), d.spans
	link := &wire.LinkFile{File: d.id, Dir: uint64(w.to.dir), Name: w.to.name, IfAbsent: c.to(2) == 0}
	if w.to.dir.Shard() == source.id.Shard() {
		link.Cookie = d.cookie
		return w.linked(c.change(w.to.dir, &wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: link}}))
	}
	if link.Size = sizeOf(d.spans); c.to(6) == 0 {
		link.Replaces = d.id // which has no name, so the directory's shard refuses it
	}
	_, err := c.CDC(c.w.ctx, &wire.CdcRequest{Op: &wire.CdcRequest_LinkFile{LinkFile: link}})
	if link.Replaces != 0 && eggs.KindOf(err) == eggs.Conflict {
		return nil
	}
	return w.linked(err)
}

// share constructs a complete file that shares spans of another, which is source or shares spans of that.
func (c *actor) share(from *draft, token uint64, source *file) *draft {
	d := &draft{}
	verbs := []*wire.Verb{{Verb: &wire.Verb_Construct{Construct: &wire.Construct{Mode: 0o644, Uid: uint32(token)}}}}
	for range 1 + c.to(2) {
		i := c.to(len(from.spans))
		part := from.spans[i : i+1+c.to(len(from.spans)-i)]
		verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_ShareSpans{ShareSpans: &wire.ShareSpans{
			Offset: sizeOf(d.spans), Source: from.id, SourceCookie: from.cookie,
			SourceOffset: sizeOf(from.spans[:i]), Size: sizeOf(part),
		}}})
		if d.spans = slices.Concat(d.spans, part); c.to(2) == 0 {
			data := contentOf(c.next())
			verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_AddInline{AddInline: &wire.AddInline{
				Offset: sizeOf(d.spans), Data: data, Crc: crcOf(data),
			}}})
			d.spans = append(d.spans, writtenSpan{size: uint64(len(data)), crc: crcOf(data)})
		}
	}
	verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_CompleteFile{CompleteFile: &wire.CompleteFile{}}})
	reply, err := c.Shard(c.w.ctx, source.id.Shard(), verbs...)
	switch k, named := eggs.KindOf(err), len(source.at) > 0 && !source.absent; {
	case err == nil:
		made := reply.Results[0].GetConstructed()
		d.id, d.cookie = made.Id, made.Cookie
		return d
	case k == eggs.NotExist && named && from.cookie == nil:
		c.w.fault(54, "client %d: file %d has a name, and cannot be shared: %v", c.id, source.token, err)
	case k != eggs.Permission || named: // a source whose link had an unknown outcome may be under construction
		c.checkError("share", err)
	}
	return nil
}
