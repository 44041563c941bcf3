package cdc

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// stepBlocker holds up steps before they reach their shard, those that blocks selects.
type stepBlocker struct {
	mu       sync.Mutex
	blocks   func(r *wire.ShardRequest) bool
	released chan struct{}
}

func blockSteps(w *testCluster, keep func(r *wire.ShardRequest) bool) *stepBlocker {
	h := &stepBlocker{blocks: keep, released: make(chan struct{})}
	w.before = func(_ int, r *wire.ShardRequest) error {
		h.mu.Lock()
		held := h.blocks(r)
		open := h.released
		h.mu.Unlock()
		if held {
			<-open
		}
		return nil
	}
	return h
}

func (h *stepBlocker) release() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.blocks = func(*wire.ShardRequest) bool { return false }
	close(h.released)
}

// ask runs a request and gives its reply in time.
func (w *testCluster) ask(r *wire.CdcRequest) <-chan *wire.CdcReply {
	c := make(chan *wire.CdcReply, 1)
	w.number(r)
	go func() { c <- w.until(r) }()
	synctest.Wait()
	return c
}

// later is ask, and waits until the request has begun, whatever else runs.
func (w *testCluster) later(r *wire.CdcRequest) <-chan *wire.CdcReply {
	c := w.ask(r)
	time.Sleep(2 * maxBeginDelay)
	synctest.Wait()
	return c
}

func answered(c <-chan *wire.CdcReply) bool { synctest.Wait(); return len(c) > 0 }

// withVerb selects the requests that have a step with such a verb.
func withVerb(is func(v *wire.Verb) bool) func(r *wire.ShardRequest) bool {
	return func(r *wire.ShardRequest) bool {
		return slices.ContainsFunc(stepsOf(r), func(s *wire.ShardRequest) bool { return slices.ContainsFunc(s.Verbs, is) })
	}
}

func edgeNamed(name string) func(r *wire.ShardRequest) bool {
	return withVerb(func(v *wire.Verb) bool { return v.GetCreateEdge().GetName() == name })
}

// TestQueues: transactions on one name run in the order of the log, those on
// other names do not wait for them, and a name's queue has an end.
func TestQueues(t *testing.T) {
	onBoth(t, "queues", func(t *testing.T, w *testCluster) {
		h := blockSteps(w, edgeNamed("a"))
		first := w.later(mkdir(root, "a"))
		second := w.later(mkdir(root, "a"))
		third := w.later(rmdir(root, "a", 0))
		w.want(w.do(mkdir(root, "b")), eggs.Other)
		if answered(first) || answered(second) || answered(third) {
			t.Fatal("a transaction overtook one on the same name")
		}
		a, err := w.group.at().cdc.Query(context.Background(), &wire.CdcQuery{
			Query: &wire.CdcQuery_CdcStat{CdcStat: &wire.CdcStat{}},
		})
		if s := a.GetStat(); err != nil || s.Running != 1 || s.Queued != 2 || s.Finished != 1 ||
			s.Sessions != 1 || s.Directories != 4 {
			t.Fatalf("stat %v, %v", a, err)
		}
		var waiting []<-chan *wire.CdcReply
		for range maxQueue - 3 {
			waiting = append(waiting, w.later(mkdir(root, "a")))
		}
		if _, err := w.try(w.number(mkdir(root, "a"))); eggs.KindOf(err) != eggs.Busy {
			t.Fatalf("a full queue answers %v", err)
		}
		h.release()
		w.want(<-first, eggs.Other)
		w.want(<-second, eggs.Exist)
		w.want(<-third, eggs.Other)
		w.want(<-waiting[0], eggs.Other)
		for _, c := range waiting[1:] {
			w.want(<-c, eggs.Exist)
		}
		w.checkInvariants()
	})
}

