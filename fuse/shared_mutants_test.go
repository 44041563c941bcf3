//go:build mutants

package fuse

import (
	"testing"

	"eggsfs/internal/testing/mutants"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/patch"
	"eggsfs/internal/testing/seed"
)

// TestMutants runs the seeds of TestRandomMounts with one planted bug at a time, until a result is wrong.
func TestMutants(t *testing.T) {
	const maxRuns = 300
	if !mutants.Built {
		t.Fatal("this build has no planted bugs; make sim SUITE=shared-mutants makes one that has")
	}
	needs.Root(t)
	for _, m := range mutants.Leases {
		t.Run(m.Name, func(t *testing.T) {
			t.Setenv(patch.Variable, m.Name)
			c := newSharedCluster(t)
			for seed := range seed.Runs(t, maxRuns) {
				for _, w := range sharedWorkloads {
					if c.run(w, seed, allSteps()) != "" {
						t.Logf("found by %s, seed %d", w.name, seed)
						return
					}
				}
			}
			t.Errorf("it has survived %d seeds", maxRuns)
		})
	}
}
