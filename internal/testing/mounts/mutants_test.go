//go:build mutants

package mounts

import (
	"fmt"
	"testing"

	"eggsfs/internal/testing/mutants"
	"eggsfs/internal/testing/patch"
	"eggsfs/internal/testing/seed"
)

// TestMutants runs seeds with one planted bug at a time, until a result differs from the model. It prints a table.
func TestMutants(t *testing.T) {
	const maxRuns = 300
	if !mutants.Built {
		t.Fatal("this build has no planted bugs; make sim-mounts-mutants makes one that has")
	}
	fmt.Println("| planted | found by | after seeds |\n|---|---|---|")
	for _, m := range mutants.Mounts {
		t.Setenv(patch.Variable, m.Name)
		var found error
		n := 0
		for s := range seed.Runs(t, maxRuns) {
			n++
			if _, found = run(t, s); found != nil {
				break
			}
		}
		if found == nil {
			t.Errorf("%s has survived %d seeds", m.Name, n)
		}
		fmt.Printf("| %s | %.100v | %d |\n", m.Name, found, n)
	}
}
