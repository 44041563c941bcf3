package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/internal/spill"
)

// The numbers of the invariants of hard links.
const (
	anchorInvariant = 55 // an anchor counts its stubs exactly, and has a file while there is one
	linkInvariant   = 56 // link edges, stubs and ended links agree
	stubInvariant   = 57 // a stub has no content until it is frozen
	placeInvariant  = 66 // an anchor knows where its links are, and they count with its file's size
)

// linkChecker checks anchors, stubs and the edges of links, as far as one shard can.
type linkChecker struct {
	c     *checker
	stubs *spill.Sorter // anchor, state, volume
}

// The states of a stub, each of which its anchor counts.
const (
	namedStub = iota
	pendingStub
	frozenStub
)

func newLinkChecker(c *checker) *linkChecker { return &linkChecker{c, c.temp.Sorter()} }

// anchor checks the record of an anchor.
func (x *linkChecker) anchor(id eggs.InodeID, d *DirectoryRecord) {
	if d.Owner != 0 || d.LastOwner != 0 || d.Locked != 0 || d.Released != (d.stubs() == 0) {
		x.c.fault(anchorInvariant, "anchor %v has an owner or a lock, or is released %v with %d stubs",
			id, d.Released, d.stubs())
	}
	x.c.anchorPlaces(id, d)
	if d.Entries != min(d.stubs(), 1) {
		x.c.fault(anchorInvariant, "anchor %v has %d entries and counts %d stubs", id, d.Entries, d.stubs())
	}
}

// edge checks an edge that owns its target. anchor is the edge's. It reports whether the edge must agree with its
// target like any other. It need not in the anchor of a first link that is not settled: the name may still own the
// file.
func (x *linkChecker) edge(d *DirectoryRecord, t target, anchor uint64) bool {
	if t.dir.IsAnchor() {
		return x.version(d, t, anchor)
	}
	if anchor == 0 {
		return true
	}
	if id := eggs.InodeID(anchor); !id.IsAnchor() || t.id.IsDir() || id.Shard() != t.id.Shard() {
		x.c.fault(linkInvariant, "%v %q: a link of %v, which cannot be the anchor of %v", t.dir, t.name, id, t.id)
		return true
	}
	_, ended := x.c.r.Get(key1(tableEndedLink, t.id))
	if t.current && ended && !t.locked {
		x.c.fault(linkInvariant, "%v %q: a current link that is listed as ended", t.dir, t.name)
	}
	if t.id.Shard() != x.c.shard || t.locked {
		return true
	}
	f, _ := load[FileRecord](x.c.r, key1(tableFile, t.id))
	switch {
	case f.GetStub().GetAnchor() != anchor:
		x.c.fault(linkInvariant, "%v %q: %v is not a stub of %v", t.dir, t.name, t.id, eggs.InodeID(anchor))
	case t.current && (!f.isStub() || f.Stub.Orphaned):
		x.c.fault(linkInvariant, "%v %q: a current link whose stub is frozen or orphaned", t.dir, t.name)
	case !t.current && f.isStub() && !ended:
		x.c.fault(linkInvariant, "%v %q: a removed link that is still counted, and not listed as ended", t.dir, t.name)
	}
	return true
}

// version is edge for the edges of an anchor.
func (x *linkChecker) version(d *DirectoryRecord, t target, anchor uint64) bool {
	if t.name != eggs.AnchorName || anchor != 0 || t.id.IsDir() || t.id.Shard() != x.c.shard {
		x.c.fault(anchorInvariant, "%v %q: an anchor cannot have this edge to %v", t.dir, t.name, t.id)
		return true
	}
	f, ok := load[FileRecord](x.c.r, key1(tableFile, t.id))
	if f.GetAnchor() == uint64(t.dir) {
		return true
	}
	if t.current && d.GetNames() == 0 && d.GetPending() > 0 {
		return false
	}
	if ok {
		x.c.fault(anchorInvariant, "%v is a version of anchor %v, and names %x", t.id, t.dir, f.Anchor)
	}
	return true
}

// file checks a linked file that may be a stub.
func (x *linkChecker) file(id eggs.InodeID, f *FileRecord) {
	switch {
	case f.Stub == nil || f.Stub.Orphaned && !f.isStub():
		return
	case !f.isStub():
		x.stubs.Add(spill.Record{f.Stub.Anchor, frozenStub, f.Volume})
		return
	case f.Stub.Pending:
		x.stubs.Add(spill.Record{f.Stub.Anchor, pendingStub, f.Volume})
	default:
		x.stubs.Add(spill.Record{f.Stub.Anchor, namedStub, f.Volume})
	}
	if f.Size != 0 || f.Spans != 0 || f.Extents != 0 || f.References != 0 || f.Anchor != 0 || len(f.Xattrs) > 0 {
		x.c.fault(stubInvariant, "stub %v is not frozen, and has content, attributes or an anchor of its own", id)
	}
}

// finish compares the counts of the anchors with the stubs that file has seen.
func (x *linkChecker) finish() {
	stubs := x.stubs.Sorted()
	missing := func(below uint64) {
		for ; stubs.Valid && stubs.Record[0] < below; stubs.Next() {
			if stubs.Record[1] != frozenStub { // which may outlive its anchor
				x.c.fault(anchorInvariant, "a stub names anchor %016x, which is not there", stubs.Record[0])
			}
		}
	}
	x.c.r.Scan(key1(tableDirectory, eggs.MakeAnchorID(0)), []byte{tableDirectory + 1}, false, func(k, v []byte) bool {
		id, d := u64(k[1:]), &DirectoryRecord{}
		missing(id)
		var found [3]uint64
		readable := d.UnmarshalVT(v) == nil
		for ; stubs.At(id); stubs.Next() {
			found[stubs.Record[1]]++
			if volume := stubs.Record[2]; readable && volume != d.Volume {
				x.c.fault(volumeInvariant, "anchor %v is in volume %x, and has a stub in volume %x",
					eggs.InodeID(id), d.Volume, volume)
			}
		}
		if readable && found != [...]uint64{d.Names, d.Pending, d.Frozen} {
			x.c.fault(anchorInvariant, "anchor %v counts %d names, %d pending and %d frozen stubs; there are %d",
				eggs.InodeID(id), d.Names, d.Pending, d.Frozen, found)
		}
		return x.c.ctx.Err() == nil
	})
	missing(1<<64 - 1)
	x.c.scan(tableEndedLink, func(k, v []byte) {
		rec, stub := &EndedLinkRecord{}, eggs.InodeID(u64(k[1:]))
		if !x.c.read(k, v, rec) {
			return
		}
		if anchor := eggs.InodeID(rec.Anchor); !anchor.IsAnchor() || anchor.Shard() != stub.Shard() {
			x.c.fault(linkInvariant, "ended link %v names %v, which cannot be its anchor", stub, anchor)
		}
	})
}
