package whole

import (
	"os"
	"runtime/debug"
	"strconv"
	"testing"
	"time"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// Environment variables of a process that does one run.
const (
	seedEnv = "EGGS_WHOLE_SEED"
	dataEnv = "EGGS_WHOLE_DATA"
	outEnv  = "EGGS_WHOLE_OUT"
)

// Environment variables of `make sim SUITE=whole`.
const (
	runsEnv = "EGGS_WHOLE_RUNS"
	onlyEnv = "EGGS_WHOLE_ONLY" // this seed, each time
)

// testSeeds are the seeds of `make check`, which must be fixed. Together they kill one node and all nodes,
// cut the network in several ways, drain a disk, and have a node lose everything.
var testSeeds = []uint64{4, 30}

const (
	runLimit = 5 * time.Minute // for one run, in real time

	// A process that used less CPU time than leastWork in hangAfter hangs: it waits for something that fake time
	// does not bring, such as a mutex whose holder sleeps.
	hangAfter = 30 * time.Second
	leastWork = 50 * time.Millisecond
)

// TestMain spends less time on garbage collection: a cluster allocates a lot and keeps little.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	m.Run()
}

// TestWhole runs clusters with faults. What clients see must be right at any time, and nothing may be left in the end.
// Each run has a process of its own, so that one that hangs or panics shows where.
func TestWhole(t *testing.T) {
	needs.Time(t)
	if os.Getenv(seedEnv) != "" {
		runOne(t)
		return
	}
	seeds := testSeeds
	if s := os.Getenv(runsEnv); s != "" {
		seeds = make([]uint64, number(t, s))
		for i := range seeds {
			seeds[i] = uint64(time.Now().UnixMilli()+int64(i)) % 1e9
		}
	}
	if s := os.Getenv(onlyEnv); s != "" {
		for i := range seeds {
			seeds[i] = number(t, s)
		}
	}
	for _, seed := range seeds {
		startProcess(t, "TestWhole", seed, nil)
	}
}

func number(t *testing.T, s string) uint64 {
	n, err := strconv.ParseUint(s, 10, 64)
	require.NoError(t, err)
	return n
}
