package lease

import (
	"runtime"
	"slices"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
)

// budgetTable is a table of a budget whose holders acknowledge their recalls.
type budgetTable struct {
	*Table
	recalls map[uint64][]uint64 // unanswered, by holder
}

func newBudgetTable(b *Budget, shard eggs.ShardID) *budgetTable {
	w := &budgetTable{recalls: map[uint64][]uint64{}}
	w.Table = NewTable(time.Time{}, nil, func(holder uint64, r Recall) {
		w.recalls[holder] = append(w.recalls[holder], r.Number)
	})
	b.Add(shard, w.Table)
	return w
}

// walk has some holders lease the directories from first to before end. It returns how many leases were missing.
func (w *budgetTable) walk(t *testing.T, holders, first, end uint64) (misses int) {
	for n := first; n < end; n++ {
		dir := uint64(eggs.Root) + n<<8
		for id := uint64(1); id <= holders; id++ {
			if x := w.inodes[dir]; x != nil && slices.Contains(x.holders, w.holders[id]) {
				continue
			}
			w.answer()
			if _, ok := w.Grant(id, dir); !ok {
				t.Fatalf("holder %d gets no lease on directory %d", id, n)
			}
			misses++
		}
	}
	w.answer()
	return misses
}

func (w *budgetTable) answer() {
	for holder, numbers := range w.recalls {
		w.Answered(holder, numbers)
	}
	clear(w.recalls)
}

func heapBytes() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// TestBudgetHoldsSharedEnvironment: docs/reference/mount.md says that 50 mounts of 20,000 links take 23 MiB.
func TestBudgetHoldsSharedEnvironment(t *testing.T) {
	needs.Time(t)
	const mounts, links = 50, 20_000
	w := newBudgetTable(NewBudget(23<<20), 0)
	w.walk(t, mounts, 0, links)
	if misses := w.walk(t, mounts, 0, links); misses > 0 {
		t.Errorf("%d leases were recalled", misses)
	}
}

// TestBudgetBoundsMemory: docs/reference/node.md states the budget as the memory of leases.
func TestBudgetBoundsMemory(t *testing.T) {
	needs.Time(t)
	for _, c := range []struct{ holders, dirs uint64 }{{1, 200_000}, {50, 25_000}, {500, 2500}} {
		before, b := heapBytes(), NewBudget(MinBudget)
		w := newBudgetTable(b, 0)
		w.walk(t, c.holders, 0, c.dirs)
		if n := heapBytes() - before; n > MinBudget || b.Used() > MinBudget || b.Used() < MinBudget*9/10 {
			t.Errorf("%+v: %d bytes of heap, and %d are counted", c, n, b.Used())
		}
		runtime.KeepAlive(w)
	}
}

// TestBudgetSlowsGradually: with the oldest leases recalled, a repeated walk of a little too much would miss them all.
func TestBudgetSlowsGradually(t *testing.T) {
	const fit = 10_000
	for dirs, mayMiss := range map[uint64]int{fit: 0, fit * 11 / 10: fit * 3 / 10, fit * 3 / 2: fit} {
		w := newBudgetTable(NewBudget(fit*bytesOf(1)), 0)
		w.walk(t, 1, 0, dirs)
		if n := w.walk(t, 1, 0, dirs); n > mayMiss || n < int(dirs-fit) {
			t.Errorf("the second walk of %d directories misses %d", dirs, n)
		}
	}
}

// TestBudgetIsShared: a busy shard gets the share of an idle one, and of one that has a new leader.
func TestBudgetIsShared(t *testing.T) {
	const fit = 1000
	b := NewBudget(fit * bytesOf(1))
	idle, busy := newBudgetTable(b, 0), newBudgetTable(b, 1)
	idle.walk(t, 1, 0, fit)
	for range 50 {
		busy.walk(t, 1, 0, fit/2)
	}
	if n := busy.walk(t, 1, 0, fit/2); n > 0 || b.Used() > b.limit {
		t.Errorf("%d misses, and %d of %d bytes are used", n, b.Used(), b.limit)
	}
	newBudgetTable(b, 0)
	idle.walk(t, 1, fit, 2*fit)
	if b.Used() != fit/2*bytesOf(1) {
		t.Errorf("%d bytes are used", b.Used())
	}
}
