//go:build upgrade

package upgrade

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
	"eggsfs/wire"
)

const (
	migrate = "EGGS_MIGRATE=true"
	hold    = "EGGS_HOLD_PROTOCOL=true"
)

// migrateFrom has a cluster of the release use its features, and kills it under load. The new eggsnode refuses its data
// without changing it, and the release starts again. After a second crash two nodes migrate, and are killed meanwhile.
// They must serve all that was acknowledged. The third node, whose logs are behind, joins later. Clients of either
// release are refused by nodes of the other.
func migrateFrom(t *testing.T, r release) {
	c := scenario.StartOf(t, r.bin, 3, "--block-services", "3", "--reserve", "1 MiB")
	waitProtocol(t, c, r.protocol)
	scenario.WaitHealthy(t, c)
	stored := storeOldData(t, r, c)
	refusedClients(t, c, scenario.Binaries(), wire.ReleaseOf(uint32(r.protocol)))
	first, second, late := c.Node(0), c.Node(1), c.Node(2)
	load := &crashLoad{t: t, c: c}
	load.crash(c.Nodes())

	refusedMigration(t, first, 1, "no other node reports a newer protocol")
	refusedMigration(t, first, 3, "no other node reports a newer protocol", "NOTIFY_SOCKET="+t.TempDir()+"/none")
	refusedMigration(t, first, 1, "EGGS_HOLD_PROTOCOL is set", migrate, hold)
	startNodes(t, second, late)
	refusedMigration(t, first, 1, "still runs an older release", migrate)
	scenario.StartNode(t, first)
	scenario.WaitHealthy(t, c)
	load.crash([]*cluster.Node{late}, []*cluster.Node{first, second})

	c.SetBin(scenario.Binaries())
	interruptMigration(t, first, second)
	waitProtocol(t, c, int(wire.MaxVersion))
	mount := scenario.Mount(t, c)
	stored.checkTree(mount)
	load.check(mount)

	late.Env = []string{hold}
	scenario.StartNode(t, late)
	scenario.WaitHealthy(t, c)
	if got := storedProtocol(t, late); got != wire.MaxVersion {
		t.Errorf("the node that was down has noted protocol %d, want %d", got, wire.MaxVersion)
	}
	refusedClients(t, c, r.bin, wire.ReleaseOf(wire.MinVersion))
	stored.check(mount)
	scenario.WaitHealthy(t, c)
	expectClean(t, c)
	scenario.ReplicasEqual(t, c, scenario.Library(t, c), eggs.Groups)
}

func startNodes(t *testing.T, nodes ...*cluster.Node) {
	t.Helper()
	for _, n := range nodes {
		require.NoError(t, n.Start())
	}
	for _, n := range nodes {
		require.NoError(t, n.WaitReady(t.Context()))
	}
}

func expectClean(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	if out := scenario.Run(t, c, "fsck"); !strings.HasPrefix(out, "clean: ") {
		t.Errorf("eggs fsck prints\n%s", out)
	}
}

// storedProtocol returns the protocol in a node's data directory.
func storedProtocol(t *testing.T, n *cluster.Node) uint32 {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(n.Data, "node.json"))
	require.NoError(t, err)
	var identity struct{ Protocol uint32 }
	require.NoError(t, json.Unmarshal(text, &identity))
	return identity.Protocol
}

// runNewNode starts a stopped node once with this checkout's binary, and waits until it exits.
func runNewNode(t *testing.T, n *cluster.Node, env ...string) cluster.Exit {
	t.Helper()
	defer func(bin string, env []string) { n.Bin, n.Env = bin, env }(n.Bin, n.Env)
	n.Bin, n.Env = scenario.Binaries(), env
	require.NoError(t, n.Start())
	ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
	defer cancel()
	exit, err := n.WaitExit(ctx)
	require.NoError(t, err)
	return exit
}

