package sim

import (
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/seed"
)

var (
	seedFlag  = flag.Uint64("seed", 0, "run this seed only")
	firstFlag = flag.Uint64("first", 1, "the first seed")
	seedsFlag = flag.Int("seeds", 24, "how many seeds to run")
	traceFlag = flag.Int("trace", 200, "how many messages of a run that fails to print, from its end")

	snapshotSeedsFlag = flag.Int("snapshot-seeds", 8, "how many seeds with named snapshots to run")

	replaysFlag = flag.Int("replays", 8, "how many seeds to run twice")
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
// useful only if it fails again.
func TestReplay(t *testing.T) {
	needs.Time(t)
	for i := range uint64(*replaysFlag) {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			seed := firstReplay + Seed(*firstFlag+i)
			checkReplay(t, runSeed(t, seed))
		})
	}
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
	n := seed.Sample(1, *snapshotSeedsFlag)
	first := firstWithSnapshots + Seed(*firstFlag+(seed.Get(t)-1)*uint64(n))
	var counts [snapshotEvents]atomic.Int64
	t.Cleanup(func() {
		for event := range counts {
			if !t.Failed() && n >= 50 && counts[event].Load() < int64(n/10) {
				t.Errorf("event %d of snapshots has happened only %d times", event, counts[event].Load())
			}
		}
	})
	for i := range n {
		seed := first + Seed(i)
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
			if checkFaults(t, r); 0 < i && i <= *replaysFlag {
				checkReplay(t, r)
			}
		})
	}
}

// TestSeeds finds faults that nobody wrote a scenario for.
func TestSeeds(t *testing.T) {
	n := seed.Sample(1, *seedsFlag)
	first := *firstFlag + (seed.Get(t)-1)*uint64(n)
	if *seedFlag > 0 {
		first, n = *seedFlag, 1
	}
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
		if !t.Failed() && 5*known.Load() < lookups.Load() {
			t.Errorf("%d of %d lookups were answered by a lease: this says little about leases", known.Load(), lookups.Load())
		}
	})
	for i := range uint64(n) {
		seed := Seed(first + i)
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