// TestImpatientClient: a client that gives up learns nothing about the outcome. When it asks again it gets the answer,
// and the request was done once.
func TestImpatientClient(t *testing.T) {
	onBoth(t, "gives up", func(t *testing.T, w *testCluster) {
		h := blockSteps(w, edgeNamed("a"))
		r := w.number(mkdir(root, "a"))
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if _, err := w.group.at().cdc.Do(ctx, r); eggs.KindOf(err) != eggs.Indeterminate {
			t.Fatalf("answered %v", err)
		}
		h.release()
		w.want(w.until(r), eggs.Other)
		w.checkInvariants()
	})
}

// TestNotTheLeader: a follower does nothing, and a deposed leader answers its callers.
func TestNotTheLeader(t *testing.T) {
	onBoth(t, "not the leader", func(t *testing.T, w *testCluster) {
		ctx := context.Background()
		r := w.number(mkdir(root, "a"))
		follower := w.group.replicas[1].cdc
		if _, err := follower.Do(ctx, r); eggs.KindOf(err) != eggs.NotLeader {
			t.Fatalf("a follower answers %v", err)
		}
		if _, err := follower.Query(ctx, &wire.CdcQuery{}); eggs.KindOf(err) != eggs.NotLeader {
			t.Fatalf("a follower answers %v", err)
		}
		if len(w.sentSoFar()) > 0 {
			t.Fatal("a follower sent a step")
		}
		h := blockSteps(w, edgeNamed("a"))
		var errs atomic.Value
		go func() { _, err := w.group.replicas[0].cdc.Do(ctx, r); errs.Store(err) }()
		synctest.Wait()
		w.group.lead(-1)
		synctest.Wait()
		if err, _ := errs.Load().(error); eggs.KindOf(err) != eggs.Indeterminate {
			t.Fatalf("a fallen leader answers %v", err)
		}
		sent := w.sent
		h.release()
		time.Sleep(time.Minute)
		if w.sent != sent {
			t.Fatal("a fallen leader sent a step")
		}
		w.group.lead(2)
		w.want(w.until(r), eggs.Other)
		w.checkInvariants()
	})
}

// TestLockedByAnother: the queues keep transactions from meeting each other's locks. If one meets a lock anyway,
// it waits for its end, with a limit, and a new leader must give up exactly when the old one did.
func TestLockedByAnother(t *testing.T) {
	type play struct {
		name  string
		free  time.Duration // when the lock goes away
		crash bool          // the leader fails when the client has its answer
		want  eggs.Kind
	}
	for _, p := range []play{
		{"freed soon", 100 * time.Millisecond, false, eggs.Other},
		{"freed soon, leader falls", 100 * time.Millisecond, true, eggs.Other},
		{"never freed", time.Hour, false, eggs.Timeout},
		{"freed too late, leader falls", time.Hour, true, eggs.Timeout},
	} {
		t.Run(p.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newNamespace()
				w := newWorld(t, m)
				d := w.mkdir(root, "d")
				w.file(root, "a")
				w.quiesce()
				w.forget()
				lock := func(txn uint64) {
					m.mu.Lock()
					m.dirs[root].edges["a"].lock = txn
					m.mu.Unlock()
				}
				lock(1 << 40)
				c := w.later(rename(root, "a", d, "b", false))
				time.Sleep(p.free)
				if p.want == eggs.Other {
					lock(0)
				}
				reply := w.want(<-c, p.want)
				if p.want == eggs.Timeout {
					lock(0)
				}
				if p.crash {
					w.group.lead(1)
				}
				w.checkInvariants()
				if moved := w.lookup(d, "b") != 0; moved != (reply.Error == nil) {
					t.Fatalf("answered %v, moved is %v", reply, moved)
				}
			})
		})
	}
}

