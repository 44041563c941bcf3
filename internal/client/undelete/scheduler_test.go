package undelete_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/undelete"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

var recursive = undelete.Options{Recursive: true}

// create creates some paths, of which directories end with a slash and precede their entries.
func (s *scene) create(paths []string) {
	for _, p := range paths {
		if !strings.HasSuffix(p, "/") {
			p += "=x"
		}
		s.play(p)
	}
}

// remove reverses create, in one event.
func (s *scene) remove(paths []string) {
	s.play("5s")
	for _, p := range slices.Backward(paths) {
		s.play("-" + strings.TrimSuffix(p, "/"))
	}
	s.play("1ms")
}

// wideTree returns the paths of t, which has some directories with some files each.
func wideTree(dirs, files int) []string {
	paths := []string{"t/"}
	for d := range dirs {
		paths = append(paths, fmt.Sprintf("t/%d/", d))
		for f := range files {
			paths = append(paths, fmt.Sprintf("t/%d/%d", d, f))
		}
	}
	return paths
}

// chain returns the paths of nested directories with one file each.
func chain(depth int) (paths []string) {
	for i := range depth {
		dir := strings.Repeat("t/", i+1)
		paths = append(paths, dir, dir+"f")
	}
	return paths
}

// peakOf restores t, and returns how many files were in progress at most.
func (s *scene) peakOf(o undelete.Options) (peak int) {
	var mu sync.Mutex
	inProgress := 0
	count := func(change int) {
		mu.Lock()
		defer mu.Unlock()
		inProgress += change
		peak = max(peak, inProgress)
	}
	o.IsLost = func(string, undelete.Version) (bool, error) {
		count(1)
		time.Sleep(time.Second) // far longer than a request, so all that may be in progress are
		count(-1)
		return false, nil
	}
	if _, failed := s.restore("/t", o); len(failed) > 0 {
		s.t.Fatal(failed)
	}
	return peak
}

// TestEntriesAreRestoredInParallel: a restore keeps as many entries in progress as it may, and no more. That holds
// below more directories than it has goroutines.
func TestEntriesAreRestoredInParallel(t *testing.T) {
	const parallel = 4
	var deep []string
	for i := range 3 * parallel {
		deep = append(deep, strings.Repeat("t/", i+1))
	}
	bottom := deep[len(deep)-1]
	for f := range 3 * parallel {
		deep = append(deep, fmt.Sprint(bottom, f))
	}
	for name, paths := range map[string][]string{"flat": wideTree(1, 12), "wide": wideTree(12, 1), "deep": deep} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				s := newScene(t)
				s.parallel = parallel
				s.create(paths)
				want, before := s.tree(), s.now()
				s.remove(paths)
				atTime := undelete.Options{Recursive: true, At: before, Replace: true, DryRun: true}
				for _, o := range []undelete.Options{atTime, recursive} {
					if peak := s.peakOf(o); peak != parallel+1 {
						t.Errorf("%d files were in progress, want %d; options: %+v", peak, parallel+1, o)
					}
				}
				if got := s.tree(); got != want {
					t.Errorf("got %q, want %q", got, want)
				}
			})
		})
	}
}

// TestParallelResultsAreSerialOnes: for random histories with hard links, both modes report the same events and
// outcomes, and leave the same tree.
func TestParallelResultsAreSerialOnes(t *testing.T) {
	for n := range seed.Runs(t, seed.Sample(t, 3, 16)) {
		serial, parallel := resultsOf(t, n, 0), resultsOf(t, n, 64)
		if serial != parallel {
			t.Errorf("seed %d: serial:\n%s\nparallel:\n%s", n, serial, parallel)
		}
	}
}

