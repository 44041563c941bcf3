package cdc

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// scenario is one transaction and what it finds.
type scenario struct {
	name  string
	setup func(w *testCluster) *wire.CdcRequest
	want  eggs.Kind
	steps int // that it takes when nothing goes wrong

	// preallocated is for a mkdir that follows another at once: it claims a preallocated inode, which is created while
	// the mkdir begins.
	preallocated bool
}

var scenarios = slices.Concat(directoryScenarios, oneStepScenarios, []scenario{
	{"mkdir", func(w *testCluster) *wire.CdcRequest {
		return mkdir(root, "a")
	}, eggs.Other, 2, false},
	{"mkdir of a taken name", func(w *testCluster) *wire.CdcRequest {
		w.mkdir(root, "a")
		return mkdir(root, "a")
	}, eggs.Exist, 3, false},
	{"mkdir over a file", func(w *testCluster) *wire.CdcRequest {
		w.file(root, "a")
		return mkdir(root, "a")
	}, eggs.Exist, 3, false},
	{"mkdir in a directory that was removed", func(w *testCluster) *wire.CdcRequest {
		d := w.mkdir(root, "d")
		w.want(w.do(rmdir(root, "d", d)), eggs.Other)
		w.quiesce()
		return mkdir(d, "a")
	}, eggs.NotExist, 0, false},
	{"mkdir with a preallocated inode", func(w *testCluster) *wire.CdcRequest {
		return mkdir(root, "a")
	}, eggs.Other, 2, true},
	{"mkdir of a taken name with a preallocated inode", func(w *testCluster) *wire.CdcRequest {
		w.mkdir(root, "a")
		return mkdir(root, "a")
	}, eggs.Exist, 3, true},
	{"mkdir in a directory that was removed with a preallocated inode", func(w *testCluster) *wire.CdcRequest {
		d := w.mkdir(root, "d")
		w.want(w.do(rmdir(root, "d", d)), eggs.Other)
		w.quiesce()
		return mkdir(d, "a")
	}, eggs.NotExist, 0, true},
	{"mkdir in a directory that never was", func(w *testCluster) *wire.CdcRequest {
		return mkdir(uint64(eggs.MakeInodeID(eggs.KindDirectory, 99999)), "a")
	}, eggs.NotExist, 0, false},
	{"rmdir", removesD, eggs.Other, 3, false},
	{"rmdir of whatever is there", func(w *testCluster) *wire.CdcRequest {
		w.mkdir(root, "d")
		return rmdir(root, "d", 0)
	}, eggs.Other, 3, false},
	{"rmdir of another", func(w *testCluster) *wire.CdcRequest {
		e := w.mkdir(root, "e")
		w.mkdir(root, "d")
		return rmdir(root, "d", e)
	}, eggs.Conflict, 1, false},
	{"rmdir of nothing", func(w *testCluster) *wire.CdcRequest {
		return rmdir(root, "d", 0)
	}, eggs.NotExist, 1, false},
	{"rmdir of a file", func(w *testCluster) *wire.CdcRequest {
		w.file(root, "d")
		return rmdir(root, "d", 0)
	}, eggs.NotDir, 2, false},
	{"rmdir of a full directory", func(w *testCluster) *wire.CdcRequest {
		d := w.mkdir(root, "d")
		w.file(d, "f")
		return rmdir(root, "d", d)
	}, eggs.NotEmpty, 3, false},
	{"rename", func(w *testCluster) *wire.CdcRequest {
		d := w.mkdir(root, "d")
		w.file(root, "a")
		return rename(root, "a", d, "b", false)
	}, eggs.Other, 3, false},
	{"rename over a file", func(w *testCluster) *wire.CdcRequest {
		d := w.mkdir(root, "d")
		w.file(root, "a")
		w.file(d, "b")
		return rename(root, "a", d, "b", false)
	}, eggs.Other, 3, false},
	{"rename of a symlink", func(w *testCluster) *wire.CdcRequest {
		d := w.mkdir(root, "d")
		_, err := w.link(root, "a", eggs.KindSymlink)
		require.NoError(w.t, err)
		return rename(root, "a", d, "b", true)
	}, eggs.Other, 3, false},
	{"rename that would replace", func(w *testCluster) *wire.CdcRequest {
		d := w.mkdir(root, "d")
		w.file(root, "a")
		w.file(d, "b")
		return rename(root, "a", d, "b", true)
	}, eggs.Exist, 3, false},
	{"rename over a directory", func(w *testCluster) *wire.CdcRequest {
		d := w.mkdir(root, "d")
		w.file(root, "a")
		w.mkdir(d, "b")
		return rename(root, "a", d, "b", false)
	}, eggs.IsDir, 3, false},
	{"rename of a directory as a file", func(w *testCluster) *wire.CdcRequest {
		d := w.mkdir(root, "d")
		w.mkdir(root, "a")
		return rename(root, "a", d, "b", false)
	}, eggs.CrossDir, 2, false},
	{"rename of nothing", func(w *testCluster) *wire.CdcRequest {
		d := w.mkdir(root, "d")
		return rename(root, "a", d, "b", false)
	}, eggs.NotExist, 1, false},
	{"hard unlink", func(w *testCluster) *wire.CdcRequest {
		w.file(root, "a")
		id, at, _ := w.unlink(root, "a")
		return unlink(root, "a", id, at)
	}, eggs.Other, 2, false},
	{"hard unlink of an edge that is not owned", func(w *testCluster) *wire.CdcRequest {
		d := w.mkdir(root, "d")
		id := w.file(root, "a")
		_, at := w.contents().lookup(root, "a")
		w.want(w.do(rename(root, "a", d, "b", false)), eggs.Other)
		return unlink(root, "a", id, at)
	}, eggs.Conflict, 1, false},
})