// refusedMigration checks that the new eggsnode exits with a code, a reason and both ways to go on. It must change
// nothing in the data directory, which also contains the disks.
func refusedMigration(t *testing.T, n *cluster.Node, code int, reason string, env ...string) {
	t.Helper()
	const list = `set -o pipefail; cd %s; find . -printf '%%y %%m %%s %%T@ %%p\n' | sort
		find . -type f -print0 | sort -z | xargs -0 cksum`
	dir := t.TempDir()
	scenario.Sh(t, "("+list+") >%s/before", n.Data, dir)
	exit := runNewNode(t, n, env...)
	for _, text := range []string{
		"the data is of " + wire.ReleaseOf(storedProtocol(t, n)), reason,
		"upgrade to " + wire.ReleaseOf(wire.MinVersion), "unmount everywhere, take a backup", migrate,
	} {
		require.NoError(t, exit.Expect(code, text))
	}
	scenario.Sh(t, "("+list+") | diff %s/before -", n.Data, dir)
}

// refusedClients checks that the command and the mount in the folder bin fail with a text. They may wait for an hour,
// so they must not retry. All nodes must run, since a client waits for one that might admit it.
func refusedClients(t *testing.T, c *cluster.Cluster, bin, text string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
	defer cancel()
	if _, err := c.EggsOf(ctx, bin, "--timeout", "1h", "ls", "/"); err == nil || ctx.Err() != nil ||
		!strings.Contains(err.Error(), text) {
		t.Errorf("%s/eggs: %v, want a refusal that says %q", bin, err, text)
	}
	dir := t.TempDir()
	defer func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) }() // if it was not refused
	out, err := exec.CommandContext(ctx, filepath.Join(bin, "eggsfuse"), "--foreground", "--timeout", "1h",
		"--key-file", c.Key(), strings.Join(c.Addrs(), ","), dir).CombinedOutput()
	if err == nil || ctx.Err() != nil || !strings.Contains(string(out), text) {
		t.Errorf("%s/eggsfuse: %v: %s, want a refusal that says %q", bin, err, out, text)
	}
}

// interruptMigration starts a majority with the new binary, and kills its nodes at seeded moments. A node has the
// variable only until it has noted the new protocol.
func interruptMigration(t *testing.T, nodes ...*cluster.Node) {
	t.Helper()
	random := seed.Rand(t, uint64(storedProtocol(t, nodes[0])))
	start := func(n *cluster.Node) {
		n.Env = nil
		if wire.NeedsMigration(storedProtocol(t, n)) {
			n.Env = []string{migrate}
		}
		require.NoError(t, n.Start())
	}
	kill := func(n *cluster.Node, within time.Duration) {
		after := time.Duration(random.Int64N(int64(within)))
		time.Sleep(after)
		if !n.Running() {
			t.Fatalf("%s has exited: %v\n%s", n.Name(), n.Err(), n.LastLog())
		}
		n.Kill()
		t.Logf("killed %s after %s, with protocol %d", n.Name(), after.Round(time.Millisecond), storedProtocol(t, n))
	}
	// A node alone writes no entry, so these two decide for themselves.
	for _, n := range nodes {
		start(n)
		kill(n, 100*time.Millisecond)
		start(n)
		wait.Until(t, n.Name()+" notes the new protocol", func() bool { return storedProtocol(t, n) == wire.MaxVersion })
		kill(n, 100*time.Millisecond)
	}
	// Groups elect their leaders one after the other, and each writes its first entry then.
	for range 2 {
		for _, n := range nodes {
			start(n)
		}
		victim, groups := nodes[random.IntN(len(nodes))], 1+random.IntN(int(eggs.Groups)/8)
		wait.Until(t, "the nodes lead some groups", func() bool { return countLeaders(nodes) >= groups })
		kill(victim, 50*time.Millisecond)
	}
	startNodes(t, nodes...)
	kill(nodes[random.IntN(len(nodes))], time.Second) // during the shards' backfills
	startNodes(t, nodes...)
}

// countLeaders returns how many groups the nodes lead. A node that is still starting leads none.
func countLeaders(nodes []*cluster.Node) (count int) {
	for _, n := range nodes {
		reply, err := http.Get("http://" + n.HTTP + "/api/node")
		if err != nil {
			continue
		}
		var status struct{ Groups []struct{ State string } }
		_ = json.NewDecoder(reply.Body).Decode(&status)
		reply.Body.Close()
		for _, g := range status.Groups {
			if g.State == "leader" {
				count++
			}
		}
	}
	return count
}
