package raftshard

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// enterVolume moves the run of TestRandom into a volume. The model must hold for a confined key as for any other.
func (w *randomShard) enterVolume() {
	id := eggs.MakeInodeID(eggs.KindDirectory, 1<<29)
	for id.Shard() != w.shard {
		id++
	}
	w.risen, w.txn = true, w.txn+1
	w.expect("create a volume", w.stepOf(w.txn, 1, createDirVerb(&wire.CreateDirectory{
		Id: uint64(id), Owner: uint64(eggs.Root), Volume: uint64(id), Policies: keepsNothing,
	})), eggs.Other)
	w.confinement = &wire.Confinement{Volume: uint64(id)}
	w.dirs, w.edges = []uint64{uint64(id)}, map[uint64]map[string]*namedEdge{uint64(id): {}}
	w.openSession()
}

// confine adds the run's confinement, unless the request may concern the volume's parent, another session's lease, or
// the garbage of such a lease.
func (w *randomShard) confine(r *wire.ShardRequest) {
	if !slices.ContainsFunc(r.Verbs, func(v *wire.Verb) bool {
		return v.GetReportUsage() != nil || v.GetAddLeasedSpan() != nil || v.GetEndBlockLease() != nil ||
			v.GetReportRetained() != nil ||
			v.GetCondemnSpan() != nil || v.GetRemoveSpan() != nil || v.GetRemoveFile() != nil
	}) {
		r.Confinement = w.confinement
	}
}

// randomVolumes is a shard with two volumes, whose clients use any directory and file.
type randomVolumes struct {
	*linkShard
	rnd     *rand.Rand
	clients []*linkShard // the unconfined one comes first
	removed map[uint64][]*wire.Entry
	stubs   []*wire.Stub
}

// TestRandomVolumes mixes copies, joins, hard links and collection in two volumes and outside. After each request the
// invariants hold, no inode has changed its volume, and a confined key has changed only its own volume (60).
func TestRandomVolumes(t *testing.T) {
	for run := range seed.Sample(t, 1, 20) {
		runRandomVolumes(newLinkShard(t, eggs.Root.Shard()), seed.Rand(t, uint64(run)))
	}
}

func runRandomVolumes(x *linkShard, rnd *rand.Rand) {
	w := &randomVolumes{x, rnd, []*linkShard{x, x.makeVolume(), x.makeVolume()}, map[uint64][]*wire.Entry{}, nil}
	before := w.records()
	for range 200 {
		c := oneOf(rnd, w.clients)
		r := c.request(w.verbs(c)...)
		if rnd.IntN(8) == 0 {
			w.txn++
			r.Session, r.Sequence, r.Lowest, r.Fence = 0, 0, 0, &wire.Fence{Transaction: w.txn}
			r.Verbs = []*wire.Verb{w.stepVerb(c)}
		}
		if c.confinement != nil && rnd.IntN(10) == 0 {
			r.Confinement = &wire.Confinement{Volume: c.dir, OverBytes: true, OverStored: rnd.IntN(2) == 0}
		}
		reply, err := w.s.Do(w.t.Context(), r)
		require.NoError(w.t, err)
		for _, res := range reply.Results {
			if stub := res.GetStub(); stub != nil && r.Fence == nil {
				w.stubs = append(w.stubs, stub)
			}
		}
		if eggs.Kind(reply.Error.GetKind()) == eggs.Corrupt {
			w.t.Fatalf("%v: %v", r, reply)
		}
		after := w.records()
		w.compare(r, before, after)
		before = after
	}
}

func oneOf[T any](rnd *rand.Rand, all []T) (x T) {
	if len(all) > 0 {
		x = all[rnd.IntN(len(all))]
	}
	return x
}

// place returns a name, mostly in the client's own directory, and its entry, which may be empty.
func (w *randomVolumes) place(c *linkShard) (uint64, *wire.Entry) {
	if c.confinement == nil || w.rnd.IntN(6) == 0 {
		c = oneOf(w.rnd, w.clients)
	}
	name := oneOf(w.rnd, []string{"a", "b", "c"})
	if e := w.lookupIn(c.dir, name, 0); e != nil {
		return c.dir, e
	}
	return c.dir, &wire.Entry{Name: name}
}

