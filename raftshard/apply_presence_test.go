package raftshard

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// edges returns the history of a name, with presences.
func (x *linkShard) edges(dir uint64, name string) []*wire.SnapshotEdge {
	x.t.Helper()
	return x.query(&wire.ShardQuery{Query: &wire.ShardQuery_ListSnapshots{
		ListSnapshots: &wire.ListSnapshots{Dir: dir, Name: name, Presences: true},
	}}).GetListSnapshots().GetEdges()
}

// owner returns the last edge of a name that owns its file.
func (x *linkShard) owner(dir uint64, name string) *wire.SnapshotEdge {
	x.t.Helper()
	all := slices.DeleteFunc(x.edges(dir, name), func(e *wire.SnapshotEdge) bool { return !e.Owned })
	return all[len(all)-1]
}

// remove removes a snapshot edge with a clearance up to an epoch; 0: with none, as released collectors do.
func (x *linkShard) remove(want eggs.Kind, dir uint64, e *wire.SnapshotEdge, cleared uint64) {
	x.t.Helper()
	v := &wire.RemoveSnapshotEdge{Dir: dir, Name: e.Name, Time: e.Time, Target: e.Target, Owned: e.Owned}
	if cleared > 0 {
		v.Clearance = &wire.Clearance{Epoch: cleared, Removals: 5}
	}
	x.want(want, &wire.Verb{Verb: &wire.Verb_RemoveSnapshotEdge{RemoveSnapshotEdge: v}})
}

// move moves a file as the coordinator does between shards.
func (x *linkShard) move(from, to uint64, name string) {
	x.t.Helper()
	seen := x.step(succeeds, lockEdgeVerb(from, name)).Results[0].GetEdgeSeen()
	x.send(succeeds, &wire.ShardRequest{
		Shard: uint32(x.shard), Fence: &wire.Fence{Transaction: x.txn, Step: 1}, Verbs: []*wire.Verb{
			createEdgeVerb(&wire.CreateEdge{
				Dir: to, Name: name, Target: seen.Target, Usage: seen.Usage, Presences: seen.Presences,
			}),
			{Verb: &wire.Verb_UnlockEdge{UnlockEdge: &wire.UnlockEdge{
				Dir: from, Name: name, Target: seen.Target, Moved: true,
			}}},
		},
	})
}

// TestVerbsPreservePresences: whichever edge owns a file in the end knows where it was at a pinned epoch, and cannot be
// removed without a clearance.
func TestVerbsPreservePresences(t *testing.T) {
	for what, change := range map[string]func(x *linkShard) (dir uint64, name string){
		"rename": func(x *linkShard) (uint64, string) {
			x.want(succeeds, renameVerb(&wire.Rename{Dir: x.dir, From: "a", To: "b"}))
			return x.dir, "b"
		},
		"exchange from": func(x *linkShard) (uint64, string) {
			x.want(succeeds, symlinkVerb(x.dir, "b"), renameVerb(&wire.Rename{Dir: x.dir, From: "a", To: "b", Exchange: true}))
			return x.dir, "b"
		},
		"exchange to": func(x *linkShard) (uint64, string) {
			x.want(succeeds, symlinkVerb(x.dir, "b"), renameVerb(&wire.Rename{Dir: x.dir, From: "b", To: "a", Exchange: true}))
			return x.dir, "b"
		},
		"move in one step": func(x *linkShard) (uint64, string) {
			to, file := x.mkdir(), x.lookup("a").Target
			x.step(succeeds, lockEdgeVerb(x.dir, "a"), createEdgeVerb(&wire.CreateEdge{Dir: to, Name: "a"}),
				&wire.Verb{Verb: &wire.Verb_UnlockEdge{UnlockEdge: &wire.UnlockEdge{
					Dir: x.dir, Name: "a", Target: file, Moved: true,
				}}})
			return to, "a"
		},
		"move in steps": func(x *linkShard) (uint64, string) {
			to := x.mkdir()
			x.move(x.dir, to, "a")
			return to, "a"
		},
		"undelete": func(x *linkShard) (uint64, string) {
			x.want(succeeds, undeleteVerb(x.dir, x.unlink("a"), "b"))
			return x.dir, "b"
		},
		"restore the latest version": func(x *linkShard) (uint64, string) {
			old := x.lookup("a")
			x.publish(x.dir, "a")
			x.step(succeeds, deleteVersionVerb(x.dir, x.lookup("a"), old))
			return x.dir, "a"
		},
		"archive another file": func(x *linkShard) (uint64, string) {
			x.want(succeeds, constructVerb, &wire.Verb{Verb: &wire.Verb_LinkFile{
				LinkFile: &wire.LinkFile{Dir: x.dir, Name: "a", Archive: true},
			}})
			return x.dir, "a"
		},
		"rename and link": func(x *linkShard) (uint64, string) {
			x.want(succeeds, renameVerb(&wire.Rename{Dir: x.dir, From: "a", To: "b"}))
			x.anchor("b")
			return x.dir, "b"
		},
	} {
		t.Run(what, func(t *testing.T) {
			x := newLinkShard(t, 1)
			x.publish(x.dir, "a", textVerb(0, "one"))
			x.pin(1)
			dir, name := change(x)
			x.want(succeeds, unlinkVerb(dir, name))
			e := x.owner(dir, name)
			if len(e.Presences) != 1 || e.Presences[0].Dir != x.dir || e.Presences[0].Last != 1 {
				t.Fatalf("the owner is %v", e)
			}
			x.remove(eggs.Conflict, dir, e, 0)
			x.wantAtEpoch("a", 1, "[one]")
		})
	}
}

