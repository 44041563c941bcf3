package raftshard

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
	"eggsfs/wire"
)

// TestEndedLinks: every verb that removes or replaces a link lists it as ended, and only DropLink changes the count.
func TestEndedLinks(t *testing.T) {
	for name, end := range map[string]func(*linkShard) *wire.ShardReply{
		"Unlink": func(x *linkShard) *wire.ShardReply { return x.want(succeeds, unlinkVerb(x.dir, "b")) },
		"LinkFile": func(x *linkShard) *wire.ShardReply {
			return x.want(succeeds, constructVerb, publishVerb(x.dir, "b"))
		},
		"LinkFile of a change": func(x *linkShard) *wire.ShardReply {
			change := publishVerb(x.dir, "b")
			change.GetLinkFile().Follows = x.lookup("b").Target
			return x.want(succeeds, constructVerb, change)
		},
		"Rename of another link": func(x *linkShard) *wire.ShardReply {
			return x.want(succeeds, renameVerb(&wire.Rename{Dir: x.dir, From: "a", To: "b"}))
		},
		"CreateEdge": func(x *linkShard) *wire.ShardReply {
			foreign := uint64(eggs.MakeInodeID(eggs.KindFile, 1))
			for eggs.InodeID(foreign).Shard() == x.shard {
				foreign++
			}
			move := &wire.CreateEdge{Dir: x.dir, Name: "b", Target: foreign, ReplaceFile: true}
			return x.step(succeeds, createEdgeVerb(move))
		},
		"DeleteVersion": func(x *linkShard) *wire.ShardReply {
			return x.step(succeeds, deleteVersionVerb(x.dir, x.lookup("b"), nil))
		},
	} {
		t.Run(name, func(t *testing.T) {
			x := newLinkShard(t, 1)
			_, a, b := x.twoLinks()
			x.wantEnded(end(x), b)
			x.wantFile(a.Id, "[one]", 2)
			x.want(eggs.Conflict, forgetVerb(b))
			x.want(succeeds, dropVerb(b))
			x.wantEnded(nil, b)
			x.want(succeeds, forgetVerb(b))
			x.wantEnded(nil)
			x.wantFile(a.Id, "[one]", 1)
		})
	}
}

// TestEndedLinkInReplies: a retry learns of the ended link too, and a request that is rolled back or has finished the
// link does not report it.
func TestEndedLinkInReplies(t *testing.T) {
	x := newLinkShard(t, 1)
	_, a, b := x.twoLinks()
	x.wantEnded(x.want(eggs.NotExist, unlinkVerb(x.dir, "a"), unlinkVerb(x.dir, "c")))
	x.wantEnded(x.want(succeeds, unlinkVerb(x.dir, "a"), dropVerb(a), forgetVerb(a)))
	r := x.request(unlinkVerb(x.dir, "b"))
	x.wantEnded(x.send(succeeds, r), b)
	x.wantEnded(x.send(succeeds, r), b)
}

// TestEndedLinksInPages: links that the collector cannot finish do not hide the others.
func TestEndedLinksInPages(t *testing.T) {
	x := newLinkShard(t, 1)
	_, a, b := x.twoLinks()
	x.want(succeeds, unlinkVerb(x.dir, "a"), unlinkVerb(x.dir, "b"))
	for after, want := range map[uint64][]uint64{0: {a.Id}, a.Id: {b.Id}, b.Id: nil} {
		page := x.query(&wire.ShardQuery{Query: &wire.ShardQuery_ListTransient{
			ListTransient: &wire.ListTransient{Due: true, After: after, Limit: 1},
		}}).GetListTransient().EndedLinks
		if !slices.EqualFunc(page, want, func(l *wire.EndedLink, id uint64) bool { return l.Stub == id }) {
			t.Errorf("after %x: %v", after, page)
		}
	}
}

// TestDropLinkIsIdempotent: the client and the collector both send it. Freezing is final (57).
func TestDropLinkIsIdempotent(t *testing.T) {
	x := newLinkShard(t, 1)
	_, a, b := x.twoLinks()
	x.unlink("b")
	for _, text := range []string{"second", "the third"} {
		if got := x.want(succeeds, dropVerb(b)).Results[0].GetStub(); got.Size != 3 {
			t.Errorf("DropLink: %v", got)
		}
		x.want(succeeds, forgetVerb(b))
		x.overwrite(a, text)
		x.wantFile(a.Id, "["+text+"]", 1)
		x.wantFile(b.Id, "[one]", 0)
	}
}