// TestDoneInBulk: one entry reports many finished transactions, and it comes soon.
func TestDoneInBulk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, newNamespace())
		entries := w.group.index
		var all []<-chan *wire.CdcReply
		const n = 600
		for i := range n {
			r := w.number(mkdir(root, fmt.Sprint(i)))
			c := make(chan *wire.CdcReply, 1)
			go func() { c <- w.until(r) }()
			all = append(all, c)
		}
		for _, c := range all {
			w.want(<-c, eggs.Other)
		}
		time.Sleep(lastInodeLife + 2*doneDelay)
		if left := w.group.at().machine.unfinished(); left > 0 {
			t.Errorf("%d transactions are not logged as finished", left)
		}
		if most := uint64(n + n/maxDone + 2); w.group.index-entries > most {
			t.Errorf("%d transactions took %d entries, want %d at most", n, w.group.index-entries, most)
		}
		w.checkInvariants()
	})
}

// TestDoneWithNextRequest: while requests follow each other within doneDelay, each takes one entry, which reports the
// one before.
func TestDoneWithNextRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, newNamespace())
		entries := w.group.index
		const n = 20
		for range n {
			w.want(w.do(rmdir(root, "absent", 0)), eggs.NotExist)
			time.Sleep(doneDelay/2 + tick)
		}
		if w.checkInvariants(); w.group.index-entries != n+1 {
			t.Errorf("%d transactions took %d entries", n, w.group.index-entries)
		}
	})
}

// TestDoneOutOfTurn: when an entry has to be repeated, the end of a directory's mkdir or rmdir may be logged after the
// removal of its parent. That is no fault, and Check must not report one.
func TestDoneOutOfTurn(t *testing.T) {
	for _, first := range []string{"mkdir", "rmdir"} {
		onBoth(t, first+", rmdir of its parent", func(t *testing.T, w *testCluster) {
			var down atomic.Bool
			w.group.lose = func() error {
				if down.Load() {
					return eggs.E("test", eggs.Unavailable, "no majority")
				}
				return nil
			}
			a := w.mkdir(root, "a")
			if first == "rmdir" {
				b := w.mkdir(a, "b")
				time.Sleep(2 * doneDelay)
				w.want(w.do(rmdir(a, "b", b)), eggs.Other)
			}
			down.Store(true)
			time.Sleep(2 * doneDelay) // the entry that reports it as done waits for its next attempt
			for _, r := range []*wire.CdcRequest{rmdir(root, "a", a), mkdir(root, "c")} {
				down.Store(false)
				c := w.ask(r) // the entry of the second one also reports the first one as done
				down.Store(true)
				w.want(<-c, eggs.Other)
			}
			state := w.group.at().state
			if _, there := parentOf(state, a); there || w.group.at().machine.unfinished() == 0 {
				t.Fatal("the removal was not logged first")
			}
			for _, f := range Check(state) {
				t.Errorf("%d: %s", f.Invariant, f.Text)
			}
			down.Store(false)
			w.checkInvariants()
		})
	}
}

// TestConcurrentMkdir: of many mkdirs of one name at once, one succeeds, and there is one directory and no orphan.
func TestConcurrentMkdir(t *testing.T) {
	onBoth(t, "one name", func(t *testing.T, w *testCluster) {
		w.before = func(n int, _ *wire.ShardRequest) error {
			time.Sleep(time.Duration(n%7) * time.Millisecond)
			if n == 9 {
				w.group.lead(1)
			}
			return nil
		}
		var made, refused atomic.Int32
		var work sync.WaitGroup
		for range 16 {
			work.Go(func() {
				switch reply := w.do(mkdir(root, "a")); kind(reply) {
				case eggs.Other:
					made.Add(1)
				case eggs.Exist:
					refused.Add(1)
				default:
					t.Errorf("answered %v", reply)
				}
			})
		}
		work.Wait()
		if made.Load() != 1 || refused.Load() != 15 {
			t.Errorf("%d made, %d refused", made.Load(), refused.Load())
		}
		w.checkInvariants()
		if n := len(w.contents().dirs); n != 2 {
			t.Errorf("%d directories, want the root and one", n)
		}
	})
}

