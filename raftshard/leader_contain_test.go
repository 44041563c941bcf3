package raftshard

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// panickingProposer stands for a bug in a request, outside of prepare.
type panickingProposer struct{ Group }

func (panickingProposer) Propose(context.Context, []byte) (any, error) { panic("planted") }

// A panic costs its request where only the state was read, and the replica elsewhere. Its error must not make a client
// draw conclusions: neither that a block is lost, nor that a change is refused for good.
func TestPanicsAreContained(t *testing.T) {
	x := newLinkShard(t, 1)
	x.publish(x.dir, "f")
	stops, clock := 0, x.s.clock
	x.s.bugs, x.s.stop = bug.NewLog(io.Discard), func(*bug.Error) { stops++ }
	query := &wire.ShardQuery{Shard: 1, Query: &wire.ShardQuery_ReadDir{ReadDir: &wire.ReadDir{Dir: x.dir}}}
	request := &wire.ShardRequest{Shard: 1}

	x.s.keysRead = func(context.Context, int) { panic("planted") }
	if _, err := x.s.Query(t.Context(), query); err == nil || eggs.KindOf(err) != eggs.Other {
		t.Errorf("a query: %v", err)
	}
	x.s.keysRead, x.s.clock = nil, func() eggs.Time { panic("planted") }
	if _, err := x.s.Do(t.Context(), request); eggs.KindOf(err) != eggs.Unavailable || stops > 0 {
		t.Errorf("prepare: %v, and %d stops", err, stops)
	}
	x.s.clock = clock
	x.publish(x.dir, "g")
	if got := x.list(query.GetReadDir()); len(got) != 2 {
		t.Errorf("afterwards the directory has %v", got)
	}

	x.s.group = panickingProposer{x.s.group}
	if _, err := x.s.Do(t.Context(), request); eggs.KindOf(err) != eggs.Indeterminate || stops != 1 {
		t.Errorf("a request: %v, and %d stops", err, stops)
	}
	x.s.group = x.s.group.(panickingProposer).Group
}

// panickingReads stands for a bug in a reader of the state. Its views panic after some reads.
type panickingReads struct {
	Group
	after int
}

func (g panickingReads) Local() statestore.View { return &panickingView{g.Group.Local(), g.after} }

func (g panickingReads) Read(context.Context) (statestore.View, error) { return g.Local(), nil }

type panickingView struct {
	statestore.View
	left int
}

func (v *panickingView) count() {
	if v.left--; v.left < 0 {
		panic("planted")
	}
}

func (v *panickingView) Get(key []byte) ([]byte, bool) {
	v.count()
	return v.View.Get(key)
}

func (v *panickingView) Scan(from, to []byte, reverse bool, f func(k, v []byte) bool) {
	v.count()
	v.View.Scan(from, to, reverse, f)
}

// A panic in the answer to one mount's heartbeat ended every node. At whichever read it happens, the shard must not
// confirm anything, since a missing registration means an eviction, and must answer the next heartbeat.
func TestPanicCostsOneHeartbeat(t *testing.T) {
	inBubble(t, func(x *registeredShard, a, b *registeredClient) {
		a.delegated()
		b.link(eggs.Locked, &wire.LinkFile{Name: "n", IfAbsent: true}) // an open recall is read under the mutex
		synctest.Wait()
		group := x.s.group
		x.s.bugs, x.s.stop = bug.NewLog(io.Discard), func(e *bug.Error) { t.Errorf("stopped: %v", e) }
		q := &wire.Heartbeat{Client: a.client, Shards: []uint32{uint32(x.s.id)}}
		for reads := 0; ; reads++ {
			x.s.group = panickingReads{group, reads}
			reply := Heartbeat(context.Background(), q, func(eggs.ShardID) *Shard { return x.s })
			x.s.group = group
			mu := &x.s.leases.Load().liveness.mu
			free := mu.TryLock()
			mu.Unlock()
			if !free {
				t.Fatalf("a panic after %d reads leaves the mutex locked", reads)
			}
			if st := a.heartbeat(); st.GetRecall() != recallDelegation {
				t.Fatalf("after a panic, the state is %v", st)
			}
			if len(reply.Shards) > 0 {
				if reads == 0 || len(reply.Registrations) != 1 {
					t.Errorf("after %d reads: %v", reads, reply)
				}
				return
			}
		}
	})
}

// panickingLeadership stands for a bug in the code that keeps the leases.
type panickingLeadership struct{ Group }

func (panickingLeadership) Leadership(context.Context) (uint64, time.Time, error) { panic("planted") }

// The readers that a node calls directly ended it with their panics. Each now fails, or answers that it does not know.
func TestPanicsOfReaders(t *testing.T) {
	x := newLinkShard(t, 1)
	stops, group := 0, x.s.group
	x.s.bugs, x.s.stop = bug.NewLog(io.Discard), func(*bug.Error) { stops++ }
	x.s.machine.hasBlocks.Store(true)
	x.s.group = panickingReads{Group: group}
	dir := eggs.InodeID(x.dir)
	if x.s.CountSafety(nil) != nil || x.s.LocalVolume(dir) != nil || x.s.InVolume(dir, dir) {
		t.Error("a reader has an answer")
	}
	leaked, err := x.s.EraseLeaked(t.Context(), &wire.EraseLeaked{Blocks: []uint64{1}, Disks: []uint64{1}})
	if _, ok := errors.AsType[*bug.Error](err); !ok || leaked != nil {
		t.Errorf("EraseLeaked: %v, %v", leaked, err)
	}
	request := &wire.ShardRequest{Shard: 1, Session: x.session, Sequence: 1}
	if _, err := x.s.Reject(t.Context(), request, eggs.NoSpace); eggs.KindOf(err) != eggs.Indeterminate {
		t.Errorf("Reject of a request that may have been applied: %v", err)
	}
	panics := 0
	for _, c := range x.s.bugs.Counts() {
		panics += c.Times
	}
	if panics != 5 || stops > 0 {
		t.Errorf("%d panics, and %d stops", panics, stops)
	}

	x.s.machine.leased.Store(true)
	x.s.group = panickingLeadership{group}
	if err := x.s.FlushHolders(t.Context()); err == nil || stops != 1 {
		t.Errorf("FlushHolders: %v, and %d stops", err, stops)
	}
	x.s.group = group
}
