package cdc

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// These are the races that a coordinator has to survive, a test each. Each test names its guard: the line without which
// it fails. Leaders that fail in the middle of a transaction are in TestCrash, and many writers of one name are in
// TestConcurrentMkdir.

// longest is more steps than any transaction has.
const longest = 9

// race runs a transaction once for each of its steps, with something else happening before that step. Whichever comes
// first, the invariants must hold.
func race(t *testing.T, name string, setup func(w *testCluster) *wire.CdcRequest, other func(w *testCluster),
	check func(t *testing.T, w *testCluster, r *wire.CdcReply),
) {
	for step := 1; step <= longest; step++ {
		onBoth(t, fmt.Sprintf("%s before step %d", name, step), func(t *testing.T, w *testCluster) {
			r := setup(w)
			w.quiesce()
			w.forget()
			var once sync.Once
			w.before = func(n int, _ *wire.ShardRequest) error {
				if n == step {
					once.Do(func() { other(w) })
				}
				return nil
			}
			reply := w.do(r)
			check(t, w, reply)
			w.checkInvariants()
		})
	}
}

func dirD(w *testCluster) uint64 { return w.lookup(root, "d") }

// removesD makes /d and asks for its removal.
func removesD(w *testCluster) *wire.CdcRequest { return rmdir(root, "d", w.mkdir(root, "d")) }

// renamesA makes the file /a and the directory /d, and asks for /d/b.
func renamesA(w *testCluster) *wire.CdcRequest {
	w.file(root, "a")
	return rename(root, "a", w.mkdir(root, "d"), "b", false)
}

// movesA makes the directories /a and /d, and asks for /d/b.
func movesA(w *testCluster) *wire.CdcRequest {
	return move(w.mkdir(root, "a"), root, "a", w.mkdir(root, "d"), "b")
}

// movesOver is movesA with an empty directory in the way.
func movesOver(w *testCluster) *wire.CdcRequest {
	r := movesA(w)
	w.mkdir(r.GetRenameDirectory().ToDir, "b")
	return r
}

// The reply to a rename is lost, and its client asks again when the name is another's already.
// Guard: the case SessionAnswered in applier.begin.
func TestReplyLostAfterRename(t *testing.T) {
	for name, setup := range map[string]func(*testCluster) *wire.CdcRequest{"file": renamesA, "directory": movesA} {
		onBoth(t, name, func(t *testing.T, w *testCluster) {
			r := w.number(setup(w))
			first := w.want(w.until(r), eggs.Other)
			w.open[r.Sequence] = true // the client does not know it
			w.quiesce()
			d, next := dirD(w), w.file(root, "a")
			if name == "directory" {
				_, _, _ = w.unlink(root, "a")
				next = w.mkdir(root, "a")
				w.quiesce()
			}
			if again := w.until(r); again.Id != first.Id || again.Time != first.Time {
				t.Errorf("answered %v, and on the retry %v", first, again)
			}
			if w.lookup(root, "a") != next || w.lookup(d, "b") != first.Id {
				t.Error("the retry renamed what came after")
			}
			w.checkInvariants()
		})
	}
}

// A lock, or the making of a name, arrives once more when its transaction is over, and its names are others'.
// Guard: what knownStep in raftshard/apply_fence.go answers from memory and, when that is forgotten, as Stale.
func TestLateDuplicateAfterUnlock(t *testing.T) {
	onBoth(t, "late", func(t *testing.T, w *testCluster) {
		r := renamesA(w)
		w.forget()
		w.want(w.do(r), eggs.Other)
		w.quiesce()
		late := w.sentSoFar()
		w.file(root, "a")
		for _, forgotten := range []bool{false, true} {
			if forgotten { // each step tells a shard what is over; answers go some hundred at a time
				for i := range 300 {
					w.mkdir(root, fmt.Sprint(i))
				}
				w.quiesce()
			}
			before := w.contents().dump()
			for _, s := range late {
				w.deliver(s)
			}
			if after := w.contents().dump(); after != before {
				t.Fatalf("forgotten: %v: late steps changed\n%s\nto\n%s", forgotten, before, after)
			}
		}
		w.checkInvariants()
	})
}

