package arch

import (
	"testing"

	"eggsfs/internal/testing/mutants"
	"eggsfs/internal/testing/patch"
)

// TestPatches: the guards of races.go and the planted bugs of internal/testing/mutants are patches of source lines.
// Whoever changes such a line changes its patch, and runs `make guards`, or `make sim SUITE=mutants` and `make mutants`, to
// see that a test still notices.
func TestPatches(t *testing.T) {
	for where, patches := range map[string][]patch.Patch{
		"internal/testing/arch/races.go": guards(), "internal/testing/mutants": mutants.All(),
	} {
		if err := patch.Check(root(t), patches); err != nil {
			t.Errorf("patches of %s do not fit the source:\n%v", where, err)
		}
	}
}

// guards returns a patch for each race, which takes its guard away.
func guards() []patch.Patch {
	var all []patch.Patch
	for _, r := range Races {
		all = append(all, patch.Patch{Name: r.id(), Cuts: r.Cuts})
	}
	return all
}

// id names a race and its test.
func (r Race) id() string { return r.Package + " " + r.Test + ": " + r.Name }
