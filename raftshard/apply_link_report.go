package raftshard

import (
	"bytes"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// A shard lists a link as unreported in the entry that gives it a place or a size, whichever client has sent that.
// Package usage then tells the anchor (PlaceLink), and returns with the size of the file (CountLink). An anchor whose
// file has changed its size has all its links listed again (RecheckLink).
//
// Each listing has a stamp, and the size is read after it. So a late or repeated CountLink has no effect.

// scanPerEntry bounds the edges that one ScanLinks examines. Each link among them costs a read and a write.
const scanPerEntry = 4096

// nextMoves returns EdgeRecord.Moves for the edge to which the target of e moves.
func (a *apply) nextMoves(e *EdgeRecord) uint64 {
	if e.Anchor == 0 || !a.placesLinks() {
		return 0
	}
	return e.Moves + 1
}

// noteNewPlace lists a link whose edge begins. The reply has it too, so that the client can tell the anchor at once.
func (a *apply) noteNewPlace(p *dirEntry, e *EdgeRecord) {
	if !a.placesLinks() {
		return
	}
	a.listLink(p.dir, p.name, e, false)
	a.newPlaces = append(a.newPlaces, &wire.Link{
		Stub: e.Target, Anchor: e.Anchor, Dir: uint64(p.dir), Name: p.name, Moves: e.Moves,
	})
}

// placeAtOnce reports the link that this verb has created in the shard of its anchor, with the size of the file.
func (a *apply) placeAtOnce(stub *wire.Stub) {
	i := slices.IndexFunc(a.newPlaces, func(l *wire.Link) bool { return l.Stub == stub.Id })
	if i < 0 {
		return
	}
	l := a.newPlaces[i]
	a.newPlaces = slices.Delete(a.newPlaces, i, i+1)
	a.place(a.dirs.get(a.tx, eggs.InodeID(l.Anchor)), l)
	a.unlistLink(l)
}

// listLink lists a link as unreported, or renews its stamp. announces: its size is that of a version to come.
func (a *apply) listLink(dir eggs.InodeID, name string, e *EdgeRecord, announces bool) {
	key := key2(tableUnreportedLink, e.Target, dir)
	listed, ok := load[UnreportedLinkRecord](a.tx, key)
	if !ok {
		a.state.linkWork++
	}
	rec := &UnreportedLinkRecord{Anchor: e.Anchor, Name: name, Moves: e.Moves, Size: e.Size, Stamp: int64(a.now)}
	if announces {
		rec.Announced = int64(a.now)
	} else if listed.GetSize() == e.Size {
		rec.Announced = listed.GetAnnounced()
	}
	a.tx.Set(key, encode(rec))
}

func (a *apply) unlistLink(l *wire.Link) {
	a.tx.Delete(key2(tableUnreportedLink, l.Stub, l.Dir))
	a.state.linkWork--
}

// linkAt returns the current edge of a link, or nil if it is not at that place.
func (a *apply) linkAt(dir uint64, name string, stub uint64) (dirEntry, *EdgeRecord) {
	p, err := a.nameIn(dir, name)
	if err != nil {
		return p, nil
	}
	if e := a.edge(&p); e.GetAnchor() != 0 && e.Target == stub {
		return p, e
	}
	return p, nil
}

// countLink ends the listing of a link, which gets the size of its file.
func (a *apply) countLink(v *wire.CountLink) (*wire.Result, error) {
	l := v.GetLink()
	listed, ok := load[UnreportedLinkRecord](a.tx, key2(tableUnreportedLink, l.GetStub(), l.GetDir()))
	if !ok || listed.Stamp != l.Stamp {
		return nil, nil
	}
	a.unlistLink(l)
	if p, e := a.linkAt(l.Dir, listed.Name, l.Stub); e != nil && e.Size != l.Size {
		a.setLinkSize(&p, e, min(l.Size, maxFile))
	}
	return nil, nil
}

// mayBeMiscounted reports whether a link does not count with a size, or is listed: a CountLink with another size may be
// under way, which a new stamp voids.
func (a *apply) mayBeMiscounted(p *dirEntry, e *EdgeRecord, size uint64) bool {
	_, listed := a.tx.Get(key2(tableUnreportedLink, e.Target, p.dir))
	return listed || e.Size != size
}

// recheckLink lists a link whose file has changed its size.
func (a *apply) recheckLink(v *wire.RecheckLink) (*wire.Result, error) {
	l := v.GetLink()
	p, e := a.linkAt(l.GetDir(), l.GetName(), l.GetStub())
	if e != nil && a.mayBeMiscounted(&p, e, l.Size) {
		a.listLink(p.dir, p.name, e, false)
	}
	return nil, nil
}

// startLinkScan has ScanLinks examine all edges.
func (a *apply) startLinkScan() {
	if a.state.edges == 0 {
		return
	}
	if _, scanning := a.tx.Get([]byte{tableLinkScan}); !scanning {
		a.state.linkWork++
	}
	a.tx.Set([]byte{tableLinkScan}, []byte{tableEdge})
}

// scanLinks examines the next current edges, and after them the snapshot edges.
func (a *apply) scanLinks(*wire.ScanLinks) (*wire.Result, error) {
	from, scanning := a.tx.Get([]byte{tableLinkScan})
	if !scanning {
		return nil, nil
	}
	next := bytes.Clone(from)
	if bytes.HasPrefix(next, []byte{tableSnapshot}) {
		next = a.scanVersions(next)
	} else {
		next = a.scanEdges(next)
		if next == nil && a.countsRetained() {
			next = a.scanVersions([]byte{tableSnapshot})
		}
	}
	if next != nil {
		a.tx.Set([]byte{tableLinkScan}, next)
		return nil, nil
	}
	a.tx.Delete([]byte{tableLinkScan})
	a.state.linkWork--
	return nil, nil
}

// scanEdges lists the links among the next edges, and returns the key at which to go on, or nil. An edge that begins
// meanwhile is listed anyway.
func (a *apply) scanEdges(from []byte) (next []byte) {
	var links [][]byte
	examined := 0
	a.tx.Scan(from, []byte{tableEdge + 1}, false, func(k, v []byte) bool {
		if examined == scanPerEntry {
			next = bytes.Clone(k)
			return false
		}
		examined++
		var e EdgeRecord
		if e.UnmarshalVT(v) == nil && e.Anchor != 0 {
			links = append(links, bytes.Clone(k))
		}
		return true
	})
	for _, k := range links {
		dir, _, name := splitNameKey(k)
		e, _ := load[EdgeRecord](a.tx, k)
		a.listLink(dir, string(name), e, false)
	}
	return next
}