// TestManyMoves: an edge has a bounded number of presences. The oldest ones merge into one in any directory.
func TestManyMoves(t *testing.T) {
	x := newLinkShard(t, 1)
	dirs := [2]uint64{x.dir, x.mkdir()}
	x.publish(x.dir, "a")
	const epochs = maxPresences + 4
	for i := range uint64(epochs) {
		x.pin(i + 1)
		x.move(dirs[i%2], dirs[1-i%2], "a")
	}
	all := x.owner(x.dir, "a").Presences
	for epoch := uint64(1); epoch <= epochs; epoch++ {
		if len(all) > maxPresences || !slices.ContainsFunc(all, func(p *wire.Presence) bool {
			return p.First <= epoch && epoch <= p.Last && (p.Dir == dirs[1-epoch%2] || p.Dir == 0 && p == all[0])
		}) {
			t.Fatalf("epoch %d is not in %v", epoch, all)
		}
	}
	x.unpin(epochs, epochs)
	if all = x.owner(x.dir, "a").Presences; len(all) != 1 {
		t.Errorf("released epochs have presences: %v", all)
	}
}

// TestClearance: a shard removes nothing that is present at an epoch which the caller has not examined. That covers an
// epoch that starts during a sweep, and released collectors.
func TestClearance(t *testing.T) {
	x := newLinkShard(t, 1)
	x.publish(x.dir, "a")
	x.publish(x.dir, "current")
	sub := x.mkdir()
	x.pin(1)
	x.pin(2)
	x.publish(x.dir, "later")
	x.unlink("later")
	x.remove(succeeds, x.dir, x.owner(x.dir, "later"), 0)
	x.unlink("a")
	x.step(succeeds, removeOwnerVerb(sub, false))
	e := x.owner(x.dir, "a")
	for _, c := range []*wire.Clearance{nil, {Epoch: 1}} {
		x.remove(eggs.Conflict, x.dir, e, c.GetEpoch())
		x.step(eggs.Conflict, &wire.Verb{Verb: &wire.Verb_RemoveEdge{RemoveEdge: &wire.RemoveEdge{
			Dir: x.dir, Name: "a", Time: e.Time, Target: e.Target, Clearance: c,
		}}})
		for _, of := range []*wire.Entry{x.lookup("current"), {Name: "a", Time: e.Time, Target: e.Target}} {
			v := deleteVersionVerb(x.dir, of, nil)
			v.GetDeleteVersion().Clearance = c
			x.step(eggs.Conflict, v)
		}
		x.want(eggs.Conflict, &wire.Verb{Verb: &wire.Verb_RemoveDirectory{
			RemoveDirectory: &wire.RemoveDirectory{Dir: sub, Clearance: c},
		}})
	}
	if n := x.lookupAt("a", 1).Removals; n != 0 {
		t.Errorf("refused removals have counted: %d", n)
	}
	x.remove(succeeds, x.dir, e, 2)
	if answer := x.lookupAt("a", 1); answer.Error == nil || answer.Removals != 5 {
		t.Errorf("a reader cannot tell that a snapshot was removed: %v", answer)
	}
	x.want(succeeds, &wire.Verb{Verb: &wire.Verb_RemoveDirectory{
		RemoveDirectory: &wire.RemoveDirectory{Dir: sub, Clearance: &wire.Clearance{Epoch: 2}},
	}})
}

// TestRemovalAfterRetainedEdge: when the edge after a retained one goes, the retained one must not seem to have lasted
// longer. A deleted name would reappear in later snapshots.
func TestRemovalAfterRetainedEdge(t *testing.T) {
	x := newLinkShard(t, 1)
	x.publish(x.dir, "a", textVerb(0, "one"))
	x.pin(1)
	for range 3 {
		x.publish(x.dir, "a", textVerb(0, "two"))
		x.unlink("a")
	}
	x.pin(2)
	for range 2 { // also the markers, as a released collector may try
		for _, e := range slices.Backward(x.edges(x.dir, "a")[1:]) {
			if slices.ContainsFunc(x.edges(x.dir, "a"), func(o *wire.SnapshotEdge) bool { return o.Time == e.Time }) {
				x.remove(succeeds, x.dir, e, 0)
			}
			x.wantAtEpoch("a", 1, "[one]")
			x.wantAtEpoch("a", 2, "")
		}
	}
	if left := x.edges(x.dir, "a"); len(left) != 2 || !left[1].Hidden {
		t.Errorf("left are %v", left)
	}
}

