package raftshard

import (
	"maps"
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestLinksShareAFile: all names show the current version with its attributes and an exact count, and no listing has
// attributes of a link that a client could cache under the lease of its directory.
func TestLinksShareAFile(t *testing.T) {
	x := newLinkShard(t, 1)
	file := x.publish(x.dir, "a", textVerb(0, "one"))
	x.want(succeeds, &wire.Verb{Verb: &wire.Verb_OrderNames{OrderNames: &wire.OrderNames{Dir: x.dir}}})
	before, ctime := x.lookup("a"), x.stat(file).Ctime
	a := x.anchor("a")
	if x.wantFile(a.Id, "[one]", 1); x.lookup("a").Time != before.Time || x.stat(a.Id).Ctime != ctime {
		t.Error("the first link has changed the time of the edge or the ctime")
	}
	b := x.addLink("b", a)
	if x.wantFile(b.Id, "[one]", 2); x.stat(a.Id).Id != file || x.stat(a.Id).Ctime <= ctime {
		t.Errorf("after the second link: %v", x.stat(a.Id))
	}
	x.want(succeeds, chmodVerb(x.overwrite(a, "second"), 0o600))
	for name, link := range map[string]*wire.Stub{"a": a, "b": b} {
		x.wantLink(name, link)
		if x.wantFile(link.Id, "[second]", 2); x.stat(link.Id).Mode != 0o600 {
			t.Errorf("%s does not show the new mode", name)
		}
	}
	unleased := &wire.ShardQuery_Browse{Browse: &wire.Browse{Dir: x.dir, Name: "a", Holder: 1}}
	if got := x.query(&wire.ShardQuery{Query: unleased}).GetBrowse(); !got.Only || len(got.Entries) != 1 {
		t.Errorf("a lookup whose lease is refused returns %v, want one name", got)
	}
	browsed := x.query(&wire.ShardQuery{Query: &wire.ShardQuery_Browse{
		Browse: &wire.Browse{Dir: x.dir, Name: "a", Spans: true},
	}}).GetBrowse().GetEntries()
	for i, list := range [][]*wire.Entry{
		x.list(&wire.ReadDir{Attrs: true}), x.list(&wire.ReadDir{Attrs: true, ByName: true}), browsed,
	} {
		wrong := func(e *wire.Entry) bool {
			return e.Anchor != a.Anchor || e.Target != x.lookup(e.Name).Target || e.Attr != nil || e.Spans != nil
		}
		if len(list) != 2 || slices.ContainsFunc(list, wrong) {
			t.Errorf("listing %d: %v", i, list)
		}
	}
	if c := x.counts(); c.Directories != 1 || c.Anchors != 1 {
		t.Errorf("counts: %v", c)
	}
}

// TestLinkRefusals sends what would corrupt a link, a stub or an anchor.
func TestLinkRefusals(t *testing.T) {
	x := newLinkShard(t, 1)
	file, a, b := x.twoLinks()
	first := x.lookupIn(a.Anchor, eggs.AnchorName, 0)
	x.overwrite(a, "two")
	plain, held := x.publish(x.dir, "plain"), x.publish(x.dir, "held")
	x.step(succeeds, legalHoldVerb(x.dir, x.lookup("held")))
	moving := x.publish(x.dir, "moving")
	x.step(succeeds, lockEdgeVerb(x.dir, "moving"))
	x.publish(x.dir, "deleted")
	deleted := x.unlink("deleted")
	x.want(succeeds, &wire.Verb{Verb: &wire.Verb_Symlink{
		Symlink: &wire.Symlink{Dir: x.dir, Name: "symlink", Target: []byte("x")},
	}})
	symlink := x.anchor("symlink")
	lockedVersion := publishVerb(a.Anchor, eggs.AnchorName)
	lockedVersion.GetLinkFile().ObjectLock = legalHold
	lockingRename := renameVerb(&wire.Rename{Dir: x.dir, From: "a", To: "c", ObjectLock: legalHold})
	quota := &wire.Policies{Quota: &wire.QuotaPolicy{MaxFiles: 1}}
	withQuota := anchorVerb(x.dir, "plain", plain)
	withQuota.GetAnchorFile().Policies = quota
	const f = eggs.AnchorName
	type refusal struct {
		want eggs.Kind
		verb *wire.Verb
	}
	for name, c := range map[string]refusal{
		"anchor a link":             {eggs.Conflict, anchorVerb(x.dir, "a", a.Id)},
		"anchor a file twice":       {eggs.Conflict, anchorVerb(x.dir, "a", file)},
		"anchor another file":       {eggs.Conflict, anchorVerb(x.dir, "plain", held)},
		"anchor a deleted file":     {eggs.NotExist, anchorVerb(x.dir, "deleted", deleted.Target)},
		"anchor under a legal hold": {eggs.Permission, anchorVerb(x.dir, "held", held)},
		"anchor during a rename":    {eggs.Locked, anchorVerb(x.dir, "moving", moving)},
		"anchor with a quota":       {eggs.Invalid, withQuota},
		"anchor a version":          {eggs.Invalid, anchorVerb(a.Anchor, f, file)},
		"link to a taken name":      {eggs.Exist, addLinkVerb(x.dir, "plain", a.Anchor)},
		"link a directory":          {eggs.Invalid, addLinkVerb(x.dir, "c", x.dir)},
		"link into an anchor":       {eggs.Invalid, addLinkVerb(a.Anchor, "c", a.Anchor)},
		"drop with another anchor":  {eggs.Invalid, dropVerb(&wire.Stub{Id: a.Id, Anchor: symlink.Anchor})},
		"resize an ordinary file":   {eggs.Conflict, resizeVerb(x.dir, "plain", 0, 1)},
		"resize another link":       {eggs.Conflict, resizeVerb(x.dir, "a", symlink.Anchor, 1)},
		"resize beyond the limit":   {eggs.Invalid, resizeVerb(x.dir, "a", a.Anchor, maxFile+1)},
		"a step without a fence":    {eggs.Invalid, makeStubVerb(&wire.MakeStub{Anchor: a.Anchor})},
		"chmod a stub":              {eggs.Invalid, chmodVerb(b.Id, 0)},
		"set an xattr of a stub":    {eggs.Invalid, xattrVerb(b.Id, "user.x", nil)},
		"share a stub":              {eggs.Invalid, shareVerb(0, b.Id, 0, 3)},
		"lock a link by a rename":   {eggs.Unsupported, lockingRename},
		"undelete over a link":      {eggs.Unsupported, undeleteVerb(x.dir, deleted, "a")},
		"chmod an anchor":           {eggs.Invalid, chmodVerb(a.Anchor, 0)},
		"a quota of an anchor":      {eggs.Invalid, policyVerb(a.Anchor, quota)},
		"another name in an anchor": {eggs.Invalid, publishVerb(a.Anchor, "g")},
		"a locked version":          {eggs.Unsupported, lockedVersion},
		"a version of a symlink":    {eggs.Invalid, publishVerb(symlink.Anchor, f)},
		"unlink in an anchor":       {eggs.Invalid, unlinkVerb(a.Anchor, f)},
		"rename in an anchor":       {eggs.Invalid, renameVerb(&wire.Rename{Dir: a.Anchor, From: f, To: "g"})},
		"undelete in an anchor":     {eggs.Invalid, undeleteVerb(a.Anchor, first, f)},
		"collect an anchor in use":  {eggs.Conflict, removeDirVerb(a.Anchor)},
		"join a link": {eggs.Invalid, &wire.Verb{Verb: &wire.Verb_JoinFile{
			JoinFile: &wire.JoinFile{Dir: x.dir, Name: "b", Target: b.Id},
		}}},
	} {
		t.Run(name, func(t *testing.T) { x.t = t; x.want(c.want, constructVerb, c.verb) })
	}
	current := x.lookupIn(a.Anchor, f, 0)
	for name, c := range map[string]refusal{
		"anchor a stub":            {eggs.Conflict, makeStubVerb(&wire.MakeStub{File: a.Id})},
		"anchor an old version":    {eggs.Conflict, makeStubVerb(&wire.MakeStub{File: file})},
		"retarget to another kind": {eggs.Invalid, retargetVerb(x.dir, "plain", plain, symlink)},
		"lock a link":              {eggs.Unsupported, legalHoldVerb(x.dir, x.lookup("a"))},
		"lock a version":           {eggs.Unsupported, legalHoldVerb(a.Anchor, current)},
		"delete a version":         {eggs.Invalid, deleteVersionVerb(a.Anchor, current, nil)},
		"move a version":           {eggs.Invalid, lockEdgeVerb(a.Anchor, f)},
		"move into an anchor":      {eggs.Invalid, nameStubVerb(a.Anchor, f, b)},
		"lock a link by a move": {eggs.Unsupported, createEdgeVerb(&wire.CreateEdge{
			Dir: x.dir, Name: "c", Target: a.Id, Anchor: a.Anchor, ObjectLock: legalHold,
		})},
		"a version in another shard": {eggs.CrossDir, &wire.Verb{Verb: &wire.Verb_LinkFile{
			LinkFile: &wire.LinkFile{Dir: a.Anchor, Name: f, File: plain + 1},
		}}},
		"rmdir of an anchor": {eggs.Invalid, &wire.Verb{Verb: &wire.Verb_RemoveOwner{
			RemoveOwner: &wire.RemoveOwner{Dir: a.Anchor, Time: 1},
		}}},
	} {
		t.Run("step/"+name, func(t *testing.T) { x.t = t; x.step(c.want, c.verb) })
	}
	x.t = t
	x.wantFile(a.Id, "[two]", 2)
}

func removeDirVerb(dir uint64) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_RemoveDirectory{RemoveDirectory: &wire.RemoveDirectory{Dir: dir}}}
}

