package fuse

import (
	"flag"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/needs"
)

// parallelTests is the default of -parallel. It exceeds the processors of a small machine, since tests of a mount spend
// much of their time waiting for the kernel or for another program.
const parallelTests = "4"

// inOwnProcess runs a top-level test in a new process, in parallel with the others that call it, and reports true. In
// that process it reports false, and the test goes on. It is for tests that take long.
//
// Tests must not call t.Parallel instead. A program that one test starts inherits the open files of all others, and so
// closes them and delays their RELEASE. The mount also searches the children of a process that closes a file.
func inOwnProcess(t *testing.T) bool {
	const variable = "EGGS_TEST_OWN_PROCESS"
	if os.Getenv(variable) != "" {
		return false
	}
	t.Helper()
	needs.Mount(t)
	t.Parallel()
	run := "^" + t.Name() + "$"
	if _, subtests, ok := strings.Cut(flag.Lookup("test.run").Value.String(), "/"); ok {
		run += "/" + subtests
	}
	args := []string{"-test.v", "-test.run=" + run}
	if deadline, ok := t.Deadline(); ok { // a test that hangs prints its stacks before this process gives up
		args = append(args, "-test.timeout="+(time.Until(deadline)*9/10).String())
	}
	flag.Visit(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") || f.Name == "test.skip" || f.Name == "test.gocoverdir" {
			args = append(args, "-"+f.Name+"="+f.Value.String())
		}
	})
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	c := exec.Command(exe, args...)
	c.Env = append(os.Environ(), variable+"=1")
	out, err := c.CombinedOutput()
	if c.ProcessState == nil {
		t.Fatal(err)
	}
	t.Logf("%v of processor time\n%s", c.ProcessState.UserTime()+c.ProcessState.SystemTime(), out)
	switch {
	case err != nil || !strings.Contains(string(out), "=== RUN   "+t.Name()):
		t.Errorf("the test's process: %v", err)
	case strings.Contains(string(out), "--- SKIP"):
		t.Skip("skipped in its own process, whose output has the reason")
	}
	return true
}