// fault is what happens at one step of a transaction, or after it.
type fault struct {
	name string
	set  func(w *testCluster, step int)
}

// atStep returns a hook that, at one step, calls do and returns err.
func atStep(step int, do func(), err error) func(int, *wire.ShardRequest) error {
	return func(n int, _ *wire.ShardRequest) error {
		if n != step {
			return nil
		}
		do()
		return err
	}
}

var faults = []fault{
	{"nothing", func(*testCluster, int) {}},
	// The request is in flight when the leader is deposed. checkInvariants delivers it at the end, when a late step
	// would do harm.
	{"the leader falls before step", func(w *testCluster, step int) {
		w.before = atStep(step, func() { w.group.lead(1) }, errLost)
	}},
	{"the leader falls after step", func(w *testCluster, step int) {
		w.after = atStep(step, func() { w.group.lead(1) }, errLost)
	}},
	{"the leader falls, but gets the answer, after step", func(w *testCluster, step int) {
		w.after = atStep(step, func() { w.group.lead(1) }, nil)
	}},
	{"the leader loses the leadership and gets it back at step", func(w *testCluster, step int) {
		w.after = atStep(step, func() { w.group.lead(0) }, nil)
	}},
	{"two leaders fall at step", func(w *testCluster, step int) {
		w.after = func(n int, _ *wire.ShardRequest) error {
			if n == step || n == 2*step {
				w.group.lead((n / step) % 3)
				return errLost
			}
			return nil
		}
	}},
	{"the reply is lost at step", func(w *testCluster, step int) {
		w.after = atStep(step, func() {}, errLost)
	}},
	{"the request is lost three times at step", func(w *testCluster, step int) {
		w.before = func(n int, _ *wire.ShardRequest) error {
			if n >= step && n < step+3 {
				return eggs.E("test", eggs.Unavailable, "no way")
			}
			return nil
		}
	}},
	{"every request arrives twice from step", func(w *testCluster, step int) {
		w.after = func(n int, r *wire.ShardRequest) error {
			if n >= step {
				w.deliver(r)
			}
			return nil
		}
	}},
	{"an entry of the log is not known to be committed, at step", func(w *testCluster, step int) {
		n := 0
		w.group.lose = func() error {
			if n++; n == step {
				return errLost
			}
			return nil
		}
	}},
	{"an entry of the log is refused, at step", func(w *testCluster, step int) {
		n := 0
		w.group.lose = func() error {
			if n++; n == step {
				return eggs.E("test", eggs.Unavailable, "no majority")
			}
			return nil
		}
	}},
}

