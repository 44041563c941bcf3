package raftshard

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

func placeVerb(l *wire.Link) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_PlaceLink{PlaceLink: &wire.PlaceLink{Link: l}}}
}

func countVerb(l *wire.Link, size uint64) *wire.Verb {
	counted := &wire.Link{Stub: l.Stub, Dir: l.Dir, Stamp: l.Stamp, Size: size}
	return &wire.Verb{Verb: &wire.Verb_CountLink{CountLink: &wire.CountLink{Link: counted}}}
}

var scanVerb = &wire.Verb{Verb: &wire.Verb_ScanLinks{ScanLinks: &wire.ScanLinks{}}}

func (x *linkShard) unreported() *wire.ChangedDirs {
	return x.query(&wire.ShardQuery{Query: &wire.ShardQuery_ListUsage{ListUsage: &wire.ListUsage{}}}).GetListUsage()
}

func (x *linkShard) links(anchor uint64) *wire.Links {
	list := &wire.ListLinks{Anchor: anchor}
	return x.query(&wire.ShardQuery{Query: &wire.ShardQuery_ListLinks{ListLinks: list}}).GetListLinks()
}

func (x *linkShard) dirAttr(id uint64) *wire.Attr {
	stat := &wire.Stat{Ids: []uint64{id}}
	return x.query(&wire.ShardQuery{Query: &wire.ShardQuery_Stat{Stat: stat}}).GetStat().Attrs[0]
}

// place sends PlaceLink, and returns the CountLink that follows it.
func (x *linkShard) place(l *wire.Link) *wire.Verb {
	return countVerb(l, x.want(succeeds, placeVerb(l)).Results[0].GetStub().Size)
}

// rechecks returns the report of an anchor to its links, and then its receipt.
func (x *linkShard) rechecks(d *wire.ChangedDir) (verbs []*wire.Verb) {
	for _, l := range x.links(d.Id).GetLinks() {
		l.Size = d.Usage.Bytes
		verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_RecheckLink{RecheckLink: &wire.RecheckLink{Link: l}}})
	}
	receipt := &wire.UsageReported{Dir: d.Id, Stamp: d.Usage.Stamp}
	return append(verbs, &wire.Verb{Verb: &wire.Verb_UsageReported{UsageReported: receipt}})
}

// reportLinks does what package usage does for links, until nothing is listed.
func (x *linkShard) reportLinks() {
	for busy := true; busy; {
		list := x.unreported()
		busy = list.Scan || len(list.Links) > 0
		for _, l := range list.Links {
			x.want(succeeds, x.place(l))
		}
		for _, d := range list.Dirs {
			if eggs.InodeID(d.Id).IsAnchor() {
				x.want(succeeds, x.rechecks(d)...)
				busy = true
			}
		}
		if list.Scan {
			x.want(succeeds, scanVerb)
		}
	}
}

// moveLink renames a link between directories, as the coordinator does.
func (x *linkShard) moveLink(fromDir uint64, from string, toDir uint64, to string, stub uint64) {
	x.step(succeeds,
		&wire.Verb{Verb: &wire.Verb_LockEdge{LockEdge: &wire.LockEdge{Dir: fromDir, Name: from}}},
		&wire.Verb{Verb: &wire.Verb_CreateEdge{CreateEdge: &wire.CreateEdge{Dir: toDir, Name: to}}},
		&wire.Verb{Verb: &wire.Verb_UnlockEdge{UnlockEdge: &wire.UnlockEdge{
			Dir: fromDir, Name: from, Target: stub, Moved: true,
		}}})
}

