package share

import (
	"bytes"
	"hash/crc32"

	"eggsfs/wire"
)

// Limits of a Queue. A request has 1,024 verbs and 2 MiB at most, and needs some for attributes and a last span.
const (
	maxQueuedVerbs = 768
	maxQueuedBytes = 1 << 20
)

// maxCopyExtents is how many extents a copy gets. With its own spans between them, a copy of it still is within the
// shards' limit of 4,096.
const maxCopyExtents = 1024

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Queue has the extents and inline spans of a file that the shard does not have yet. They need no disk, so they travel
// with the next request: a small change of a large file is one commit.
type Queue struct {
	verbs   []*wire.Verb
	bytes   int
	extents int    // of the file, sent or not
	last    Extent // with its offset in the file
}

// Len returns the number of verbs.
func (q *Queue) Len() int { return len(q.verbs) }

// Full reports whether the verbs must be sent before more are added.
func (q *Queue) Full() bool { return len(q.verbs) >= maxQueuedVerbs || q.bytes >= maxQueuedBytes }

// Sent empties the queue.
func (q *Queue) Sent() { q.verbs, q.bytes = nil, 0 }

// AddInline adds a copy of data as a span at an offset of the file.
func (q *Queue) AddInline(at int64, data []byte) {
	q.bytes += len(data)
	q.verbs = append(q.verbs, &wire.Verb{Verb: &wire.Verb_AddInline{AddInline: &wire.AddInline{
		Offset: uint64(at), Data: bytes.Clone(data), Crc: crc32.Checksum(data, castagnoli),
	}}})
}

// continues reports whether the shard joins an extent at an offset of the file with the one before.
func (q *Queue) continues(at int64, x Extent) bool {
	return q.last.End() == at && q.last.Holder == x.Holder && q.last.HolderAt+q.last.Size == x.HolderAt
}

// Fits implements Writer.CanShare.
func (q *Queue) Fits(at int64, x Extent) bool {
	return q.extents < maxCopyExtents || q.continues(at, x)
}

// AddExtent adds an extent of a source at an offset of the file.
func (q *Queue) AddExtent(at int64, src *Source, x Extent) {
	if !q.continues(at, x) {
		q.extents++
	}
	q.last = x
	q.last.Offset = at
	if n := len(q.verbs); n > 0 {
		v := q.verbs[n-1].GetShareSpans()
		follows := v.GetSource() == uint64(src.ID) && v.SourceOffset+v.Size == uint64(x.Offset)
		if follows && v.Offset+v.Size == uint64(at) {
			v.Size += uint64(x.Size)
			return
		}
	}
	q.verbs = append(q.verbs, &wire.Verb{Verb: &wire.Verb_ShareSpans{ShareSpans: &wire.ShareSpans{
		Offset: uint64(at), Source: uint64(src.ID), SourceCookie: src.Cookie, SourceOffset: uint64(x.Offset),
		Size: uint64(x.Size),
	}}})
}

// Verbs returns the verbs for a file under construction.
func (q *Queue) Verbs(file uint64, cookie []byte) []*wire.Verb {
	for _, v := range q.verbs {
		if s := v.GetShareSpans(); s != nil {
			s.File, s.Cookie = file, cookie
		} else {
			v.GetAddInline().File, v.GetAddInline().Cookie = file, cookie
		}
	}
	return q.verbs
}
