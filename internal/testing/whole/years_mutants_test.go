//go:build mutants

package whole

import (
	"fmt"
	"strings"
	"testing"

	"eggsfs/internal/testing/mutants"
	"eggsfs/internal/testing/patch"
)

// TestMutants runs seeds of TestYears with one planted bug at a time, until a property fails. To save time it takes
// only seeds with three nodes that begin with the bug's incident.
func TestMutants(t *testing.T) {
	const maxRuns = 10 // for one planted bug
	if !mutants.Built {
		t.Fatal("this build has no planted bugs; make sim SUITE=years-mutants makes one that has")
	}
	needOwnMounts(t)
	fmt.Println("| planted | violates | seed | runs |\n|---|---|---|---|")
	for _, bug := range mutants.Years {
		t.Run(bug.Name, func(t *testing.T) {
			t.Setenv(patch.Variable, bug.Name)
			for seed, runs := uint64(1), 0; runs < maxRuns; seed++ {
				if siteOf(seed).nodes != 3 || incidentsOf(seed)[0].name != bug.Incident {
					continue
				}
				runs++
				_, err := runProcess(t, "TestYears", seed, ownMounts())
				if err == nil {
					continue
				}
				_, violation, found := strings.Cut(err.Error(), "it is not true that ")
				if !found {
					t.Fatal(err)
				}
				violation, _, _ = strings.Cut(violation, "\n")
				fmt.Printf("| %s | %.200s | %d | %d |\n", bug.Name, violation, seed, runs)
				return
			}
			t.Errorf("it has survived %d seeds", maxRuns)
		})
	}
}
