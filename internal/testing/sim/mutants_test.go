//go:build mutants

package sim

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/mutants"
	"eggsfs/internal/testing/patch"
	"eggsfs/internal/testing/seed"
)

var (
	mostFlag  = flag.Int("most", 200, "how many seeds a planted bug may survive")
	plantFlag = flag.String("plant", "", "plant only bugs whose names match this")
)

// TestMutants runs seeds with one known bug at a time until an invariant breaks, to show that the simulation can detect
// such bugs. It prints a table.
func TestMutants(t *testing.T) {
	if !mutants.Built {
		t.Fatal("this build has no planted bugs; make sim SUITE=mutants makes one that has")
	}
	fmt.Println("| planted | found by | after seeds | seconds |\n|---|---|---|---|")
	only := regexp.MustCompile(*plantFlag)
	for i, m := range slices.Concat(mutants.Simulation, mutants.Snapshots) {
		first := Seed(seed.Get(t))
		if i >= len(mutants.Simulation) {
			first += firstWithSnapshots
		}
		if !only.MatchString(m.Name) {
			continue
		}
		t.Setenv(patch.Variable, m.Name)
		began, found, n := time.Now(), "", 0
		for ; found == "" && n < *mostFlag; n++ {
			if r := runSeed(t, first+Seed(n)); len(r.Faults) > 0 {
				line, _, _ := strings.Cut(r.Faults[0], "\n")
				_, found, _ = strings.Cut(line, "invariant ")
			}
		}
		if found == "" {
			t.Errorf("%s has survived %d seeds", m.Name, n)
		}
		fmt.Printf("| %s | %.120s | %d | %.1f |\n", m.Name, found, n, time.Since(began).Seconds())
	}
}
