package raftshard

import (
	"context"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// registeredShard is a shard in a bubble, with a group of one that can lose its majority and be elected again.
type registeredShard struct {
	t       *testing.T
	s       *Shard
	solo    *soloGroup
	version uint32
	dir     uint64 // an empty directory
	made    uint64 // the number of the last directory
	txn     uint64

	mu         sync.Mutex
	term       uint64
	onLead     func(context.Context)
	depose     func()
	noMajority bool
	afterRead  func() // called once, when the next Read has its view
	recalls    []*wire.Recall
	recalled   []uint64 // their holders
}

// inBubble runs a test, and checks the shard's invariants afterwards.
func inBubble(t *testing.T, f func(x *registeredShard, a, b *registeredClient)) {
	inBubbleAt(t, wire.MaxVersion, f)
}

// withLowLimit is inBubble with entries of the last protocol whose limit is wire.MaxRegistrations.
func withLowLimit(t *testing.T, f func(x *registeredShard, a, b *registeredClient)) {
	inBubbleAt(t, wire.ManyRegistrationsVersion-1, f)
}

func inBubbleAt(t *testing.T, protocol uint32, f func(x *registeredShard, a, b *registeredClient)) {
	synctest.Test(t, func(t *testing.T) {
		key, err := auth.NewKey()
		require.NoError(t, err)
		x := &registeredShard{t: t, version: protocol, made: 1, depose: func() {}}
		x.solo = newSoloGroup(NewMachine(eggs.Root.Shard(), key))
		defer x.solo.mem.Close()
		x.s = New(Config{
			Shard: eggs.Root.Shard(), Group: x, Machine: x.solo.machine, Holders: x,
			Version: x.solo.writeAt(func() uint32 { return x.version }),
		})
		x.elect()
		defer func() { x.depose() }()
		x.dir, _ = x.mkdir(0, nil)
		f(x, x.client(0xa), x.client(0xb))
		view := x.Local()
		defer view.Close()
		for _, fault := range Check(view, x.s.id) {
			t.Errorf("invariant %d: %s", fault.Invariant, fault.Text)
		}
	})
}

func (x *registeredShard) elect() {
	x.depose()
	ctx, cancel := context.WithCancel(context.Background())
	var leading sync.WaitGroup
	x.mu.Lock()
	x.term++
	x.mu.Unlock()
	x.depose = func() { cancel(); leading.Wait() }
	leading.Go(func() { x.onLead(ctx) })
	synctest.Wait()
}

func (x *registeredShard) setMajority(has bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.noMajority = !has
}

func (x *registeredShard) Propose(_ context.Context, data []byte) (any, error) {
	e := &wire.ShardEntry{}
	if err := e.UnmarshalVT(data); err != nil {
		return nil, err
	}
	e.Term = 0 // the store in memory has one term
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.noMajority {
		return nil, eggs.Indeterminate
	}
	return x.solo.apply(x.solo.backdate(encode(e))), nil
}

func (x *registeredShard) Read(context.Context) (statestore.View, error) {
	x.mu.Lock()
	if x.noMajority {
		x.mu.Unlock()
		return nil, eggs.Unavailable
	}
	view, then := x.solo.mem.View(), x.afterRead
	x.afterRead = nil
	x.mu.Unlock()
	if then != nil {
		then()
	}
	return view, nil
}

func (x *registeredShard) Local() statestore.View                     { return x.solo.mem.View() }
func (x *registeredShard) Leads() bool                                { return true }
func (x *registeredShard) OnLead(f func(context.Context))             { x.onLead = f }
func (x *registeredShard) Process(uint64, eggs.InodeID) *wire.Process { return nil }

func (x *registeredShard) Connected(uint64) bool { return true }

func (x *registeredShard) Leadership(context.Context) (uint64, time.Time, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.term, time.Time{}, nil
}

func (x *registeredShard) Recall(holder uint64, r *wire.Recall) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.recalls, x.recalled = append(x.recalls, r), append(x.recalled, holder)
}

// wantRecalls checks who was recalled since the last call, and why.
func (x *registeredShard) wantRecalls(reason wire.RecallReason, holders ...uint64) {
	x.t.Helper()
	x.mu.Lock()
	defer x.mu.Unlock()
	other := func(r *wire.Recall) bool { return r.Registration.GetRecall() != reason }
	if !slices.Equal(x.recalled, holders) || slices.ContainsFunc(x.recalls, other) {
		x.t.Fatalf("recalls %v to %x, want %v to %x", x.recalls, x.recalled, reason, holders)
	}
	x.recalls, x.recalled = nil, nil
}

