package main

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/testing/require"
)

// TestLostOutput: "eggs ls / > FILE" on a full disk once ended with 0 and an empty list, which a script takes for an
// empty directory.
func TestLostOutput(t *testing.T) {
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	require.NoError(t, err)
	defer full.Close()
	was, out := os.Stdout, *cli.Stdout
	defer func() { os.Stdout, *cli.Stdout = was, out }()
	for _, line := range []string{"version", "help", "ls --help", "completion bash"} {
		os.Stdout, *cli.Stdout = full, cli.Output{}
		if err := execute(t.Context(), strings.Fields(line)); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("eggs %s: the output is lost, and the command returns %v", line, err)
		}
	}
}