// TestLinksOfProtocol17: an idle shard asks for the scan after an upgrade, which takes several entries. Its links then
// count with their file's size, and the file keeps its tags, which an operator may have set, until one name is left.
func TestLinksOfProtocol17(t *testing.T) {
	version := uint32(wire.MirrorsVersion)
	x := newLinkShardAt(t, 1, func() uint32 { return version })
	first := anchorVerb(x.dir, "a", x.publish(x.dir, "a", textVerb(0, "one")))
	first.GetAnchorFile().Policies = &wire.Policies{Snapshot: &wire.SnapshotPolicy{KeepForNs: int64(time.Hour)}}
	a := x.want(succeeds, first).Results[0].GetStub()
	x.addLink("b", a)
	x.overwrite(a, "longer")
	large := x.mkdir()
	for i := range scanPerEntry {
		x.do(t, symlinkVerb(large, fmt.Sprint(i)))
	}
	if got := x.dirAttr(a.Anchor); got.Policies == nil || len(got.LinkDirs) > 0 {
		t.Fatalf("before the upgrade the anchor is %v", got)
	}

	version = wire.MaxVersion
	if x.s.Unreported() != x.g.machine.unreported.Load()+1 || !x.links(a.Anchor).Incomplete {
		t.Fatal("the shard does not ask for a scan, or its anchor claims to know its links")
	}
	x.want(succeeds, scanVerb)
	if !x.unreported().Scan {
		t.Error("one entry has scanned all edges")
	}
	x.reportLinks()
	if got := x.dirAttr(x.dir).Usage.Bytes; got != 2*6 {
		t.Errorf("the directory counts %d bytes, want 12", got)
	}
	if got := x.dirAttr(a.Anchor); got.Policies.GetSnapshot() == nil || got.LastOwner != x.dir || len(got.LinkDirs) != 1 {
		t.Errorf("the anchor is %v, and should keep its tag and inherit the others from %x", got, x.dir)
	}
	got := x.links(a.Anchor)
	if got.Incomplete || len(got.Former) != 1 || got.Former[0].Snapshot.GetKeepForNs() != int64(time.Hour) {
		t.Errorf("the anchor knows %v, want both links and the former hour", got)
	}
	x.want(succeeds, &wire.Verb{Verb: &wire.Verb_Unlink{Unlink: &wire.Unlink{Dir: x.dir, Name: "a"}}},
		&wire.Verb{Verb: &wire.Verb_DropLink{DropLink: &wire.DropLink{Stub: a.Id, Anchor: a.Anchor}}})
	if got := x.dirAttr(a.Anchor); got.Policies != nil {
		t.Errorf("with one name the anchor has the tags %v", got.Policies)
	}
}

// TestLatePlaceLink: the report of an earlier place does not replace a later one. Its directory has had the file, so it
// retains the old versions.
func TestLatePlaceLink(t *testing.T) {
	x := newLinkShard(t, 1)
	_, a, _ := x.twoLinks()
	x.overwrite(a, "two")
	passed, last := x.mkdir(), x.mkdir()
	x.moveLink(x.dir, "a", passed, "a", a.Id)
	x.moveLink(passed, "a", last, "a", a.Id)
	reports := x.unreported().Links
	slices.SortFunc(reports, func(a, b *wire.Link) int { return int(b.Moves) - int(a.Moves) })
	for _, l := range reports {
		x.want(succeeds, x.place(l))
	}
	got := x.links(a.Anchor)
	retains := slices.ContainsFunc(got.Former, func(f *wire.FormerPolicy) bool { return f.Dir == passed })
	if got.Links[0].Dir != last || !retains {
		t.Errorf("the anchor knows %v, want the place %x and the former %x", got, last, passed)
	}
}

// TestLateCountLink: the file changes its size while a reporter returns with the previous one.
func TestLateCountLink(t *testing.T) {
	x := newLinkShard(t, 1)
	_, a, _ := x.twoLinks()
	x.want(succeeds, renameVerb(&wire.Rename{Dir: x.dir, From: "a", To: "c"}))
	late := x.place(x.unreported().Links[0])
	x.overwrite(a, "longer")
	for _, d := range x.unreported().Dirs {
		if d.Id == a.Anchor {
			x.want(succeeds, x.rechecks(d)...)
		}
	}
	x.want(succeeds, late)
	x.reportLinks()
	if got := x.dirAttr(x.dir).Usage.Bytes; got != 2*6 {
		t.Errorf("the directory counts %d bytes, want 12", got)
	}
}

// rescanning is a machine that calls RescanLinks in place of any entry.
type rescanning struct{ *Machine }

func (m rescanning) Apply(tx statestore.Tx, _ statestore.Entry) any { return RescanLinks(tx, m.shard) }

// TestRescanLinks: a backup has the anchor's shard from after a move, and that of the link from before it.
func TestRescanLinks(t *testing.T) {
	x := newLinkShard(t, 1)
	_, a, _ := x.twoLinks()
	x.do(t, placeVerb(&wire.Link{Stub: a.Id, Anchor: a.Anchor, Dir: x.mkdir(), Name: "later", Moves: 1}))
	x.g.mem.Reopen(rescanning{x.g.machine})
	if err := x.g.mem.Apply(nil); err != nil {
		t.Fatal(err)
	}
	x.g.mem.Reopen(x.g.machine)
	x.reportLinks()
	if got := x.links(a.Anchor).Links[0]; got.Dir != x.dir || got.Name != "a" {
		t.Errorf("the anchor takes its link for %v", got)
	}
}