// TestStubHasNoContent: a client that reads a stub by its id gets an error, not an empty file (57).
func TestStubHasNoContent(t *testing.T) {
	x := newLinkShard(t, 1)
	file, a, _ := x.twoLinks()
	if text, err := x.text(a.Id, 0, 0); eggs.KindOf(err) != eggs.Invalid {
		t.Errorf("GetSpans: %q, %v", text, err)
	}
	extents := x.query(&wire.ShardQuery{Query: &wire.ShardQuery_GetExtents{GetExtents: &wire.GetExtents{File: a.Id}}})
	if eggs.Kind(extents.Error.GetKind()) != eggs.Invalid {
		t.Errorf("GetExtents: %v", extents)
	}
	files := x.query(&wire.ShardQuery{Query: &wire.ShardQuery_ListFiles{ListFiles: &wire.ListFiles{Limit: 1}}})
	if got := files.GetListFiles(); !slices.Equal(got.GetIds(), []uint64{file}) || !got.End {
		t.Errorf("ListFiles: %v", got)
	}
}

// TestLinkSurvivesMoves: a verb that moves a link, or archives a file under its name, keeps the anchor and the count.
func TestLinkSurvivesMoves(t *testing.T) {
	x := newLinkShard(t, 1)
	_, a, _ := x.twoLinks()
	x.publish(x.dir, "plain")
	x.want(succeeds, renameVerb(&wire.Rename{Dir: x.dir, From: "a", To: "c"}))
	x.wantLink("c", a)
	x.want(succeeds, renameVerb(&wire.Rename{Dir: x.dir, From: "c", To: "plain", Exchange: true}))
	x.wantLink("plain", a)
	x.want(succeeds, renameVerb(&wire.Rename{Dir: x.dir, From: "c", To: "plain", Exchange: true}))
	x.wantLink("c", a)
	for dir, name := range map[uint64]string{x.dir: "c", a.Anchor: eggs.AnchorName} {
		archive := publishVerb(dir, name)
		archive.GetLinkFile().Archive = true
		x.want(succeeds, constructVerb, textVerb(0, "unfinished"), archive)
		x.wantLink("c", a)
	}
	from := x.dir
	x.dir = x.mkdir()
	moved := x.step(succeeds, lockEdgeVerb(from, "c"), createEdgeVerb(&wire.CreateEdge{Dir: x.dir, Name: "d"}),
		&wire.Verb{Verb: &wire.Verb_UnlockEdge{UnlockEdge: &wire.UnlockEdge{Dir: from, Name: "c", Moved: true}}})
	if seen := moved.Results[0].GetEdgeSeen(); seen.Anchor != a.Anchor {
		t.Errorf("LockEdge does not tell the coordinator the anchor: %v", seen)
	}
	x.wantLink("d", a)
	x.wantEnded(nil)
	x.wantFile(a.Id, "[one]", 2)
}

