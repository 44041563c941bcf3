package sim

import (
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

var traceFlag = flag.Int("trace", 200, "how many messages of a run that fails to print, from its end")

const replays = 3 // how many seeds run twice

// The seeds of `make check` beside the first. Most are the first to find a planted bug: see the table of
// `make sim SUITE=mutants`.
var (
	moreSeeds         = []uint64{2, 3, 4, 13, 17, 73} // of TestSeeds
	moreSnapshotSeeds = []uint64{2, 4, 7, 13, 35, 36} // of TestSnapshots
)

// TestMain spends less time on garbage collection: a run allocates a lot and keeps little.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	os.Exit(m.Run())
}

// runSeed runs a seed in a bubble and checks the result.
func runSeed(t *testing.T, seed Seed) (r *Report) {
	synctest.Test(t, func(*testing.T) { r = Run(seed) })
	r.CheckHistory()
	return r
}

// TestReplay runs seeds twice. Every message must be the same, with the same time and outcome: a seed that fails is
// useful only if it fails again. The operations of a write-behind batch used to race for their sequence numbers.
func TestReplay(t *testing.T) {
	needs.Time(t)
	var batched atomic.Bool
	t.Cleanup(func() {
		if !t.Failed() && !seed.Chosen() && !batched.Load() {
			t.Error("no run had a write-behind batch of several operations")
		}
	})
	for s := range seed.Runs(t, replays) {
		t.Run(fmt.Sprint("seed=", s), func(t *testing.T) {
			t.Parallel()
			r := runSeed(t, Seed(s))
			if slices.ContainsFunc(r.trace.all, joinsLinks) {
				batched.Store(true)
			}
			checkFaults(t, r)
			checkReplay(t, r)
		})
	}
}

// joinsLinks reports whether a request links several files, as only a write-behind batch does.
func joinsLinks(e event) bool {
	req, _ := e.what.(*wire.ShardRequest)
	links := 0
	for _, v := range req.GetVerbs() {
		if v.GetLinkFile().GetDirTime() != 0 {
			links++
		}
	}
	return links > 1
}

func checkReplay(t *testing.T, first *Report) {
	if second := runSeed(t, first.Seed); first.Sum != second.Sum || first.Events != second.Events {
		t.Errorf("seed %d: %d messages, and then %d: %s", first.Seed, first.Events, second.Events,
			first.trace.differs(second.trace))
	}
}

func checkFaults(t *testing.T, r *Report) {
	if len(r.Faults) > 0 {
		t.Errorf("%s\nseed %d breaks the rules:\n%s\nagain: make sim SEED=%d", r.Trace(*traceFlag), r.Seed,
			strings.Join(r.Faults, "\n"), r.Seed)
	}
}

// TestSnapshots is TestSeeds for the seeds with named snapshots. It replays the first ones.
func TestSnapshots(t *testing.T) {
	seeds := slices.Collect(seed.Runs(t, 1, seed.Sample(t, nil, moreSnapshotSeeds)...))
	n := len(seeds)
	var counts [snapshotEvents]atomic.Int64
	t.Cleanup(func() {
		for event := range counts {
			if !t.Failed() && n >= 50 && counts[event].Load() < int64(n/10) {
				t.Errorf("event %d of snapshots has happened only %d times", event, counts[event].Load())
			}
		}
	})
	for i, s := range seeds {
		seed := firstWithSnapshots + Seed(s)%firstWithSnapshots
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			began := time.Now()
			r := runSeed(t, seed)
			for event, n := range r.snapshots {
				counts[event].Add(n)
			}
			if testing.Verbose() {
				t.Logf("%d messages in %v, which took %v; events %v", r.Events, r.Took, time.Since(began), r.snapshots)
			}
			if checkFaults(t, r); 0 < i && i <= replays {
				checkReplay(t, r)
			}
		})
	}
}

// TestSeeds finds faults that nobody wrote a scenario for.
func TestSeeds(t *testing.T) {
	seeds := slices.Collect(seed.Runs(t, 1, seed.Sample(t, nil, moreSeeds)...))
	n := len(seeds)
	var lookups, known, confined atomic.Int64
	var steps [len(oneSteps{})]atomic.Int64
	t.Cleanup(func() {
		for i := range steps {
			if !t.Failed() && n > 4 && steps[i].Load() == 0 {
				t.Errorf("no transaction of kind %d ran as one step", i)
			}
		}
		if !t.Failed() && n >= 50 && confined.Load() == 0 {
			t.Error("no client was confined to a volume")
		}
		if !t.Failed() && (n > 4 || !seed.Chosen()) && 5*known.Load() < lookups.Load() {
			t.Errorf("%d of %d lookups were answered by a lease: this says little about leases", known.Load(), lookups.Load())
		}
	})
	for _, s := range seeds {
		seed := Seed(s)
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			began := time.Now()
			r := runSeed(t, seed)
			lookups.Add(int64(r.Lookups))
			known.Add(int64(r.Known))
			confined.Add(int64(r.Confined))
			for i, n := range r.oneSteps {
				steps[i].Add(int64(n))
			}
			if testing.Verbose() {
				t.Logf("%d messages in %v, which took %v; %d of %d lookups by leases; %v in one step; %d confined; sum %x",
					r.Events, r.Took, time.Since(began), r.Known, r.Lookups, r.oneSteps, r.Confined, r.Sum)
			}
			checkFaults(t, r)
		})
	}
}
