package backup_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/cut"
	"eggsfs/internal/client/keys"
	"eggsfs/internal/maintenance/backup"
	"eggsfs/internal/maintenance/fsck"
	"eggsfs/internal/node"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/testbackup"
	"eggsfs/internal/testing/testnode"
	"eggsfs/internal/testing/testtree"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

func config(data string) node.Config {
	return testnode.Config(data, 6)
}

// open starts a cluster of one node, or goes on with it.
func open(t testing.TB, data string) (*client.Client, func()) {
	cfg := config(data)
	n := testnode.Start(t, cfg)
	c := dial(t, n, cfg, false)
	return c, func() {
		select {
		case err := <-n.Failed(): // an automatic backup has the node dial itself, which once looked like a clone
			t.Errorf("the node must stop: %v", err)
		default:
		}
		c.Close()
		n.Close()
	}
}

func dial(t testing.TB, n *node.Node, cfg node.Config, writeBehind bool) *client.Client {
	c, err := client.Open(t.Context(), client.Config{
		Addrs: []string{n.Addr()}, KeyFile: filepath.Join(cfg.Data, "cluster.key"), WriteBehind: writeBehind,
		Network: cfg.Network,
	})
	require.NoError(t, err)
	return c
}

func put(t testing.TB, c *client.Client, dir eggs.InodeID, name string, size int) {
	t.Helper()
	data := bytes.Repeat([]byte(name), size/len(name))
	testtree.Write(t.Context(), t, c, dir, name, data, client.CreateOptions{Mode: 0o640})
}

// get fails unless a file is as put made it.
func get(t testing.TB, c *client.Client, path string) {
	t.Helper()
	a, err := c.Walk(t.Context(), path)
	require.NoError(t, err)
	f, err := c.Open(t.Context(), a.ID)
	require.NoError(t, err)
	defer f.Close()
	b, err := io.ReadAll(io.NewSectionReader(f, 0, f.Size()))
	require.NoError(t, err)
	if name := filepath.Base(path); len(b) == 0 || len(bytes.ReplaceAll(b, []byte(name), nil)) > 0 {
		t.Errorf("%s holds other bytes than were written", path)
	}
}

// TestRestore loses all metadata of a cluster, and the changes after the backup. What the backup has is there again,
// with the blocks that never left their disks, and new files take the place of no old ones.
func TestRestore(t *testing.T) {
	needs.Time(t)
	data := t.TempDir()
	c, stop := open(t, data)
	dir := memcluster.Mkdir(t, c, eggs.Root, "dir")
	for i := range 12 {
		put(t, c, dir, fmt.Sprint("file", i), 30+i%3*40_000)
	}
	var file bytes.Buffer
	_, err := testbackup.Write(t.Context(), c, &file, nil)
	require.NoError(t, err)
	put(t, c, dir, "later", 80_000)
	path := filepath.Join(t.TempDir(), "b")
	require.NoError(t, os.WriteFile(path, file.Bytes(), 0o600))
	beside := filepath.Join(t.TempDir(), "beside")
	if _, err := node.Restore(config(beside), path, node.RestoreOptions{}); eggs.KindOf(err) != eggs.InUse {
		t.Errorf("restored beside the running cluster: %v", err)
	}
	if _, err := os.Stat(beside); err == nil {
		t.Error("a refused restore made a data directory")
	}
	stop()

	if _, err := node.Restore(config(data), path, node.RestoreOptions{}); eggs.KindOf(err) != eggs.Exist {
		t.Fatalf("restored over a node: %v", err)
	}
	get0, stop := open(t, data) // the refusal left it as it was
	get(t, get0, "/dir/later")
	stop()
	for _, name := range []string{"node.json", "raft.log", "raft.log.journal", "state"} {
		require.NoError(t, os.RemoveAll(filepath.Join(data, name)))
	}
	r, err := node.Restore(config(data), path, node.RestoreOptions{})
	require.NoError(t, err)
	if len(r.Faults) > 0 || r.Groups != eggs.Groups || r.NewCluster.String() == r.Cluster {
		t.Errorf("restored %+v", r)
	}

	c, stop = open(t, data)
	defer stop()
	for i := range 12 {
		get(t, c, fmt.Sprint("/dir/file", i))
	}
	if _, err := c.Walk(t.Context(), "/dir/later"); eggs.KindOf(err) != eggs.NotExist {
		t.Errorf("a file that is not in the backup: %v", err)
	}
	for i := range 6 {
		put(t, c, dir, fmt.Sprint("new", i), 80_000)
		get(t, c, fmt.Sprint("/dir/new", i))
	}
	memcluster.Mkdir(t, c, dir, "new")
	for i := range 2 {
		r, err := fsck.Run(t.Context(), fsck.Config{Client: c, Repair: i == 0})
		require.NoError(t, err)
		switch {
		case i == 1 && r.Found() == 0:
		case i == 0 && len(r.Faults) == 1 && r.Faults[0].What == "leaked blocks" && r.Repaired() == r.Found():
		default:
			t.Errorf("fsck, run %d: %+v", i, r)
		}
	}
}

