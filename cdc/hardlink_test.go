package cdc

import (
	"fmt"
	"testing"
	"testing/synctest"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

func anchorFile(dir uint64, name string, target uint64) *wire.CdcRequest {
	return &wire.CdcRequest{Op: &wire.CdcRequest_AnchorFile{
		AnchorFile: &wire.AnchorFile{Dir: dir, Name: name, Target: target},
	}}
}

func addLink(dir uint64, name string, anchor uint64) *wire.CdcRequest {
	return &wire.CdcRequest{Op: &wire.CdcRequest_AddLink{AddLink: &wire.AddLink{Dir: dir, Name: name, Anchor: anchor}}}
}

// linkScene is a file of the root's shard that is named a in dir, a directory of another shard.
type linkScene struct {
	*testCluster
	shards    *realShards
	dir, file uint64
	first     *wire.Stub        // nil before the first link
	undropped []*wire.EndedLink // their first link was not settled yet
}

func newLinkScene(w *testCluster) *linkScene {
	s := &linkScene{testCluster: w, shards: w.shardSet.(*realShards), dir: w.mkdir(root, "d"), file: w.file(root, "a")}
	w.want(w.do(rename(root, "a", s.dir, "a", false)), eggs.Other)
	return s
}

func (s *linkScene) anchorRequest() *wire.CdcRequest { return anchorFile(s.dir, "a", s.file) }

// linkRequest makes the first link, and returns the request for the second one, b.
func (s *linkScene) linkRequest() *wire.CdcRequest {
	s.first = s.want(s.do(s.anchorRequest()), eggs.Other).Stub
	return addLink(s.dir, "b", s.first.Anchor)
}

// shortRequest makes a new file s in the root the scene's file, and returns the request that anchors it and adds b.
func (s *linkScene) shortRequest() *wire.CdcRequest {
	s.file = s.testCluster.file(root, "s")
	r := addLink(s.dir, "b", 0)
	r.GetAddLink().Source = anchorFile(root, "s", s.file).GetAnchorFile()
	return r
}

func (s *linkScene) apply(dir uint64, v *wire.Verb) *wire.ShardReply {
	reply, err := s.shards.change(dir, v)
	require.NoError(s.t, err)
	return reply
}

func (s *linkScene) drop(ended []*wire.EndedLink) {
	for _, l := range ended {
		v := &wire.Verb{Verb: &wire.Verb_DropLink{DropLink: &wire.DropLink{Stub: l.Stub, Anchor: l.Anchor}}}
		if _, err := s.shards.change(l.Stub, v); eggs.KindOf(err) == eggs.Locked {
			s.undropped = append(s.undropped, l)
		} else {
			require.NoError(s.t, err)
		}
	}
}

// remove unlinks a name as clients do.
func (s *linkScene) remove(name string) {
	s.drop(s.apply(s.dir, &wire.Verb{Verb: &wire.Verb_Unlink{Unlink: &wire.Unlink{Dir: s.dir, Name: name}}}).EndedLinks)
}

// names returns the link count that an id shows; 0: it has no anchor, or no name.
func (s *linkScene) names(id uint64) uint64 {
	return s.shards.query(&wire.ShardQuery{
		Shard: uint32(eggs.InodeID(id).Shard()), Query: &wire.ShardQuery_Stat{Stat: &wire.Stat{Ids: []uint64{id}}},
	}).GetStat().Attrs[0].Names
}

// sceneRequest prepares a request in a scene.
type sceneRequest func(*linkScene) *wire.CdcRequest

// linkScenario returns the setup of a request, after which then changes the scene.
func linkScenario(request sceneRequest, then func(*linkScene)) func(*testCluster) *wire.CdcRequest {
	return func(w *testCluster) *wire.CdcRequest {
		s := newLinkScene(w)
		r := request(s)
		if then != nil {
			then(s)
		}
		return r
	}
}

// TestCrashOfHardLink is TestCrash for AnchorFile, AddLink and the rename of a link. Counts stay exact (55), and a
// refusal leaves neither an anchor nor a stub.
func TestCrashOfHardLink(t *testing.T) {
	anchor, add := (*linkScene).anchorRequest, (*linkScene).linkRequest
	move := func(s *linkScene) *wire.CdcRequest {
		s.want(s.do(s.linkRequest()), eggs.Other)
		s.want(s.do(addLink(root, "c", s.first.Anchor)), eggs.Other)
		return rename(s.dir, "b", root, "c", false)
	}
	replaces := func(name string) func(*linkScene) { return func(s *linkScene) { s.testCluster.file(s.dir, name) } }
	removes := func(s *linkScene) { s.remove("a") }
	short, replacesSource := (*linkScene).shortRequest, func(s *linkScene) { s.testCluster.file(root, "s") }
	crashOnShards(t, seed.Sample(t, 4, 1), []scenario{
		{"first link", linkScenario(anchor, nil), eggs.Other, 3, false},
		{"first link of a replaced file", linkScenario(anchor, replaces("a")), eggs.Conflict, 3, false},
		{"first link of a deleted file", linkScenario(anchor, removes), eggs.NotExist, 3, false},
		{"first link twice", linkScenario(anchor, func(s *linkScene) { s.linkRequest() }), eggs.Conflict, 1, false},
		{"short link", linkScenario(short, nil), eggs.Other, 3, false},
		{"short link to a taken name", linkScenario(short, replaces("b")), eggs.Exist, 3, false},
		{"short link of a replaced file", linkScenario(short, replacesSource), eggs.Conflict, 1, false},
		{"link", linkScenario(add, nil), eggs.Other, 3, false},
		{"link to a taken name", linkScenario(add, replaces("b")), eggs.Exist, 3, false},
		{"link of a deleted file", linkScenario(add, removes), eggs.NotExist, 1, false},
		{"rename of a link over a link", linkScenario(move, nil), eggs.Other, 3, false},
	})
}

// TestHardLinkRaces changes the names after each step of both operations. A leader fails then, too.
func TestHardLinkRaces(t *testing.T) {
	anchor, add := (*linkScene).anchorRequest, (*linkScene).linkRequest
	removes := func(names ...string) func(*linkScene) {
		return func(s *linkScene) {
			for _, name := range names {
				s.remove(name)
			}
		}
	}
	renames := func(from string) func(*linkScene) {
		return func(s *linkScene) { require.NoError(s.t, s.within(s.dir, from, "c")) }
	}
	takes := func(s *linkScene) { s.testCluster.file(s.dir, "b") }
	for _, c := range []struct {
		name    string
		request sceneRequest
		step    int
		race    func(*linkScene)
		want    eggs.Kind
		names   uint64
	}{
		{"first link, unlink", anchor, 1, removes("a"), eggs.NotExist, 0},
		{"first link, unlink", anchor, 2, removes("a"), eggs.Other, 0},
		{"first link, rename", anchor, 1, renames("a"), eggs.NotExist, 0},
		{"first link, rename", anchor, 2, renames("a"), eggs.Other, 1},
		{"link, unlink of the last name", add, 1, removes("a"), eggs.Other, 1},
		{"link, unlink of the old name", add, 2, removes("a"), eggs.Other, 1},
		{"link, unlink of the new name", add, 2, removes("b"), eggs.Other, 1},
		{"link, unlink of both names", add, 2, removes("a", "b"), eggs.Other, 0},
		{"link, rename of the new name", add, 2, renames("b"), eggs.Other, 2},
		{"link, creation of the name", add, 1, takes, eggs.Exist, 1},
		{"short link, unlink of the new name", (*linkScene).shortRequest, 2, removes("b"), eggs.Other, 1},
		{"short link, rename of the new name", (*linkScene).shortRequest, 2, renames("b"), eggs.Other, 2},
		{"short link, creation of the name", (*linkScene).shortRequest, 1, takes, eggs.Exist, 1},
		{"refused link, unlink of the last name", add, 1, func(s *linkScene) { takes(s); s.remove("a") }, eggs.Exist, 0},
	} {
		t.Run(fmt.Sprintf("%s after step %d", c.name, c.step), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newLinkScene(newWorld(t, newRealShards(t)))
				r := c.request(s)
				s.quiesce()
				s.inject(fault{set: func(w *testCluster, step int) {
					w.after = atStep(step, func() { c.race(s); w.group.lead(1) }, errLost)
				}}, c.step)
				s.want(s.do(r), c.want)
				s.quiesce()
				s.drop(s.undropped)
				s.checkInvariants()
				if got := s.names(s.file); got != c.names {
					t.Errorf("the file has %d names, want %d", got, c.names)
				}
			})
		})
	}
}

