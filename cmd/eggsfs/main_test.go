package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
)

// The test binary is eggsfs when asked to be.
func TestMain(m *testing.M) {
	if os.Getenv("EGGS_TEST_AS") == "eggsfs" {
		main()
	}
	os.Exit(m.Run())
}

// What mount(8) says reaches eggsfuse, and without that program the mount fails with a message.
func TestPassesOn(t *testing.T) {
	exe, err := os.Executable()
	require.NoError(t, err)
	dir := t.TempDir()
	run := func() (int, string) {
		c := exec.Command(exe, "host:1", "/mnt/a b", "-o", "ro,dev,suid")
		c.Env = []string{"EGGS_TEST_AS=eggsfs", "PATH=" + dir}
		out, _ := c.CombinedOutput()
		return c.ProcessState.ExitCode(), strings.TrimSpace(string(out))
	}
	if code, out := run(); code != 32 || !strings.Contains(out, "cannot start eggsfuse") {
		t.Errorf("without eggsfuse: %d %q", code, out)
	}
	script := "#!/bin/sh\nprintf '<%s>' \"$@\"\nexit 7\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "eggsfuse"), []byte(script), 0o755))
	if code, out := run(); code != 7 || out != "<host:1></mnt/a b><-o><ro,dev,suid>" {
		t.Errorf("%d %q", code, out)
	}
}
