package raftshard

import (
	"bytes"
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// succeeds is the kind of a request that is not refused.
const succeeds = eggs.Other

// linkShard is a shard with a directory. It checks the invariants after every request.
type linkShard struct {
	*bench
	t   *testing.T
	dir uint64
	txn uint64
}

func newLinkShard(t *testing.T, shard eggs.ShardID) *linkShard {
	return newLinkShardAt(t, shard, func() uint32 { return wire.MaxVersion })
}

// newLinkShardAt is newLinkShard with entries of any protocol.
func newLinkShardAt(t *testing.T, shard eggs.ShardID, version func() uint32) *linkShard {
	key, err := auth.NewKey()
	require.NoError(t, err)
	x := &linkShard{bench: &bench{shard: shard, g: newSoloGroup(NewMachine(shard, key))}, t: t}
	t.Cleanup(x.g.mem.Close)
	x.s = New(Config{Shard: shard, Group: x.g, Machine: x.g.machine, Version: x.g.writeAt(version)})
	x.session = x.do(t, &wire.Verb{Verb: &wire.Verb_OpenSession{OpenSession: &wire.OpenSession{}}}).
		Results[0].GetSessionOpened().Session
	x.dir = x.mkdir()
	return x
}

// nextDir returns the id for a directory that the next step creates.
func (x *linkShard) nextDir() uint64 {
	id := eggs.MakeInodeID(eggs.KindDirectory, (x.txn+1)<<20)
	for id.Shard() != x.shard {
		id++
	}
	return uint64(id)
}

// mkdir creates the inode of a directory.
func (x *linkShard) mkdir() uint64 {
	id := x.nextDir()
	x.step(succeeds, createDirVerb(&wire.CreateDirectory{Id: id, Owner: uint64(eggs.Root)}))
	return id
}

func (x *linkShard) send(want eggs.Kind, r *wire.ShardRequest) *wire.ShardReply {
	x.t.Helper()
	reply, err := x.s.Do(x.t.Context(), r)
	require.NoError(x.t, err)
	if got := eggs.Kind(reply.Error.GetKind()); got != want || want != succeeds && len(reply.EndedLinks) > 0 {
		x.t.Fatalf("%v: got %v, want %v", r.Verbs, reply, want)
	}
	view := x.g.mem.View()
	defer view.Close()
	for _, f := range Check(view, x.shard) {
		x.t.Fatalf("after %v: invariant %d: %s", r.Verbs, f.Invariant, f.Text)
	}
	return reply
}

// want sends a client's verbs.
func (x *linkShard) want(kind eggs.Kind, verbs ...*wire.Verb) *wire.ShardReply {
	x.t.Helper()
	return x.send(kind, x.request(verbs...))
}

// step sends verbs of the coordinator.
func (x *linkShard) step(kind eggs.Kind, verbs ...*wire.Verb) *wire.ShardReply {
	x.t.Helper()
	x.txn++
	fence := &wire.Fence{Transaction: x.txn}
	return x.send(kind, &wire.ShardRequest{Shard: uint32(x.shard), Fence: fence, Verbs: verbs})
}

func (x *linkShard) query(q *wire.ShardQuery) *wire.ShardAnswer {
	x.t.Helper()
	q.Shard, q.Confinement = uint32(x.shard), x.confinement
	answer, err := x.s.Query(x.t.Context(), q)
	require.NoError(x.t, err)
	return answer
}

// publish links a file that the verbs have filled, and returns its id.
func (x *linkShard) publish(dir uint64, name string, verbs ...*wire.Verb) uint64 {
	x.t.Helper()
	all := slices.Concat([]*wire.Verb{constructVerb}, verbs, []*wire.Verb{publishVerb(dir, name)})
	return x.want(succeeds, all...).Results[0].GetConstructed().Id
}

// overwrite publishes another version of a linked file.
func (x *linkShard) overwrite(link *wire.Stub, text string) uint64 {
	x.t.Helper()
	return x.publish(link.Anchor, eggs.AnchorName, textVerb(0, text))
}

// anchor turns a name into the first link of its file.
func (x *linkShard) anchor(name string) *wire.Stub {
	x.t.Helper()
	return x.want(succeeds, anchorVerb(x.dir, name, x.lookup(name).Target)).Results[0].GetStub()
}

func (x *linkShard) addLink(name string, to *wire.Stub) *wire.Stub {
	x.t.Helper()
	return x.want(succeeds, addLinkVerb(x.dir, name, to.Anchor)).Results[0].GetStub()
}

// twoLinks creates a file "one" with the names a and b.
func (x *linkShard) twoLinks() (file uint64, a, b *wire.Stub) {
	x.t.Helper()
	file = x.publish(x.dir, "a", textVerb(0, "one"))
	a = x.anchor("a")
	return file, a, x.addLink("b", a)
}

// unlink removes a name, and returns the entry that it had.
func (x *linkShard) unlink(name string) *wire.Entry {
	x.t.Helper()
	e := x.lookup(name)
	x.want(succeeds, unlinkVerb(x.dir, name))
	return e
}

// collect removes the owned snapshot edge that an entry of dir has become.
func (x *linkShard) collect(dir uint64, e *wire.Entry) {
	x.t.Helper()
	x.want(succeeds, &wire.Verb{Verb: &wire.Verb_RemoveSnapshotEdge{RemoveSnapshotEdge: &wire.RemoveSnapshotEdge{
		Dir: dir, Name: e.Name, Time: e.Time, Target: e.Target, Owned: true,
	}}})
}

func (x *linkShard) lookupIn(dir uint64, name string, at int64) *wire.Entry {
	x.t.Helper()
	return x.query(&wire.ShardQuery{Query: &wire.ShardQuery_Lookup{
		Lookup: &wire.Lookup{Dir: dir, Name: name, At: at},
	}}).GetLookup()
}

func (x *linkShard) lookup(name string) *wire.Entry { return x.lookupIn(x.dir, name, 0) }

func (x *linkShard) list(v *wire.ReadDir) []*wire.Entry {
	x.t.Helper()
	v.Dir = x.dir
	return x.query(&wire.ShardQuery{Query: &wire.ShardQuery_ReadDir{ReadDir: v}}).GetReadDir().GetEntries()
}

func (x *linkShard) stat(id uint64) *wire.Attr {
	x.t.Helper()
	v := &wire.Stat{Ids: []uint64{id}}
	return x.query(&wire.ShardQuery{Query: &wire.ShardQuery_Stat{Stat: v}}).GetStat().Attrs[0]
}

func (x *linkShard) counts() *wire.ShardStatAnswer {
	return x.query(&wire.ShardQuery{Query: &wire.ShardQuery_ShardStat{ShardStat: &wire.ShardStat{}}}).GetShardStat()
}

// wantFile reads an id as released clients do, and checks its content and its number of names; 0: it has no anchor.
func (x *linkShard) wantFile(id uint64, text string, names uint64) {
	x.t.Helper()
	attr := x.stat(id)
	got, err := x.text(attr.Id, 0, 0)
	if err != nil || got != text || attr.Names != names || (attr.Anchor != 0) != (names > 0) {
		x.t.Fatalf("got %q, %v, %v; want %q with %d names", got, err, attr, text, names)
	}
}

// wantLink checks that a name is the link of a stub.
func (x *linkShard) wantLink(name string, stub *wire.Stub) {
	x.t.Helper()
	if e := x.lookup(name); e.GetTarget() != stub.Id || e.Anchor != stub.Anchor || e.Attr != nil {
		x.t.Fatalf("%s is %v, want a link of %v", name, e, stub)
	}
}

// wantEnded checks which links the collector finds, and that the reply lists them too, unless it is nil.
func (x *linkShard) wantEnded(reply *wire.ShardReply, stubs ...*wire.Stub) {
	x.t.Helper()
	same := func(l *wire.EndedLink, s *wire.Stub) bool { return l.Stub == s.Id && l.Anchor == s.Anchor }
	listed := x.query(&wire.ShardQuery{Query: &wire.ShardQuery_ListTransient{
		ListTransient: &wire.ListTransient{Due: true},
	}}).GetListTransient().EndedLinks
	if !slices.EqualFunc(listed, stubs, same) || reply != nil && !slices.EqualFunc(reply.EndedLinks, stubs, same) {
		x.t.Fatalf("ended are %v, and in the reply %v; want %v", listed, reply.GetEndedLinks(), stubs)
	}
}

// records returns a copy of the state.
func (x *linkShard) records() stored {
	all, view := stored{}, x.g.mem.View()
	defer view.Close()
	view.Scan(nil, nil, false, func(k, v []byte) bool {
		all[string(k)] = bytes.Clone(v)
		return true
	})
	return all
}

func publishVerb(dir uint64, name string) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: &wire.LinkFile{Dir: dir, Name: name}}}
}