// TestUndeleteOfLink: a removed link comes back as an independent file, and only after its stub is frozen.
func TestUndeleteOfLink(t *testing.T) {
	x := newLinkShard(t, 1)
	_, a, b := x.twoLinks()
	x.overwrite(a, "longer")
	was := x.unlink("b")
	x.want(eggs.Locked, undeleteVerb(x.dir, was, "b"))
	x.step(eggs.Locked, legalHoldVerb(x.dir, was))
	x.publish(x.dir, "b")
	x.step(eggs.Locked, deleteVersionVerb(x.dir, x.lookup("b"), was))
	x.want(succeeds, dropVerb(b), forgetVerb(b), undeleteVerb(x.dir, was, "b"))
	x.overwrite(a, "two")
	if e := x.lookup("b"); e.Anchor != 0 || e.Attr.GetId() != b.Id || x.stat(x.dir).Usage.Bytes != 3+6 {
		t.Errorf("restored %v in %v", e, x.stat(x.dir))
	}
	x.wantFile(b.Id, "[longer]", 0)

	// It can get links of its own, which a late DropLink does not affect.
	again := x.anchor("b")
	x.want(succeeds, dropVerb(b))
	x.wantFile(again.Id, "[longer]", 1)
	x.wantFile(a.Id, "[two]", 1)
	x.want(succeeds, unlinkVerb(x.dir, "b"), dropVerb(again))
	x.wantFile(again.Id, "[longer]", 0)
}

// TestEarlierVersionCannotReplaceLink: it has the same first version as the linked file, so mounts would mix them up.
func TestEarlierVersionCannotReplaceLink(t *testing.T) {
	x := newLinkShard(t, 1)
	x.publish(x.dir, "a", textVerb(0, "early"))
	early := x.lookup("a")
	_, a, _ := x.twoLinks()
	x.want(eggs.Unsupported, undeleteVerb(x.dir, early, "a"))
	x.step(eggs.Unsupported, deleteVersionVerb(x.dir, x.lookup("a"), early))
	x.wantLink("a", a)
}

// TestOrphanedStub: the snapshot edge of a link is collected before DropLink, which then deletes the stub.
func TestOrphanedStub(t *testing.T) {
	x := newLinkShard(t, 1)
	_, a, b := x.twoLinks()
	x.collect(x.dir, x.unlink("b"))
	x.wantEnded(nil, b)
	x.wantFile(a.Id, "[one]", 2)
	x.want(succeeds, dropVerb(b), dropVerb(b), forgetVerb(b))
	if x.wantFile(a.Id, "[one]", 1); x.stat(b.Id).Id != 0 {
		t.Errorf("the stub is left: %v", x.stat(b.Id))
	}
}

// TestLastLink: the file is deleted with its last name and cannot return. Its content stays as long as a removed link
// is retained.
func TestLastLink(t *testing.T) {
	x := newLinkShard(t, 1)
	file, a, b := x.twoLinks()
	version, wasA, wasB := x.lookupIn(a.Anchor, eggs.AnchorName, 0), x.unlink("a"), x.unlink("b")
	x.want(succeeds, dropVerb(a), dropVerb(b), forgetVerb(a), forgetVerb(b))
	x.want(eggs.NotExist, addLinkVerb(x.dir, "c", a.Anchor))
	x.want(eggs.NotExist, constructVerb, publishVerb(a.Anchor, eggs.AnchorName))
	x.step(eggs.Invalid, &wire.Verb{Verb: &wire.Verb_RestoreOwner{
		RestoreOwner: &wire.RestoreOwner{Dir: a.Anchor, Owner: x.dir},
	}})
	due := x.query(&wire.ShardQuery{Query: &wire.ShardQuery_ListDirs{ListDirs: &wire.ListDirs{Due: true}}})
	if !slices.Contains(due.GetListDirs().Ids, a.Anchor) {
		t.Errorf("the collector does not find the anchor: %v", due)
	}
	x.collect(a.Anchor, version)
	x.collect(x.dir, wasA)
	x.wantFile(b.Id, "[one]", 0)
	x.collect(x.dir, wasB)
	if c := x.counts(); c.Files != 0 || !x.stat(file).Transient {
		t.Errorf("files are left: %v", c)
	}
}

