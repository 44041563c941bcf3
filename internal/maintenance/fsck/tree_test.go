package fsck

import (
	"slices"
	"testing"

	"eggsfs/internal/spill"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// TestFindUnreachable: pointer jumping agrees with a walk from each directory, in graphs with long chains, loops and
// missing owners.
func TestFindUnreachable(t *testing.T) {
	const dirs = 60
	rnd := seed.Rand(t, 0)
	temp := spill.New(t.Context(), spill.Config{Path: t.TempDir(), Memory: 1 << 10})
	for range 30 {
		ways, bad := temp.Sorter(), temp.Sorter()
		ways.Add(spill.Record{0, wayReaches})
		owners := map[uint64]uint64{}
		for d := uint64(1); d < dirs; d++ {
			if owners[d] = d - 1; rnd.IntN(15) == 0 {
				owners[d] = rnd.Uint64N(dirs + 10)
			}
			ways.Add(spill.Record{d, wayOpen, owners[d]})
		}
		var want, got []uint64
		for d := uint64(1); d < dirs; d++ {
			at := d
			for steps := 0; at != 0 && at < dirs && steps < dirs; steps++ {
				at = owners[at]
			}
			if at != 0 {
				want = append(want, d)
			}
		}
		findUnreachable(temp, ways, bad)
		for m := range mismatches(bad) {
			got = append(got, m.id)
		}
		bad.Close()
		require.NoError(t, temp.Err())
		if !slices.Equal(got, want) {
			t.Fatalf("owners %v: %v, want %v", owners, got, want)
		}
	}
}