func unlinkVerb(dir uint64, name string) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_Unlink{Unlink: &wire.Unlink{Dir: dir, Name: name}}}
}

func renameVerb(v *wire.Rename) *wire.Verb { return &wire.Verb{Verb: &wire.Verb_Rename{Rename: v}} }

func createEdgeVerb(v *wire.CreateEdge) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_CreateEdge{CreateEdge: v}}
}

func lockEdgeVerb(dir uint64, name string) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_LockEdge{LockEdge: &wire.LockEdge{Dir: dir, Name: name}}}
}

func undeleteVerb(dir uint64, e *wire.Entry, to string) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_Undelete{Undelete: &wire.Undelete{
		Dir: dir, Name: e.Name, Time: e.Time, Target: e.Target, To: to, Replace: true,
	}}}
}

func edgeRef(e *wire.Entry) *wire.EdgeRef {
	return &wire.EdgeRef{Time: e.Time, Target: e.Target, Owned: true}
}

func deleteVersionVerb(dir uint64, e, restore *wire.Entry) *wire.Verb {
	v := &wire.DeleteVersion{Dir: dir, Name: e.Name, Edge: edgeRef(e)}
	if restore != nil {
		v.Restore, v.Latest = true, edgeRef(restore)
	}
	return &wire.Verb{Verb: &wire.Verb_DeleteVersion{DeleteVersion: v}}
}

