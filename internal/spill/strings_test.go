package spill

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// TestStrings: the order is the same in memory, with one merge pass and with several, and a damaged file is noticed.
func TestStrings(t *testing.T) {
	rng := seed.Rand(t, 0)
	for _, memory := range []int{1 << 20, 3 * stringRead, 1000} {
		d := New(t.Context(), Config{Path: t.TempDir(), Memory: memory})
		s, want := d.Strings(), []string{}
		defer s.Close()
		for range 2000 {
			text := strings.Repeat(string([]byte{byte(rng.IntN(256)), byte(rng.IntN(3))}), rng.IntN(30))
			s.Add(text)
			want = append(want, text)
		}
		slices.Sort(want)
		for range 2 {
			if got := slices.Collect(s.Sorted()); !slices.Equal(got, want) || s.Len() != len(want) || d.Err() != nil {
				t.Fatalf("with %d bytes: got %d strings, or in a wrong order; %v", memory, len(got), d.Err())
			}
		}
		if len(s.runs) > 0 {
			_, err := s.file.f.WriteAt([]byte("damage"), s.runs[0].to-6)
			require.NoError(t, err)
			if got := slices.Collect(s.Sorted()); len(got) == len(want) || !errors.Is(d.Err(), eggs.IO) {
				t.Errorf("with %d bytes: read %d strings of a damaged file; %v", memory, len(got), d.Err())
			}
		}
	}
}
