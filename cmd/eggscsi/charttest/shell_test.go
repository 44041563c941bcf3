package charttest

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/internal/testing/needs"
)

const (
	repository = "../../.."
	chart      = repository + "/packaging/helm/eggsfs"
)

// shell runs the tools with a home directory of its own, and without the caller's variables, so that they can reach
// only the test's API server.
type shell struct{ home string }

func newShell(t *testing.T) shell {
	needs.Programs(t, "helm")
	return shell{t.TempDir()}
}

func (s shell) path(name string) string { return filepath.Join(s.home, name) }

func (s shell) command(tool string, args ...string) *exec.Cmd {
	cmd := exec.Command(tool, args...)
	cmd.Env = []string{"HOME=" + s.home, "KUBECONFIG=" + s.path("kubeconfig")}
	return cmd
}

// try returns a tool's standard output and standard error.
func (s shell) try(input, tool string, args ...string) (string, string, error) {
	var stderr strings.Builder
	cmd := s.command(tool, args...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %s: %w\n%s", tool, strings.Join(args, " "), err, stderr.String())
	}
	return string(out), stderr.String(), err
}

func (s shell) run(t *testing.T, tool string, args ...string) string {
	t.Helper()
	out, _, err := s.try("", tool, args...)
	check(t, err)
	return out
}

// refuse expects helm to fail with a message.
func (s shell) refuse(t *testing.T, message string, args ...string) {
	t.Helper()
	if _, stderr, err := s.try("", "helm", args...); err == nil || !strings.Contains(stderr, message) {
		t.Errorf("helm %s: want a failure with %q, got: %v", strings.Join(args, " "), message, err)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
