package gc

import (
	"slices"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// oldVersions stands for some files of one size that have ended at one time, each under its own name unless it has one.
type oldVersions struct {
	name        string
	size, count uint64
	ended       time.Duration
}

// modelPass returns the versions that remain after a budget's pass. They are in the order of their ends.
func modelPass(t *testing.T, all []*oldVersions, budget uint64) []*oldVersions {
	order := newEraseOrder(t.Context())
	defer order.close()
	versions, later := map[*oldVersions]erasable{}, map[string]uint64{}
	for _, v := range slices.Backward(all) {
		one := []*wire.SnapshotEdge{{Owned: true, Size: v.size, Retained: v.size}, {}}
		versions[v] = erasable{
			edge:  &wire.SnapshotEdge{Retained: v.size * v.count},
			class: classify(one, later[v.name], budget)[0], ended: eggs.Time(v.ended),
		}
		require.NoError(t, order.add([]erasable{versions[v]}))
		if v.name != "" {
			later[v.name] += v.size
		}
	}
	if order.total <= budget {
		return all
	}
	chosen, err := order.choose(budget - budget/budgetSlack)
	require.NoError(t, err)
	return slices.DeleteFunc(all, func(v *oldVersions) bool { return chosen.take(versions[v]) })
}

// TestVictimsOutlastSteadyWork: a budget erased the file that an accident had just hit, and kept the rubbish of days.
// Each case has a home above its budget of 200 GiB, and counts the hours for which one victim stays.
func TestVictimsOutlastSteadyWork(t *testing.T) {
	needs.Time(t)
	const mib, gib, budget = 1 << 20, 1 << 30, 200 << 30
	const step, retention = 20 * time.Minute, 168 * time.Hour
	victims := [][]oldVersions{
		{{size: 5000, count: 1}},
		{{name: "result", size: 2 * mib, count: 1}, {name: "result", size: 100, count: 1}}, // and a rerun's writeback
		{{size: 5 * gib, count: 1}},
		{{size: 50 * gib, count: 1}},
	}
	for _, c := range []struct {
		work  string
		each  oldVersions // ends in each step
		hours [4]float64  // at least, for each victim
	}{
		{"one checkpoint", oldVersions{name: "last.pt", size: 10 * gib, count: 1}, [4]float64{168, 168, 168, 168}},
		{"numbered checkpoints", oldVersions{size: 10 * gib, count: 1}, [4]float64{168, 168, 6, 168}},
		{"40 GiB of small files a day", oldVersions{size: mib, count: 569}, [4]float64{108, 168, 168, 168}},
	} {
		for i, victim := range victims {
			var all []*oldVersions
			var now time.Duration
			work := func() {
				now += step
				ended := c.each
				ended.ended = now
				all = slices.DeleteFunc(append(all, &ended), func(v *oldVersions) bool { return now-v.ended > retention })
				all = modelPass(t, all, budget)
			}
			for now < retention {
				work()
			}
			for j, v := range victim {
				v.ended = now + time.Duration(1+j)
				all = append(all, &v)
			}
			watched, began := all[len(all)-len(victim)], now
			for slices.Contains(all, watched) {
				work()
			}
			if hours := (now - began).Hours(); hours < c.hours[i] {
				t.Errorf("beside %s, a file of %d bytes stays for %.1f hours, want %v", c.work, watched.size, hours, c.hours[i])
			}
		}
	}
}

// TestClassOfGrowingFile: a version that shares its spans with a larger one is in that one's class, and so goes first.
func TestClassOfGrowingFile(t *testing.T) {
	const mib = 1 << 20
	edges := []*wire.SnapshotEdge{
		{Owned: true, Size: 1000, Retained: 1000},
		{Owned: true, Size: 10 * mib, Retained: 10 * mib},
		{Owned: true, Size: 20 * mib},
		{Owned: true, Size: 40 * mib, Retained: 40 * mib},
		{}, // the deletion
	}
	for _, c := range []struct {
		budget, later uint64
		want          []int
	}{
		{801 * mib, 0, []int{0, 1, 2, 2}},
		{800 * mib, 0, []int{0, superseded, 2, 2}}, // erasing the third alone would free nothing
		{800 * mib, 40 * mib, []int{0, superseded, superseded, superseded}},
	} {
		if got := classify(edges, c.later, c.budget); !slices.Equal(got, c.want) {
			t.Errorf("budget %d, %d later bytes: the classes are %v, want %v", c.budget, c.later, got, c.want)
		}
	}
}
