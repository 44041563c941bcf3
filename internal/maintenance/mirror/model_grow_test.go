//go:build grow

package mirror

import (
	"slices"
	"testing"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// TestRandomRounds: after any changes a round equals its source snapshot, and Verify agrees. Each is killed somewhere
// first, and some then lose their source snapshot.
func TestRandomRounds(t *testing.T) {
	for run := range 4 {
		onSites(t, func(a, b *site) {
			rng := seed.Rand(a, uint64(100+run))
			for range 10 {
				a.mutate(rng, a.root, 1+rng.IntN(40))
				killRound(a, b, 1+rng.IntN(30))
				if m := b.record(); m.Round != "" && rng.IntN(2) == 0 {
					a.removeSnapshot(m.Round)
					a.mutate(rng, a.root, 5)
				}
				b.round(b.start(b.config(a)))
				b.expect("differences", b.verify(b.config(a)))
			}
		})
	}
}

// verify returns the differences as "PATH: PROPERTY".
func (s *site) verify(cfg Config) (found []string) {
	s.Helper()
	report, err := Verify(s.Context(), cfg, func(d Difference) { found = append(found, d.Path+": "+d.Property) })
	require.NoError(s, err)
	if report.Differences != int64(len(found)) || report.Dirs == 0 {
		s.Fatalf("the report of %q is %+v", found, report)
	}
	slices.Sort(found)
	return found
}