// A file gets the name after the client of mkdir, or of a move, saw that it was free.
// Guard: mayReplace in raftshard's createEdge; for what is to be replaced, the target in LockEdge.
func TestNameTakenUnderCreate(t *testing.T) {
	race(t, "mkdir", func(*testCluster) *wire.CdcRequest { return mkdir(root, "a") },
		func(w *testCluster) { _, _ = w.link(root, "a", eggs.KindFile) },
		func(t *testing.T, w *testCluster, r *wire.CdcReply) {
			if isDir := eggs.InodeID(w.lookup(root, "a")).IsDir(); isDir != (r.Error == nil) {
				t.Errorf("answered %v, and a is a directory: %v", r, isDir)
			}
		})
	moved := func(t *testing.T, w *testCluster, r *wire.CdcReply) {
		if still := w.lookup(root, "a") != 0; still != (r.Error != nil) {
			t.Errorf("answered %v, and it is where it was: %v", r, still)
		}
	}
	race(t, "move", movesA, func(w *testCluster) { _, _ = w.link(dirD(w), "b", eggs.KindFile) }, moved)
	race(t, "move over a directory that goes", movesOver,
		func(w *testCluster) { _ = w.within(dirD(w), "b", "c"); _, _ = w.link(dirD(w), "b", eggs.KindFile) }, moved)
	race(t, "move over a directory that is filled", movesOver,
		func(w *testCluster) { _, _ = w.link(w.lookup(dirD(w), "b"), "f", eggs.KindFile) }, moved)
}

// Something is made in what rmdir removes, or rmdir removes where something is being made.
// Guard: NotEmpty in raftshard's removeOwner, and liveDir in its nameIn.
func TestRmdirAgainstLinkAndMkdir(t *testing.T) {
	one := func(t *testing.T, w *testCluster, r *wire.CdcReply) {
		there := dirD(w) != 0
		if there != (kind(r) == eggs.NotEmpty) || !there != (r.Error == nil) {
			t.Errorf("answered %v, and the directory is there: %v", r, there)
		}
	}
	race(t, "link", removesD, func(w *testCluster) { _, _ = w.link(dirD(w), "f", eggs.KindFile) }, one)
	race(t, "mkdir", removesD,
		func(w *testCluster) { w.later(mkdir(dirD(w), "e")); time.Sleep(100 * time.Millisecond) }, one)
	race(t, "the other way round",
		func(w *testCluster) *wire.CdcRequest { return mkdir(w.mkdir(root, "d"), "e") },
		func(w *testCluster) { w.want(w.do(rmdir(root, "d", 0)), eggs.Other) },
		func(t *testing.T, _ *testCluster, r *wire.CdcReply) {
			if r.Error != nil && kind(r) != eggs.NotExist && kind(r) != eggs.ReadOnly {
				t.Errorf("answered %v", r)
			}
		})
}

// The collector takes what rmdir is about to remove, or has removed a moment ago.
// Guard: removed in raftshard's removedDir; and rmdir's last step asks nothing of the directory.
func TestRmdirAgainstCollection(t *testing.T) {
	race(t, "rmdir", removesD, func(w *testCluster) { _ = w.collect(dirD(w)) },
		func(t *testing.T, w *testCluster, r *wire.CdcReply) {
			if w.want(r, eggs.Other); dirD(w) != 0 {
				t.Error("the name is still there")
			}
		})
	race(t, "move over it", movesOver, func(w *testCluster) { _ = w.collect(w.lookup(dirD(w), "b")) },
		func(t *testing.T, w *testCluster, r *wire.CdcReply) { w.want(r, eggs.Other) })
}