// TestLinkUsage: each name counts with the size that was last reported through it, and quotas apply to that.
func TestLinkUsage(t *testing.T) {
	x := newLinkShard(t, 1)
	_, a, _ := x.twoLinks()
	x.want(succeeds, policyVerb(x.dir, &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: 8}}))
	x.want(eggs.Quota, addLinkVerb(x.dir, "c", a.Anchor))
	x.want(eggs.Quota, resizeVerb(x.dir, "a", a.Anchor, 6))
	x.want(succeeds, resizeVerb(x.dir, "a", a.Anchor, 5))
	x.overwrite(a, "three")
	if u := x.stat(x.dir).Usage; u.Files != 2 || u.Bytes != 8 {
		t.Errorf("usage: %v", u)
	}
	x.unlink("a")
	if u := x.stat(x.dir).Usage; u.Files != 1 || u.Bytes != 3 {
		t.Errorf("usage after an unlink: %v", u)
	}
}

// TestPendingStubKeepsFile: the last name is removed while the coordinator adds another one.
func TestPendingStubKeepsFile(t *testing.T) {
	for _, refused := range []bool{false, true} {
		x := newLinkShard(t, 1)
		x.publish(x.dir, "a", textVerb(0, "one"))
		a := x.anchor("a")
		b := x.step(succeeds, makeStubVerb(&wire.MakeStub{Anchor: a.Anchor})).Results[0].GetStub()
		x.wantFile(a.Id, "[one]", 1) // a lock program takes 2 for success
		x.want(succeeds, unlinkVerb(x.dir, "a"), dropVerb(a))
		if !refused {
			x.step(succeeds, nameStubVerb(x.dir, "b", b))
		}
		x.wantFile(b.Id, "[one]", 1)
		x.step(succeeds, settleVerb(b, false, refused))
		x.step(succeeds, settleVerb(b, false, refused))
		if !refused {
			x.wantFile(b.Id, "[one]", 1)
		} else if x.stat(b.Id).Id != 0 || !x.stat(a.Anchor).Removed {
			t.Errorf("a refused link has left %v of %v", x.stat(b.Id), x.stat(a.Anchor))
		}
	}
}