func (w *randomVolumes) verbs(c *linkShard) []*wire.Verb {
	dir, e := w.place(c)
	to, other := w.place(c)
	publish, share := publishVerb(to, other.Name), shareVerb(0, e.Target, 0, e.Attr.GetSize())
	stub, removed := oneOf(w.rnd, w.stubs), oneOf(w.rnd, w.removed[dir])
	choices := [][]*wire.Verb{
		{constructVerb, textVerb(0, "text"), publish},
		{constructVerb, share, publish},
		{constructVerb, share, scrapVerb},
		{constructVerb, joinVerb(dir, e.Name, e.Target), publish},
		{symlinkVerb(to, other.Name)},
		{unlinkVerb(dir, e.Name)},
		{renameVerb(&wire.Rename{Dir: dir, From: e.Name, To: other.Name})},
		{xattrVerb(e.Target, "user.a", []byte(other.Name))},
		{anchorVerb(dir, e.Name, e.Target)},
		{policyVerb(dir, &wire.Policies{Stored: &wire.StoredPolicy{MaxBytes: 1}})},
	}
	if e.Target != 0 {
		w.removed[dir] = append(w.removed[dir], e) // it may be, by the time it is drawn
	}
	if stub != nil {
		choices = append(choices, []*wire.Verb{addLinkVerb(to, other.Name, stub.Anchor)},
			[]*wire.Verb{constructVerb, share, publishVerb(stub.Anchor, eggs.AnchorName)})
	}
	if removed != nil {
		choices = append(choices, []*wire.Verb{undeleteVerb(dir, removed, other.Name)})
	}
	view := w.g.mem.View()
	defer view.Close()
	if ended := oneOf(w.rnd, endedLinks(view, 0, 10)); ended != nil {
		stub := &wire.Stub{Id: ended.Stub, Anchor: ended.Anchor}
		choices = append(choices, []*wire.Verb{dropVerb(stub), forgetVerb(stub)})
	}
	if removed != nil && c.confinement == nil && w.rnd.IntN(3) == 0 {
		return []*wire.Verb{reportStoredVerb(dir, 1), {Verb: &wire.Verb_RemoveSnapshotEdge{
			RemoveSnapshotEdge: &wire.RemoveSnapshotEdge{
				Dir: dir, Name: removed.Name, Time: removed.Time, Target: removed.Target, Owned: true,
			},
		}}}[w.rnd.IntN(2):]
	}
	return oneOf(w.rnd, choices)
}

// stepVerb returns a verb of the coordinator that names a volume, which may be the wrong one.
func (w *randomVolumes) stepVerb(c *linkShard) *wire.Verb {
	volume := oneOf(w.rnd, w.clients).confinement.GetVolume()
	if stub := oneOf(w.rnd, w.stubs); stub != nil && w.rnd.IntN(2) == 0 {
		return makeStubVerb(&wire.MakeStub{Anchor: stub.Anchor, Volume: volume})
	}
	return beginLinkVerb(c.want(succeeds, constructVerb, completeVerb).Results[0].GetConstructed().Id, volume)
}

// compare checks the state after a request.
func (w *randomVolumes) compare(r *wire.ShardRequest, before, after stored) {
	view := w.g.mem.View()
	defer view.Close()
	for _, f := range Check(view, w.shard) {
		w.t.Fatalf("after %v: invariant %d: %s", r, f.Invariant, f.Text)
	}
	only := r.Confinement.GetVolume()
	for _, state := range []stored{before, after} {
		for k := range state {
			inode := bytes.IndexByte([]byte{tableDirectory, tableEdge, tableSnapshot, tableFile, tableTransient}, k[0]) >= 0
			if !inode || bytes.Equal(before[k], after[k]) {
				continue
			}
			id := eggs.InodeID(u64([]byte(k[1:])))
			was, existed := volumeOf(before, id)
			is, exists := volumeOf(after, id)
			if existed && exists && was != is {
				w.t.Fatalf("%v has moved %v from volume %x to %x", r, id, was, is)
			}
			if only != 0 && max(was, is) != only && !isHolder(before, id) {
				w.t.Fatalf("%v has changed %v of volume %x", r, id, max(was, is))
			}
		}
	}
}

func isHolder(state stored, id eggs.InodeID) bool {
	f, _ := load[FileRecord](state, key1(tableFile, id))
	return f.GetReferences() > 0
}
