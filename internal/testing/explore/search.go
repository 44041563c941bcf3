package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"eggsfs/internal/testing/seed"
	"eggsfs/internal/testing/watchdog"
)

const (
	// The seeds lie above the fixed ones, and below those to which package sim gives another meaning.
	minSeed, maxSeed = 10_000, 1_000_000
	// maxFailures is after how many failures a test leaves its time to the others.
	maxFailures = 3
	// seriesWeight is how much more time a test gets that is made for a series of seeds.
	seriesWeight = 10
)

// mainTests have found most faults, so they get mainShare of the time.
var mainTests = []string{
	"fuse.TestRandomMounts",
	"fuse.TestRandomPrograms",
	"internal/testing/mounts.TestModel",
	"internal/testing/mounts.TestSharing",
	"internal/testing/mounts.TestSharingOnNodes",
	"internal/testing/sim.TestSeeds",
	"internal/testing/sim.TestSnapshots",
	"internal/testing/whole.TestModel",
	"internal/testing/whole.TestWhole",
	"internal/testing/whole.TestYears",
	"jepsen/scenario/users.TestAccidents",
}

const mainShare = 0.8

// limits are those of one run. They exceed those that tests give their own processes, which explain a failure better.
var limits = watchdog.Limits{CPU: 15 * time.Minute, Idle: 2 * time.Minute}

// test is a random test with its results. search.mu guards those.
type test struct {
	dir, name string
	isSeries  bool

	started, runs, failures int
	spent                   time.Duration
	running                 []time.Time // when the runs in progress began
	skipped                 bool
}

func (t *test) String() string { return t.dir + "." + t.name }

func (t *test) isMain() bool { return slices.Contains(mainTests, t.String()) }

// load orders the main tests, or the others; the least is next. So each runs once, and then gets time in proportion to
// the square root of a run's length. Equal time would starve the clusters, and equal runs the simulations.
func (t *test) load() float64 {
	if t.started == 0 && t.isSeries {
		return -1
	} else if t.runs == 0 {
		return float64(t.started) * math.MaxInt32
	}
	load := float64(t.started) * math.Sqrt(t.spent.Seconds()/float64(t.runs))
	if t.isSeries {
		return load / seriesWeight
	}
	return load
}

// search runs tests, each seed in a process of its own. main describes the settings.
type search struct {
	dir, wrapper string
	duration     time.Duration
	jobs         int
	seed         uint64
	out          io.Writer

	mu       sync.Mutex
	tests    []*test
	failures []string // directories
}

func fileName(path string) string { return strings.ReplaceAll(path, "/", "-") }

func (s *search) program(t *test) string {
	return filepath.Join(s.dir, "programs", fileName(t.dir)+".test")
}

func (s *search) compile() (err error) {
	if s.dir, err = filepath.Abs(s.dir); err != nil {
		return err
	}
	packages := slices.CompactFunc(slices.Clone(s.tests), func(a, b *test) bool { return a.dir == b.dir })
	fmt.Fprintf(s.out, "Compiling %d random tests in %d packages\n", len(s.tests), len(packages))
	for _, t := range packages {
		out, err := exec.Command("go", "test", "-C", t.dir, "-vet=off", "-c", "-o", s.program(t)).CombinedOutput()
		if err != nil {
			return fmt.Errorf("compiling the tests of %s: %w\n%s", t.dir, err, out)
		}
	}
	return nil
}

// run lets the last runs finish when the time is over. Those that ctx interrupts do not count.
func (s *search) run(ctx context.Context) {
	end := time.Now().Add(s.duration)
	fmt.Fprintf(s.out, "Searching until %s, or Ctrl-C\n", end.Format(time.DateTime))
	if s.seed != 0 { // runs of one seed would share their directories
		s.jobs = 1
	}
	var jobs sync.WaitGroup
	for range s.jobs {
		jobs.Go(func() {
			for ctx.Err() == nil && time.Now().Before(end) {
				began := time.Now()
				t := s.next(began)
				if t == nil {
					return
				}
				s.try(ctx, t, cmp.Or(s.seed, minSeed+rand.Uint64N(maxSeed-minSeed)))
				s.finish(t, began, time.Now())
			}
		})
	}
	jobs.Wait()
}

// next begins a run of a main test if those have had less than their share, and otherwise of another. If one class has
// no test left, the other gets all the time. It returns nil if neither has.
func (s *search) next(now time.Time) *test {
	s.mu.Lock()
	defer s.mu.Unlock()
	wantsMain := s.timeShare(now) < mainShare
	next := cmp.Or(s.leastLoaded(wantsMain), s.leastLoaded(!wantsMain))
	if next != nil {
		next.started++
		next.running = append(next.running, now)
	}
	return next
}

