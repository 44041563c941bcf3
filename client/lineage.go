package client

import (
	"encoding/binary"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Lineage summarizes the history of a version of a changeable file. Each field names the newest version of some kind up
// to this one. So if two versions agree in a field, no version after the older one is of that kind.
type Lineage struct {
	Emptied    eggs.InodeID // it kept nothing of the one before; 0: unknown
	Rewritten  eggs.InodeID // it did not just add bytes at the end of the one before; 0: unknown
	LocalLocks eggs.InodeID // its mount's locks may not have excluded other mounts; 0: there is none
}

const (
	// lineageXattr is the hidden attribute that stores a Lineage, unless that is defaultLineage.
	//
	//	0   1 version, 1
	//	1   8 the file's id, little-endian: mounts of the first release copy attributes to a file's replacement
	//	9  24 the three ids of the Lineage
	lineageXattr      = hiddenPrefix + "lineage"
	lineageVersion1   = 1
	lineageValueBytes = 33
)

// Lineage returns that of the new version, given its id.
func (s Succession) Lineage(id eggs.InodeID) Lineage {
	l := s.Base
	if s.Empties || s.First == 0 || s.First == id {
		l.Emptied, l.Rewritten = id, id
	}
	if s.Rewrites {
		l.Rewritten = id
	}
	if !s.SharedLocks {
		l.LocalLocks = id
	}
	return l
}

// defaultLineage is all that is known of a version without the attribute.
func defaultLineage(id, first eggs.InodeID) Lineage { return Succession{First: first}.Lineage(id) }

// lineageValue returns the value of lineageXattr, or nil if the file needs none. mu is held.
func (w *writer) lineageValue() []byte {
	l := w.succession.Lineage(w.id)
	if l == defaultLineage(w.id, w.succession.First) {
		return nil
	}
	b := []byte{lineageVersion1}
	for _, id := range []eggs.InodeID{w.id, l.Emptied, l.Rewritten, l.LocalLocks} {
		b = binary.LittleEndian.AppendUint64(b, uint64(id))
	}
	return b
}

func lineageOf(a *wire.Attr) Lineage {
	b, id := a.Xattrs[lineageXattr], eggs.InodeID(a.Id)
	field := func(i int) eggs.InodeID { return eggs.InodeID(binary.LittleEndian.Uint64(b[1+8*i:])) }
	switch {
	case id.Kind() != eggs.KindFile:
		return Lineage{}
	case len(b) != lineageValueBytes || b[0] != lineageVersion1 || field(0) != id:
		return defaultLineage(id, firstOf(a))
	}
	return Lineage{field(1), field(2), field(3)}
}