// TestLinkAcrossUpgrade: a link that began before protocol 28 ends as it began, although a later leader finishes it.
// Otherwise the shard would repeat its answer to a step without the place, and nobody would send that.
func TestLinkAcrossUpgrade(t *testing.T) {
	for step := 1; step <= 3; step++ {
		synctest.Test(t, func(t *testing.T) {
			s := newLinkScene(newWorldAt(t, newRealShards(t), wire.ShortLinksVersion-1))
			r, file := s.linkRequest(), s.file
			s.quiesce()
			s.inject(fault{set: func(w *testCluster, step int) {
				w.after = atStep(step, func() {
					w.migrate()
					w.group.lead(1)
				}, errLost)
			}}, step)
			if reply := s.want(s.do(r), eggs.Other); len(reply.NewPlaces) != 1 || s.names(file) != 2 {
				t.Errorf("upgrade after step %d: %v, and %d names", step, reply, s.names(file))
			}
			reply := s.want(s.do(addLink(s.dir, "c", s.first.Anchor)), eggs.Other)
			known := s.shards.query(&wire.ShardQuery{
				Shard: uint32(eggs.InodeID(file).Shard()),
				Query: &wire.ShardQuery_StatLinks{StatLinks: &wire.StatLinks{Stubs: []uint64{reply.Id}}},
			}).GetStatLinks().Links[0]
			if len(reply.NewPlaces) != 0 || reply.Stub.Effect.GetNames() != 3 || known.Dir != s.dir || known.Name != "c" {
				t.Errorf("the next link: %v, placed at %v", reply, known)
			}
			s.quiesce()
			s.checkInvariants()
		})
	}
}