// TestThinningWithEpochs: a thin version that goes leaves no marker within its minute, so that past times still find
// the file. The last one of a minute does, since the edge before it would otherwise be present at later epochs.
func TestThinningWithEpochs(t *testing.T) {
	x, clock := newLinkShard(t, 1), scriptT0*2
	x.s.clock = func() eggs.Time { return clock }
	x.session = 0
	x.session = x.do(t, openVerb).Results[0].GetSessionOpened().Session
	file := x.publish(x.dir, "a", textVerb(0, "0"))
	x.pin(1)
	for i := range 3 {
		if i == 2 {
			clock += eggs.Time(time.Minute)
		}
		file = x.want(succeeds, constructVerb, textVerb(0, "x"), &wire.Verb{Verb: &wire.Verb_LinkFile{
			LinkFile: &wire.LinkFile{Dir: x.dir, Name: "a", Follows: file},
		}}).Results[0].GetConstructed().Id
	}
	all := x.edges(x.dir, "a")
	x.remove(eggs.Conflict, x.dir, all[0], 0)
	if x.remove(succeeds, x.dir, all[1], 0); x.lookupIn(x.dir, "a", all[1].Time).GetTarget() != all[0].Target {
		t.Errorf("thinning has left a gap: %v", x.edges(x.dir, "a"))
	}
	if x.remove(succeeds, x.dir, all[2], 0); x.lookupIn(x.dir, "a", all[2].Time) != nil {
		t.Errorf("a version lasts into the next minute: %v", x.edges(x.dir, "a"))
	}
	x.wantAtEpoch("a", 1, "[0]")
}

// TestLinksAtEpochs: a name shows the version and the link count of the epoch, whether the file got its links before or
// after it. The anchor's versions are present as long as any name is retained.
func TestLinksAtEpochs(t *testing.T) {
	x := newLinkShard(t, 1)
	x.publish(x.dir, "a", textVerb(0, "one"))
	x.pin(1)
	a := x.anchor("a")
	b := x.addLink("b", a)
	x.pin(2)
	x.overwrite(a, "two")
	x.pin(3)
	x.overwrite(a, "three")
	x.want(succeeds, unlinkVerb(x.dir, "a"), dropVerb(a), forgetVerb(a))
	x.want(succeeds, unlinkVerb(x.dir, "b"), dropVerb(b), forgetVerb(b))
	for i, want := range []struct {
		a, b  string
		names uint64
	}{{"[one]", "", 0}, {"[one]", "[one]", 2}, {"[two]", "[two]", 2}} {
		epoch := uint64(i + 1)
		x.wantAtEpoch("a", epoch, want.a)
		if x.wantAtEpoch("b", epoch, want.b); x.statAt(a.Id, epoch).Names != want.names {
			t.Errorf("at epoch %d: %v", epoch, x.statAt(a.Id, epoch))
		}
	}
	first := x.edges(a.Anchor, eggs.AnchorName)[0]
	for _, name := range []string{"a", "b"} {
		x.remove(eggs.Conflict, a.Anchor, first, 0)
		x.remove(succeeds, x.dir, x.owner(x.dir, name), 3)
	}
	x.remove(succeeds, a.Anchor, first, 0)
}

// TestJoinOfRetainedParts: JoinFile consumes its part, unless that is present at a pinned epoch. The part then stays
// readable whatever becomes of the joined file, and nothing is left when both are gone. Check compares the safety
// counts and the stored bytes after each request.
func TestJoinOfRetainedParts(t *testing.T) {
	parts := map[string]func(x *linkShard){
		"inline": func(x *linkShard) { x.publish(x.dir, "part", textVerb(0, "aa"), textVerb(2, "b")) },
		"empty":  func(x *linkShard) { x.publish(x.dir, "part") },
		"blocks": func(x *linkShard) {
			x.s.blocks = twoDisks{}
			id := x.id(x.t)
			x.want(succeeds, linkVerb(id, x.spanOfBlocks(x.t, id, true), x.dir, "part", false))
		},
		"shared": func(x *linkShard) {
			x.publish(x.dir, "part", textVerb(0, "b"), shareVerb(1, x.publish(x.dir, "source", textVerb(0, "aa")), 0, 2))
			x.unlink("source")
			x.remove(succeeds, x.dir, x.owner(x.dir, "source"), 0)
		},
		"frozen stub": func(x *linkShard) {
			x.publish(x.dir, "a", textVerb(0, "aa"))
			stub := x.anchor("a")
			e := x.unlink("a")
			x.want(succeeds, dropVerb(stub), forgetVerb(stub), undeleteVerb(x.dir, e, "part"))
			x.remove(succeeds, stub.Anchor, x.owner(stub.Anchor, eggs.AnchorName), 0)
		},
	}
	for what, create := range parts {
		for _, end := range []string{"linked", "scrapped", "expired", "kept alive"} {
			t.Run(what+"/"+end, func(t *testing.T) {
				x := newLinkShard(t, 1)
				create(x)
				x.joinRetained(end)
			})
		}
	}
}

