package main

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/cmd/eggs/internal/load"
	"eggsfs/internal/testing/require"
)

// runBench runs the command as a user would and returns its results by action.
func runBench(t *testing.T, args ...string) (map[string]load.Result, error) {
	t.Helper()
	cmd := newRoot(&cli.Options{})
	cmd.SetArgs(append([]string{"bench", "-o", "json"}, args...))
	var err error
	text := clitest.Capture(t, func() { err = cmd.Execute() }, &os.Stdout)
	if err != nil {
		return nil, err
	}
	var all []load.Result
	if err := json.Unmarshal([]byte(text), &all); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	got := map[string]load.Result{}
	for _, b := range all {
		got[b.Action] = b
	}
	return got, nil
}

// TestBenchFolder: every action does as much as it says, and the folder of the run is gone afterwards.
func TestBenchFolder(t *testing.T) {
	dir := t.TempDir()
	got, err := runBench(t, "--dir", dir, "--callers", "4", "--count", "50", "--stream", "2", "--streams", "2",
		"--random", "30", "--fsync", "--dirs", "3")
	require.NoError(t, err)
	for action, count := range map[string]int{
		"create": 50, "stat": 50, "mkdir": 50, "move": 100, "movedir": 100, "names": 100, "list": 100, "write": 4, "read": 4, "reread": 4,
		"random": 30, "unlink": 50, "rmdir": 50,
	} {
		if r := got[action]; r.Count != count || r.Rate <= 0 {
			t.Errorf("%s: %+v, want %d", action, r, count)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left: %v, %v", left, err)
	}
}

// TestBenchReuse: what --keep left can be measured again, through another mount, and a limit of time ends
// an action without breaking those that build on it.
func TestBenchReuse(t *testing.T) {
	dir := t.TempDir()
	got, err := runBench(t, "--dir", dir, "--keep", "x", "--only", "create,write", "--count", "20", "--stream", "1")
	if err != nil || len(got) != 2 {
		t.Fatalf("%+v, %v", got, err)
	}
	got, err = runBench(t, "--dir", dir, "--reuse", "x", "--only", "stat,list,read", "--count", "20", "--stream", "1")
	if err != nil || len(got) != 3 || got["stat"].Count != 20 || got["list"].Count != 20 || got["read"].Count != 1 {
		t.Fatalf("%+v, %v", got, err)
	}
	for _, limit := range []string{"1ns", "20ms"} { // the first has passed before any caller runs
		got, err = runBench(t, "--dir", dir, "--only", "create,unlink", "--count", "1000000", "--limit", limit)
		if err != nil || got["create"].Count < 1 || got["unlink"].Count < 1 {
			t.Fatalf("--limit %s: %+v, %v", limit, got, err)
		}
	}
	require.NoError(t, os.Truncate(filepath.Join(dir, "x", "large0"), 5))
	if _, err = runBench(t, "--dir", dir, "--reuse", "x", "--only", "read", "--stream", "1"); err == nil {
		t.Error("a large file that is not whole was read without complaint")
	}
}

// TestBenchUsage: invalid flags are rejected before anything is created.
func TestBenchUsage(t *testing.T) {
	for _, c := range []struct{ args, say string }{
		{"--callers 0", "must be positive"},
		{"--size -1", "it is negative"},
		{"--limit -1s", "must not be negative"},
		{"--only create,fly", "fly"},
		{"--reuse x", "--reuse needs --only"},
		{"--pids 1,x", "is not a process id"},
		{"--pids 99999999", "is not a process id"},
		{"--only read", "needs --stream"},
		{"--cold", "needs --stream"},
	} {
		_, err := runBench(t, append(strings.Fields(c.args), "--dir", t.TempDir())...)
		if _, usage := errors.AsType[cli.UsageError](err); !usage || !strings.Contains(err.Error(), c.say) {
			t.Errorf("bench %s: %v, want usage with %q", c.args, err, c.say)
		}
	}
}
