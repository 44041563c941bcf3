package spool

import (
	"slices"
	"sort"

	"eggsfs/eggs"
	"eggsfs/internal/model/share"
)

// Replay makes the file the result of applying its changes to another version: the truncations first, then the writes
// at their offsets, then the tail at the end. A file that began empty truncates nothing. c then refers to that version.
//
// No bytes are copied, so a large file needs no space in a spill file. The file must not be a stream. version is closed
// on release.
func (f *File) Replay(c *Changes, version Base, size int64) {
	if c.BeganEmpty() {
		c.isCut = false
	}
	m := &merged{theirs: version, theirSize: size, written: slices.Clone(c.written), tailFrom: c.tail}
	if c.isCut {
		m.theirSize = min(size, c.cut)
	}
	m.tailAt = max(m.theirSize, c.floor, c.written.limit())
	if m.size = m.tailAt; c.hasTail {
		m.size += c.size - c.tail
	}
	if last := f.unchangedMerge(); last != nil { // so that repeated conflicts do not hold a reader each
		m.mine, m.tailFrom, last.mine = last.mine, last.tailFrom, File{lim: f.lim}
		f.Release()
	} else {
		m.mine = *f
	}
	*f = New(f.lim)
	f.SetBase(m, m.size)
	f.over.merged = m
	c.base, c.size, c.tail, c.hasContent = size, m.size, m.tailAt, c.hasContent || size > 0
}

// unchangedMerge returns the result of the last Replay, if that still is the file's content.
func (f *File) unchangedMerge() *merged {
	o := f.over
	if o == nil || o.file != nil || len(o.punched) > 0 || len(o.ahead.pieces) > 0 {
		return nil
	}
	if m := o.merged; m != nil && m.size == o.baseLen && m.size == f.size {
		return m
	}
	return nil
}

// merged is a version with a file's changes on top. Bytes that come from neither are zeros.
type merged struct {
	theirs    Base
	theirSize int64 // after the truncations
	mine      File
	written   ranges // of mine, at the same offsets
	tailFrom  int64  // where the tail begins in mine
	tailAt    int64  // and here
	size      int64
}

// ReadAt reads below size.
func (m *merged) ReadAt(p []byte, off int64) (int, error) {
	end := off + int64(len(p))
	theirs := p[:max(0, min(end, m.theirSize)-off)]
	clear(p[len(theirs):])
	if m.written.end(off) < min(end, m.theirSize) {
		if err := readFull(m.theirs, theirs, off); err != nil {
			return 0, err
		}
	}
	first := sort.Search(len(m.written), func(i int) bool { return m.written[i].to > off })
	for _, r := range m.written[first:] {
		if r.from >= end {
			break
		}
		from := max(r.from, off)
		if _, err := m.mine.Read(p[from-off:min(r.to, end)-off], from); err != nil {
			return 0, err
		}
	}
	if from := max(m.tailAt, off); from < end {
		if _, err := m.mine.Read(p[from-off:], from-m.tailAt+m.tailFrom); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// Close releases both sources.
func (m *merged) Close() error {
	m.mine.Release()
	return m.theirs.Close()
}

// ID and Source are those of the version. overlay.pieces tells which of its ranges apply.
func (m *merged) ID() eggs.InodeID               { return m.theirs.ID() }
func (m *merged) Source() (*share.Source, error) { return m.theirs.Source() }
