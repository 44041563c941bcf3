package recovery

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/mutants"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/patch"
	"eggsfs/internal/testing/programs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
)

// buildWithPanics returns a folder of programs whose eggsnode has mutants.Panics.
func buildWithPanics(t *testing.T) string {
	top, err := filepath.Abs("../../..")
	require.NoError(t, err)
	overlay, err := patch.Overlay(top, t.TempDir(), []patch.Patch{mutants.Panics})
	require.NoError(t, err)
	bin := t.TempDir()
	out, err := exec.Command("go", "build", "-C", top, "-overlay", overlay, "-o", bin+"/", "./cmd/eggsnode").CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	scenario.Sh(t, `cp %s/eggs %s`, scenario.Binaries(), bin)
	return bin
}

// TestOneBug: panics in a query and in the collector cost that work. One in Apply, at a step of a mkdir, stops one
// shard. Everything else goes on, no node crashes, and a rolling upgrade to a corrected program brings all files back.
func TestOneBug(t *testing.T) {
	needs.Mount(t)
	needs.Time(t)
	traces := filepath.Join(t.TempDir(), "traces")
	require.NoError(t, os.WriteFile(traces, nil, 0o600))
	c := scenario.StartBelow(t, os.TempDir(), cluster.Config{
		Bin: buildWithPanics(t), Nodes: 3, Args: []string{"--gc-interval", "1s", "--reserve", "1 MiB"},
		Env: []string{patch.Variable + "=" + mutants.Panics.Name, programs.TracesVariable + "=" + traces},
	})
	scenario.WaitHealthy(t, c)
	for _, n := range c.Nodes() { // as after hours with the bug, so that the test need not wait for gaps between restarts
		require.NoError(t, n.Stop())
		record := fmt.Appendf(nil, `{"retries": {"count": 20, "last": %d}}`, time.Now().UnixNano())
		require.NoError(t, os.WriteFile(filepath.Join(n.Data, "outages.json"), record, 0o600))
		scenario.StartNode(t, n)
	}
	scenario.WaitHealthy(t, c)
	cl, err := c.Client(t.Context())
	require.NoError(t, err)
	defer cl.Close()
	anna := mkdirOutsideRootShard(t, cl)
	content := filepath.Join(t.TempDir(), "content")
	scenario.Sh(t, "head -c 3M /dev/urandom >%s", content)
	scenario.Run(t, c, "policy", "set", "--yes", "/", "snapshot=1s")
	scenario.Run(t, c, "put", content, anna+"/kept")
	scenario.Run(t, c, "put", content, "/bug-in-collector")
	scenario.Run(t, c, "rm", "/bug-in-collector")
	scenario.WaitOutput(t, c, "has met a bug in internal/maintenance/gc.(*history).name", "status")
	scenario.Run(t, c, "ln", "-s", "bug-in-query", "/link")
	if _, err := c.Eggs(t.Context(), "ls", "-l", "/"); err == nil || !strings.Contains(err.Error(), "internal error") {
		t.Errorf("the query ended with %v", err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	_, err = c.Eggs(ctx, "mkdir", anna+"/bug-in-apply")
	if cancel(); err == nil {
		t.Fatal("the mkdir has succeeded")
	}
	scenario.WaitOutput(t, c, "a bug has stopped 1 of 257 groups", "status")
	status := scenario.Run(t, c, "status")
	named := regexp.MustCompile(`raftshard\.\(\*Machine\)\.Apply has stopped replicas on node .*: group \d+ at entry \d+`)
	if !named.MatchString(status) || strings.Contains(status, "bug-in-") {
		t.Errorf("the status:\n%s", status)
	}
	scenario.Run(t, c, "bench", "--only", "mkdir", "--count", "8500", "--callers", "128", "--dirs", "1",
		"--keep", "dirs") // all shards
	scenario.WaitOutput(t, c, "more transactions", "status")

	nodes := c.Nodes() // those that have met the bug come first, as the runbook says
	if !strings.Contains(nodes[0].LastLog(), "has stopped a replica") {
		slices.Reverse(nodes)
	}
	for i, n := range nodes {
		if n.Err() != nil {
			t.Fatalf("%s has ended: %v", n.Name(), n.Err())
		}
		scenario.WaitOutput(t, c, "", "node", "ok-to-stop", n.Addr)
		require.NoError(t, n.Stop())
		if i == 0 {
			checkRescue(t, c, n)
			scenario.StartNode(t, n) // with the same program
			awaitProbe(t, n, "/readyz?redundant")
			require.NoError(t, n.Stop())
		}
		n.Bin = scenario.Binaries()
		scenario.StartNode(t, n)
	}
	scenario.WaitHealthy(t, c)
	want, err := os.ReadFile(content)
	require.NoError(t, err)
	if got := scenario.Run(t, c, "cat", anna+"/kept"); got != string(want) {
		t.Errorf("the file in the stopped shard has changed: %d bytes, want %d", len(got), len(want))
	}
	scenario.WaitOutput(t, c, "bug-in-apply", "ls", anna)
	scenario.Run(t, c, "scrub", anna)
	scenario.Run(t, c, "fsck")
	text, err := os.ReadFile(traces)
	require.NoError(t, err)
	if all := strings.Count(string(text), "[contained]"); all < 3 || all != strings.Count(string(text), "panic: planted") {
		t.Errorf("the nodes have contained\n%s", text)
	}
}

// TestNodeTriesAgain: a single node restarts for its stopped replica, without a service manager. It stays the same
// process with the same program, also if that was replaced. It waits while its settings are wrong or its key is gone.
// It survives a CPU profile.
func TestNodeTriesAgain(t *testing.T) {
	needs.Time(t)
	dir, bin := t.TempDir(), buildWithPanics(t)
	traces := filepath.Join(dir, "traces")
	require.NoError(t, os.WriteFile(traces, nil, 0o600))
	profiler, err := cluster.FreeAddr()
	require.NoError(t, err)
	scenario.Sh(t, "echo 'pprof: %s' >%s/good.yaml", profiler, dir)
	start := func(settings string) *cluster.Cluster {
		scenario.Sh(t, "echo 'reserve: 1 MiB' >>%s/%s", dir, settings)
		return scenario.StartBelow(t, os.TempDir(), cluster.Config{
			Bin: bin, Nodes: 1, Args: []string{"--config", filepath.Join(dir, settings)},
			Env: []string{patch.Variable + "=" + mutants.Panics.Name, programs.TracesVariable + "=" + traces},
		})
	}
	good, edited, keyless := start("good.yaml"), start("edited.yaml"), start("keyless.yaml")
	go func() { // its timer outlived exec(2), and killed the new program
		if r, err := http.Get("http://" + profiler + "/debug/pprof/profile?seconds=600"); err == nil {
			r.Body.Close()
		}
	}()
	key := keyless.Key()
	scenario.Sh(t, "echo 'reserv: 1 MiB' >%s/edited.yaml; ln -sf /bin/false %s/eggsnode", dir, bin)
	for _, c := range []*cluster.Cluster{good, edited, keyless} {
		cl, err := c.Client(t.Context())
		require.NoError(t, err)
		defer cl.Close()
		anna, err := cl.Walk(t.Context(), mkdirOutsideRootShard(t, cl))
		require.NoError(t, err)
		if c == keyless {
			scenario.Sh(t, "mv %s %[1]s.away", key)
		}
		go cl.Symlink(t.Context(), anna.ID, "link", "bug-in-apply", client.CreateOptions{}) // it waits for the shard
	}
	wait.Until(t, "the node misses its key", func() bool {
		return strings.Contains(keyless.Nodes()[0].LastLog(), "does not restart for its stopped replica")
	})
	scenario.Sh(t, "mv %s.away %[1]s", key)
	scenario.WaitOutput(t, good, ", last for a bug in raftshard", "status")
	scenario.WaitOutput(t, good, "a bug has stopped 1 of 257 groups", "status")
	// The counter was reset, so the alert missed a bug that the restart had cured.
	metrics := scenario.Sh(t, "curl -fsS --noproxy '*' http://%s/metrics", good.Nodes()[0].HTTP)
	if !regexp.MustCompile(`(?m)^eggsfs_node_bugs_total\S* ([2-9]|\d\d+)$`).MatchString(metrics) {
		t.Error("eggsfs_node_bugs_total lacks the bug from before the restart")
	}
	if name := scenario.Sh(t, "cat /proc/%d/comm", good.Nodes()[0].PID()); strings.TrimSpace(name) != "eggsnode" {
		t.Errorf("the process is called %q", name)
	}
	scenario.WaitOutput(t, edited, "but 'eggsnode --check' fails", "status")
	scenario.Run(t, good, "stat", "/")
	scenario.Run(t, edited, "stat", "/")
	scenario.Run(t, keyless, "stat", "/")
}

func mkdirOutsideRootShard(t *testing.T, cl *client.Client) (path string) {
	for i := 0; ; i++ {
		name := fmt.Sprint("anna", i)
		a, err := cl.Mkdir(t.Context(), eggs.Root, name, client.CreateOptions{Mode: 0o755})
		require.NoError(t, err)
		if a.ID.Shard() != eggs.Root.Shard() {
			return "/" + name
		}
	}
}

// checkRescue makes a backup of a stopped node that has the entry in its log.
func checkRescue(t *testing.T, c *cluster.Cluster, n *cluster.Node) {
	file := filepath.Join(t.TempDir(), "rescue.backup")
	out := scenario.Sh(t, "%s=%s %s= %s/eggsnode --data %s --export %s 2>&1", // eggs would drop the variables
		patch.Variable, mutants.Panics.Name, programs.TracesVariable, n.Bin, n.Data, file)
	if !regexp.MustCompile(`does not have entries \d+ to \d+ of group \d+: internal error in raftshard`).MatchString(out) {
		t.Errorf("eggs backup --data:\n%s", out)
	}
	scenario.Run(t, c, "restore", "--check", file)
}

func awaitProbe(t *testing.T, n *cluster.Node, path string) {
	wait.NoError(t, path+" succeeds", func() error {
		r, err := http.Get("http://" + n.HTTP + path)
		if err != nil {
			return err
		}
		defer r.Body.Close()
		if text, _ := io.ReadAll(r.Body); r.StatusCode != http.StatusOK {
			time.Sleep(scenario.PollPause)
			return fmt.Errorf("%s", text)
		}
		return nil
	})
}
