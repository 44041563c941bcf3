package growth

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bigtree"
	"eggsfs/internal/testing/bigtree/loader"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/promtool"
	"eggsfs/jepsen/scenario"
)

// laboratory is a cluster with generated files in the volume /v, and a few real ones in /v/real. The volume has a
// mirror and a copy in a store. Both precede the generated files, and so take them for copied.
type laboratory struct {
	*cluster.Cluster
	t    *testing.T
	vars map[string]string // for command lines
}

// newLaboratory generates files in /v/tree, and flat more in the directory /other/flat. The first node has all metadata.
func newLaboratory(t *testing.T, files, flat int) *laboratory {
	l := &laboratory{t: t, Cluster: scenario.StartBelow(t, os.TempDir(), cluster.Config{
		Bin: scenario.Binaries(), Nodes: 3, Voters: 1, Timeout: wait.Limit,
		Args: strings.Fields("--block-services 2 --reserve 1MiB --memory-target 768MiB --backup-dir off --gc-interval 1h"),
		NodeArgs: func(i int) []string {
			return map[int][]string{1: {"--roles=block"}, 2: {"--roles=block"}, 3: {"--roles=meta"}, 4: {"--roles=meta"}}[i]
		},
	})}
	temp := t.TempDir()
	l.vars = map[string]string{
		"T": temp, "NODE": l.Node(1).Addr, "STORE": temp + "/store --job j --state-dir " + temp + "/state",
	}
	scenario.Sh(t, "cd %s; mkdir -p real/{0..9} state; for f in real/{0..9}/{0..19}; do echo $f >$f; done", temp)
	l.run(`volume make /v; volume make /replica; volume make /spare; mkdir -p /v/tree /other/flat; put -r $T/real /v;
		key make v --role client --volume /v -o $T/v.key; mirror follow /replica $NODE/;
		mirror run /replica --once --source-key-file $T/v.key; store copy /v $STORE`)
	scenario.WaitHealthy(t, l.Cluster)
	c := l.client()
	l.vars["DISK"] = eggs.DiskID(c.Routes().Disks[0].Id).String()
	trees := []bigtree.Tree{
		bigtree.Of(l.id(c, "/v/tree"), l.id(c, "/v"), files),
		bigtree.Of(l.id(c, "/replica/tree"), l.id(c, "/replica"), min(files/10, 200_000)),
		{Top: l.id(c, "/other/flat"), Files: flat},
	}
	l.vars["G"] = "/v/tree" + strings.Repeat("/d0", len(trees[0].Fanouts))
	require.NoError(t, c.Close())
	var data []string
	for _, n := range l.Nodes() {
		require.NoError(t, n.Stop())
		data = append(data, n.Data)
	}
	l.timed("load", func() { loader.Load(t, data, trees...) })
	l.timed("start", func() { require.NoError(t, l.Start(t.Context())) })
	scenario.WaitHealthy(t, l.Cluster)
	t.Logf("the metadata takes %s", scenario.Sh(t, "du -sh %s/state || :", data[0]))
	return l
}

func (l *laboratory) client() *client.Client {
	c, err := l.Client(l.t.Context())
	require.NoError(l.t, err)
	return c
}

func (l *laboratory) id(c *client.Client, path string) eggs.InodeID {
	a, err := c.Walk(l.t.Context(), path)
	require.NoError(l.t, err)
	return a.ID
}

// change makes 100 changes between 24 snapshots: moves, links, modes of moved files, removals, and a deleted tree.
func (l *laboratory) change() {
	t, ctx, c := l.t, l.t.Context(), l.client()
	defer c.Close()
	for i := range 24 {
		_, err := c.MakeSnapshot(ctx, l.id(c, "/v"), fmt.Sprint("s", i), client.SnapshotOptions{})
		require.NoError(t, err)
		from, to := l.id(c, fmt.Sprint("/v/real/", i%8)), l.id(c, fmt.Sprint("/v/real/", (i+1)%8))
		name, moved := func(k int) string { return fmt.Sprint(1 + i/8*3 + k) }, fmt.Sprint("moved", i)
		require.NoError(t, errors.Join(c.Rename(ctx, from, name(0), to, moved, false), c.Unlink(ctx, from, name(1), 0)))
		_, err = c.Link(ctx, from, name(2), to, fmt.Sprint("link", i))
		require.NoError(t, err)
		_, err = c.SetAttr(ctx, l.id(c, fmt.Sprintf("/v/real/%d/%s", (i+1)%8, moved)), client.SetAttr{Mode: new(uint32(0o600))})
		require.NoError(t, err)
	}
	l.run("rm -r /v/real/8 /v/real/9/9; mv /v/real/9/8 /v/real; mkdir /v/real/new")
}

func (l *laboratory) args(line string) []string {
	return strings.Fields(os.Expand(line, func(name string) string { return l.vars[name] }))
}

// run runs commands of eggs without a time limit, and discards their output.
func (l *laboratory) run(lines string) (peakMiB int64) {
	l.t.Helper()
	for _, line := range linesOf(lines) {
		cmd := exec.CommandContext(l.t.Context(), filepath.Join(scenario.Binaries(), "eggs"), l.args(line)...)
		cmd.Env = append(os.Environ(), "EGGS_CLUSTER="+strings.Join(l.Addrs(), ","), "EGGS_KEY_FILE="+l.Key())
		var messages bytes.Buffer
		cmd.Stderr = &messages
		require.NoError(l.t, cmd.Start())
		done := make(chan error)
		go func() { done <- cmd.Wait() }()
		for running := true; running; {
			select {
			case err := <-done:
				if running = false; err != nil {
					l.t.Errorf("eggs %s: %v\n%s", line, err, &messages)
				}
			case <-time.After(200 * time.Millisecond): // its rusage would include this process
				peakMiB = max(peakMiB, peakOf(cmd.Process.Pid))
			}
		}
	}
	return peakMiB
}

// peakOf returns the most MiB that a process has had resident, or 0 if it has ended.
func peakOf(pid int) (n int64) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	_, _ = fmt.Sscan(rest, &n)
	return n >> 10
}

func (l *laboratory) timed(what string, f func()) {
	began := time.Now()
	f()
	l.t.Logf("%7.2f s  %s", time.Since(began).Seconds(), what)
}

// measure returns how many keys a command reads.
func (l *laboratory) measure(line string) int {
	count := func() int {
		s, err := promtool.Get(map[string]string{"n1": l.Node(0).HTTP})
		require.NoError(l.t, err)
		return int(s.Sum("eggsfs_client_keys_read_total"))
	}
	before, began := count(), time.Now()
	l.run(line)
	took, keys := time.Since(began), count()-before
	l.t.Logf("%7.2f s %8d keys  %s", took.Seconds(), keys, line)
	return keys
}
