package client

import (
	"cmp"

	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
	"eggsfs/wire"
)

// Lineage summarizes the history of a version of a changeable file. Each field names the newest version of some kind up
// to this one. So if two versions agree in a field, no version after the older one is of that kind.
type Lineage struct {
	Emptied    eggs.InodeID // it kept nothing of the one before; 0: unknown
	Rewritten  eggs.InodeID // it did not just add bytes at the end of the one before; 0: unknown
	LocalLocks eggs.InodeID // its mount's locks may not have excluded other mounts; 0: there is none
}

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

// lineageValue returns the value of fileattr.Lineage, or nil if the file needs none. mu is held.
func (f *transientFile) lineageValue() []byte {
	l := f.succession.Lineage(f.id)
	if l == defaultLineage(f.id, f.succession.First) {
		return nil
	}
	return fileattr.Value(f.id, l.Emptied, l.Rewritten, l.LocalLocks)
}

// firstOfOpen returns the version that fileattr.Open names, or 0 if the file needs no such attribute. mu is held.
func (f *transientFile) firstOfOpen() eggs.InodeID {
	s := &f.succession
	if s.Link == nil || s.First == 0 || s.First == f.id {
		return 0
	}
	first := cmp.Or(s.Link.FirstOfOpen, f.id)
	if first == f.id && s.Empties {
		return 0
	}
	return first
}

// openValue returns the value of fileattr.Open, or nil if the file needs none. mu is held.
func (f *transientFile) openValue() []byte {
	if first := f.firstOfOpen(); first != 0 {
		return fileattr.Value(f.id, first)
	}
	return nil
}

// partial returns the value of fileattr.Partial. mu is held.
func (f *transientFile) partial() fileattr.PartialVersion {
	if link := f.succession.Link; link != nil {
		return link.Partial
	}
	return fileattr.PartialVersion{}
}

func lineageOf(a *wire.Attr) (l Lineage) {
	id := eggs.InodeID(a.Id)
	if id.Kind() == eggs.KindFile && !fileattr.Read(a, fileattr.Lineage, &l.Emptied, &l.Rewritten, &l.LocalLocks) {
		return defaultLineage(id, fileattr.FirstOf(a))
	}
	return l
}
