package raftshard

import (
	"bytes"
	"context"
	"fmt"
	"hash/crc32"
	"testing"

	"pgregory.net/rapid"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// TestRandom sends random requests to a shard, valid and invalid ones, as clients, the collector and the CDC do, with
// lost replies, clocks that jump and new leaders. After each, a refused request must have changed nothing, and a
// retry must get the first answer. From time to time the invariants must hold, names must be those of a simple model,
// and files must have what was written. In the end a replay of the log must give the same state.
func TestRandom(t *testing.T) {
	needs.Time(t)
	key, err := auth.NewKey()
	require.NoError(t, err)
	seed.Check(t, func(rt *rapid.T) {
		w := newRandomShard(rt, key)
		defer w.g.mem.Close()
		if rapid.IntRange(0, 2).Draw(rt, "in a volume") == 2 {
			w.enterVolume()
		}
		steps := rapid.IntRange(20, 120).Draw(rt, "steps")
		for i := range steps {
			w.step(i)
			if i%20 == 19 {
				w.verify()
			}
		}
		w.verify()
		w.unpinAll()
		w.checkUsage()
		w.checkRetained()
		w.replay()
	})
}

type namedEdge struct {
	target   uint64
	time     int64
	lock     uint64
	restored bool // by undelete
}

// randomShard is a shard and a simple model of it.
type randomShard struct {
	t       *rapid.T
	key     *auth.Key
	g       *soloGroup
	s       *Shard
	shard   eggs.ShardID
	clock   eggs.Time
	session uint64
	seq     uint64
	txn     uint64
	next    uint64

	confinement *wire.Confinement // nil unless the run is in a volume

	dirs    []uint64
	edges   map[uint64]map[string]*namedEdge
	open    []uint64 // files under construction
	linked  []uint64
	content map[uint64][]byte
	dirty   map[uint64]bool
	certs   map[uint64][]*wire.Certificate
	past    []*wire.RemoveSnapshotEdge
	leased  []uint64
	held    []uint64     // locking transactions
	slots   []leasedSlot // the free ones

	reports []*wire.ChangedDir  // that were made, sent or not
	sums    []*wire.RetainedSum // likewise
	risen   bool                // the cluster's version has risen to wire.NarrowSpanVersion
	moved   [9]uint8            // by disk: how often it went to the next node

	recordedStates []stateAtTime
	forgotten      map[dirName]bool
	thin           map[snapshotName]bool
	pins           randomPins
}

func newRandomShard(t *rapid.T, key *auth.Key) *randomShard {
	w := &randomShard{
		t: t, key: key, shard: eggs.Root.Shard(), clock: scriptT0,
		dirs:  []uint64{uint64(eggs.Root)},
		edges: map[uint64]map[string]*namedEdge{}, content: map[uint64][]byte{},
		dirty: map[uint64]bool{}, certs: map[uint64][]*wire.Certificate{},
		forgotten: map[dirName]bool{}, thin: map[snapshotName]bool{},
	}
	w.edges[uint64(eggs.Root)] = map[string]*namedEdge{}
	w.g = newSoloGroup(NewMachine(w.shard, key))
	w.g.keep = true
	w.serve()
	w.openSession()
	return w
}

func (w *randomShard) serve() {
	w.s = New(Config{
		Shard: w.shard, Group: w.g, Machine: w.g.machine, Blocks: w,
		Clock: func() eggs.Time { return w.clock }, Version: w.g.writeAt(w.version), Topology: w.topology,
	})
}

func (w *randomShard) Choose(c BlockChoice) ([]eggs.DiskID, error) {
	n := c.Parity.Blocks()
	if rapid.IntRange(0, 9).Draw(w.t, "full") == 0 {
		return nil, eggs.E("test.Choose", eggs.NoSpace, "")
	}
	first := rapid.IntRange(0, 7).Draw(w.t, "disk")
	out := make([]eggs.DiskID, n)
	for i := range out {
		out[i] = eggs.DiskID((first+i)%8 + 1)
	}
	return out, nil
}

func (w *randomShard) Retired(d eggs.DiskID) bool { return d == 8 }

func (w *randomShard) openSession() {
	w.session, w.seq = 0, 0
	r := w.send(&wire.ShardRequest{Shard: uint32(w.shard), Verbs: []*wire.Verb{
		{Verb: &wire.Verb_OpenSession{OpenSession: &wire.OpenSession{Client: w.next}}},
	}})
	w.session = r.Results[0].GetSessionOpened().Session
	w.leased = nil
}

// do sends verbs in the session. A refusal must have changed nothing, and a
// retry, also of a new leader, must get the same answer.
func (w *randomShard) do(verbs ...*wire.Verb) *wire.ShardReply {
	w.seq++
	req := &wire.ShardRequest{
		Shard: uint32(w.shard), Session: w.session, Sequence: w.seq,
		Lowest: w.seq - min(w.seq, 3), Verbs: verbs,
	}
	return w.twice(req)
}

func (w *randomShard) stepOf(txn uint64, step uint32, verb *wire.Verb) *wire.ShardReply {
	oldest := w.txn
	for _, t := range w.held {
		oldest = min(oldest, t)
	}
	return w.twice(&wire.ShardRequest{
		Shard: uint32(w.shard), Verbs: []*wire.Verb{verb},
		Fence: &wire.Fence{Transaction: txn, Step: step, Oldest: oldest},
	})
}

func (w *randomShard) twice(req *wire.ShardRequest) *wire.ShardReply {
	before, protocol := w.sum(), w.storedProtocol()
	r := w.send(req)
	after := w.sum()
	migrated := w.storedProtocol() != protocol // by the first entry of a protocol, whatever its request
	if r.Error != nil && before != after && !migrated && eggs.Kind(r.Error.Kind) != eggs.BadSession {
		w.t.Fatalf("a refused request had an effect: %v", r.Error)
	}
	if rapid.IntRange(0, 5).Draw(w.t, "retry") == 0 {
		again := w.send(req)
		if !bytes.Equal(encode(r), encode(again)) && r.Error.GetKind() != uint32(eggs.BadSession) {
			w.t.Fatalf("a retry was answered %v, first %v", again, r)
		}
		if w.sum() != after {
			w.t.Fatal("a retry had an effect")
		}
	}
	return r
}

func (w *randomShard) storedProtocol() string {
	v := w.g.mem.View()
	defer v.Close()
	b, _ := v.Get([]byte{tableVersion})
	return string(b)
}

func (w *randomShard) send(req *wire.ShardRequest) *wire.ShardReply {
	w.confine(req)
	r, err := w.s.Do(context.Background(), req)
	require.NoError(w.t, err)
	if e := r.Error; e != nil {
		switch eggs.Kind(e.Kind) {
		case eggs.Corrupt, eggs.Stale, eggs.Busy, eggs.Other:
			w.t.Fatalf("%v", e.AsError())
		}
	}
	return r
}

// sum is a checksum of all but the version, sessions, the fence's memory, and the state.
func (w *randomShard) sum() uint32 {
	v := w.g.mem.View()
	defer v.Close()
	h := crc32.New(castagnoli)
	v.Scan(nil, nil, false, func(k, val []byte) bool {
		switch k[0] {
		case tableVersion, tableExpirySince, tableSessions, tableFence, tableState, tableLease, tableReserved, tableReservedBy:
		default:
			h.Write(k)
			h.Write(val)
		}
		return true
	})
	return h.Sum32()
}

func pick[T any](w *randomShard, what string, all []T) (x T, ok bool) {
	if len(all) == 0 {
		return x, false
	}
	return all[rapid.IntRange(0, len(all)-1).Draw(w.t, what)], true
}

func (w *randomShard) name() string {
	return rapid.SampledFrom([]string{"a", "b", "c", "d"}).Draw(w.t, "name")
}

func (w *randomShard) dir() uint64 { d, _ := pick(w, "dir", w.dirs); return d }

// step does one random thing.
func (w *randomShard) step(i int) {
	actions := []func(){
		w.construct, w.construct, w.inline, w.inline, w.initiate, w.initiate, w.certify, w.certify,
		w.link, w.link, w.link, w.small, w.small, w.symlink, w.unlink, w.unlink, w.rename, w.rename,
		w.mkdir, w.rmdir, w.lockAndLeave, w.release, w.forget, w.forget, w.collect, w.collect,
		w.attributes, w.reserve, w.undelete, w.undelete, w.time, w.leader, w.lease, w.garbage,
		w.adopt, w.adopt, w.exchange, w.recordState, w.recordState, w.report, w.report, w.widen, w.widen,
		w.join, w.join, w.order, w.blockFile, w.blockFile, w.mark, w.mark, w.moveDisk, w.assess,
		w.leaseBlocks, w.addLeasedSpan, w.addLeasedSpan, w.endBlockLease, w.pin, w.pin, w.pin, w.unpin,
	}
	actions[rapid.IntRange(0, len(actions)-1).Draw(w.t, fmt.Sprint("action", i))]()
}

func (w *randomShard) time() {
	d := rapid.SampledFrom([]int64{-3600, 0, 1, 1800, 7300}).Draw(w.t, "seconds")
	w.clock += eggs.Time(d * 1e9)
	if d > 3600 {
		w.openSession()
		w.open = nil // all are past their deadline
	}
}

func (w *randomShard) leader() {
	w.g.machine = NewMachine(w.shard, w.key)
	w.g.mem.Reopen(w.g.machine)
	w.serve()
}

func (w *randomShard) lease() {
	r := w.do(&wire.Verb{Verb: &wire.Verb_LeaseIds{LeaseIds: &wire.LeaseIds{Count: 3}}})
	if r.Error == nil {
		w.leased = append(w.leased, r.Results[0].GetIdsLeased().Ids...)
	}
}

// expect fails unless the reply's kind is the wanted one, or it refuses an open file whose content is lost.
func (w *randomShard) expect(what string, r *wire.ShardReply, want eggs.Kind) bool {
	if eggs.Kind(r.Error.GetKind()) == eggs.IO && w.hasLostSpan(r.Error.Inode) {
		return false
	}
	if got := eggs.Kind(r.Error.GetKind()); got != want {
		w.t.Fatalf("%s: %v, want %v: %v", what, got, want, r.Error.AsError())
	}
	return want == eggs.Other
}

// verify compares the shard with the model.
func (w *randomShard) verify() {
	v := w.g.mem.View()
	defer v.Close()
	for _, f := range Check(v, w.shard) {
		w.t.Fatalf("invariant %d: %s", f.Invariant, f.Text)
	}
	for dir, names := range w.edges {
		seen := 0
		for after, end := uint64(0), false; !end; {
			l := w.query(&wire.ShardQuery{Query: &wire.ShardQuery_ReadDir{
				ReadDir: &wire.ReadDir{Dir: dir, After: after, Limit: 2, Attrs: true},
			}}).GetReadDir()
			for _, e := range l.Entries {
				m := names[e.Name]
				if m == nil || m.target != e.Target || m.time != e.Time {
					w.t.Fatalf("%x %s points to %x; the model says %v", dir, e.Name, e.Target, m)
				}
				if id := eggs.InodeID(e.Target); e.Attr.GetId() != e.Target && m.lock == 0 {
					w.t.Fatalf("%v has no attributes", id)
				}
				seen, after = seen+1, e.Hash
			}
			end = l.End
		}
		if seen != len(names) {
			w.t.Fatalf("%x lists %d names; the model has %d", dir, seen, len(names))
		}
	}
	for _, id := range w.linked {
		w.readBack(id)
	}
	w.checkOrder()
	w.checkSnapshots()
	w.checkEpochs()
	w.checkThin()
	w.checkSafety()
}

// readBack checks the bytes of a linked file, a span's worth of CRC where they are in blocks.
func (w *randomShard) readBack(id uint64) {
	a := w.query(&wire.ShardQuery{Query: &wire.ShardQuery_GetSpans{
		GetSpans: &wire.GetSpans{File: id},
	}})
	var got []byte
	for _, s := range a.GetGetSpans().GetSpans() {
		if len(s.Locations) == 0 {
			got = append(got, s.Inline...)
		} else {
			got = append(got, fmt.Sprintf("[%d]", s.Crc)...)
		}
	}
	if !bytes.Equal(got, w.content[id]) {
		w.t.Fatalf("file %x holds %q; %q was written", id, got, w.content[id])
	}
}

func (w *randomShard) query(q *wire.ShardQuery) *wire.ShardAnswer {
	q.Shard, q.Confinement = uint32(w.shard), w.confinement
	a, err := w.s.Query(context.Background(), q)
	if err != nil || a.Error != nil {
		w.t.Fatal(err, a.Error)
	}
	return a
}

// replay applies the log to a machine without the key, in random batches.
func (w *randomShard) replay() {
	m := NewMachine(w.shard, nil)
	other := statestore.NewMemory(w.shard.Group(), m)
	defer other.Close()
	for rest := w.g.entries; len(rest) > 0; {
		n := rapid.IntRange(1, len(rest)).Draw(w.t, "batch")
		other.ApplyBatch(rest[:n]...)
		rest = rest[n:]
		if rapid.Bool().Draw(w.t, "restart") {
			other.Reopen(NewMachine(w.shard, nil))
		}
	}
	if a, b := w.g.mem.Hash(), other.Hash(); a != b {
		w.t.Fatalf("the replay differs: %08x and %08x", a, b)
	}
}