// TestNeverNone: a file or directory that moves always has one or two names, and a name that it takes over is never
// absent.
func TestNeverNone(t *testing.T) {
	for _, what := range []string{"directory", "file", "file in one step"} {
		onBoth(t, what, func(t *testing.T, w *testCluster) {
			from, d := root, w.mkdir(root, "d")
			if what == "file in one step" {
				from = w.mkdir(root, "e")
			}
			var r *wire.CdcRequest
			if what == "directory" {
				w.mkdir(d, "b")
				r = move(w.mkdir(root, "a"), root, "a", d, "b")
			} else {
				w.file(d, "b")
				w.file(from, "a")
				r = rename(from, "a", d, "b", false)
			}
			moves := w.lookup(from, "a")
			look := func(int, *wire.ShardRequest) error {
				if there := w.lookup(d, "b"); there == 0 || there != moves && w.lookup(from, "a") != moves {
					t.Errorf("%x has no name, or b is absent: %x", moves, there)
				}
				return nil
			}
			w.before, w.after = look, look
			w.want(w.do(r), eggs.Other)
			w.checkInvariants()
		})
	}
}

// TestNeverTwo: a directory that replaces another in the same parent loses its old name at the same moment. A listing
// of the parent never has it twice, and always has the new name. Nor has a file that moves in one step two names.
func TestNeverTwo(t *testing.T) {
	onBoth(t, "within one shard", func(t *testing.T, w *testCluster) {
		r := movesFile(w)
		look := func(int, *wire.ShardRequest) error {
			if op := r.GetRenameFile(); (w.lookup(op.FromDir, "a") == 0) == (w.lookup(op.ToDir, "b") == 0) {
				t.Errorf("the file has two names, or none:\n%s", w.contents().dump())
			}
			return nil
		}
		w.before, w.after = look, look
		w.want(w.do(r), eggs.Other)
		w.checkInvariants()
	})
	onBoth(t, "within one parent", func(t *testing.T, w *testCluster) {
		a, d := w.mkdir(root, "a"), w.mkdir(root, "d")
		look := func(int, *wire.ShardRequest) error {
			if from, to := w.lookup(root, "a"), w.lookup(root, "d"); from == a && to != d || from == 0 && to != a {
				t.Errorf("a is %x and d is %x; they were %x and %x", from, to, a, d)
			}
			return nil
		}
		w.before, w.after = look, look
		w.want(w.do(move(a, root, "a", root, "d")), eggs.Other)
		w.checkInvariants()
		if w.lookup(root, "d") != a || w.lookup(root, "a") != 0 {
			t.Error("it has not moved")
		}
	})
}

// TestMovesInParallel: a move that hangs does not hold up unrelated moves.
func TestMovesInParallel(t *testing.T) {
	onBoth(t, "moves", func(t *testing.T, w *testCluster) {
		first := movesA(w)
		x, y := w.mkdir(root, "x"), w.mkdir(root, "y")
		h := blockSteps(w, edgeNamed("b"))
		c := w.later(first)
		w.want(w.do(move(x, root, "x", y, "x")), eggs.Other)
		w.want(w.do(move(y, root, "y", first.GetRenameDirectory().Target, "y")), eggs.Other)
		if answered(c) {
			t.Error("the first was not held")
		}
		h.release()
		w.want(<-c, eggs.Other)
		w.checkInvariants()
	})
}

