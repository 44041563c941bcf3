package sim

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/lease"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/require"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// leaseTest is the root's shard in a cluster without faults. Tests talk to its replicas directly.
type leaseTest struct {
	*testing.T
	w        *World
	g        *group
	session  uint64
	sequence uint64
}

func testLeases(t *testing.T, f func(x *leaseTest)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(1)
		defer w.close()
		w.faultsOff.Store(true)
		x := &leaseTest{T: t, w: w, g: w.group(eggs.Root.Shard().Group())}
		time.Sleep(time.Second)
		reply, err := x.leader().shard.Do(context.Background(), &wire.ShardRequest{
			Shard: uint32(eggs.Root.Shard()),
			Verbs: []*wire.Verb{{Verb: &wire.Verb_OpenSession{OpenSession: &wire.OpenSession{Client: 1}}}},
		})
		require.NoError(t, err)
		x.session = reply.Results[0].GetSessionOpened().Session
		f(x)
	})
}

// leader returns the replica that leads.
func (x *leaseTest) leader() *replica {
	x.g.mu.Lock()
	defer x.g.mu.Unlock()
	return x.g.leader.r
}

// depose elects another leader. The old one learns of it after a while.
func (x *leaseTest) depose(ignorance time.Duration) {
	x.g.mu.Lock()
	x.g.endLeadership(ignorance, time.Microsecond)
	x.g.mu.Unlock()
	time.Sleep(20 * time.Millisecond)
}

// browse asks a replica for a name of the root, as a holder of leases.
func (x *leaseTest) browse(r *replica, holder uint64, name string) *wire.Browsed {
	x.Helper()
	return x.browseAs(r, &wire.Browse{Dir: uint64(eggs.Root), Name: name, Holder: holder})
}

func (x *leaseTest) browseAs(r *replica, b *wire.Browse) *wire.Browsed {
	x.Helper()
	if !x.w.recalls.Connected(b.Holder) {
		go x.w.recalls.ServeIn(x.w.ctx, 0, b.Holder, nil, func(*wire.Recall) error { return nil })
		synctest.Wait()
	}
	a, err := r.shard.Query(context.Background(), &wire.ShardQuery{
		Shard: uint32(eggs.Root.Shard()), Query: &wire.ShardQuery_Browse{Browse: b},
	})
	if err != nil || a.Error != nil {
		x.Fatal(err, a)
	}
	return a.GetBrowse()
}

// leases has a replica lease the root to a holder.
func (x *leaseTest) leases(r *replica, holder uint64) {
	x.Helper()
	if x.browse(r, holder, "name").Lease == nil {
		x.Fatal("the root is not leased")
	}
}

// keeps reports whether a replica confirms a holder's leases.
func (x *leaseTest) keeps(r *replica, holder uint64) bool {
	q := &wire.KeepLeases{Holder: holder}
	kept := raftshard.KeepLeases(context.Background(), q, func(id eggs.ShardID) *raftshard.Shard {
		if id != eggs.Root.Shard() {
			return nil
		}
		return r.shard
	})
	return len(kept.Groups) > 0
}

// make has a replica make a name in the root.
func (x *leaseTest) make(ctx context.Context, r *replica, name string) (*wire.ShardReply, error) {
	x.sequence++
	return r.shard.Do(ctx, &wire.ShardRequest{
		Shard: uint32(eggs.Root.Shard()), Session: x.session, Sequence: x.sequence, Lowest: x.sequence,
		Verbs: []*wire.Verb{{Verb: &wire.Verb_Symlink{Symlink: &wire.Symlink{
			Dir: uint64(eggs.Root), Name: name, Target: []byte("elsewhere"),
		}}}},
	})
}

// TestNewLeaderWaitsForHolders: a new leader does not know who holds leases of the last one, which may be dead together
// with a holder. Changes wait until nobody trusts such a lease.
func TestNewLeaderWaitsForHolders(t *testing.T) {
	testLeases(t, func(x *leaseTest) {
		x.leases(x.leader(), 1)
		asked := time.Now()
		x.depose(0)
		if reply, err := x.make(context.Background(), x.leader(), "name"); err != nil || reply.Error != nil {
			t.Fatal(err, reply)
		}
		if took := time.Since(asked); took < lease.Trust {
			t.Errorf("a name changed %v after it was leased, and its holder was not asked", took)
		}
	})
}

// TestQueryBeforeNewLeaderHasApplied: a new leader is queried before it has applied the entry that records leases. The
// response waits for any holder that may have unsent changes to the directory.
func TestQueryBeforeNewLeaderHasApplied(t *testing.T) {
	testLeases(t, func(x *leaseTest) {
		old := x.leader()
		followers := func(dead bool) {
			x.g.mu.Lock()
			defer x.g.mu.Unlock()
			for _, r := range x.g.replicas {
				r.dead = dead && r != old
			}
		}
		followers(true) // these apply nothing
		if l := x.browseAs(old, &wire.Browse{Dir: uint64(eggs.Root), Holder: 1, Exclusive: true}).Lease; !l.GetBehind() {
			t.Fatalf("the lease is not exclusive: %v", l)
		}
		followers(false)
		x.g.mu.Lock()
		x.g.endLeadership(0, time.Microsecond)
		x.g.mu.Unlock()
		time.Sleep(2 * time.Microsecond)
		began, next := time.Now(), x.leader()
		if next == old {
			t.Fatal("the same node leads")
		}
		x.browse(next, 0, "name")
		if took := time.Since(began); took < lease.Trust {
			t.Errorf("a question was answered after %v, and the holder was not asked", took)
		}
	})
}

