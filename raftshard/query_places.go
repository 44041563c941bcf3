package raftshard

import (
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// announcedFor is how long a link counts with the size of a version that is not published. It covers the upload
// of a file's last spans.
const announcedFor = eggs.Time(30 * time.Second)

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