// Each of two directories moves into the other. One of them may.
// Guard: applier.loop follows the future parents too, "todo = append(todo, step{next, false})".
func TestTwoMovesThatMakeALoop(t *testing.T) {
	race(t, "a into d, d into a", movesA,
		func(w *testCluster) {
			w.later(move(dirD(w), root, "d", w.lookup(root, "a"), "c"))
			time.Sleep(time.Second)
		},
		func(t *testing.T, w *testCluster, r *wire.CdcReply) { w.want(r, eggs.Other) })
	for _, refused := range []bool{false, true} {
		onBoth(t, fmt.Sprint("the first is refused: ", refused), func(t *testing.T, w *testCluster) {
			r := movesA(w)
			a, d := r.GetRenameDirectory().Target, r.GetRenameDirectory().ToDir
			if refused {
				w.file(d, "b")
			}
			w.quiesce()
			h := blockSteps(w, edgeNamed("b"))
			first := w.later(r)
			// Whether d may move depends on a, so nobody says yes or no before that is known.
			if reply := w.until(w.number(move(d, root, "d", a, "c"))); kind(reply) != eggs.Busy {
				t.Errorf("answered %v before it can be known", reply)
			}
			h.release()
			if refused {
				w.want(<-first, eggs.NotDir)
				w.want(w.do(move(d, root, "d", a, "c")), eggs.Other)
			} else {
				w.want(<-first, eggs.Other)
				w.want(w.do(move(d, root, "d", a, "c")), eggs.Loop)
			}
			w.checkInvariants()
		})
	}
	onBoth(t, "by a directory that comes back", func(t *testing.T, w *testCluster) {
		// x moves into d, which is removed; d comes back in x before that move is refused.
		x := w.mkdir(root, "x")
		d := w.mkdir(root, "d")
		w.quiesce()
		h := blockSteps(w, edgeNamed("in"))
		first := w.later(move(x, root, "x", d, "in"))
		w.want(w.do(rmdir(root, "d", d)), eggs.Other)
		w.want(w.do(mkdir(root, "y")), eggs.Other) // rmdir's end is logged with it
		if reply := w.until(w.number(resurrect(d, x, "d"))); kind(reply) != eggs.Busy {
			t.Errorf("answered %v before it can be known", reply)
		}
		h.release()
		if reply := <-first; reply.Error == nil {
			t.Errorf("moved into a removed directory: %v", reply)
		}
		w.want(w.do(resurrect(d, x, "d")), eggs.Other)
		w.checkInvariants()
	})
}

// A directory moves under one that is being removed.
// Guard: liveDir in raftshard's nameIn; for one that is gone, unknownDir: an answer and no crash.
func TestMoveUnderRemovedDirectory(t *testing.T) {
	race(t, "move", movesA, func(w *testCluster) { w.do(rmdir(root, "d", 0)) },
		func(t *testing.T, w *testCluster, r *wire.CdcReply) {
			if moved := dirD(w) != 0; moved != (r.Error == nil) || moved == (w.lookup(root, "a") != 0) {
				t.Errorf("answered %v, and /d is there: %v", r, moved)
			}
		})
	race(t, "the source's parent", func(w *testCluster) *wire.CdcRequest {
		d := w.mkdir(root, "d")
		return move(w.mkdir(d, "a"), d, "a", root, "b")
	}, func(w *testCluster) { w.do(rmdir(root, "d", 0)) },
		func(t *testing.T, w *testCluster, r *wire.CdcReply) { w.want(r, eggs.Other) })
}

// unlinkedVersion makes and unlinks /a, and returns what is left.
func unlinkedVersion(w *testCluster) snapshotVersion {
	w.file(root, "a")
	id, at, _ := w.unlink(root, "a")
	return snapshotVersion{root, "a", id, at}
}