// run runs a scenario with a fault. It returns the contents of the shards afterwards, and how many steps it took.
func (sc scenario) run(t *testing.T, w *testCluster, f fault, step int) (dump string, steps int) {
	r := sc.setup(w)
	w.quiesce()
	before := uint64(0)
	if sc.preallocated {
		before = w.mkdir(root, "before")
		time.Sleep(time.Millisecond)
	}
	w.inject(f, step)
	reply := w.want(w.do(r), sc.want)
	if sc.want == eggs.Other && reply.Id == 0 {
		t.Errorf("no id in %v", reply)
	}
	// The client did not get the answer and asks again, before and after the
	// transaction is logged as finished.
	again := func() {
		second, err := w.try(r)
		for ; err != nil; second, err = w.try(r) {
		}
		if second.Id != reply.Id || kind(second) != kind(reply) || second.Time != reply.Time {
			t.Errorf("answered %v, and on a retry %v", reply, second)
		}
	}
	again()
	w.checkInvariants()
	again()
	w.checkInvariants()
	return numbered(w.contents().dump(), w.made), w.steps(before)
}

var directoryID = regexp.MustCompile("2[0-9a-f]{15}")

// numbered replaces the directory ids of a dump with 1, 2, 3, those of made first and in that order, and sorts its
// lines. Ids and their order differ between runs: they depend on how often a request was begun, and on whether a
// preallocated id was ready.
func numbered(dump string, made []uint64) string {
	known := map[string]string{}
	number := func(id string) string {
		if known[id] == "" {
			known[id] = strconv.Itoa(len(known) + 1)
		}
		return known[id]
	}
	for _, id := range append([]uint64{root}, made...) {
		number(strconv.FormatUint(id, 16))
	}
	lines := slices.Collect(strings.Lines(directoryID.ReplaceAllStringFunc(dump, number)))
	slices.Sort(lines)
	return strings.Join(lines, "")
}

// TestCrash runs every transaction and every refusal with every fault at every step. The outcome must be that of the
// run without a fault, no effect may happen twice, and no lock may be left. It is the most important test of this
// package: a coordinator is only as good as the leader that takes over from it. Guard: engine.run begins with the
// oldest transaction that the log has as unfinished.
//
// A sample has every third step, shifted from fault to fault, so that each step still meets several faults.
func TestCrash(t *testing.T) {
	needs.Time(t)
	faultless := map[string]string{} // the outcome without a fault
	stride := seed.Sample(t, 3, 1)
	for i, sc := range scenarios {
		for j, f := range faults {
			last := sc.steps + 1
			if f.name == "nothing" {
				last = 1
			}
			for step := 1; step <= last; step++ {
				if f.name != "nothing" && (i+j+step)%stride != 0 {
					continue
				}
				name := fmt.Sprintf("%s/%s %d", sc.name, f.name, step)
				onBoth(t, name, func(t *testing.T, w *testCluster) {
					dump, steps := sc.run(t, w, f, step)
					key := fmt.Sprintf("%s %T", sc.name, w.shardSet)
					if f.name == "nothing" {
						faultless[key] = dump
					}
					if dump != faultless[key] {
						t.Errorf("left\n%s\nwant\n%s", dump, faultless[key])
					}
					if steps != sc.steps {
						t.Errorf("took %d different steps, want %d", steps, sc.steps)
					}
				})
			}
		}
	}
}

// TestAnsweredBeforeDone: the answer goes out before the transaction is logged as
// finished, so the leader may fail in between. The next one must come to the same
// end, though the client has gone on meanwhile.
func TestAnsweredBeforeDone(t *testing.T) {
	onBoth(t, "mkdir, rmdir, mkdir", func(t *testing.T, w *testCluster) {
		d := w.mkdir(root, "d")
		w.group.lead(1)
		w.want(w.do(rmdir(root, "d", d)), eggs.Other)
		w.group.lead(2)
		e := w.mkdir(root, "d")
		if e == d {
			t.Fatal("a directory id was used twice")
		}
		w.group.lead(0)
		w.checkInvariants()
		if w.lookup(root, "d") != e {
			t.Fatal("the second directory is not there")
		}
	})
}