// TestFormerPoliciesAreBounded: they are in the anchor's record, which ends up with the latest.
func TestFormerPoliciesAreBounded(t *testing.T) {
	x := newLinkShard(t, 1)
	_, a, _ := x.twoLinks()
	x.overwrite(a, "two")
	var last uint64
	for i := range uint64(maxFormer + 1) {
		last = uint64(eggs.MakeInodeID(eggs.KindDirectory, 1000+i))
		x.do(t, placeVerb(&wire.Link{Anchor: a.Anchor, Dir: last, Name: "gone"}))
	}
	if got := x.links(a.Anchor).Former; len(got) != maxFormer || got[maxFormer-1].Dir != last {
		t.Errorf("%d former policies, want the last %d", len(got), maxFormer)
	}
}

// TestRandomLinkReports: links are added, moved, resized and removed and their file is written, while reports are late,
// repeated or lost. Check runs after each request. In the end each link is known, and counts with the file's size.
func TestRandomLinkReports(t *testing.T) {
	seed.Check(t, func(r *rapid.T) {
		x := newLinkShard(t, 1)
		_, a, b := x.twoLinks()
		dirs, size := []uint64{x.dir, x.mkdir()}, 3
		at := map[uint64]*wire.Link{a.Id: {Dir: x.dir, Name: "a"}, b.Id: {Dir: x.dir, Name: "b"}}
		var underWay [][]*wire.Verb
		for step := range 30 {
			stub := rapid.SampledFrom(slices.Sorted(maps.Keys(at))).Draw(r, "link")
			from, to := at[stub], &wire.Link{Dir: rapid.SampledFrom(dirs).Draw(r, "dir"), Name: fmt.Sprint("n", step)}
			switch op := rapid.IntRange(0, 7).Draw(r, "operation"); {
			case op == 0:
				at[x.want(succeeds, addLinkVerb(to.Dir, to.Name, a.Anchor)).Results[0].GetStub().Id] = to
			case op == 1:
				x.moveLink(from.Dir, from.Name, to.Dir, to.Name, stub)
				at[stub] = to
			case op == 2 && len(at) > 1:
				x.want(succeeds, unlinkVerb(from.Dir, from.Name), dropVerb(&wire.Stub{Id: stub, Anchor: a.Anchor}))
				delete(at, stub)
			case op == 3:
				size = step + 1
				x.overwrite(a, fmt.Sprintf("%*s", size, ""))
			case op == 4:
				x.want(succeeds, resizeVerb(from.Dir, from.Name, a.Anchor, uint64(step)))
			case op == 5:
				underWay = append(underWay, x.startReports()...)
			case len(underWay) > 0:
				x.want(succeeds, rapid.SampledFrom(underWay).Draw(r, "report")...)
			}
		}
		x.reportLinks()
		counted := x.dirAttr(dirs[0]).Usage.GetBytes() + x.dirAttr(dirs[1]).Usage.GetBytes()
		if known := x.links(a.Anchor).Links; len(known) != len(at) || counted != uint64(size*len(at)) {
			r.Fatalf("%d links of %d bytes count with %d, and the anchor knows %v", len(at), size, counted, known)
		}
	})
}

// startReports returns the requests that a reporter has yet to send when it has read the shard.
func (x *linkShard) startReports() (all [][]*wire.Verb) {
	list := x.unreported()
	for _, l := range list.Links {
		all = append(all, []*wire.Verb{placeVerb(l)}, []*wire.Verb{x.place(l)})
	}
	for _, d := range list.Dirs {
		if eggs.InodeID(d.Id).IsAnchor() {
			all = append(all, x.rechecks(d))
		}
	}
	return all
}

// TestTagIsClearedBeforeScan: a tag of protocol 17 that was cleared before the scan had reached its file came back.
func TestTagIsClearedBeforeScan(t *testing.T) {
	version := uint32(wire.MirrorsVersion)
	x := newLinkShardAt(t, 1, func() uint32 { return version })
	first := anchorVerb(x.dir, "a", x.publish(x.dir, "a", textVerb(0, "one")))
	first.GetAnchorFile().Policies = &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}
	a := x.want(succeeds, first).Results[0].GetStub()
	x.addLink("b", a)
	version = wire.MaxVersion
	x.want(succeeds, &wire.Verb{Verb: &wire.Verb_SetPolicy{SetPolicy: &wire.SetPolicy{Dir: a.Anchor, Clear: tagSnapshot}}})
	x.reportLinks()
	if got := x.dirAttr(a.Anchor).Policies; got.GetSnapshot() != nil {
		t.Errorf("the anchor has the tags %v", got)
	}
}