// TestEndedLinksOfTransactions: the reply names the links that a transaction has ended, also after a change of leader.
func TestEndedLinksOfTransactions(t *testing.T) {
	for _, to := range []string{"one shard", "two shards"} {
		t.Run(to, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newLinkScene(newWorld(t, newRealShards(t)))
				s.want(s.do(s.linkRequest()), eggs.Other)
				dir := root
				if to == "one shard" {
					dir = s.mkdir(root, "e")
				}
				if same := eggs.InodeID(dir).Shard() == eggs.InodeID(s.dir).Shard(); same != (to == "one shard") {
					t.Fatalf("directories %x and %x are not in %s", dir, s.dir, to)
				}
				replaced := s.want(s.do(addLink(dir, "c", s.first.Anchor)), eggs.Other).Stub
				s.quiesce()
				s.inject(fault{set: func(w *testCluster, step int) {
					w.after = atStep(step, func() { w.group.lead(1) }, errLost)
				}}, map[string]int{"one shard": 1, "two shards": 2}[to])
				r := rename(s.dir, "a", dir, "c", false)
				reply := s.want(s.do(r), eggs.Other)
				s.quiesce()
				for _, ended := range [][]*wire.EndedLink{reply.EndedLinks, s.until(r).EndedLinks} {
					if len(ended) != 1 || ended[0].Stub != replaced.Id || ended[0].Anchor != replaced.Anchor {
						t.Fatalf("ended are %v, want %v", ended, replaced)
					}
				}
				s.drop(reply.EndedLinks)
				moved := s.shards.query(&wire.ShardQuery{
					Shard: uint32(eggs.InodeID(dir).Shard()),
					Query: &wire.ShardQuery_Lookup{Lookup: &wire.Lookup{Dir: dir, Name: "c"}},
				}).GetLookup()
				if moved.GetTarget() != s.first.Id || moved.Anchor != s.first.Anchor || s.names(s.file) != 2 {
					t.Errorf("c is %v, and the file has %d names", moved, s.names(s.file))
				}
				s.checkInvariants()
			})
		})
	}
}

// TestHardLinkValidation: malformed requests begin no transaction.
func TestHardLinkValidation(t *testing.T) {
	file, anchor := uint64(eggs.MakeInodeID(eggs.KindFile, 1)), uint64(eggs.MakeAnchorID(1))
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, newRealShards(t))
		w.forget()
		w.want(w.do(anchorFile(root, "a", root)), eggs.Invalid)
		w.want(w.do(anchorFile(root, "a/b", file)), eggs.Invalid)
		w.want(w.do(addLink(root, "a", root)), eggs.Invalid)
		w.want(w.do(addLink(anchor, eggs.AnchorName, anchor)), eggs.NotExist)
		w.want(w.do(mkdir(anchor, "d")), eggs.NotExist)
		if n := w.steps(0); n != 0 {
			t.Errorf("%d steps were sent", n)
		}
	})
}

// TestRealignSkipsAnchors: Realign continued the ids of directories after that of an anchor, so that shards refused
// every mkdir of a salvaged cluster.
func TestRealignSkipsAnchors(t *testing.T) {
	state := newMemory()
	dir := uint64(eggs.MakeInodeID(eggs.KindDirectory, 500))
	Realign(state, map[uint64]uint64{dir: root, uint64(eggs.MakeAnchorID(900)): 0}, nil, 1)
	if s := loadState(state); s.NextDirectory != 501 || s.Directories != 1 {
		t.Errorf("the state is %v", s)
	}
}
