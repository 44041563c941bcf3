package procs

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// node starts a shell script in place of eggsnode.
func node(t *testing.T, script string) *Process {
	t.Helper()
	p, err := Start(Command{
		Name: "node 1", Path: "/bin/sh", Args: []string{"-c", script}, Log: filepath.Join(t.TempDir(), "log"),
	})
	require.NoError(t, err)
	t.Cleanup(func() { p.Stop(0) })
	return p
}

// TestEnded: whoever waits for a node that ends learns at once how, and what it said last.
func TestEnded(t *testing.T) {
	p := node(t, "echo no space for data >&2; exit 3")
	for what, err := range map[string]error{
		"ready": p.WaitReady(t.Context()), "key": p.WaitKey(t.Context(), "/nonexistent/key", time.Hour),
	} {
		if err == nil || !strings.Contains(err.Error(), "exit status 3") || !strings.Contains(err.Error(), "no space for data") {
			t.Errorf("waiting for the %s: %v", what, err)
		}
	}
	if p.Running() || p.Err() == nil {
		t.Errorf("it runs: %v, error %v", p.Running(), p.Err())
	}
	if err := node(t, "exit 0").WaitReady(t.Context()); !errors.Is(err, ErrStopped) {
		t.Errorf("a node that was asked to stop: %v", err)
	}
}

// TestNotReady: a node that starts for too long is named, with the place of its log.
func TestNotReady(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	err := node(t, "exec sleep 60").WaitReady(ctx)
	if !errors.Is(err, context.Canceled) || !strings.HasPrefix(err.Error(), "node 1 is not ready: ") {
		t.Error(err)
	}
}

// TestLongLine: a node may print more than a line's buffer holds. It must not wait for somebody to read it.
func TestLongLine(t *testing.T) {
	key := filepath.Join(t.TempDir(), "key")
	p := node(t, "echo ready; head -c 1000000 /dev/zero; echo; touch "+key+"; exec sleep 60")
	require.NoError(t, p.WaitReady(t.Context()))
	require.NoError(t, p.WaitKey(t.Context(), key, time.Minute))
}

// TestStop: a node that takes too long to stop is killed, and the caller gets to know that.
func TestStop(t *testing.T) {
	deaf := node(t, "trap '' TERM; echo ready; while :; do sleep 0.01; done")
	require.NoError(t, deaf.WaitReady(t.Context()))
	if deaf.Stop(50*time.Millisecond) || deaf.Running() {
		t.Error("a node that ignores SIGTERM stopped by itself, or runs")
	}
	if p := node(t, "exec sleep 60"); !p.Stop(time.Minute) || p.Running() {
		t.Error("a node does not stop when it is asked to")
	}
	if _, err := Start(Command{Path: "/nonexistent/eggsnode", Log: os.DevNull}); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a binary that is not there: %v", err)
	}
}

// TestStopSignalsOnce: a node ends with an error at a second signal, so a second Stop sends none.
func TestStopSignalsOnce(t *testing.T) {
	p := node(t, `trap 'trap "exit 1" TERM; echo stopping >&2' TERM; echo ready; while :; do sleep 0.01; done`)
	require.NoError(t, p.WaitReady(t.Context()))
	go p.Stop(time.Minute)
	wait.Until(t, "the first signal arrives", func() bool { return strings.Contains(LogTail(p.log), "stopping") })
	if p.Stop(200 * time.Millisecond) {
		t.Errorf("the node has ended by itself: %v", p.Err())
	}
}