// TestFreeze: a frozen stub has the content and attributes of the version, except those that describe its history.
func TestFreeze(t *testing.T) {
	type hole = struct{ Offset, Size int64 }
	x := newLinkShard(t, 1)
	source := x.publish(x.dir, "source", textVerb(0, "aa"), textVerb(2, "bb"))
	file := x.publish(x.dir, "a", textVerb(0, "x"), shareVerb(1, source, 2, 2), textVerb(3, "y"), chmodVerb(0, 0o640))
	id, holes, device := eggs.InodeID(file), []hole{{1, 2}}, eggs.Special{Type: 0o020000, Device: 7}
	x.want(succeeds, xattrVerb(file, "user.x", []byte("1")), xattrVerb(file, fileattr.First, fileattr.Value(id, source)),
		xattrVerb(file, fileattr.Holes, fileattr.HolesValue(id, holes)))
	special := x.publish(x.dir, "special")
	x.want(succeeds, xattrVerb(special, fileattr.Special, fileattr.SpecialValue(eggs.InodeID(special), device)))
	x.want(succeeds, &wire.Verb{Verb: &wire.Verb_Symlink{
		Symlink: &wire.Symlink{Dir: x.dir, Name: "symlink", Target: []byte("target"), Uid: 5, Gid: 6},
	}})
	frozen := map[string]*wire.Attr{}
	for _, name := range []string{"a", "special", "symlink"} {
		was, stub := x.lookup(name).Attr, x.anchor(name)
		x.want(succeeds, unlinkVerb(x.dir, name), dropVerb(stub), forgetVerb(stub))
		is := x.stat(stub.Id)
		frozen[name] = x.stat(stub.Id)
		if was.Id, was.Home, was.Xattrs, is.Xattrs = stub.Id, 0, nil, nil; !slices.Equal(encode(was), encode(is)) {
			t.Errorf("%s is %v, and was %v", name, is, was)
		}
	}
	x.wantFile(frozen["a"].Id, "[x][bb][y]", 0)
	if a := frozen["a"]; a.Xattrs[fileattr.First] != nil ||
		string(a.Xattrs["user.x"]) != "1" || !slices.Equal(fileattr.HolesOf[hole](a), holes) {
		t.Errorf("the file has %v", a.Xattrs)
	}
	if got := fileattr.SpecialOf(frozen["special"]); got != device {
		t.Errorf("the device is %v", got)
	}
}

// TestSourceOfFrozenStub: a frozen stub names the file for which its content was written, also after it was restored,
// linked and frozen again.
func TestSourceOfFrozenStub(t *testing.T) {
	x := newLinkShard(t, 1)
	first, a, b := x.twoLinks()
	x.want(succeeds, unlinkVerb(x.dir, "a"), dropVerb(a))
	second := x.overwrite(b, "two")
	since, was := x.lookupIn(a.Anchor, eggs.AnchorName, 0).Time, x.unlink("b")
	x.want(succeeds, dropVerb(b), forgetVerb(b), undeleteVerb(x.dir, was, "b"))
	again := x.anchor("b")
	x.want(succeeds, unlinkVerb(x.dir, "b"), dropVerb(again))
	for id, want := range map[uint64]fileattr.Freeze{
		first:    {},
		a.Id:     {Source: eggs.InodeID(first), Since: firstVersionTime},
		b.Id:     {Source: eggs.InodeID(second), Since: eggs.Time(since), Rewritten: true},
		again.Id: {Source: eggs.InodeID(second), Since: firstVersionTime, Rewritten: true},
	} {
		if got := fileattr.FrozenOf(x.stat(id)); got != want {
			t.Errorf("%x: %+v, want %+v", id, got, want)
		}
	}
}

// TestFreezeOfManyExtents: the limit of extents does not prevent the removal of a link.
func TestFreezeOfManyExtents(t *testing.T) {
	x := newLinkShard(t, 1)
	source := x.publish(x.dir, "source", textVerb(0, "s"))
	made := x.do(t, constructVerb).Results[0].GetConstructed()
	const size = maxExtents + 2
	var verbs []*wire.Verb
	for at := uint64(0); at < size; at += 2 {
		own, shared := textVerb(at, "o"), shareVerb(at+1, source, 0, 1)
		own.GetAddInline().File, own.GetAddInline().Cookie = made.Id, made.Cookie
		shared.GetShareSpans().File, shared.GetShareSpans().Cookie = made.Id, made.Cookie
		verbs = append(verbs, own, shared)
	}
	link := publishVerb(x.dir, "a")
	link.GetLinkFile().File, link.GetLinkFile().Cookie = made.Id, made.Cookie
	for some := range slices.Chunk(append(verbs, link), MaxVerbs) {
		x.do(t, some...)
	}
	stub := x.do(t, anchorVerb(x.dir, "a", made.Id)).Results[0].GetStub()
	was := x.lookup("a")
	x.want(succeeds, unlinkVerb(x.dir, "a"), dropVerb(stub), forgetVerb(stub))
	if text, err := x.text(stub.Id, size-4, 0); err != nil || text != strings.Repeat("[o][s]", 2) {
		t.Errorf("the end is %q, %v", text, err)
	}
	x.collect(x.dir, was)
}

