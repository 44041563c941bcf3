package raftshard

import (
	"cmp"
	"hash/crc32"

	"eggsfs/eggs"
	"eggsfs/internal/model/safety"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

// checkedFile is a linked or a transient file, and what was found of its spans.
type checkedFile struct {
	file      *FileRecord
	transient *TransientRecord
	size      uint64
	spans     uint64
	last      uint64
	content   uint32
	extents   []extent                     // those after size
	risks     [safety.NumberOfRisks]uint64 // how many of its spans have each
}

func (f *checkedFile) exists() bool { return f.file != nil || f.transient != nil }

// record returns nil if the file does not exist.
func (f *checkedFile) record() *FileRecord { return cmp.Or(f.file, f.transient.GetFile()) }

// hasFile reports whether a file has a readable record, linked or transient.
func (c *checker) hasFile(id eggs.InodeID) bool {
	_, ok := load[FileRecord](c.r, key1(tableFile, id))
	if !ok {
		_, ok = load[TransientRecord](c.r, key1(tableTransient, id))
	}
	return ok
}

// files checks each file together with its spans, the edges that own it, and its keys in the indexes by file.
func (c *checker) files() {
	linked, transient, spans := c.table(tableFile), c.table(tableTransient), c.table(tableSpan)
	targets, narrow, risks := c.targets.Sorted(), c.narrowIndex(), c.safetyIndex()
	extents, references := c.table(tableExtent), c.sharing.references.Sorted()
	for c.ctx.Err() == nil {
		at, ok := lowestID(linked, transient, spans, extents)
		for _, r := range []*spill.Reader{targets, references} {
			if r.Valid && (!ok || r.Record[0] < at) {
				at, ok = r.Record[0], true
			}
		}
		if !ok {
			break
		}
		id, f := eggs.InodeID(at), &checkedFile{}
		for k, v := range linked.of(at) {
			c.linked(id, f, k, v)
		}
		for k, v := range transient.of(at) {
			c.transient(id, f, k, v)
		}
		c.sharing.file(id, f, extents, references)
		for k, v := range spans.of(at) {
			if s := c.nextSpan(id, f, k, v); s != nil && len(s.locations) > 0 && s.narrow() {
				c.nNarrow++
				narrow.expect(key2(tableNarrow, id, f.last), nil)
			}
		}
		c.fileTargets(id, f.file, targets)
		if f.exists() {
			c.file(id, f)
			risks.file(id, f)
		}
	}
	narrow.finish()
	risks.finish()
}

func (c *checker) linked(id eggs.InodeID, f *checkedFile, k, v []byte) {
	rec := &FileRecord{}
	if !c.read(k, v, rec) {
		return
	}
	c.nFiles++
	f.file = rec
	c.stored.add(id, rec)
	c.fileID(id)
	c.inodeEpoch(id, rec.Epoch)
	c.links.file(id, rec)
	if (id.Kind() == eggs.KindSymlink && !rec.isStub()) != (len(rec.Symlink) > 0) {
		c.fault(14, "%v %v has a target of %d bytes", id.Kind(), id, len(rec.Symlink))
	}
}

func (c *checker) transient(id eggs.InodeID, f *checkedFile, k, v []byte) {
	rec := &TransientRecord{}
	if !c.read(k, v, rec) {
		return
	}
	c.nTransient++
	c.stored.add(id, rec)
	if f.exists() {
		c.fault(14, "file %v is linked and transient", id)
	} else {
		f.transient = rec
	}
	c.fileID(id)
}

func (c *checker) fileID(id eggs.InodeID) {
	if !id.Valid() || id.IsDir() || id.Shard() != c.shard || id.Number() > c.state.file {
		c.fault(14, "file %v has an id that this shard did not hand out", id)
	}
}

// nextSpan checks a span, and that it follows the one before without a gap. It returns nil if the span can't be read or
// has no file.
func (c *checker) nextSpan(id eggs.InodeID, f *checkedFile, k, v []byte) *span {
	offset, rec := u64(k[9:]), &SpanRecord{}
	if !c.read(k, v, rec) {
		return nil
	}
	c.nSpans++
	s, ok := decodeSpan(rec)
	if !ok {
		c.fault(0, "the locations of file %v at %d cannot be read", id, offset)
		return nil
	}
	if !f.exists() {
		c.fault(17, "a span of %v, which is not there", id)
		return nil
	}
	if c.sharing.skipExtents(f); offset < f.size || offset > f.size && !f.record().hasGaps() {
		c.fault(15, "file %v: a span at %d; the one before ends at %d", id, offset, f.size)
	}
	f.size, f.last = offset+rec.Size, offset
	f.spans++
	f.content = contentSum(f.content, offset, rec)
	c.span(id, offset, s)
	c.spanRisks(k, f, s)
	return s
}

// span checks one span and counts its blocks.
func (c *checker) span(id eggs.InodeID, offset uint64, s *span) {
	rec := s.SpanRecord
	if len(s.locations) == 0 {
		if uint64(len(rec.Inline)) != rec.Size || rec.Size == 0 ||
			crc32.Checksum(rec.Inline, castagnoli) != rec.Crc {
			c.fault(25, "file %v at %d: the inline bytes are not those recorded", id, offset)
		}
		return
	}
	for _, l := range s.locations {
		if s.narrow() && l.D+l.P >= rec.WantD+rec.WantP {
			c.fault(25, "file %v at %d: %d+%d is not narrower than %d+%d", id, offset, l.D, l.P, rec.WantD, rec.WantP)
		}
		if len(l.Blocks) != int(l.D+l.P) || len(l.StripeCrcs) != int(l.Stripes) ||
			rec.Size > uint64(l.D)*uint64(blockSize(l)) {
			c.fault(25, "file %v at %d: the location makes no sense", id, offset)
		}
		disks := make([]uint64, 0, 2*eggs.MaxParity)
		for _, b := range l.Blocks {
			c.nBlocks++
			disks = append(disks, b.Disk)
			c.blocks.add(id, b)
			block, next := eggs.BlockID(b.Id), eggs.MakeBlockID(c.shard, c.state.block)
			if block.Shard() != c.shard || block >= next {
				c.fault(20, "file %v at %d: block %v was never handed out", id, offset, block)
			}
		}
		if !goodChoice(disks, len(disks)) {
			c.fault(19, "file %v at %d: two blocks are on one disk", id, offset)
		}
	}
}

// file checks a file against its spans.
func (c *checker) file(id eggs.InodeID, f *checkedFile) {
	rec := f.file
	if rec != nil && len(rec.Symlink) > 0 {
		if f.spans > 0 || rec.Size != uint64(len(rec.Symlink)) {
			c.fault(15, "symlink %v has spans, or another size than its target", id)
		}
		return
	}
	t := f.transient
	if t != nil {
		rec = t.File
	}
	if c.sharing.skipExtents(f); len(f.extents) > 0 {
		c.fault(15, "file %v: an extent at %d; what is before it ends at %d", id, f.extents[0].at, f.size)
	}
	if rec.GetSize() < f.size || rec.GetSize() > f.size && !rec.hasGaps() {
		c.fault(15, "file %v has %d bytes; its spans end at %d", id, rec.GetSize(), f.size)
	}
	if rec.GetSpans() != f.spans || f.spans > 0 && rec.GetLast() != f.last {
		c.fault(15, "file %v says %d spans, the last at %d; there are %d, the last at %d",
			id, rec.GetSpans(), rec.GetLast(), f.spans, f.last)
	}
	if t == nil {
		if rec.Content != f.content {
			c.fault(18, "file %v holds other bytes than when it was linked", id)
		}
		return
	}
	switch wire.SpanState(t.State) {
	case wire.SpanState_CLEAN:
	case wire.SpanState_DIRTY:
		if s, ok := spanRecord(c.r, id, f.last); ok && len(s.blocks()) > 0 {
			c.uncertified.Add(spill.Record{s.blocks()[0].Id, uint64(id), f.last})
		} else {
			c.fault(16, "file %v: its last span is uncertified and has no blocks", id)
		}
	case wire.SpanState_CONDEMNED:
		if t.Deadline > int64(c.state.time) {
			c.fault(28, "file %v is being destroyed before its deadline", id)
		}
	}
}

// narrowIndex returns the comparison of the index of narrow spans.
func (c *checker) narrowIndex() *indexMerge {
	report := func(what string) func([]byte) {
		return func(k []byte) { c.fault(25, "file %v at %d is %s", eggs.InodeID(u64(k[1:])), u64(k[9:]), what) }
	}
	return &indexMerge{
		Cursor: c.table(tableNarrow).Cursor, anyValue: true,
		wrong: report("indexed as narrow and is not"), missing: report("narrow and is not indexed"),
	}
}

// uncertifiedIndex checks the index of uncertified spans. It runs after files.
func (c *checker) uncertifiedIndex() {
	spans := c.uncertified.Sorted()
	unindexed := func() {
		c.fault(45, "block %016x of uncertified file %016x is not indexed", spans.Record[0], spans.Record[1])
	}
	c.scan(tableUncertified, func(k, v []byte) {
		block, found := u64(k[1:]), false
		for ; spans.Valid && spans.Record[0] < block; spans.Next() {
			unindexed()
		}
		for ; spans.At(block); spans.Next() {
			found = found || len(v) == 16 && spans.Record[1] == u64(v) && spans.Record[2] == u64(v[8:])
		}
		if !found {
			c.fault(45, "block %x is indexed as uncertified and is not", k[1:])
		}
	})
	for ; spans.Valid; spans.Next() {
		unindexed()
	}
}
