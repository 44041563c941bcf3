package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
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

// TestPutInterrupted: Ctrl-C ends "eggs put PIPE /x" also while nobody writes to the pipe.
func TestPutInterrupted(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, _, err := openLocal(ctx, pipe); !errors.Is(err, context.Canceled) {
		t.Fatalf("open: %v", err)
	}
	w, err := os.OpenFile(pipe, os.O_RDWR, 0) // lets go whoever waits
	require.NoError(t, err)
	defer w.Close()
	f, size, _, err := openLocal(t.Context(), pipe)
	if err != nil || size != -1 {
		t.Fatalf("a pipe with a writer: size %d, %v", size, err)
	}
	defer f.Close()
	ctx, cancel = context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		_, err := (&interruptible{ctx, f}).Read(make([]byte, 1))
		done <- err
	}()
	cancel()
	if err := <-done; !errors.Is(err, context.Canceled) {
		t.Fatalf("read: %v", err)
	}
}