// joinRetained joins the file "part" after an epoch, and ends the joined file in that way.
func (x *linkShard) joinRetained(end string) {
	part := x.lookup("part")
	want, err := x.text(part.Target, 0, 0)
	require.NoError(x.t, err)
	x.pin(1)
	verbs := []*wire.Verb{constructVerb, textVerb(0, "x"), joinVerb(x.dir, "part", part.Target)}
	verbs[2].GetJoinFile().Offset = 1
	joined := x.want(succeeds, verbs...).Results[0].GetConstructed()
	x.wantAtEpoch("part", 1, want)
	switch end {
	case "linked":
		x.want(succeeds, linkVerb(joined.Id, joined.Cookie, x.dir, "joined", false))
		x.wantFile(joined.Id, "[x]"+want, 0)
		x.unlink("joined")
		x.remove(succeeds, x.dir, x.owner(x.dir, "joined"), 0)
	case "scrapped":
		x.want(succeeds, &wire.Verb{Verb: &wire.Verb_Scrap{Scrap: &wire.Scrap{File: joined.Id, Cookie: joined.Cookie}}})
	default:
		advance := func(by eggs.Time) {
			later := x.s.clock() + by
			x.s.clock, x.session = func() eggs.Time { return later }, 0
			x.session = x.do(x.t, openVerb).Results[0].GetSessionOpened().Session
		}
		if advance(ConstructionLife * 3 / 4); end == "kept alive" && part.Attr.Size > 0 && !x.sharesSpans(joined.Id) {
			x.want(succeeds, &wire.Verb{Verb: &wire.Verb_SetAttr{SetAttr: &wire.SetAttr{Id: joined.Id, Cookie: joined.Cookie}}})
		}
		advance(ConstructionLife / 2)
		x.want(succeeds, &wire.Verb{Verb: &wire.Verb_CondemnSpan{CondemnSpan: &wire.CondemnSpan{File: joined.Id}}})
	}
	if x.wantAtEpoch("part", 1, want); x.statAt(part.Target, 1).Size != part.Attr.Size {
		x.t.Errorf("the part is %v", x.statAt(part.Target, 1))
	}
	x.remove(eggs.Conflict, x.dir, x.owner(x.dir, "part"), 0)
	x.unpin(1)
	if x.remove(succeeds, x.dir, x.owner(x.dir, "part"), 0); x.counts().Files > 0 {
		x.t.Errorf("left are %v", x.counts())
	}
}

// sharesSpans reports whether a file under construction has extents.
func (x *linkShard) sharesSpans(id uint64) bool {
	view := x.s.group.Local()
	defer view.Close()
	t, _ := load[TransientRecord](view, key1(tableTransient, id))
	return t.GetFile().GetExtents() > 0
}

// TestJoinOfManyRetainedParts: an upload may have 10,000 parts, which is more than a file can have extents.
func TestJoinOfManyRetainedParts(t *testing.T) {
	x, parts := newLinkShard(t, 1), make([]uint64, seed.Sample(t, maxExtents+1, 10_000))
	for i := range parts {
		parts[i] = x.do(t, constructVerb, textVerb(0, "p"), publishVerb(x.dir, fmt.Sprint(i))).Results[0].GetConstructed().Id
	}
	joined := x.do(t, constructVerb).Results[0].GetConstructed()
	x.pin(1)
	for i, part := range parts {
		x.do(t, &wire.Verb{Verb: &wire.Verb_JoinFile{JoinFile: &wire.JoinFile{
			File: joined.Id, Cookie: joined.Cookie, Offset: uint64(i), Dir: x.dir, Name: fmt.Sprint(i), Target: part,
		}}})
	}
	x.want(succeeds, linkVerb(joined.Id, joined.Cookie, x.dir, "joined", false))
	if x.wantAtEpoch(fmt.Sprint(len(parts)-1), 1, "[p]"); x.stat(joined.Id).Size != uint64(len(parts)) {
		t.Errorf("the joined file is %v", x.stat(joined.Id))
	}
}