// TestLinkRemovedBeforeItIsSettled: clients use a further link as soon as its name points to the stub.
func TestLinkRemovedBeforeItIsSettled(t *testing.T) {
	x := newLinkShard(t, 1)
	x.publish(x.dir, "a", textVerb(0, "one"))
	a := x.anchor("a")
	b := x.step(succeeds, makeStubVerb(&wire.MakeStub{Anchor: a.Anchor})).Results[0].GetStub()
	x.step(succeeds, nameStubVerb(x.dir, "b", b))
	x.want(succeeds, unlinkVerb(x.dir, "b"), dropVerb(b), forgetVerb(b))
	x.step(succeeds, settleVerb(b, false, false))
	x.wantFile(a.Id, "[one]", 1)
}

// TestFirstLinkBeforeItIsSettled: a first link can be read as soon as its name points to the stub. Changes of its
// anchor wait, since the link may be refused. A DropLink gave the anchor a file with an object lock, for the collector
// to destroy.
func TestFirstLinkBeforeItIsSettled(t *testing.T) {
	for _, refused := range []bool{false, true} {
		x := newLinkShard(t, 1)
		file := x.publish(x.dir, "a", textVerb(0, "one"))
		outcome := succeeds
		if refused {
			x.step(succeeds, legalHoldVerb(x.dir, x.lookup("a")))
			outcome = eggs.Permission
		}
		a := x.step(succeeds, makeStubVerb(&wire.MakeStub{File: file})).Results[0].GetStub()
		x.wantFile(file, "[one]", 0)
		x.step(outcome, retargetVerb(x.dir, "a", file, a))
		x.wantFile(a.Id, "[one]", 1)
		x.want(eggs.Locked, dropVerb(a))
		x.want(eggs.Locked, constructVerb, publishVerb(a.Anchor, eggs.AnchorName))
		x.want(eggs.Locked, addLinkVerb(x.dir, "b", a.Anchor))
		x.step(eggs.Locked, makeStubVerb(&wire.MakeStub{Anchor: a.Anchor}))
		x.step(succeeds, settleVerb(a, true, refused))
		if !refused {
			x.wantFile(x.addLink("b", a).Id, "[one]", 2)
		} else if x.wantFile(file, "[one]", 0); x.stat(file).Anchor != 0 || x.counts().Anchors != 0 {
			t.Errorf("a refused link has left %v and %v", x.stat(file), x.counts())
		}
	}
}