// What is being collected comes back. Guard of the file: that removeEdge in raftshard wants the snapshot edge
// to be owned. Guard of the directory: "a.removedDir" in its removeDirectory, which sees the lock.
func TestCollectionAgainstUndelete(t *testing.T) {
	race(t, "a file", func(w *testCluster) *wire.CdcRequest {
		p := unlinkedVersion(w)
		return unlink(root, "a", p.target, p.time)
	},
		func(w *testCluster) {
			for _, p := range w.contents().dirs[root].snapshots {
				if p.owned {
					_ = w.undelete(snapshotVersion{root, p.name, p.target, p.time}, "back")
				}
			}
		},
		func(t *testing.T, w *testCluster, r *wire.CdcReply) {
			id := w.lookup(root, "back")
			if (id != 0) != (r.Error != nil) || id != 0 && w.contents().files[id] != "linked" {
				t.Errorf("answered %v, and the file is back: %v", r, id != 0)
			}
		})
	back := func(w *testCluster) *wire.CdcRequest {
		d := w.mkdir(root, "d")
		w.want(w.do(rmdir(root, "d", d)), eggs.Other)
		return resurrect(d, w.mkdir(root, "e"), "d")
	}
	removed := func(w *testCluster) uint64 {
		for id, d := range w.contents().dirs {
			if d.removed {
				return id
			}
		}
		return root + 1 // the first that was made
	}
	race(t, "a directory", back, func(w *testCluster) { _ = w.collect(removed(w)) },
		func(t *testing.T, w *testCluster, r *wire.CdcReply) {
			if there := w.lookup(w.lookup(root, "e"), "d") != 0; there != (r.Error == nil) {
				t.Errorf("answered %v, and it is there: %v", r, there)
			}
		})
	race(t, "a directory that comes back twice", back,
		func(w *testCluster) { w.later(resurrect(removed(w), root, "f")); time.Sleep(time.Second) },
		func(t *testing.T, w *testCluster, r *wire.CdcReply) { w.want(r, eggs.Other) })
}

// A name is created again while its snapshots are collected.
// Guard: the time in the key that raftshard's snapshotEdge looks for.
func TestCollectionAgainstCreate(t *testing.T) {
	made := uint64(0)
	race(t, "hard unlink",
		func(w *testCluster) *wire.CdcRequest {
			made = 0
			p := unlinkedVersion(w)
			return unlink(root, "a", p.target, p.time)
		},
		func(w *testCluster) { made = w.file(root, "a") },
		func(t *testing.T, w *testCluster, r *wire.CdcReply) {
			w.want(r, eggs.Other)
			if id := w.lookup(root, "a"); id != made || made != 0 && w.contents().files[made] != "linked" {
				t.Errorf("a is %x, %q; %x was made", id, w.contents().files[made], made)
			}
		})
}

// A deposed leader's step arrives when the next one has rolled its transaction back.
// Guard: as in TestLateDuplicateAfterUnlock; and stages that the replay sends again, R1 in doc.go.
func TestLateStepAfterRollback(t *testing.T) {
	for step := 1; step <= 4; step++ {
		onBoth(t, fmt.Sprint("step ", step), func(t *testing.T, w *testCluster) {
			r := movesOver(w)
			w.file(w.lookup(r.GetRenameDirectory().ToDir, "b"), "f")
			w.quiesce()
			before := w.contents().dump()
			var late *wire.ShardRequest
			w.forget()
			w.before = func(n int, s *wire.ShardRequest) error {
				if n == step {
					late = s
					w.group.lead(1)
					return errLost
				}
				return nil
			}
			w.want(w.do(r), eggs.NotEmpty)
			w.quiesce()
			w.deliver(late)
			if after := w.contents().dump(); after != before {
				t.Fatalf("left\n%s\nwant\n%s", after, before)
			}
			w.checkInvariants()
		})
	}
}

// A client comes back with a request when its session has ended.
// Guard: the case SessionUnknown in applier.begin.
func TestRetryFromExpiredSession(t *testing.T) {
	onBoth(t, "expired", func(t *testing.T, w *testCluster) {
		r := w.number(movesA(w))
		w.want(w.until(r), eggs.Other)
		w.quiesce()
		time.Sleep(2 * time.Duration(statestore.SessionLife))
		open := &wire.CdcRequest{Op: &wire.CdcRequest_OpenSession{OpenSession: &wire.OpenSession{Client: 8}}}
		_, err := w.try(open)
		require.NoError(t, err)
		before := w.contents().dump()
		if reply, err := w.try(r); err != nil || kind(reply) != eggs.BadSession {
			t.Errorf("answered %v, %v", reply, err)
		}
		if after := w.contents().dump(); after != before {
			t.Errorf("the retry changed\n%s\nto\n%s", before, after)
		}
		w.checkInvariants()
	})
}

