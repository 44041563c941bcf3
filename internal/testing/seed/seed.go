// Package seed is the source of randomness of all tests. Without its environment variables the seeds are fixed, so
// `make test` makes the same choices in every run. `make explore` tries new seeds on the tests that call Get, Rand,
// Runs or Check. A test logs the seed that it uses.
package seed

import (
	"cmp"
	"flag"
	"iter"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"

	"eggsfs/internal/testing/needs"

	"pgregory.net/rapid"
)

// The environment variables that choose seeds. Each is 1 if only the other is set.
const (
	Variable     = "EGGS_SEED" // the first seed
	RunsVariable = "EGGS_RUNS" // how many seeds Runs yields
)

// Chosen reports whether the environment replaces the fixed seeds.
func Chosen() bool { return os.Getenv(Variable) != "" || os.Getenv(RunsVariable) != "" }

func number(t testing.TB, variable string) uint64 {
	t.Helper()
	n, err := strconv.ParseUint(cmp.Or(os.Getenv(variable), "1"), 10, 32)
	if err != nil || n == 0 {
		t.Fatalf("%s=%s: want a number from 1 to 4294967295", variable, os.Getenv(variable))
	}
	return n
}

// logged holds the running tests that have logged their seed.
var logged sync.Map

// Get returns the seed, which is at least 1, and logs it once for each test.
func Get(t testing.TB) uint64 {
	t.Helper()
	seed := number(t, Variable)
	if _, done := logged.LoadOrStore(t, true); !done {
		t.Cleanup(func() { logged.Delete(t) })
		t.Logf("%s=%d", Variable, seed)
	}
	return seed
}

// Rand returns a generator for one goroutine. Different streams give independent sequences.
func Rand(t testing.TB, stream uint64) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Get(t), stream))
}

// Content is Rand for bytes whose values decide nothing. It does not make a test one that `make explore` runs.
func Content(t testing.TB, stream uint64) *rand.Rand {
	t.Helper()
	return Rand(t, stream)
}

// Runs yields a seed for each of a test's runs. The fixed ones are 1 to n, and those in more, such as seeds that have
// found a fault.
func Runs(t testing.TB, n int, more ...uint64) iter.Seq[uint64] {
	t.Helper()
	if Chosen() {
		n, more = int(number(t, RunsVariable)), nil
	}
	first, seeds := Get(t), make([]uint64, n)
	for i := range seeds {
		seeds[i] = first + uint64(i)
	}
	return slices.Values(append(seeds, more...))
}

// Sample returns few under go test -short, as in `make test`, and all otherwise. It is for the seeds, rounds and crash
// points of a test that takes seconds of CPU time.
func Sample[T any](t testing.TB, few, all T) T {
	t.Helper()
	if testing.Short() {
		needs.Repeat(t, "with all its cases")
		return few
	}
	return all
}

// Effort returns how many steps or histories a test derives from one seed: fixed with the fixed seeds, and searching
// with chosen ones, as in `make explore` and `make sim`.
func Effort(fixed, searching int) int {
	if Chosen() {
		return searching
	}
	return fixed
}

var seedRapid sync.Once

// Check is rapid.Check with the seed. The flag -rapid.seed, which rapid prints after a failure, takes precedence.
func Check(t *testing.T, property func(*rapid.T)) {
	t.Helper()
	seed := Get(t)
	seedRapid.Do(func() {
		if Chosen() { // rapid would replay its file in all later runs, whatever their seed
			_ = flag.Set("rapid.nofailfile", "true")
		}
		if f := flag.Lookup("rapid.seed").Value; f.String() == "0" {
			// rapid counts upwards from its seed; the shift keeps the cases of neighbouring seeds apart.
			if err := f.Set(strconv.FormatUint(seed<<32, 10)); err != nil {
				t.Fatal(err)
			}
		}
	})
	rapid.Check(t, property)
}
