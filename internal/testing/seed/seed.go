// Package seed is the source of randomness of all tests. The seed is 1 unless EGGS_SEED names another, so `make test`
// makes the same choices in every run. `make explore` tries new seeds. A test logs the seed that it uses.
package seed

import (
	"flag"
	"iter"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"

	"pgregory.net/rapid"
)

// Variable is the environment variable that overrides the seed.
const Variable = "EGGS_SEED"

// logged holds the running tests that have logged their seed.
var logged sync.Map

// Get returns the seed, which is at least 1, and logs it once for each test.
func Get(t testing.TB) uint64 {
	t.Helper()
	seed := uint64(1)
	if text := os.Getenv(Variable); text != "" {
		var err error
		if seed, err = strconv.ParseUint(text, 10, 32); err != nil || seed == 0 {
			t.Fatalf("%s=%s: want a number from 1 to 4294967295", Variable, text)
		}
	}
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

// Runs yields a seed for each of a test's n runs: 1 to n by default, n+1 to 2n with the seed 2, and so on.
func Runs(t testing.TB, n int) iter.Seq[uint64] {
	t.Helper()
	before := (Get(t) - 1) * uint64(n)
	return func(yield func(uint64) bool) {
		for i := range uint64(n) {
			if !yield(before + i + 1) {
				return
			}
		}
	}
}

// Sample returns few under go test -short, as in `make test`, and all otherwise. It is for the seeds, rounds and crash
// points of a test that takes seconds of CPU time. It can't be called before the flags are parsed.
func Sample[T any](few, all T) T {
	if testing.Short() {
		return few
	}
	return all
}

var seedRapid sync.Once

// Check is rapid.Check with the seed. The flag -rapid.seed, which rapid prints after a failure, takes precedence.
func Check(t *testing.T, property func(*rapid.T)) {
	t.Helper()
	seed := Get(t)
	seedRapid.Do(func() {
		if f := flag.Lookup("rapid.seed").Value; f.String() == "0" {
			// rapid counts upwards from its seed; the shift keeps the cases of neighbouring seeds apart.
			if err := f.Set(strconv.FormatUint(seed<<32, 10)); err != nil {
				t.Fatal(err)
			}
		}
	})
	rapid.Check(t, property)
}
