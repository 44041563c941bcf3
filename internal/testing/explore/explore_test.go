package main

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// TestFindTests: the search has the harnesses that once ignored its seeds, and no test that is not random.
func TestFindTests(t *testing.T) {
	t.Chdir("..")
	tests, err := findTests(".")
	require.NoError(t, err)
	for name, want := range map[string]bool{
		"whole.TestWhole": true, "whole.TestModel": true, "whole.TestYears": true, "sim.TestReplay": true,
		"mounts.TestSharing": true, "mounts.TestBudget": false, "mounts.TestMutants": false,
		"whole.TestFailoverBound": true,
	} {
		if got := slices.ContainsFunc(tests, func(x *test) bool { return x.String() == name }); got != want {
			t.Errorf("%s is found: %t", name, got)
		}
	}
}

// TestMainTestsExist: a main test that is renamed would silently lose its share of the time.
func TestMainTestsExist(t *testing.T) {
	needs.Time(t)
	t.Chdir("../../..")
	tests, err := findTests(".")
	require.NoError(t, err)
	for _, name := range mainTests {
		if !slices.ContainsFunc(tests, func(x *test) bool { return x.String() == name }) {
			t.Errorf("%s is no random test", name)
		}
	}
}

// TestTimeShare: the main tests get their share even in a search that is too short to run each other test once, and
// either class alone gets all the time.
func TestTimeShare(t *testing.T) {
	for _, c := range []struct {
		jobs, main, others int
		want               float64
	}{
		{1, len(mainTests), 360, mainShare},
		{2, len(mainTests), 360, mainShare},
		{16, len(mainTests), 360, mainShare},
		{2, 1, 1, mainShare},
		{2, 2, 0, 1},
		{2, 0, 2, 0},
	} {
		var out strings.Builder
		s := &search{duration: 20 * time.Minute, jobs: c.jobs, out: &out}
		lengths := map[*test]time.Duration{}
		for i, full := range mainTests[:c.main] {
			dir, name, _ := strings.Cut(full, ".")
			lengths[addTest(s, dir, name)] = []time.Duration{30, 1, 90, 8}[i%4] * time.Second
		}
		for i := range c.others {
			lengths[addTest(s, "other", fmt.Sprint("Test", i))] = []time.Duration{50, 300, 2000, 20_000}[i%4] * time.Millisecond
		}
		simulate(t, s, lengths)
		require.NoError(t, s.report())
		var percent float64
		_, line, _ := strings.Cut(out.String(), "The main tests (*) had ")
		if _, err := fmt.Sscan(line, &percent); err != nil || math.Abs(percent-100*c.want) > 3 {
			t.Errorf("%+v: the main tests had %s", c, line)
		}
		for _, x := range s.tests {
			if x.isMain() && x.runs == 0 {
				t.Errorf("%+v: %s had no run", c, x)
			}
		}
	}
}

func addTest(s *search, dir, name string) *test {
	x := &test{dir: dir, name: name, isSeries: true}
	s.tests = append(s.tests, x)
	return x
}

// simulate is search.run on a fake clock, for runs of fixed lengths. No job may be idle.
func simulate(t *testing.T, s *search, lengths map[*test]time.Duration) {
	type job struct {
		test        *test
		began, ends time.Time
	}
	jobs, end := make([]job, s.jobs), time.Time{}.Add(s.duration)
	for len(jobs) > 0 {
		slices.SortFunc(jobs, func(a, b job) int { return a.ends.Compare(b.ends) })
		first, now := jobs[0], jobs[0].ends
		jobs = jobs[1:]
		if first.test != nil {
			first.test.runs++
			s.finish(first.test, first.began, now)
		}
		if now.Before(end) {
			next := s.next(now)
			if next == nil {
				t.Fatal("a job is idle")
			}
			jobs = append(jobs, job{next, now, now.Add(lengths[next])})
		}
	}
}

// TestFailures: a failure and a run without a result both leave their seed and output. A skip is no run.
func TestFailures(t *testing.T) {
	t.Chdir(t.TempDir())
	const script = `echo "history of $EGGS_SEED"; case $2 in *Fails*) exit 1;; *Skips*) echo "--- SKIP: TestSkips (0s)";; esac`
	var out strings.Builder
	s := &search{dir: ".", wrapper: "sh", duration: time.Hour, jobs: 1, out: &out}
	for _, name := range []string{"TestFails", "TestSilent", "TestSkips"} {
		s.tests = append(s.tests, &test{dir: ".", name: name})
	}
	require.NoError(t, os.Mkdir("programs", 0o755))
	require.NoError(t, os.WriteFile(s.program(s.tests[0]), []byte(script), 0o644))
	s.run(t.Context())
	if s.report() == nil || len(s.failures) != 2*maxFailures || !strings.Contains(out.String(), "1 of the 3 tests had none") {
		t.Fatal(out.String())
	}
	seeds := map[int]bool{}
	for _, dir := range s.failures {
		output, _ := os.ReadFile(filepath.Join(dir, "output.txt"))
		command, _ := os.ReadFile(filepath.Join(dir, "repeat.sh"))
		var n int
		_, err := fmt.Sscanf(string(output), "history of %d", &n)
		if seeds[n] = true; err != nil || !strings.HasSuffix(string(command), fmt.Sprintf("SEED=%d\n", n)) {
			t.Errorf("%s has the output %q and the command %q", dir, output, command)
		}
	}
	if len(seeds) < 2 {
		t.Errorf("all runs had the seed %v", seeds)
	}
}
