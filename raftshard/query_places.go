package raftshard

import (
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

const (
	// maxLinkDirs bounds the links whose directories are in the attributes of an anchor. A client resolves the policies
	// of each before it opens the file.
	maxLinkDirs = 64
	// announcedFor is how long a link counts with the size of a version that is not published. It covers the upload
	// of a file's last spans.
	announcedFor = eggs.Time(30 * time.Second)
)

// placesOf returns up to limit known places of an anchor's links, by stub.
func placesOf(r statestore.Reader, anchor, afterStub uint64, limit int) (all []*wire.Link) {
	r.Scan(key2(tablePlace, anchor, afterStub+1), after(key1(tablePlace, anchor)), false, func(k, v []byte) bool {
		if p := (&PlaceRecord{}); p.UnmarshalVT(v) == nil {
			all = append(all, p.link(u64(k[9:]), anchor))
		}
		return len(all) < limit
	})
	return all
}

func (p *PlaceRecord) link(stub, anchor uint64) *wire.Link {
	return &wire.Link{Stub: stub, Anchor: anchor, Dir: p.GetDir(), Name: p.GetName(), Moves: p.GetMoves()}
}

// fillAnchor completes the attributes of an anchor by what its policies follow from. Clients of all versions inherit
// through LastOwner.
func fillAnchor(r statestore.Reader, at *wire.Attr, d *DirectoryRecord) {
	add := func(dir uint64) {
		if dir != 0 && len(at.LinkDirs) < maxLinkDirs && !slices.Contains(at.LinkDirs, dir) {
			at.LinkDirs = append(at.LinkDirs, dir)
		}
	}
	if d.Placed > 0 {
		for _, l := range placesOf(r, at.Id, 0, maxLinkDirs) {
			add(l.Dir)
		}
	} else if d.stubs() == 0 {
		for _, f := range slices.Backward(d.formerPolicies()) {
			add(f.Dir)
		}
	}
	at.LastOwner = rootOf(d)
	if len(at.LinkDirs) > 0 {
		at.LastOwner = at.LinkDirs[0]
	}
	if len(at.LinkDirs) > 0 || d.Placed > 0 { // the places of a snapshot's anchor may be gone
		at.Policies = nil
	}
	if own, err := policies(eggs.InodeID(at.Id), d.OwnPolicies); err == nil && tagsOf(own) != 0 {
		mergePolicies(own, at.Policies, tagsOf(at.Policies)&^tagsOf(own))
		at.Policies = own
	}
}

// listLinks answers with the places of an anchor's links.
func (a *query) listLinks(v *wire.ListLinks) error {
	id, d, err := a.dir(v.GetAnchor())
	if err != nil {
		return err
	}
	if !id.IsAnchor() {
		return fail(eggs.Invalid, id, "", "not the id of an anchor")
	}
	limit := listLimit(v.Limit)
	out := &wire.Links{
		Links: placesOf(a.r, v.Anchor, v.After, limit), Incomplete: d.Placed < d.stubs(), Former: d.formerPolicies(),
	}
	out.End = len(out.Links) < limit
	a.answer.Answer = &wire.ShardAnswer_ListLinks{ListLinks: out}
	return nil
}

// statLinks answers with what the anchors of some stubs know of them.
func (a *query) statLinks(v *wire.StatLinks) error {
	if len(v.GetStubs()) > maxStat {
		return fail(eggs.Invalid, 0, "", "too many stubs")
	}
	out := &wire.Links{}
	for _, stub := range v.GetStubs() {
		l := &wire.Link{}
		if f, _ := load[FileRecord](a.r, key1(tableFile, stub)); f.isStub() && a.sees(f.Volume) {
			place, _ := load[PlaceRecord](a.r, key2(tablePlace, f.Stub.Anchor, stub))
			d, _ := load[DirectoryRecord](a.r, key1(tableDirectory, f.Stub.Anchor))
			l = place.link(stub, f.Stub.Anchor)
			l.Size = d.GetBytes()
		}
		out.Links = append(out.Links, l)
	}
	a.answer.Answer = &wire.ShardAnswer_StatLinks{StatLinks: out}
	return nil
}

// unreportedLinks returns up to limit of them, by stub.
func (a *query) unreportedLinks(afterStub uint64, limit int) (all []*wire.Link) {
	a.r.Scan(key1(tableUnreportedLink, afterStub+1), []byte{tableUnreportedLink + 1}, false, func(k, v []byte) bool {
		if l := (&UnreportedLinkRecord{}); l.UnmarshalVT(v) == nil {
			all = append(all, &wire.Link{
				Stub: u64(k[1:]), Anchor: l.Anchor, Dir: u64(k[9:]), Name: l.Name, Moves: l.Moves, Size: l.Size,
				Stamp: l.Stamp, Announced: l.Announced != 0 && a.now < eggs.Time(l.Announced)+announcedFor,
			})
		}
		return len(all) < limit
	})
	return all
}
