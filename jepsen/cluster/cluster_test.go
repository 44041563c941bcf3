package cluster

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/procs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// fake is a server in two lines: the harness's own code is what is tested.
const fake = `#!/bin/sh
while [ $# -gt 0 ]; do
  case $1 in --key-file) key=$2;; --data) data=$2;; esac
  shift
done
mkdir -p "$data"; touch "$key" "$data/node.json"
echo "ready, and more"
exec sleep 60
`

// TestCluster starts, pauses, kills and stops nodes, on loopback addresses and in
// namespaces, so that a fault does what its name says.
func TestCluster(t *testing.T) {
	bin := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(bin, "eggsnode"), []byte(fake), 0o755))
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for _, network := range []bool{false, true} {
		if network {
			needs.Root(t)
			needs.Programs(t, "ip", "nft")
		}
		c, err := New(Config{Bin: bin, Dir: t.TempDir(), Nodes: 3, Network: network})
		require.NoError(t, err)
		defer c.Close()
		require.NoError(t, c.Start(ctx))
		if network != (c.Network() != nil) {
			t.Fatal("a network is there, or is not, against what was asked")
		}
		b, err := os.ReadFile(c.Node(2).Log())
		if err != nil || !strings.Contains(string(b), "--join "+c.Node(0).Addr+","+c.Node(1).Addr) {
			t.Fatalf("node 3 was not told whom to join: %v\n%s", err, b)
		}
		n := c.Node(1)
		n.Pause()
		wait.Until(t, "the paused process is stopped", func() bool { return processState(t, n.PID()) == "T" })
		n.PowerOff()
		if n.Running() || n.Err() == nil {
			t.Fatal("a killed node runs")
		}
		started := make(chan error)
		go func() { started <- n.Start() }()
		select {
		case <-started:
			t.Fatal("another fault's end has started a node that has no power")
		case <-time.After(100 * time.Millisecond):
		}
		n.PowerOn()
		if err := <-started; err != nil || !n.Running() {
			t.Fatal("a node does not start when it has power again", err)
		}
		n.Kill()
		n.SetRemoved()
		if len(c.Addrs()) != 2 {
			t.Fatal("a removed node's address is given out")
		}
		if err := c.Start(ctx); err != nil || n.Running() {
			t.Fatal("a removed node was started", err)
		}
		if err := c.Node(2).Stop(); err == nil || c.Node(2).Running() { // sh's child dies of the signal
			t.Fatal("a stopped node runs", err)
		}
	}
}

// TestStoppedBeforeReady: a node that one fault's end stops while another's waits for it is no failure of the node.
func TestStoppedBeforeReady(t *testing.T) {
	bin := t.TempDir()
	slow := "#!/bin/sh\ntrap 'exit 0' TERM\necho here >&2\nsleep 9 >/dev/null 2>&1 & wait\n"
	require.NoError(t, os.WriteFile(filepath.Join(bin, "eggsnode"), []byte(slow), 0o755))
	c, err := New(Config{Bin: bin, Dir: t.TempDir(), Nodes: 1})
	require.NoError(t, err)
	defer c.Close()
	n := c.Node(0)
	require.NoError(t, n.Start())
	wait.Until(t, "the node has set its trap", func() bool { return strings.Contains(n.LogTail(), "here") })
	go func() { _ = n.Stop() }()
	if err := n.WaitReady(t.Context()); !errors.Is(err, procs.ErrStopped) {
		t.Fatal(err)
	}
}

// processState returns the state's letter from /proc.
func processState(t *testing.T, pid int) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "stat"))
	require.NoError(t, err)
	return string(b)[strings.LastIndex(string(b), ")")+2:][:1]
}
