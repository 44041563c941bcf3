package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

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
