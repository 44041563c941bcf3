package cdc

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// untilMade holds up the next entry of the log until a directory's inode is created, and then makes it fail with err.
func untilMade(w *testCluster, err error) {
	made := make(chan struct{})
	var first, next sync.Once
	w.after = func(_ int, r *wire.ShardRequest) error {
		for _, r := range stepsOf(r) {
			if r.Verbs[0].GetCreateDirectory() != nil {
				first.Do(func() { close(made) })
			}
		}
		return nil
	}
	w.group.lose = func() (lost error) {
		next.Do(func() {
			<-made
			lost = err
		})
		return lost
	}
}

// TestInodeWhileItBegins: a mkdir that follows others waits for two commits, not for three. Here it would wait forever
// if its inode were created only after the log has it.
func TestInodeWhileItBegins(t *testing.T) {
	for name, pause := range map[string]time.Duration{
		"at once":       time.Millisecond, // the engine knows the inode that was preallocated with the first one
		"after a while": lastInodeLife / 2,
	} {
		onBoth(t, name, func(t *testing.T, w *testCluster) {
			w.mkdir(root, "a")
			time.Sleep(pause)
			untilMade(w, nil)
			w.mkdir(root, "b")
			w.checkInvariants()
		})
	}
}

// TestPauseEndsPreallocated: a snapshot waits until no transaction is unfinished, but not for an inode that waits for
// a mkdir.
func TestPauseEndsPreallocated(t *testing.T) {
	onBoth(t, "pause", func(t *testing.T, w *testCluster) {
		w.mkdir(root, "a")
		time.Sleep(2 * doneDelay)
		if w.group.at().machine.unfinished() != 1 {
			t.Fatal("no inode waits for the next mkdir")
		}
		began := time.Now()
		q, err := w.group.at().cdc.PauseTransactions(t.Context(), &wire.Quiet{HoldNs: int64(time.Second)})
		if took := time.Since(began); err != nil || q.Unfinished > 0 || took > 3*doneDelay {
			t.Errorf("%v, %v after %v", q, err, took)
		}
		w.checkInvariants()
	})
}

// TestInodeOfNoMkdir: the inode is created, the mkdir's entry is lost, and the client does not ask again. Nothing of it
// may be left, whether the leader fails then or stays. Guard: removeAbandoned removes what was created.
func TestInodeOfNoMkdir(t *testing.T) {
	for _, falls := range []bool{false, true} {
		onBoth(t, map[bool]string{false: "the leader stays", true: "the leader falls"}[falls], func(t *testing.T, w *testCluster) {
			w.mkdir(root, "a")
			time.Sleep(time.Millisecond)
			untilMade(w, eggs.E("test", eggs.Unavailable, "no majority"))
			if reply, err := w.try(w.number(mkdir(root, "b"))); eggs.KindOf(err) != eggs.Unavailable {
				t.Fatalf("answered %v, %v", reply, err)
			}
			if falls {
				w.group.lead(1)
			}
			w.checkInvariants()
		})
	}
}

// TestPreallocatedInodes: the log decides which mkdir has a preallocated inode, whatever leaders believed when they
// wrote its entries. Guard: applier.claim gives an inode to one mkdir, and none that is abandoned.
func TestPreallocatedInodes(t *testing.T) {
	l := newLoneMachine(t)
	s := l.open()
	preallocated := func() (free []uint64) {
		for id, x := range l.m.live {
			if isPreallocated(x.rec) && l.m.stateOf(x) == inodeFree {
				free = append(free, id)
			}
		}
		slices.Sort(free)
		return free
	}
	sequence := uint64(0)
	claim := func(id uint64) *transaction {
		sequence++
		r := mkdir(root, "a")
		r.Session, r.Sequence, r.Lowest = s, sequence, 1
		return l.apply(&wire.CdcEntry{Begin: []*wire.CdcRequest{r}, Taken: []uint64{id}}).txn
	}
	l.apply(&wire.CdcEntry{Spares: 5})
	free := preallocated()
	if len(free) != 5 {
		t.Fatalf("preallocated %v", free)
	}
	first := claim(free[0])
	if first.rec.Spare != free[0] || first.rec.Id != l.m.get(free[0]).rec.Id {
		t.Errorf("claimed %v", first.rec)
	}
	if second := claim(free[0]); second.rec.Spare != 0 || second.rec.Id == first.rec.Id {
		t.Errorf("an inode was claimed twice: %v", second.rec)
	}
	if other := claim(first.id); other.rec.Spare != 0 || other.rec.Id == first.rec.Id {
		t.Errorf("another mkdir's transaction was claimed: %v", other.rec)
	}
	l.apply(&wire.CdcEntry{Spoilt: []uint64{free[0], free[1], free[1], 999}})
	if late := claim(free[1]); late.rec.Spare != 0 {
		t.Errorf("an abandoned inode was claimed: %v", late.rec)
	}
	l.checkInvariants()

	l.done(free[0], &wire.CdcReply{})                            // a mkdir has it
	l.done(free[1], &wire.CdcReply{})                            // from a leader for which it was free
	l.done(free[2], &wire.CdcReply{})                            // not needed
	l.done(free[3], &wire.CdcReply{Id: l.m.get(free[3]).rec.Id}) // it is not abandoned
	for i, stays := range []bool{true, true, false, true, true} {
		if there := l.m.get(free[i]) != nil; there != stays {
			t.Errorf("inode %d of %v is there: %v", i, free, there)
		}
	}
	l.done(free[1], &wire.CdcReply{Id: l.m.get(free[1]).rec.Id})
	l.done(first.id, &wire.CdcReply{Id: first.rec.Id})
	if got := preallocated(); !slices.Equal(got, free[3:]) || l.m.get(free[0]) != nil || l.m.get(free[1]) != nil {
		t.Errorf("left are %v of %v", got, free)
	}
	l.checkInvariants()
}

