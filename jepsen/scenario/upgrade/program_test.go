package upgrade

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
)

// TestReleasedProgram: a program that was written for the released Go interface still compiles, in a module of
// its own, and does what it did. Package released compares the interface name by name; this test runs it.
func TestReleasedProgram(t *testing.T) {
	needs.Mount(t)
	t.Parallel()
	program := buildProgram(t, "../../..")
	c := scenario.Start(t, 1, "--reserve", "1 MiB")
	if out := runProgram(t, c, program, "new library"); out != "done" {
		t.Errorf("the program printed %q, want %q", out, "done")
	}
}

// buildProgram compiles testdata/program against the checkout of EggsFS in the folder tree.
func buildProgram(t *testing.T, tree string) string {
	t.Helper()
	tree, err := filepath.Abs(tree)
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/program")))
	mod, err := os.ReadFile(filepath.Join(tree, "go.mod"))
	require.NoError(t, err)
	// It needs the versions of other modules that EggsFS needs.
	head := "module program\n\nrequire eggsfs v0.0.0\n\nreplace eggsfs => " + tree + "\n"
	text := strings.Replace(string(mod), "module eggsfs\n", head, 1)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte(text), 0o600))
	sum, err := os.ReadFile(filepath.Join(tree, "go.sum"))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.sum"), sum, 0o600))
	// In a workspace, Go reuses the packages that it has compiled for the checkout's own programs.
	cmd := exec.Command("sh", "-ec", `go work init . "$0"; go build -mod=readonly -ldflags='-s -w' -o program .`, tree)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GOWORK="+filepath.Join(dir, "go.work"))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("a program that compiled with the release does not compile: %v\n%s", err, out)
	}
	return filepath.Join(dir, "program")
}

// runProgram runs it in a new folder of that name and returns what it printed.
func runProgram(t *testing.T, c *cluster.Cluster, program, folder string) string {
	t.Helper()
	out, err := exec.Command(program, strings.Join(c.Addrs(), ","), c.Key(), folder).CombinedOutput()
	if err != nil {
		t.Fatalf("the program failed: %v\n%s", err, out)
	}
	return strings.TrimSpace(string(out))
}
