package cdc

import (
	"context"
	"encoding/binary"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// testCluster is three replicas of the CDC, all shards, and one client's session.
type testCluster struct {
	t rapid.TB
	*network
	group    *fakeGroup
	mu       sync.Mutex
	session  uint64
	sessions map[uint64]uint64 // those of confined keys, by volume
	sequence uint64
	open     map[uint64]bool // sequences without an answer
	made     []uint64        // the directories that mkdir has created, in order
}

// tick is the tests' polling interval. It is such that no timer of the CDC ends at the same instant, when the order
// would be random.
const tick = time.Millisecond + 13*time.Nanosecond

func clock() eggs.Time { return eggs.TimeOf(time.Now()) }

// onBoth runs f twice, on simulated time: with the model of the shards and with the real ones.
func onBoth(t *testing.T, name string, f func(t *testing.T, w *testCluster)) {
	for _, set := range []struct {
		name string
		make func(*testing.T) shardSet
	}{
		{"model", func(*testing.T) shardSet { return newNamespace() }},
		{"shards", newRealShards},
	} {
		t.Run(name+"/"+set.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { f(t, newWorld(t, set.make(t))) })
		})
	}
}

func newWorld(t *testing.T, set shardSet) *testCluster { return newWorldAt(t, set, wire.MaxVersion) }

// newWorldAt makes a cluster whose coordinator has entries of that version: see fakeGroup.old.
func newWorldAt(t *testing.T, set shardSet, version uint32) *testCluster {
	w := &testCluster{t: t, network: &network{shardSet: set}, open: map[uint64]bool{}, sessions: map[uint64]uint64{}}
	w.group = newCluster(t, 3, w.network, clock)
	w.group.old = wire.NeedsMigration(version)
	reply, err := w.try(&wire.CdcRequest{Op: &wire.CdcRequest_OpenSession{
		OpenSession: &wire.OpenSession{Client: 7},
	}})
	if err != nil || reply.Error != nil || reply.Session == 0 {
		t.Fatalf("open a session: %v, %v", reply, err)
	}
	w.session = reply.Session
	w.want(w.do(factNode(1, 0, &wire.NodeFact{Address: "a:1", Protocol: version})), eggs.Other)
	return w
}

// migrate raises an old cluster to the newest protocol, as the first entry of this release does.
func (w *testCluster) migrate() {
	w.group.migrate()
	w.want(w.do(factNode(1, 0, &wire.NodeFact{Address: "a:1", Protocol: wire.MaxVersion})), eggs.Other)
}

// inject makes one fault happen from now on, and no other. Step 1 is the next step.
func (w *testCluster) inject(f fault, step int) {
	w.forget()
	w.network.mu.Lock()
	defer w.network.mu.Unlock()
	w.group.mu.Lock()
	defer w.group.mu.Unlock()
	w.before, w.after, w.group.lose = nil, nil, nil
	f.set(w, step)
}

// try sends a request once.
func (w *testCluster) try(r *wire.CdcRequest) (*wire.CdcReply, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	return w.group.at().cdc.Do(ctx, r)
}

// number gives a request its place in the session.
func (w *testCluster) number(r *wire.CdcRequest) *wire.CdcRequest {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sequence++
	r.Session, r.Sequence, r.Lowest = w.session, w.sequence, w.sequence
	if r.Confinement != nil {
		r.Session = w.sessions[r.Confinement.Volume]
	}
	w.open[w.sequence] = true
	for q := range w.open {
		r.Lowest = min(r.Lowest, q)
	}
	return r
}

// do sends a request as a client does: until there is an answer, and as a new request when nothing was begun.
func (w *testCluster) do(r *wire.CdcRequest) *wire.CdcReply {
	for range 2000 {
		if reply := w.until(w.number(r)); kind(reply) != eggs.Busy {
			return reply
		}
		time.Sleep(tick)
	}
	w.t.Errorf("busy forever: %v", r)
	return &wire.CdcReply{Error: refusal("", eggs.Busy, 0, "", "")}
}

// until sends a request that has its number.
func (w *testCluster) until(r *wire.CdcRequest) *wire.CdcReply {
	for range 2000 {
		reply, err := w.try(r)
		if err == nil {
			w.mu.Lock()
			delete(w.open, r.Sequence)
			w.mu.Unlock()
			return reply
		}
		switch eggs.KindOf(err) {
		case eggs.NotLeader, eggs.Unavailable, eggs.Indeterminate, eggs.Busy:
		default:
			w.t.Errorf("%v: %v", r, err)
		}
		time.Sleep(tick)
	}
	w.t.Errorf("no answer to %v", r)
	return &wire.CdcReply{Error: refusal("", eggs.Indeterminate, 0, "", "")}
}

const root = uint64(eggs.Root)

