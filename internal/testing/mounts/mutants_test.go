//go:build mutants

package mounts

import (
	"fmt"
	"strings"
	"testing"

	"eggsfs/internal/testing/mutants"
	"eggsfs/internal/testing/patch"
	"eggsfs/internal/testing/seed"
)

const maxRuns = 300 // for one planted bug

// TestMutants runs seeds with one planted bug at a time, until a result differs from the model. It prints a table.
func TestMutants(t *testing.T) {
	if !mutants.Built {
		t.Fatal("this build has no planted bugs; make sim SUITE=mounts-mutants makes one that has")
	}
	fmt.Println("| planted | found by | after seeds |\n|---|---|---|")
	for _, m := range mutants.Mounts {
		t.Run(m.Name, func(t *testing.T) {
			t.Setenv(patch.Variable, m.Name)
			var found error
			n := 0
			for s := range seed.Runs(t, maxRuns) {
				n++
				if _, found = run(t, s); found != nil {
					t.Setenv(patch.Variable, "")
					if _, err := run(t, s); err != nil {
						t.Errorf("seed %d also fails without %s: %v", s, m.Name, err)
					}
					break
				}
			}
			if found == nil {
				t.Errorf("%s has survived %d seeds", m.Name, n)
			}
			fmt.Printf("| %s | %.100v | %d |\n", m.Name, found, n)
		})
	}
}

// TestMutantsOfSharing is TestMutants for concurrent calls. Each bug must be found by the property that it violates.
func TestMutantsOfSharing(t *testing.T) {
	if !mutants.Built {
		t.Fatal("this build has no planted bugs; make sim SUITE=mounts-mutants makes one that has")
	}
	fmt.Println("| planted | found by | after seeds |\n|---|---|---|")
	for _, b := range mutants.Sharing {
		t.Run(b.Name, func(t *testing.T) {
			t.Setenv(patch.Variable, b.Name)
			n, found := 0, error(nil)
			for s := range seed.Runs(t, maxRuns) {
				if n++; b.Workload == "tar" {
					if err := checkBudget(t, "tar", budget.tar); err != nil {
						found = fmt.Errorf("%s: %w", cheapNames, err)
					}
				} else {
					_, found = runScenario(t, s, inMemory, workloads[b.Workload])
				}
				if found != nil && strings.HasPrefix(found.Error(), b.Property) {
					fmt.Printf("| %s | %.100v | %d |\n", b.Name, found, n)
					return
				}
			}
			t.Errorf("%s has survived the check that %q in %d seeds", b.Name, b.Property, n)
		})
	}
}