// want checks the outcome of a request; kind Other stands for success.
func (x *registeredShard) want(kind eggs.Kind, r *wire.ShardRequest) *wire.ShardReply {
	x.t.Helper()
	r.Shard = uint32(x.s.id)
	reply, err := x.s.Do(context.Background(), r)
	require.NoError(x.t, err)
	if len(reply.Steps) == 1 {
		reply = reply.Steps[0]
	}
	if got := eggs.Kind(reply.Error.GetKind()); got != kind {
		x.t.Fatalf("got %v, want %v", reply.Error.AsError(), kind)
	}
	return reply
}

// step sends a step of the coordinator, every other time in a batch.
func (x *registeredShard) step(kind eggs.Kind, client uint64, v *wire.Verb) *wire.ShardReply {
	x.t.Helper()
	x.txn++
	r := &wire.ShardRequest{
		Shard: uint32(x.s.id), Fence: &wire.Fence{Transaction: x.txn}, Verbs: []*wire.Verb{v}, Client: client,
	}
	if x.txn%2 == 0 {
		r = &wire.ShardRequest{Steps: []*wire.ShardRequest{r}}
	}
	return x.want(kind, r)
}

func (x *registeredShard) newDirID() uint64 {
	for {
		x.made++
		if id := eggs.MakeInodeID(eggs.KindDirectory, x.made); id.Shard() == x.s.id {
			return uint64(id)
		}
	}
}

// mkdir creates the inode of a directory, and reports whether the client got the delegation.
func (x *registeredShard) mkdir(client uint64, d *wire.Delegate) (uint64, bool) {
	id := x.newDirID()
	reply := x.step(eggs.Other, client, &wire.Verb{Verb: &wire.Verb_CreateDirectory{
		CreateDirectory: &wire.CreateDirectory{Id: id, Owner: max(x.dir, uint64(eggs.Root)), Delegate: d},
	}})
	return id, reply.Results[0].GetRegistered().GetDelegated()
}

func (x *registeredShard) rmdir(kind eggs.Kind) *wire.ShardReply {
	x.t.Helper()
	return x.step(kind, 0, &wire.Verb{Verb: &wire.Verb_RemoveOwner{RemoveOwner: &wire.RemoveOwner{Dir: x.dir, Time: 1}}})
}

func (x *registeredShard) query(q *wire.ShardQuery) *wire.ShardAnswer {
	x.t.Helper()
	q.Shard = uint32(x.s.id)
	answer, err := x.s.Query(context.Background(), q)
	require.NoError(x.t, err)
	return answer
}

func (x *registeredShard) list(v *wire.ListRegistrations) *wire.Registrations {
	return x.query(&wire.ShardQuery{Query: &wire.ShardQuery_ListRegistrations{ListRegistrations: v}}).
		GetListRegistrations()
}

func (x *registeredShard) wantRegistered(clients ...uint64) {
	x.t.Helper()
	var got []uint64
	for _, g := range x.list(&wire.ListRegistrations{}).Registrations {
		got = append(got, g.Id.Client)
	}
	if !slices.Equal(got, clients) {
		x.t.Fatalf("registered are %x, want %x", got, clients)
	}
}

// registeredClient works in the shard's dir.
type registeredClient struct {
	x                         *registeredShard
	client, session, sequence uint64
	number                    uint64 // of its last registration
	fenced                    bool   // its requests name that
	confinement               *wire.Confinement
}

func (x *registeredShard) client(id uint64) *registeredClient {
	c := &registeredClient{x: x, client: id}
	open := &wire.Verb{Verb: &wire.Verb_OpenSession{OpenSession: &wire.OpenSession{}}}
	c.session = c.do(eggs.Other, open).GetSessionOpened().Session
	return c
}

func (c *registeredClient) id() *wire.RegistrationId {
	return &wire.RegistrationId{Dir: c.x.dir, Client: c.client, Number: c.number}
}

