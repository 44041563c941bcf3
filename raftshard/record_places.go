package raftshard

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// maxLinkDirs bounds the links whose directories are in the attributes of an anchor. A client resolves the policies
// of each before it opens the file.
const maxLinkDirs = 64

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