// The next leader's clock is an hour behind.
// Guard: "a.state.Time+1" in applier.start.
func TestNewLeaderWithClockBehind(t *testing.T) {
	onBoth(t, "behind", func(t *testing.T, w *testCluster) {
		w.mkdir(root, "a")
		w.quiesce()
		before := loadState(w.group.at().state).Time
		w.group.at().cdc.clock = func() eggs.Time { return clock() - eggs.Time(time.Hour) }
		w.group.replicas[1].cdc.clock = w.group.at().cdc.clock
		w.group.lead(1)
		w.want(w.do(movesA2(w)), eggs.Other)
		w.quiesce()
		if now := loadState(w.group.at().state).Time; now <= before || now > before+int64(time.Second) {
			t.Errorf("the group's time went from %d to %d", before, now)
		}
		w.checkInvariants()
	})
}

// movesA2 is movesA when /a is there.
func movesA2(w *testCluster) *wire.CdcRequest {
	return move(w.lookup(root, "a"), root, "a", w.mkdir(root, "d"), "b")
}

// A step's time is over, it is sent again, and both are answered in the end, the first one last.
// Guard: the shard answers a step that it knows from memory; here, "once" in transaction.decide.
func TestTimeoutAndReplyOfOneStep(t *testing.T) {
	for step := 1; step <= 8; step++ {
		onBoth(t, fmt.Sprint("step ", step), func(t *testing.T, w *testCluster) {
			r := movesOver(w)
			w.quiesce()
			w.forget()
			w.after = func(n int, _ *wire.ShardRequest) error {
				if n == step {
					time.Sleep(stepTimeout + time.Second) // the answer is there, and nobody waits for it
					return &eggs.Error{Op: "test", Kind: eggs.Indeterminate, Err: context.DeadlineExceeded}
				}
				return nil
			}
			reply := w.want(w.do(r), eggs.Other)
			if w.lookup(dirD(w), "b") != reply.Id || w.steps(0) != 8 {
				t.Errorf("answered %v after %d different steps", reply, w.steps(0))
			}
			w.checkInvariants()
		})
	}
}

// What is being renamed is unlinked, renamed or moved on by others. Guards: the lock, which
// raftshard's checkUnlocked reads, and the queues, see engine.enqueue.
func TestRenameAgainstTheRest(t *testing.T) {
	any := func(t *testing.T, w *testCluster, r *wire.CdcReply) { w.want(r, eggs.Other) }
	race(t, "the source is unlinked", renamesA, func(w *testCluster) { _, _, _ = w.unlink(root, "a") },
		func(t *testing.T, w *testCluster, r *wire.CdcReply) {
			if moved := w.lookup(dirD(w), "b") != 0; moved != (r.Error == nil) {
				t.Errorf("answered %v, and it moved: %v", r, moved)
			}
		})
	race(t, "the destination's directory is removed", renamesA, func(w *testCluster) { w.do(rmdir(root, "d", 0)) },
		func(t *testing.T, w *testCluster, r *wire.CdcReply) {
			if there := w.lookup(root, "a") != 0; there != (r.Error != nil) {
				t.Errorf("answered %v, and the source is there: %v", r, there)
			}
		})
	race(t, "the new name goes on moving", renamesA, func(w *testCluster) { _ = w.within(dirD(w), "b", "c") }, any)
	race(t, "the new name is unlinked", renamesA, func(w *testCluster) { _, _, _ = w.unlink(dirD(w), "b") }, any)
	away := func(w *testCluster) { w.later(rename(root, "a", w.lookup(root, "e"), "c", false)) }
	race(t, "another renames the same file away",
		func(w *testCluster) *wire.CdcRequest { w.mkdir(root, "e"); return renamesA(w) }, away, any)
	race(t, "the new name of a directory goes on moving", movesA,
		func(w *testCluster) { _ = w.within(dirD(w), "b", "c") }, any)
	race(t, "a directory is removed under its move", movesA,
		func(w *testCluster) {
			w.later(rmdir(root, "a", 0))
			w.later(rmdir(dirD(w), "b", 0))
			time.Sleep(time.Second)
		}, any)
	race(t, "another moves the same directory",
		func(w *testCluster) *wire.CdcRequest { w.mkdir(root, "e"); return movesA(w) },
		func(w *testCluster) { w.later(move(w.lookup(root, "a"), root, "a", w.lookup(root, "e"), "c")) }, any)
}
