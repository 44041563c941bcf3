package main

import (
	"testing"
	"testing/synctest"
)

// TestCheckThreads: a node with a hanging disk stopped all services for its restart, and never came back. A disk that
// is only busy must not put the restart off.
func TestCheckThreads(t *testing.T) {
	for name, c := range map[string]struct {
		at   func(look int) map[int]uint64
		want error
	}{
		"no thread waits":       {func(int) map[int]uint64 { return nil }, nil},
		"one waits again":       {func(look int) map[int]uint64 { return map[int]uint64{7: uint64(look / 30)} }, nil},
		"they take turns":       {func(look int) map[int]uint64 { return map[int]uint64{look / 30: 0} }, nil},
		"one hangs beside them": {func(look int) map[int]uint64 { return map[int]uint64{look: 0, -1: 9} }, errThreadHangs},
	} {
		synctest.Test(t, func(t *testing.T) {
			looks := 0
			err := checkThreads(t.Context(), func() (map[int]uint64, error) {
				looks++
				return c.at(looks), nil
			})
			if err != c.want {
				t.Errorf("%s: %v, want %v", name, err, c.want)
			}
		})
	}
}