// resultsOf plays a random history, restores it in one of several ways, and describes what the user has then.
func resultsOf(t *testing.T, n uint64, parallel int) (results string) {
	bubble.Run(t, func(t *testing.T) {
		h := &randomHistory{scene: newScene(t), random: rand.New(rand.NewPCG(n, 0)), hasJournals: n%4 == 0}
		h.play("e/; a=11; a^b; a^e/c; e/x=22; e/x^y; 1.log=1; 2.log=2; 5s; @start; 5s")
		h.write()
		h.play("2m; cp:a+=3; -e/x; -y; 2.log>3.log; 1.log>2.log; 1.log=0; -3.log; 1ms")
		o := []undelete.Options{
			recursive,
			{Recursive: true, At: h.marks["start"], Replace: true},
			{Recursive: true, Replace: true},
		}[n%3]
		var lines []string
		o.Parallel = parallel
		o.Each = func(x undelete.Outcome) {
			lines = append(lines, fmt.Sprint(x.Path, " ", x.LeftOut, " ", x.Err == nil, " ", eggs.KindOf(x.Err)))
		}
		report, err := undelete.Restore(t.Context(), h.versions(), "/", o)
		require.NoError(t, err)
		lines = append(lines, fmt.Sprint("undone: ", report.Undone.Entries, report.Undone.Samples))
		slices.Sort(lines)
		results = strings.Join(append(lines, h.tree()), "\n")
	})
	return results
}

// TestFatalErrorEndsAllTasks: after a fatal error or a cancellation no further entry starts. The error is reported once
// and last, and a second run restores the rest.
func TestFatalErrorEndsAllTasks(t *testing.T) {
	const parallel, failingCall = 4, 6
	for _, want := range []error{eggs.Unavailable, context.Canceled} {
		bubble.Run(t, func(t *testing.T) {
			s, paths := newScene(t), wideTree(3, 10)
			s.create(paths)
			complete := s.tree()
			s.remove(paths)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var calls atomic.Int64
			var outcomes []undelete.Outcome
			o := recursive
			o.Parallel = parallel
			o.Each = func(x undelete.Outcome) { outcomes = append(outcomes, x) }
			o.IsLost = func(string, undelete.Version) (bool, error) {
				call := calls.Add(1)
				if call < failingCall {
					return false, nil
				}
				if want == context.Canceled {
					cancel()
				}
				return false, want
			}
			if _, err := undelete.Restore(ctx, s.versions(), "/t", o); !errors.Is(err, want) {
				t.Fatalf("got %v, want %v", err, want)
			}
			if calls.Load() > failingCall+parallel {
				t.Errorf("%d files were started", calls.Load())
			}
			checkOrder(t, outcomes, want != context.Canceled)
			if _, failed := s.restore("/t", recursive); len(failed) > 0 || s.tree() != complete {
				t.Errorf("the second run gives %q, and fails for %q", s.tree(), failed)
			}
		})
	}
}

// checkOrder checks that directories precede their entries, and that at most the last outcome has an error.
func checkOrder(t *testing.T, outcomes []undelete.Outcome, endsWithError bool) {
	reported := map[string]bool{"/": true}
	for i, x := range outcomes {
		mustFail := endsWithError && i == len(outcomes)-1
		if !reported[path.Dir(x.Path)] || mustFail != (x.Err != nil) {
			t.Errorf("outcome %d of %d is %s: %v", i+1, len(outcomes), x.Path, x.Err)
		}
		reported[x.Path] = true
	}
}

// TestRequestsAreLinearInDepth: each restored directory emptied the cache of policies, and the search for a path walked
// from the root for each of its ancestors.
func TestRequestsAreLinearInDepth(t *testing.T) {
	needs.Time(t)
	requestsAt := func(depth int) (counts []int) {
		bubble.Run(t, func(t *testing.T) {
			s, paths := newScene(t), chain(depth)
			s.parallel = 64
			total := func() int {
				return s.w.Count(wire.MethodShardQuery) + s.w.Count(wire.MethodShard) + s.w.Count(wire.MethodCdc)
			}
			measure := func(p string, o undelete.Options) {
				before := total()
				if _, failed := s.restore(p, o); len(failed) > 0 {
					t.Fatal(failed)
				}
				counts = append(counts, total()-before)
			}
			s.create(paths)
			deepest, complete := "/"+paths[len(paths)-1], s.now()
			s.remove(paths)
			measure("/t", recursive)
			s.remove(paths[depth:])
			measure(deepest, undelete.Options{})
			measure(deepest, undelete.Options{At: complete})
		})
		return counts
	}
	shallow, deep := requestsAt(10), requestsAt(100)
	t.Log(shallow, deep)
	for i, what := range []string{"a tree", "a file below removed directories", "a file at a time"} {
		if deep[i] > 15*shallow[i] {
			t.Errorf("%s: %d requests at depth 10, and %d at depth 100", what, shallow[i], deep[i])
		}
	}
}