// TestCheckFindsWrongLinks plants errors in anchors, stubs and the edges of links.
func TestCheckFindsWrongLinks(t *testing.T) {
	x := newLinkShard(t, 1)
	version, a, b := x.twoLinks()
	ended := x.addLink("c", a)
	x.unlink("c")
	intact := x.records()
	anchor := func(f func(*DirectoryRecord)) func(stored) {
		return func(s stored) { change(s, key1(tableDirectory, a.Anchor), f) }
	}
	file := func(id uint64, f func(*FileRecord)) func(stored) {
		return func(s stored) { change(s, key1(tableFile, id), f) }
	}
	edge := func(dir uint64, name string, f func(*EdgeRecord)) func(stored) {
		return func(s stored) { change(s, nameKey(tableEdge, eggs.InodeID(dir), eggs.NameHash(name), name), f) }
	}
	listed := func(stub, anchor uint64) func(stored) {
		return func(s stored) { s[string(key1(tableEndedLink, stub))] = encode(&EndedLinkRecord{Anchor: anchor}) }
	}
	lose := func(key []byte) func(stored) { return func(s stored) { delete(s, string(key)) } }
	for name, c := range map[string]struct {
		want  uint32
		plant func(stored)
	}{
		"a count too low":           {55, anchor(func(d *DirectoryRecord) { d.Names-- })},
		"a count too high":          {55, anchor(func(d *DirectoryRecord) { d.Names++ })},
		"a frozen stub too many":    {55, anchor(func(d *DirectoryRecord) { d.Frozen++ })},
		"a name counted as pending": {55, anchor(func(d *DirectoryRecord) { d.Names, d.Pending = 2, 1 })},
		"an anchor without a file":  {55, anchor(func(d *DirectoryRecord) { d.Entries = 0 })},
		"an anchor with an owner":   {55, anchor(func(d *DirectoryRecord) { d.Owner = x.dir })},
		"a released anchor in use":  {55, anchor(func(d *DirectoryRecord) { d.Released = true })},
		"a lost anchor":             {55, lose(key1(tableDirectory, a.Anchor))},
		"a lost stub":               {55, lose(key1(tableFile, b.Id))},
		"an unmarked version":       {55, file(version, func(f *FileRecord) { f.Anchor = 0 })},
		"a link in an anchor":       {55, edge(a.Anchor, eggs.AnchorName, func(e *EdgeRecord) { e.Anchor = a.Anchor })},
		"a link without its anchor": {56, edge(x.dir, "b", func(e *EdgeRecord) { e.Anchor = 0 })},
		"a link of a directory":     {56, edge(x.dir, "b", func(e *EdgeRecord) { e.Anchor = x.dir })},
		"a link to a version":       {56, edge(x.dir, "b", func(e *EdgeRecord) { e.Target = version })},
		"a frozen current link":     {56, file(b.Id, func(f *FileRecord) { f.Stub.Since = 1 })},
		"an orphaned current link":  {56, file(b.Id, func(f *FileRecord) { f.Stub.Orphaned = true })},
		"an ended current link":     {56, listed(b.Id, a.Anchor)},
		"an ended link not listed":  {56, lose(key1(tableEndedLink, ended.Id))},
		"an ended link of nothing":  {56, listed(ended.Id, 0)},
		"a lost place":              {66, lose(key2(tablePlace, a.Anchor, b.Id))},
		"a place too many":          {66, anchor(func(d *DirectoryRecord) { d.Placed++ })},
		"a link of another size":    {66, edge(x.dir, "b", func(e *EdgeRecord) { e.Size++ })},
		"a stub with a size":        {57, file(b.Id, func(f *FileRecord) { f.Size = 3 })},
		"a stub with attributes":    {57, file(b.Id, func(f *FileRecord) { f.Xattrs = []*Xattr{{Name: "x"}} })},
		"a stub that is shared":     {57, file(b.Id, func(f *FileRecord) { f.References = 1 })},
	} {
		s := maps.Clone(intact)
		c.plant(s)
		faults := Check(s, x.shard)
		if !slices.ContainsFunc(faults, func(f *wire.Fault) bool { return f.Invariant == c.want }) {
			t.Errorf("%s is not seen as %d: %v", name, c.want, faults)
		}
	}
}