// TestDeposedLeaderKeepsNoLeases: a leader that does not know that it was deposed renews nothing.
func TestDeposedLeaderKeepsNoLeases(t *testing.T) {
	testLeases(t, func(x *leaseTest) {
		old := x.leader()
		x.leases(old, 1)
		if !x.keeps(old, 1) {
			t.Fatal("the lease does not stand")
		}
		x.depose(time.Minute)
		if x.keeps(old, 1) {
			t.Error("a deposed leader renews a lease")
		}
	})
}

// TestReelectedLeaderKeepsNoLeases: what a node leased in an earlier term is void, since another one led in between.
func TestReelectedLeaderKeepsNoLeases(t *testing.T) {
	testLeases(t, func(x *leaseTest) {
		old := x.leader()
		x.leases(old, 1)
		for x.depose(0); x.leader() != old; {
			x.depose(0)
		}
		if x.keeps(old, 1) {
			t.Error("a lease of an earlier term stands")
		}
	})
}

// slowReader is a replica whose reads wait for something else.
type slowReader struct {
	*replica
	wait func()
}

func (r slowReader) Read(ctx context.Context) (statestore.View, error) {
	r.wait()
	return r.replica.Read(ctx)
}

// TestLeaseOfEarlierTerm: between a lease and the lookup that it is for, the leader is deposed and elected again. Then
// nobody would recall the lease.
func TestLeaseOfEarlierTerm(t *testing.T) {
	testLeases(t, func(x *leaseTest) {
		r := x.leader()
		x.leases(r, 2)
		again := sync.OnceFunc(func() {
			for x.depose(0); x.leader() != r; {
				x.depose(0)
			}
		})
		r.shard = raftshard.New(raftshard.Config{
			Shard: eggs.Root.Shard(), Group: slowReader{r, again}, Machine: r.machine.(*raftshard.Machine),
			Holders: recaller{x.w}, Version: func() uint32 { return wire.MaxVersion },
		})
		l := x.browse(r, 1, "name").Lease
		if term, _, err := r.Leadership(context.Background()); err != nil || l.GetTerm() != term {
			t.Errorf("the root is leased in term %d, and the leader's is %d: %v", l.GetTerm(), term, err)
		}
	})
}

// TestLeaseAfterUnknownOutcome: the caller of a change gives up, and the change is applied a moment later. A lease that
// is granted in between must include it, since nobody will recall that lease.
func TestLeaseAfterUnknownOutcome(t *testing.T) {
	testLeases(t, func(x *leaseTest) {
		x.leases(x.leader(), 1)
		for i := range 10 { // commits and reads take different times
			time.Sleep(2 * lease.Lapse) // so that the last holder is not asked
			name := fmt.Sprint(i)
			ctx, cancel := context.WithTimeout(context.Background(), 3*spread/2) // after the proposal
			if _, err := x.make(ctx, x.leader(), name); eggs.KindOf(err) != eggs.Indeterminate {
				t.Fatal(err)
			}
			cancel()
			told := x.browse(x.leader(), uint64(10+i), name)
			time.Sleep(10 * time.Millisecond)
			now := x.browse(x.leader(), 0, name)
			if told.Lease == nil || len(told.Entries) != len(now.Entries) {
				t.Errorf("a lease has %d names, and there are %d", len(told.Entries), len(now.Entries))
			}
		}
	})
}

// TestChangeOfEarlierTerm: a change waits for a holder, and its leader is deposed and elected again. The change must not
// happen in the new term, whose holders were not asked.
func TestChangeOfEarlierTerm(t *testing.T) {
	testLeases(t, func(x *leaseTest) {
		old := x.leader()
		x.leases(old, 1)
		done := make(chan error, 1)
		go func() {
			_, err := x.make(context.Background(), old, "name")
			done <- err
		}()
		time.Sleep(20 * time.Millisecond)
		for x.depose(0); x.leader() != old; {
			x.depose(0)
		}
		x.leases(old, 2)
		err := <-done
		if len(x.browse(old, 0, "name").Entries) > 0 {
			t.Errorf("a name was made behind a holder's back: %v", err)
		}
		if eggs.KindOf(err) != eggs.Unavailable { // a refusal would be remembered, and this is not
			t.Errorf("the leader answers: %v", err)
		}
	})
}