// finish ends a run that next has begun.
func (s *search) finish(t *test, began, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.Index(t.running, began)
	t.running = slices.Delete(t.running, i, i+1)
	t.spent += now.Sub(began)
}

// timeShare returns the part of the time that the main tests have had, with the runs in progress. mu is held.
func (s *search) timeShare(now time.Time) float64 {
	var main, all time.Duration
	for _, t := range s.tests {
		spent := t.spent
		for _, began := range t.running {
			spent += now.Sub(began)
		}
		all += spent
		if t.isMain() {
			main += spent
		}
	}
	return float64(main) / float64(max(all, 1))
}

// leastLoaded returns the next of the main tests or of the others, or nil. mu is held.
func (s *search) leastLoaded(isMain bool) (least *test) {
	for _, t := range s.tests {
		reproduced := s.seed != 0 && t.failures > 0
		if t.isMain() != isMain || t.skipped || reproduced || t.failures >= maxFailures {
			continue
		}
		if least == nil || t.load() < least.load() {
			least = t
		}
	}
	return least
}

func (s *search) try(ctx context.Context, t *test, n uint64) {
	var output bytes.Buffer
	cmd := exec.Command(s.wrapper, s.program(t), "-test.v", "-test.run=^"+t.name+"$")
	cmd.Dir, cmd.Stdout, cmd.Stderr = t.dir, &output, &output
	cmd.Env = append(cmd.Environ(), fmt.Sprint(seed.Variable, "=", n), seed.RunsVariable+"=1")
	err := limits.Run(cmd)
	if err != nil {
		time.Sleep(time.Second / 10) // Ctrl-C may reach the test first
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	ended := func(how string) bool { return strings.Contains(output.String(), "--- "+how+": "+t.name+" ") }
	switch {
	case ctx.Err() != nil:
		return
	case err == nil && ended("SKIP"):
		t.skipped = true
		return
	case err != nil || !ended("PASS"):
		s.recordFailure(t, n, fmt.Appendln(output.Bytes(), cmp.Or(err, errors.New("the test has reported no result"))))
	}
	t.runs++
}

// recordFailure keeps a run's output, and the command that tries it again. mu is held.
func (s *search) recordFailure(t *test, n uint64, output []byte) {
	command := fmt.Sprintf("make explore TEST='%s$' SEED=%d\n", t, n)
	dir, err := os.MkdirTemp(s.dir, fmt.Sprintf("%s-%d.", fileName(t.String()), n))
	if err == nil {
		err = errors.Join(os.WriteFile(filepath.Join(dir, "output.txt"), output, 0o644),
			os.WriteFile(filepath.Join(dir, "repeat.sh"), []byte(command), 0o644))
	}
	if err != nil {
		fmt.Fprintf(s.out, "%s\nsaving this output: %v\n", output, err)
	}
	t.failures, s.failures = t.failures+1, append(s.failures, dir)
	fmt.Fprintf(s.out, "FAIL %s, seed %d: see %s\n  to try it again: %s", t, n, dir, command)
}

// report prints each test's runs. It returns an error if one has failed, or if there was none.
func (s *search) report() error {
	slices.SortStableFunc(s.tests, func(a, b *test) int { return cmp.Compare(a.spent, b.spent) })
	fmt.Fprintln(s.out, "\n   runs failed seconds")
	runs, idle := 0, 0
	for _, t := range s.tests {
		note := ""
		if t.isMain() {
			note = " *"
		}
		if t.skipped {
			note += " (skipped: it needs root, or a program of make deps)"
		}
		if runs += t.runs; t.runs == 0 {
			idle++
		}
		fmt.Fprintf(s.out, "%7d %6d %7.0f  %s%s\n", t.runs, t.failures, t.spent.Seconds(), t, note)
	}
	fmt.Fprintf(s.out, "%d runs; %d of the %d tests had none\n", runs, idle, len(s.tests))
	fmt.Fprintf(s.out, "The main tests (*) had %.0f %% of the time\n", 100*s.timeShare(time.Now()))
	switch {
	case len(s.failures) > 0:
		return fmt.Errorf("%d runs have failed:\n%s", len(s.failures), strings.Join(s.failures, "\n"))
	case runs == 0:
		return errors.New("no test has run")
	}
	return nil
}