// TestSurvivor: a cluster continues from the data folder of a stopped node, without any backup or key. The restored
// node also makes automatic backups.
func TestSurvivor(t *testing.T) {
	needs.Time(t)
	data, path := t.TempDir(), filepath.Join(t.TempDir(), "b")
	c, stop := open(t, data)
	dir := memcluster.Mkdir(t, c, eggs.Root, "dir")
	put(t, c, dir, "large", 80_000)
	_, err := c.MakeKey(t.Context(), "reader", "old", filepath.Join(t.TempDir(), "key"))
	require.NoError(t, err)
	if _, err := node.Export(config(data), path); eggs.KindOf(err) != eggs.InUse {
		t.Errorf("exported a running node: %v", err)
	}
	stop()
	exported, err := node.Export(config(data), path)
	require.NoError(t, err)
	if left, _ := os.ReadDir(filepath.Dir(path)); len(exported.Faults) > 0 || len(left) != 1 {
		t.Errorf("faults %q, files %v", exported.Faults, left)
	}
	for _, name := range []string{"node.json", "raft.log", "raft.log.journal", "state", "cluster.key"} {
		require.NoError(t, os.RemoveAll(filepath.Join(data, name)))
	}
	cfg := config(data)
	cfg.BackupDir = t.TempDir()
	r, err := node.Restore(cfg, path, node.RestoreOptions{})
	require.NoError(t, err)
	c, stop = open(t, data)
	defer stop()
	get(t, c, "/dir/large")
	if keys, err := keys.List(t.Context(), c); err != nil || len(keys) != 1 || keys[0].Revoked == 0 {
		t.Errorf("keys after a restore without the cluster key: %+v, %v", keys, err)
	}
	wait.Until(t, "an automatic backup", func() bool {
		files, _ := backup.List(cfg.BackupDir, "eggs-auto-"+r.NewCluster.String())
		return len(files) == 1
	})
}

// TestDrillOfReleases restores what 'eggs backup' of each release wrote, of a cluster with the file /dir/small. The
// drill must not dial the address in the backup.
func TestDrillOfReleases(t *testing.T) {
	for _, name := range []string{"protocol2.backup", "protocol6.backup"} {
		network := &dialRecorder{Network: wire.Machine}
		cfg := node.Config{Data: t.TempDir(), Network: network}
		r, err := node.Restore(cfg, filepath.Join("testdata", name), node.RestoreOptions{Drill: true})
		require.NoError(t, err)
		n := testnode.Start(t, cfg)
		t.Cleanup(n.Close)
		c := dial(t, n, config(cfg.Data), false)
		get(t, c, "/dir/small")
		if len(r.Faults) > 0 || len(c.Routes().Disks) > 0 {
			t.Errorf("%s: faults %q, disks %v", name, r.Faults, c.Routes().Disks)
		}
		if line := n.ReadyLine(); strings.Contains(line, "copy the key") || strings.Contains(line, "--join") {
			t.Errorf("%s: the drill advises to replace the live key, or to join: %s", name, line)
		}
		for addr := range network.dialed.Range {
			if addr != n.Addr() && addr != "127.0.0.1:0" { // its own, after and before it has a port
				t.Errorf("%s: the drill dials %s", name, addr)
			}
		}
		c.Close()
		n.Close()
	}
}