// TestRefusedFirstLinkLeavesNothing: the anchor of a refused first link does not take the file with it.
func TestRefusedFirstLinkLeavesNothing(t *testing.T) {
	x := newLinkShard(t, 1)
	file := x.publish(x.dir, "a", textVerb(0, "one"))
	inodes := func() stored {
		all := x.records()
		maps.DeleteFunc(all, func(k string, _ []byte) bool { return k[0] == tableFence || k[0] == tableState })
		return all
	}
	before := inodes()
	a := x.step(succeeds, makeStubVerb(&wire.MakeStub{File: file})).Results[0].GetStub()
	x.step(succeeds, settleVerb(a, true, true))
	if !maps.EqualFunc(before, inodes(), slices.Equal) {
		t.Errorf("the records differ: %v", x.counts())
	}

	// Another client is faster.
	a = x.step(succeeds, makeStubVerb(&wire.MakeStub{File: file})).Results[0].GetStub()
	other := x.anchor("a")
	x.step(eggs.Conflict, retargetVerb(x.dir, "a", file, a))
	x.step(succeeds, settleVerb(a, true, true))
	x.wantFile(other.Id, "[one]", 1)
}

// TestFirstLinkOfLockedFile: another client's locks are at the old name only, so they prevent a first link.
func TestFirstLinkOfLockedFile(t *testing.T) {
	inBubble(t, func(x *registeredShard, a, b *registeredClient) {
		a.link(succeeds, &wire.LinkFile{Name: "a"})
		file := x.query(&wire.ShardQuery{Query: &wire.ShardQuery_Lookup{
			Lookup: &wire.Lookup{Dir: x.dir, Name: "a"},
		}}).GetLookup().Target
		a.create(succeeds, &wire.Register{Delegation: wire.Register_WANT})
		b.do(eggs.Locked, anchorVerb(x.dir, "a", file)) // the locks of a delegate are unknown
		if len(x.recalled) == 0 {
			t.Error("the delegation is not recalled")
		}
		a.unregister(succeeds, false)
		a.create(succeeds, &wire.Register{})
		a.lock(succeeds, flock("a", false))
		b.do(eggs.Exist, anchorVerb(x.dir, "a", file))
		stub := a.do(succeeds, anchorVerb(x.dir, "a", file)).GetStub()

		// A deleted file can be locked, and that keeps its anchor.
		a.do(succeeds, a.unlinkVerb("a"), dropVerb(stub))
		x.dir = stub.Anchor
		b.create(succeeds, &wire.Register{})
		b.lock(succeeds, flock(eggs.AnchorName, true))
		for _, e := range x.query(&wire.ShardQuery{Query: &wire.ShardQuery_ListSnapshots{
			ListSnapshots: &wire.ListSnapshots{Dir: x.dir},
		}}).GetListSnapshots().Edges {
			a.do(succeeds, &wire.Verb{Verb: &wire.Verb_RemoveSnapshotEdge{RemoveSnapshotEdge: &wire.RemoveSnapshotEdge{
				Dir: x.dir, Name: e.Name, Time: e.Time, Target: e.Target, Owned: e.Owned,
			}}})
		}
		a.do(eggs.NotEmpty, removeDirVerb(x.dir))
		b.unregister(succeeds, false)
		a.do(succeeds, removeDirVerb(x.dir))
	})
}