// TestLateCopyOfChange: a client gives a change up that happens later. By then it has leased the directory again, and
// gets a recall as others do.
func TestLateCopyOfChange(t *testing.T) {
	testLeases(t, func(x *leaseTest) {
		o := x.w.holderOptions(7)
		send := o.Local
		o.Timeout = 300 * time.Millisecond
		o.Local = func(ctx context.Context, m wire.Method, req wire.Message) (wire.Message, error) {
			if q, ok := req.(*wire.ShardRequest); !ok || q.Verbs[0].GetSymlink() == nil {
				return send(ctx, m, req)
			}
			time.AfterFunc(time.Second, func() { _, _ = send(context.Background(), m, req) })
			return nil, indeterminate("the connection was lost")
		}
		c := x.w.newActor(7, o)
		defer c.Close()
		look := func() error {
			_, err := c.Lookup(x.w.ctx, eggs.Root, "name")
			return err
		}
		if err := look(); eggs.KindOf(err) != eggs.NotExist {
			t.Fatal(err)
		}
		_, err := c.Symlink(x.w.ctx, eggs.Root, "name", "elsewhere", client.CreateOptions{})
		if eggs.KindOf(err) != eggs.Indeterminate {
			t.Fatal(err)
		}
		if err := look(); eggs.KindOf(err) != eggs.NotExist {
			t.Fatalf("the change came too soon: %v", err)
		}
		for range 15 {
			time.Sleep(lease.Trust / 2)
			err = look() // this renews its leases
		}
		if err != nil {
			t.Errorf("the client does not see what it has made: %v", err)
		}
	})
}

// TestStepsBesideStoppedHolder: a step that has to wait for a holder does not hold up the steps beside it.
func TestStepsBesideStoppedHolder(t *testing.T) {
	testLeases(t, func(x *leaseTest) {
		x.leases(x.leader(), 1)
		step := func(transaction uint64, v *wire.Verb) *wire.ShardRequest {
			return &wire.ShardRequest{
				Shard: uint32(eggs.Root.Shard()), Verbs: []*wire.Verb{v},
				Fence: &wire.Fence{Transaction: transaction, Step: 1, Oldest: 1},
			}
		}
		dir := uint64(eggs.Root)
		for dir++; eggs.InodeID(dir).Shard() != eggs.Root.Shard(); {
			dir++
		}
		began := time.Now()
		reply, err := x.leader().shard.Do(context.Background(), &wire.ShardRequest{
			Shard: uint32(eggs.Root.Shard()), Steps: []*wire.ShardRequest{
				step(1, &wire.Verb{Verb: &wire.Verb_CreateEdge{CreateEdge: &wire.CreateEdge{
					Dir: uint64(eggs.Root), Name: "name", Target: dir,
				}}}),
				step(2, &wire.Verb{Verb: &wire.Verb_CreateDirectory{CreateDirectory: &wire.CreateDirectory{
					Id: dir, Owner: uint64(eggs.Root),
				}}}),
			},
		})
		require.NoError(t, err)
		if took := time.Since(began); took > 50*time.Millisecond || reply.Steps[1].Error != nil ||
			eggs.Kind(reply.Steps[0].Error.GetKind()) != eggs.Busy {
			t.Errorf("after %v: %v", took, reply)
		}
	})
}

// TestStepsResumeInTurn: two requests with steps waited for a new leader, and then began their changes at one instant.
// They raced for the numbers of their recalls, so the replay of a seed differed on several processors.
func TestStepsResumeInTurn(t *testing.T) {
	testLeases(t, func(x *leaseTest) {
		r := x.leader()
		depose := func() {
			for x.depose(0); x.leader() != r; {
				x.depose(0)
			}
		}
		x.leases(r, 1)
		depose()
		var all sync.WaitGroup
		// This query waits in one term, and leases the root in the next one while the steps still wait.
		all.Go(func() { x.browse(r, 1, "name") })
		time.Sleep(lease.Lapse / 10)
		depose()
		var answered [2]time.Time
		for i := range answered {
			time.Sleep(time.Microsecond)
			ctx := context.WithValue(context.Background(), arrival{}, x.w.now())
			all.Go(func() {
				edge := &wire.CreateEdge{Dir: uint64(eggs.Root), Name: fmt.Sprint(i), Target: uint64(eggs.Root) + 1}
				step := &wire.ShardRequest{
					Shard: uint32(eggs.Root.Shard()), Verbs: []*wire.Verb{{Verb: &wire.Verb_CreateEdge{CreateEdge: edge}}},
					Fence: &wire.Fence{Transaction: uint64(1 + i), Step: 1, Oldest: 1},
				}
				reply, err := r.shard.Do(ctx, &wire.ShardRequest{Shard: step.Shard, Steps: []*wire.ShardRequest{step}})
				answered[i] = time.Now() // a fixed time after its change began, since the holder does not answer
				if err != nil || eggs.Kind(reply.Steps[0].Error.GetKind()) != eggs.Busy {
					t.Errorf("step %d has not waited for the holder: %v, %v", i, reply, err)
				}
			})
		}
		all.Wait()
		if answered[0].Equal(answered[1]) {
			t.Error("both changes began at one instant")
		}
	})
}