// TestPreallocatedForNextLeader: a deposed leader may apply the next one's entries before it knows that it is
// deposed. If it used an inode that they preallocate, the next leader's directory could get the owner of its own
// request. Guard: addPreallocated adds no free inode when the group has another leader.
func TestPreallocatedForNextLeader(t *testing.T) {
	onBoth(t, "mkdir", func(t *testing.T, w *testCluster) {
		dir := w.mkdir(root, "dir")
		w.quiesce()
		w.group.mu.Lock()
		depose := w.group.cancel
		w.group.cancel = nil
		w.group.mu.Unlock()
		w.group.lead(1)
		w.mkdir(root, "a")
		time.Sleep(time.Millisecond) // both engines know the inode that was preallocated with it
		old, next := w.freeInodes(0), w.freeInodes(1)
		if len(next) == 0 || slices.ContainsFunc(next, func(id uint64) bool { return slices.Contains(old, id) }) {
			t.Errorf("the deposed leader may use the inodes of transactions %v, and the next one those of %v", old, next)
		}
		reply, err := w.group.replicas[0].cdc.Do(t.Context(), w.number(mkdir(dir, "b")))
		if eggs.KindOf(err) != eggs.NotLeader {
			t.Errorf("the deposed leader answers %v, %v", reply, err)
		}
		synctest.Wait() // for steps that it may have sent
		depose()
		w.mkdir(root, "c")
		w.checkInvariants()
	})
}

// TestPreallocatedEndWithLeadership: when the leadership ends, the engine waits for the creation of preallocated
// inodes as it waits for transactions, also for a request that never came into the log. Otherwise the step would go
// on beside the next engine's, and after a node has closed its state.
func TestPreallocatedEndWithLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, newNamespace())
		w.mkdir(root, "a")
		time.Sleep(tick) // the engine knows the inode that was preallocated with it
		cdc := w.group.at().cdc
		goOn := make(chan struct{})
		w.network.mu.Lock()
		w.network.before = func(int, *wire.ShardRequest) error { <-goOn; return nil }
		w.network.mu.Unlock()
		claimed := cdc.engine.claimPreallocated(&wire.CdcEntry{Version: 2, Begin: []*wire.CdcRequest{mkdir(root, "b")}})
		if len(claimed) != 1 || claimed[0] == nil {
			t.Fatal("there was no preallocated inode")
		}
		synctest.Wait()
		w.group.lead(-1)
		synctest.Wait()
		if len(cdc.engineSlot) != 1 {
			t.Error("the leadership has ended, and a step goes on")
		}
		close(goOn)
		synctest.Wait()
		if len(cdc.engineSlot) != 0 {
			t.Error("the leadership does not end")
		}
	})
}

// TestNoPreallocationWhileRefused: while a transaction can't end and mkdirs are refused because of it, no inodes are
// preallocated either. Each would be a transaction whose steps the shards remember.
func TestNoPreallocationWhileRefused(t *testing.T) {
	l := newLoneMachine(t)
	s := l.open()
	stuck := l.begin(rmdir(root, "a", 0), s, 1, 1).txn
	state := loadState(l.state)
	state.NextTransaction = stuck.id + maxWindow
	store(l.state, keyState, state)
	r := mkdir(root, "b")
	r.Session, r.Sequence, r.Lowest = s, 2, 1
	if a := l.apply(&wire.CdcEntry{Begin: []*wire.CdcRequest{r}, Spares: 16}); kind(a.reply) != eggs.Busy {
		t.Errorf("answered %v", a.reply)
	}
	if next := loadState(l.state).NextTransaction; next != state.NextTransaction {
		t.Errorf("%d inodes were preallocated", next-state.NextTransaction)
	}
}

// TestResurrectPreallocated: a preallocated inode is no removed directory, so it can't be resurrected. Such an attempt,
// when refused later, would remove the directory from the parent map although it is live by then.
func TestResurrectPreallocated(t *testing.T) {
	l := newLoneMachine(t)
	s := l.open()
	l.apply(&wire.CdcEntry{Spares: 1})
	free := l.m.order[len(l.m.order)-1]
	if a := l.begin(resurrect(free.rec.Id, root, "x"), s, 1, 1); kind(a.reply) != eggs.NotExist {
		t.Errorf("answered %v", a)
	}
}

// freeInodes returns the transactions of the preallocated inodes that a replica's engine may use.
func (w *testCluster) freeInodes(replica int) (ids []uint64) {
	c := w.group.replicas[replica].cdc
	c.mu.Lock()
	p := &c.engine.preallocated
	c.mu.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, t := range p.free {
		ids = append(ids, t.id)
	}
	return ids
}
