package whole

import (
	"os"
	"runtime/debug"
	"testing"
	"time"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/seed"
	"eggsfs/internal/testing/watchdog"
)

// Environment variables of a process that does one run.
const (
	dataEnv = "EGGS_WHOLE_DATA"
	outEnv  = "EGGS_WHOLE_OUT"
)

// testSeeds are the seeds of `make check`, which must be fixed. Together they kill one node and all nodes,
// cut the network in several ways, drain a disk, and have a node lose everything.
var testSeeds = []uint64{4, 30}

// runLimits are ten times what a run takes. An idle one waits for something that fake time does not bring, such as a
// mutex whose holder sleeps.
var runLimits = watchdog.Limits{CPU: 10 * time.Minute, Idle: 30 * time.Second}

// isRun reports whether this is the process of one run.
func isRun() bool { return os.Getenv(dataEnv) != "" }

// TestMain spends less time on garbage collection: a cluster allocates a lot and keeps little.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	m.Run()
}

// TestWhole runs clusters with faults. What clients see must be right at any time, and nothing may be left in the end.
// Each run has a process of its own, so that one that hangs or panics shows where.
func TestWhole(t *testing.T) {
	needs.Time(t)
	if isRun() {
		runOne(t)
		return
	}
	for seed := range seed.Runs(t, 0, testSeeds...) {
		startProcess(t, "TestWhole", seed, nil)
	}
}