// do returns the result of the last verb.
func (c *registeredClient) do(kind eggs.Kind, verbs ...*wire.Verb) *wire.Result {
	c.x.t.Helper()
	c.sequence++
	r := &wire.ShardRequest{Session: c.session, Sequence: c.sequence, Lowest: c.sequence, Verbs: verbs, Client: c.client}
	r.Confinement = c.confinement
	if c.fenced {
		r.Registrations = []*wire.RegistrationId{c.id()}
	}
	if results := c.x.want(kind, r).Results; len(results) > 0 {
		return results[len(results)-1]
	}
	return nil
}

// create registers again.
func (c *registeredClient) create(kind eggs.Kind, v *wire.Register) *wire.Registered {
	c.x.t.Helper()
	c.number++
	v.Create, v.Process = true, &wire.Process{Host: "host", Program: "eggsfuse", Pid: uint32(c.client)}
	return c.update(kind, v)
}

func (c *registeredClient) update(kind eggs.Kind, v *wire.Register) *wire.Registered {
	c.x.t.Helper()
	v.Id = c.id()
	return c.do(kind, &wire.Verb{Verb: &wire.Verb_Register{Register: v}}).GetRegistered()
}

// delegated registers again, and reports whether it got the delegation.
func (c *registeredClient) delegated() bool {
	c.x.t.Helper()
	return c.create(eggs.Other, &wire.Register{Delegation: wire.Register_WANT}).Delegated
}

func (c *registeredClient) unregister(kind eggs.Kind, ifEmpty bool) {
	c.x.t.Helper()
	c.do(kind, &wire.Verb{Verb: &wire.Verb_Unregister{Unregister: &wire.Unregister{Id: c.id(), IfEmpty: ifEmpty}}})
}

func (c *registeredClient) linkVerbs(v *wire.LinkFile) []*wire.Verb {
	v.Dir = c.x.dir
	return []*wire.Verb{{Verb: &wire.Verb_Construct{Construct: &wire.Construct{}}}, {Verb: &wire.Verb_LinkFile{LinkFile: v}}}
}

func (c *registeredClient) link(kind eggs.Kind, v *wire.LinkFile) {
	c.x.t.Helper()
	c.do(kind, c.linkVerbs(v)...)
}

func (c *registeredClient) unlinkVerb(name string) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_Unlink{Unlink: &wire.Unlink{Dir: c.x.dir, Name: name}}}
}

func (c *registeredClient) lock(kind eggs.Kind, l *wire.NameLocks) *wire.LockConflict {
	c.x.t.Helper()
	return c.do(kind, &wire.Verb{Verb: &wire.Verb_SetLocks{SetLocks: &wire.SetLocks{Id: c.id(), Locks: l}}}).
		GetLocksSet().GetConflict()
}

func (c *registeredClient) testLock(l *wire.NameLocks) *wire.ShardAnswer {
	return c.x.query(&wire.ShardQuery{Query: &wire.ShardQuery_TestLock{
		TestLock: &wire.TestLock{Dir: c.x.dir, Client: c.client, Locks: l},
	}})
}

// heartbeat returns the state of its registration, or nil.
func (c *registeredClient) heartbeat() *wire.RegistrationState {
	c.x.t.Helper()
	id := uint32(c.x.s.id)
	q := &wire.Heartbeat{Client: c.client, Shards: []uint32{id, id, eggs.Shards}, Confinement: c.confinement}
	reply := Heartbeat(context.Background(), q, func(eggs.ShardID) *Shard { return c.x.s })
	if !slices.Equal(reply.Shards, []uint32{id}) || len(reply.Registrations) > 1 {
		c.x.t.Fatalf("heartbeat: %v", reply)
	}
	if len(reply.Registrations) == 0 {
		return nil
	}
	return reply.Registrations[0]
}

// stayAlive lets time pass in which the client sends heartbeats.
func (c *registeredClient) stayAlive(d time.Duration) {
	c.x.t.Helper()
	for range d / wire.HeartbeatInterval {
		time.Sleep(wire.HeartbeatInterval)
		c.heartbeat()
	}
}

func reserving(names ...string) *wire.Register {
	v := &wire.Register{}
	for _, name := range names {
		v.Reserve = append(v.Reserve, &wire.ReservedName{Name: name})
	}
	return v
}

func flock(name string, write bool) *wire.NameLocks {
	return &wire.NameLocks{Name: name, Ranges: []*wire.LockRange{{End: math.MaxUint64, Write: write}}}
}