func mkdir(dir uint64, name string) *wire.CdcRequest {
	return &wire.CdcRequest{Op: &wire.CdcRequest_Mkdir{
		Mkdir: &wire.Mkdir{Dir: dir, Name: name, Mode: 0o755},
	}}
}

func rmdir(dir uint64, name string, target uint64) *wire.CdcRequest {
	return &wire.CdcRequest{Op: &wire.CdcRequest_Rmdir{
		Rmdir: &wire.Rmdir{Dir: dir, Name: name, Target: target},
	}}
}

func rename(fromDir uint64, from string, toDir uint64, to string, noReplace bool) *wire.CdcRequest {
	return &wire.CdcRequest{Op: &wire.CdcRequest_RenameFile{RenameFile: &wire.RenameFile{
		FromDir: fromDir, From: from, ToDir: toDir, To: to, NoReplace: noReplace,
	}}}
}

// move is a rename of a directory.
func move(target, fromDir uint64, from string, toDir uint64, to string) *wire.CdcRequest {
	return &wire.CdcRequest{Op: &wire.CdcRequest_RenameDirectory{RenameDirectory: &wire.RenameDirectory{
		FromDir: fromDir, From: from, Target: target, ToDir: toDir, To: to,
	}}}
}

func resurrect(target, dir uint64, name string) *wire.CdcRequest {
	return &wire.CdcRequest{Op: &wire.CdcRequest_ResurrectDirectory{
		ResurrectDirectory: &wire.ResurrectDirectory{Target: target, Dir: dir, Name: name},
	}}
}

func unlink(dir uint64, name string, target uint64, at int64) *wire.CdcRequest {
	return &wire.CdcRequest{Op: &wire.CdcRequest_HardUnlink{HardUnlink: &wire.HardUnlink{
		Dir: dir, Name: name, Target: target, Time: at,
	}}}
}

// lookup answers what a current edge points to, or 0.
func (w *testCluster) lookup(dir uint64, name string) uint64 {
	id, _ := w.contents().lookup(dir, name)
	return id
}

// mkdir makes a directory that must be made.
func (w *testCluster) mkdir(dir uint64, name string) uint64 {
	w.t.Helper()
	reply := w.do(mkdir(dir, name))
	if reply.Error != nil {
		w.t.Fatalf("mkdir %x/%s: %v", dir, name, reply.Error)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.made = append(w.made, reply.Id)
	return reply.Id
}

// file links a file that must be linked.
func (w *testCluster) file(dir uint64, name string) uint64 {
	w.t.Helper()
	id, err := w.link(dir, name, eggs.KindFile)
	if err != nil {
		w.t.Fatalf("link %x/%s: %v", dir, name, err)
	}
	return id
}

func kind(r *wire.CdcReply) eggs.Kind { return eggs.Kind(r.GetError().GetKind()) }

// want fails unless the reply is of that kind; Other is success.
func (w *testCluster) want(r *wire.CdcReply, k eggs.Kind) *wire.CdcReply {
	w.t.Helper()
	if kind(r) != k {
		w.t.Fatalf("answered %v, want %v", r, k)
	}
	return r
}

// quiesce waits until every transaction is finished on every replica.
func (w *testCluster) quiesce() {
	w.t.Helper()
	for range 10000 {
		left := 0
		w.group.mu.Lock()
		for _, r := range w.group.replicas {
			left += r.machine.unfinished()
		}
		w.group.mu.Unlock()
		if left == 0 {
			return
		}
		time.Sleep(tick)
	}
	w.t.Fatal("transactions do not end")
}

// parents reads the parent map.
func parents(s *memory) map[uint64]uint64 {
	m := map[uint64]uint64{}
	each(s, prefixParent, func(k, v []byte) { m[number(k)] = binary.BigEndian.Uint64(v) })
	return m
}

// checkInvariants waits for all transactions. Then it fails unless all invariants hold, all replicas are equal, and
// requests that are sent again, however late, change nothing.
func (w *testCluster) checkInvariants() {
	w.t.Helper()
	w.quiesce()
	state := w.group.at().state
	now := w.contents()
	if faults := append(now.check(parents(state)), w.faults()...); len(faults) > 0 {
		w.t.Fatalf("broken:\n%s\n%s", strings.Join(faults, "\n"), now.dump())
	}
	for _, f := range Check(state) {
		w.t.Errorf("broken: %d: %s", f.Invariant, f.Text)
	}
	w.checkVolumes(state)
	for _, r := range w.group.replicas {
		if r.state.hash() != state.hash() {
			w.t.Errorf("replica %d differs from the leader", r.id)
		}
	}
	before := now.dump()
	for _, r := range w.sentSoFar() {
		w.deliver(r)
	}
	if after := w.contents().dump(); after != before {
		w.t.Fatalf("late requests changed\n%s\nto\n%s", before, after)
	}
	w.checkUsage()
}

var errLost = &eggs.Error{
	Op: "test", Kind: eggs.Indeterminate, Err: errors.New("the reply was lost"),
}