var legalHold = &wire.ObjectLock{LegalHold: true}

func legalHoldVerb(dir uint64, e *wire.Entry) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_SetObjectLock{
		SetObjectLock: &wire.SetObjectLock{Dir: dir, Name: e.Name, Edge: edgeRef(e), Lock: legalHold},
	}}
}

func policyVerb(dir uint64, p *wire.Policies) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_SetPolicy{SetPolicy: &wire.SetPolicy{Dir: dir, Policies: p}}}
}

func chmodVerb(id uint64, mode uint32) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_SetAttr{SetAttr: &wire.SetAttr{Id: id, Set: setMode, Mode: mode}}}
}

func xattrVerb(id uint64, name string, value []byte) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_SetXattr{SetXattr: &wire.SetXattr{Id: id, Name: name, Value: value}}}
}

func anchorVerb(dir uint64, name string, target uint64) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_AnchorFile{AnchorFile: &wire.AnchorFile{Dir: dir, Name: name, Target: target}}}
}

func addLinkVerb(dir uint64, name string, anchor uint64) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_AddLink{AddLink: &wire.AddLink{Dir: dir, Name: name, Anchor: anchor}}}
}

func dropVerb(s *wire.Stub) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_DropLink{DropLink: &wire.DropLink{Stub: s.Id, Anchor: s.Anchor}}}
}

func forgetVerb(s *wire.Stub) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_ForgetLink{ForgetLink: &wire.ForgetLink{Stub: s.Id, Size: s.Size}}}
}

func resizeVerb(dir uint64, name string, anchor, size uint64) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_ResizeLink{
		ResizeLink: &wire.ResizeLink{Dir: dir, Name: name, Anchor: anchor, Size: size},
	}}
}

func makeStubVerb(v *wire.MakeStub) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_MakeStub{MakeStub: v}}
}

func retargetVerb(dir uint64, name string, target uint64, s *wire.Stub) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_Retarget{
		Retarget: &wire.Retarget{File: anchorVerb(dir, name, target).GetAnchorFile(), Stub: s},
	}}
}

func settleVerb(s *wire.Stub, first, refused bool) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_SettleStub{
		SettleStub: &wire.SettleStub{Stub: s.Id, Anchor: s.Anchor, First: first, Refused: refused},
	}}
}

func nameStubVerb(dir uint64, name string, s *wire.Stub) *wire.Verb {
	return createEdgeVerb(&wire.CreateEdge{
		Dir: dir, Name: name, Target: s.Id, Anchor: s.Anchor, Usage: &wire.Usage{Bytes: s.Size},
	})
}
