//go:build kubernetes

package kubetest

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"
)

const (
	// limit bounds each command and each wait. The kubelet repeats some steps only after two minutes.
	limit = 6 * time.Minute
	// pollInterval is long, because most conditions cost a run of kubectl.
	pollInterval = time.Second
)

// try runs a program with an input, and returns its trimmed output. An error includes the program's messages.
func try(input string, command ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	var stderr strings.Builder
	cmd.Stdin, cmd.Stderr, cmd.WaitDelay = strings.NewReader(input), &stderr, time.Minute
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", strings.Join(command, " "), err, out, stderr.String())
	}
	return strings.TrimSpace(string(out)), err
}

func run(t *testing.T, command ...string) string {
	t.Helper()
	out, err := try("", command...)
	check(t, err)
	return out
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// await returns when the condition returns nil, and fails the test after limit.
func await(t *testing.T, what string, condition func() error) {
	t.Helper()
	for start := time.Now(); ; time.Sleep(pollInterval) {
		err := condition()
		if err == nil {
			return
		}
		if time.Since(start) > limit {
			t.Fatalf("timed out after %v waiting for %s: %v", limit, what, err)
		}
	}
}

// succeeds is the condition that a command succeeds.
func succeeds(command ...string) func() error {
	return func() error {
		_, err := try("", command...)
		return err
	}
}

// prints is the condition that a command succeeds with an output.
func prints(want string, command ...string) func() error {
	return func() error {
		got, err := try("", command...)
		if err == nil && got != want {
			err = fmt.Errorf("%s: got %q, want %q", strings.Join(command, " "), got, want)
		}
		return err
	}
}

// fails is the condition that a command fails with a message.
func fails(message string, command ...string) func() error {
	return func() error {
		out, err := try("", command...)
		if err == nil {
			return fmt.Errorf("%s: succeeded with %q, want %q", strings.Join(command, " "), out, message)
		}
		if !strings.Contains(err.Error(), message) {
			return fmt.Errorf("want %q: %w", message, err)
		}
		return nil
	}
}
