package raftshard

import (
	"context"
	"fmt"
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// linkIn gives a file of the shard home a name in x, as the coordinator does.
func (x *linkShard) linkIn(name string, home *linkShard, to *wire.Stub) *wire.Stub {
	x.t.Helper()
	stub := home.step(succeeds, makeStubVerb(&wire.MakeStub{Anchor: to.Anchor})).Results[0].GetStub()
	x.step(succeeds, nameStubVerb(x.dir, name, stub))
	home.step(succeeds, settleVerb(stub, false, false))
	return stub
}

// wantAt checks the file that Lookup and ReadDir show under a name at a time; 0: none.
func (x *linkShard) wantAt(name string, at int64, want uint64) {
	x.t.Helper()
	var listed *wire.Entry
	for _, e := range x.list(&wire.ReadDir{At: at, Attrs: true}) {
		if e.Name == name {
			listed = e
		}
	}
	for _, e := range []*wire.Entry{x.lookupIn(x.dir, name, at), listed} {
		if e.GetTarget() != want || e.GetAttr().GetId() != want || e.GetAnchor() != 0 || (e == nil) != (want == 0) {
			x.t.Fatalf("%s is %v, want %x", name, e, want)
		}
	}
}

// TestLinksAtPastTimes: a snapshot shows the version of its time as an ordinary entry, whichever shard has it.
func TestLinksAtPastTimes(t *testing.T) {
	for name, shard := range map[string]eggs.ShardID{"one shard": 1, "two shards": 2} {
		t.Run(name, func(t *testing.T) {
			home := newLinkShard(t, 1)
			x := home
			if shard != home.shard {
				x = newLinkShard(t, shard)
				x.s.peers = home.s.Query
			}
			clock := eggs.Time(max(home.want(succeeds).Time, x.want(succeeds).Time)) + 1e9
			home.s.clock = func() eggs.Time { return clock }
			x.s.clock = home.s.clock
			pause := func() int64 {
				clock += 2e9
				return int64(clock - 1e9)
			}
			first := home.publish(home.dir, "a", textVerb(0, "one"))
			beforeLink := pause()
			a := home.anchor("a")
			b := x.linkIn("b", home, a)
			firstEdge, atFirst := home.lookupIn(a.Anchor, eggs.AnchorName, 0), pause()
			second := home.overwrite(a, "second")
			atSecond := pause()
			x.want(succeeds, renameVerb(&wire.Rename{Dir: x.dir, From: "b", To: "c"}))
			renamed := pause()
			was := x.unlink("c")
			home.wantAt("a", beforeLink, first)
			x.wantAt("b", beforeLink, 0)
			x.wantAt("b", atFirst, first)
			x.wantAt("b", atSecond, second)
			x.wantAt("c", renamed, second)
			x.wantAt("c", pause(), 0)

			// The frozen stub answers for the time of its content.
			x.want(succeeds, forgetVerb(home.want(succeeds, dropVerb(b)).Results[0].GetStub()))
			home.overwrite(a, "third")
			x.wantAt("b", atFirst, first)
			x.wantAt("b", atSecond, b.Id)
			home.wantFile(b.Id, "[second]", 0)

			home.collect(a.Anchor, firstEdge)
			gone := x.lookupIn(x.dir, "b", atFirst) // released clients omit it, since no inode has its target
			if !gone.GetPast() || gone.Attr != nil || eggs.InodeID(gone.Target).Number() != 0 {
				t.Errorf("a link whose version is collected is %v", gone)
			}
			x.want(succeeds, undeleteVerb(x.dir, was, "c"))
			if got := x.stat(x.dir).Usage.Bytes; x != home && got != uint64(len("second")) {
				t.Errorf("the restored link counts %d bytes", got)
			}
			home.step(succeeds, makeStubVerb(&wire.MakeStub{File: b.Id}))
			x.wantAt("c", renamed, b.Id)
		})
	}
}

// TestManyLinksAtPastTime: a page has more links than one query resolves.
func TestManyLinksAtPastTime(t *testing.T) {
	x := newLinkShard(t, 1)
	file, a, _ := x.twoLinks()
	var at int64
	for i := range linksPerStat {
		at = x.do(t, addLinkVerb(x.dir, fmt.Sprint(i), a.Anchor)).Time
	}
	list := x.list(&wire.ReadDir{At: at, Limit: 2 * linksPerStat})
	for _, e := range list {
		if e.Target != file || e.Attr != nil {
			t.Fatalf("listed %v", e)
		}
	}
	if len(list) != linksPerStat+2 {
		t.Errorf("%d entries", len(list))
	}
}

// TestLinkInUnavailableShard: the query fails instead of omitting the link, and does not redirect the client to the
// leader of the other shard.
func TestLinkInUnavailableShard(t *testing.T) {
	home, x := newLinkShard(t, 1), newLinkShard(t, 2)
	_, a, _ := home.twoLinks()
	x.linkIn("c", home, a)
	x.s.peers = func(context.Context, *wire.ShardQuery) (*wire.ShardAnswer, error) { return nil, eggs.NotLeader }
	list := &wire.ReadDir{Dir: x.dir, At: x.lookup("c").Time}
	answer, err := x.s.Query(t.Context(), &wire.ShardQuery{
		Shard: uint32(x.shard), Query: &wire.ShardQuery_ReadDir{ReadDir: list},
	})
	if eggs.KindOf(err) != eggs.Unavailable {
		t.Errorf("%v, %v", answer, err)
	}
}