// dialRecorder is a network that refuses and records all dials.
type dialRecorder struct {
	wire.Network
	dialed sync.Map
}

func (d *dialRecorder) Dial(_ context.Context, addr string) (net.Conn, error) {
	d.dialed.Store(addr, true)
	return nil, syscall.ECONNREFUSED
}

// TestWriteBehind: a backup has all that a program had been told is done, also if its client had not sent it yet.
// In a bubble the client's lease can't lapse, and its timer for sending can't expire, because the machine is busy.
func TestWriteBehind(t *testing.T) {
	bubble.Run(t, checkWriteBehind, "raft.(*deferError).Error") // raft never answers a proposal made during its shutdown
}

func checkWriteBehind(t *testing.T) {
	cfg := config(t.TempDir())
	cfg.Network, cfg.Listen = memnet.New(1).Host("127.0.0.1"), "127.0.0.1:3447"
	n := testnode.Start(t, cfg)
	defer n.Close()
	c, late := dial(t, n, cfg, false), dial(t, n, cfg, true)
	defer c.Close()
	defer late.Close()
	dir := memcluster.Mkdir(t, late, eggs.Root, "dir")
	for i := range 200 {
		last := fmt.Sprint("file", i)
		put(t, late, dir, last, 10)
		if i%20 != 19 {
			continue
		}
		s, err := cut.Take(t.Context(), c)
		require.NoError(t, err)
		found := false
		require.NoError(t, s.Copy(t.Context(), eggs.GroupID(dir.Shard()), func(p *wire.Pairs) error {
			found = found || slices.ContainsFunc(p.Keys, func(k []byte) bool { return bytes.Contains(k, []byte(last)) })
			return nil
		}))
		s.Close()
		if !found {
			t.Fatalf("%s is missing", last)
		}
	}
}

// TestDamage cuts a backup off anywhere and changes any bit: it is refused in words, and nothing is made of it.
func TestDamage(t *testing.T) {
	needs.Time(t)
	c, stop := open(t, t.TempDir())
	defer stop()
	put(t, c, eggs.Root, "x", 100)
	var file bytes.Buffer
	total, err := testbackup.Write(t.Context(), c, &file, nil)
	require.NoError(t, err)
	whole := file.Bytes()
	if _, got, err := backup.Verify(bytes.NewReader(whole)); err != nil || got != total {
		t.Fatalf("a whole one: %+v, %v; %+v was written", got, err, total)
	}
	refused := func(say string, b []byte) {
		t.Helper()
		_, _, err := backup.Verify(bytes.NewReader(b))
		if eggs.KindOf(err) != eggs.Corrupt || !strings.Contains(err.Error(), " ") {
			t.Errorf("%s: %v", say, err)
		}
	}
	step := max(len(whole)/150, 1)
	for n := 0; n < len(whole); n += step {
		refused(fmt.Sprintf("the first %d of %d bytes", n, len(whole)), whole[:n])
		b := bytes.Clone(whole)
		b[n] ^= 1 << (n % 8)
		refused(fmt.Sprintf("byte %d changed", n), b)
	}
	refused("a byte less", whole[:len(whole)-1])
	refused("a byte more", append(bytes.Clone(whole), 0))
	refused("twice", append(bytes.Clone(whole), whole...))

	path, data := filepath.Join(t.TempDir(), "b"), filepath.Join(t.TempDir(), "data")
	require.NoError(t, os.WriteFile(path, whole[:len(whole)-1], 0o600))
	if _, err := node.Restore(config(data), path, node.RestoreOptions{}); eggs.KindOf(err) != eggs.Corrupt {
		t.Errorf("restored from a damaged file: %v", err)
	}
	if _, err := os.Stat(data); err == nil {
		t.Error("a data directory was made of a damaged file")
	}
}