// TestQueries runs a leader's queries.
func TestQueries(t *testing.T) {
	onBoth(t, "queries", func(t *testing.T, w *testCluster) {
		d := w.mkdir(root, "d")
		ask := func(q *wire.CdcQuery) *wire.CdcAnswer {
			a, err := w.group.at().cdc.Query(context.Background(), q)
			require.NoError(t, err)
			return a
		}
		parent := func(dir uint64) uint64 {
			return ask(&wire.CdcQuery{Query: &wire.CdcQuery_GetParent{
				GetParent: &wire.GetParent{Dir: dir},
			}}).Parent
		}
		if parent(d) != root || parent(root) != 0 || parent(d+1) != 0 {
			t.Errorf("parents %x, %x, %x", parent(d), parent(root), parent(d+1))
		}
		w.want(w.do(factCluster(5, 3, 0)), eggs.Other)
		facts := ask(&wire.CdcQuery{Query: &wire.CdcQuery_GetFacts{GetFacts: &wire.GetFacts{}}})
		if facts.Facts.GetCluster() != 5 {
			t.Errorf("facts %v", facts)
		}
		check := ask(&wire.CdcQuery{Query: &wire.CdcQuery_Check{Check: &wire.CheckShard{}}})
		if len(check.Check.GetFaults()) > 0 {
			t.Errorf("check %v", check)
		}
		if no := ask(&wire.CdcQuery{}); no.Error == nil || !strings.Contains(no.Error.Text, "no query") {
			t.Errorf("no query: %v", no)
		}
	})
}

func mkdirs(t testing.TB, callers, n int) float64 {
	p := &network{shardSet: newNamespace(), quick: true}
	g := newCluster(t, 1, p, clock)
	var next atomic.Int64
	var work sync.WaitGroup
	begin := time.Now()
	for range callers {
		work.Go(func() {
			ctx := context.Background()
			c := g.replicas[0].cdc
			open, err := c.Do(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_OpenSession{
				OpenSession: &wire.OpenSession{},
			}})
			if err != nil {
				t.Error(err)
				return
			}
			for sequence := uint64(1); ; sequence++ {
				i := next.Add(1)
				if i > int64(n) {
					return
				}
				r := mkdir(root, fmt.Sprint(i))
				r.Session, r.Sequence, r.Lowest = open.Session, sequence, sequence
				if reply, err := c.Do(ctx, r); err != nil || reply.Error != nil {
					t.Errorf("mkdir: %v, %v", reply, err)
					return
				}
			}
		})
	}
	work.Wait()
	return float64(n) / time.Since(begin).Seconds()
}

func BenchmarkMkdir(b *testing.B) {
	b.ReportMetric(mkdirs(b, 16, b.N), "mkdir/s")
}

// TestDoneByPreviousEngine: a leader fails and leads again at once, while a request waits for the end of a pause,
// because a backup is being made. The engine of the first leadership proposes that request, and reports with it what
// it had finished. So a transaction is done that the new engine is just replaying.
func TestDoneByPreviousEngine(t *testing.T) {
	onBoth(t, "done", func(t *testing.T, w *testCluster) {
		w.mkdir(root, "x")
		w.quiesce()
		open := make(chan struct{})
		var again atomic.Bool
		w.before = func(_ int, r *wire.ShardRequest) error {
			if again.Load() && slices.ContainsFunc(stepsOf(r), func(s *wire.ShardRequest) bool {
				return s.Verbs[0].GetLockEdge().GetName() == "x"
			}) {
				<-open // the shard has no leader for a while
			} else {
				time.Sleep(5 * time.Millisecond)
			}
			return nil
		}
		first := w.ask(rmdir(root, "x", 0))
		go w.group.replicas[0].cdc.PauseTransactions(context.Background(), &wire.Quiet{HoldNs: int64(time.Second)})
		synctest.Wait()
		other := w.ask(mkdir(root, "other")) // waits for the end of the pause
		w.want(<-first, eggs.Other)
		again.Store(true)
		w.group.lead(-1)
		synctest.Wait()
		w.group.lead(0)
		w.want(<-other, eggs.Other)
		close(open)
		next := w.ask(mkdir(root, "x"))
		time.Sleep(time.Minute)
		if !answered(next) {
			s, _ := w.group.at().cdc.Query(context.Background(), &wire.CdcQuery{
				Query: &wire.CdcQuery_CdcStat{CdcStat: &wire.CdcStat{}},
			})
			t.Errorf("the name is blocked: %v", s.GetStat())
			w.group.lead(1)
		}
		w.want(<-next, eggs.Other)
		w.checkInvariants()
	})
}
