package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"eggsfs/cmd/eggs/internal/nodeaddr"
	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// doctored is what doctor found, a line each, for tests.
func doctored(all findings) string {
	var b strings.Builder
	for _, f := range all {
		fmt.Fprintf(&b, "%s %s\n", f.State, f.What)
	}
	return b.String()
}

// TestDoctorConnection: doctor reports which step of connecting to a node fails, with advice.
func TestDoctorConnection(t *testing.T) {
	w, other, dir := memcluster.New(t, memcluster.Config{}), memcluster.New(t, memcluster.Config{}), t.TempDir()
	write := func(name string, mode os.FileMode, text []byte) string {
		p := filepath.Join(dir, name)
		require.NoError(t, errors.Join(os.WriteFile(p, text, mode), os.Chmod(p, mode)))
		return p
	}
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	// Nothing listens at the local end of a connection, and no other test can get its port.
	held, err := net.Dial("tcp", silent.Addr().String())
	require.NoError(t, err)
	defer held.Close()
	closed := held.LocalAddr().String()
	patience, giveUp := context.WithCancel(t.Context())
	go func() {
		defer giveUp()
		for range 4 { // held, the test of TCP, the client and its second attempt
			if c, err := silent.Accept(); err == nil {
				c.Close()
			}
		}
	}()
	reader, err := other.Key.IssueIn(0, auth.Reader, "ci")
	require.NoError(t, err)
	good, node := write("good", 0o600, w.Key.Text()), w.Nodes[0].Addr
	for _, x := range []struct{ cluster, key, want string }{
		{node, good, "ok " + node + " answers: TCP, key and protocol fit"},
		{"nobody", good, `fail "nobody" is not the address of a node`},
		{closed, good, "fail nothing listens at " + closed + ": connection refused"},
		{silent.Addr().String(), good, "fail something listens at " + silent.Addr().String() + ", but does not answer"},
		{node, write("other", 0o600, other.Key.Text()), "fail the node at " + node + " has another key"},
		{node, write("reader", 0o600, reader.Text()), "fail the node at " + node + " refuses the reader key ci"},
		{node, dir + "/none", "fail " + dir + "/none"},
		{node, write("open", 0o644, w.Key.Text()), "lets other users use or change"},
		{node, write("cut", 0o600, w.Key.Text()[:40]), "cut: corrupt: there is no key in it"},
		{node, dir + "/none", "warn something listens at " + node},
	} {
		cfg := Config{KeyFile: x.key, StepTimeout: wait.Limit}
		all, usable := cfg.checkKey()
		ctx := t.Context()
		if x.cluster == silent.Addr().String() {
			ctx = patience
		}
		way, c := cfg.checkConnection(ctx, x.cluster, usable)
		if c != nil {
			c.Close()
		}
		if got := doctored(append(all, way...)); !strings.Contains(got, x.want) {
			t.Errorf("--cluster %s --key-file %s: it says\n%swant %s", x.cluster, x.key, got, x.want)
		}
		for _, f := range append(all, way...) {
			if f.State != OK && f.Do == "" {
				t.Errorf("it does not say what to do: %s", f.What)
			}
			if filepath.Base(x.key) == "reader" && strings.Contains(f.Do, "cluster.key") {
				t.Errorf("the holder of a reader key is advised to get the cluster's: %s", f.Do)
			}
		}
	}
}

// TestDoctorOfNodes: the nodes' reports reveal unusable addresses, blocked gossip, an unfinished upgrade and full
// disks.
func TestDoctorOfNodes(t *testing.T) {
	now := time.Now()
	node := func(id uint64, addr string, hears ...uint64) *wire.NodeStatus {
		n := &wire.NodeStatus{Id: id << 32, Address: addr, Started: int64(eggs.TimeOf(now.Add(-time.Hour)))}
		for _, m := range hears {
			n.Members = append(n.Members, &wire.MemberStatus{Id: m << 32, State: "alive"})
		}
		return n
	}
	a, b, alone := node(1, "10.0.0.1:3447", 1, 2), node(2, "127.0.0.1:3447", 2), node(3, "localhost:1", 3)
	a.Disks = []*wire.DiskStatus{{Capacity: 100, Free: 9}, {Capacity: 100, Free: 11}}
	tcp := node(5, "10.0.0.5:3447", 1, 5)
	tcp.Members[0].TcpOnly = true
	young := node(4, "10.0.0.4:3447")
	young.Started = int64(eggs.TimeOf(now))
	for _, x := range []struct {
		say       string
		got, want string
	}{
		{
			"addresses", doctored(checkAddresses([]*wire.NodeStatus{a, b})),
			"fail node 00000002 at 127.0.0.1:3447 advertises a wildcard or loopback address, which other nodes " +
				"cannot use\n",
		},
		{"addresses of one machine", doctored(checkAddresses([]*wire.NodeStatus{b, alone})), ""},
		{
			"one node", doctored(checkAddresses([]*wire.NodeStatus{alone})),
			"ok node 00000003 at localhost:1 can only be reached from its own machine\n",
		},
		{
			"hearing", doctored(checkGossip([]*wire.NodeStatus{a, b}, now)),
			"fail node 00000002 at 127.0.0.1:3447 gets no gossip from node 00000001 at 10.0.0.1:3447, which is " +
				"reachable from here\n",
		},
		{"hearing by TCP only", doctored(checkGossip([]*wire.NodeStatus{tcp}, now)), ""},
		{
			"a new node", doctored(checkGossip([]*wire.NodeStatus{a, young}, now)),
			"ok all nodes can reach each other\n",
		},
		{
			"free space", doctored(checkSpace([]*wire.NodeStatus{a})),
			"warn 1 of 2 disks of node 00000001 at 10.0.0.1:3447 are more than 90 % full\n",
		},
	} {
		if x.got != x.want {
			t.Errorf("%s: it says\n%swant\n%s", x.say, x.got, x.want)
		}
	}
}

// TestDoctorOfMachine: limits, devices and mounts are judged by what the system's files say.
func TestDoctorOfMachine(t *testing.T) {
	dir := t.TempDir()
	for pid, limit := range map[string]string{"7": "1024", "8": "unlimited", "9": "65536"} {
		p := filepath.Join(dir, pid)
		require.NoError(t, errors.Join(os.MkdirAll(p, 0o755), os.WriteFile(p+"/comm", []byte("eggsnode\n"), 0o644),
			os.WriteFile(p+"/limits", []byte("Limit  Soft Limit\nMax open files  "+limit+"  99999  files\n"), 0o644),
		))
	}
	want := "warn eggsnode (process 7) may have 1024 open files only\nok eggsnode (process 9) may have 65536 open files\n"
	if got := doctored(checkLimits(dir, nil)); got != want {
		t.Errorf("limits:\n%s", got)
	}
	if got := doctored(checkFuse(dir+"/fuse", dir+"/conf")); !strings.HasPrefix(got, "warn nothing can be mounted here") {
		t.Errorf("without /dev/fuse: %s", got)
	}
	point := dir + "/a b"
	info := fmt.Sprintf("1 2 0:1 / / rw - ext4 /dev/x rw\n3 2 0:9 / %s rw,nosuid shared:1 - fuse.eggsfs eggsfs rw\n"+
		"4 2 0:9 / /none rw - fuse.eggsfs eggsfs rw\n", strings.ReplaceAll(point, " ", `\040`))
	require.NoError(t, errors.Join(os.Mkdir(point, 0o755), os.WriteFile(dir+"/info", []byte(info), 0o644)))
	want = "ok the mount at " + point + " answers\nfail the mount at /none does not work: no such file or directory\n"
	if got := doctored(checkMounts(dir+"/info", nil)); got != want {
		t.Errorf("mounts:\n%s", got)
	}
}

// TestDoctorLeavesOutOtherClusters: doctor probed the mounts and nodes of other clusters on the machine, and failed for
// their problems. What it can't attribute to another cluster is still checked.
func TestDoctorLeavesOutOtherClusters(t *testing.T) {
	routes := &wire.Routes{Nodes: []*wire.RouteNode{{Address: "203.0.113.2:3447"}}}
	own, dir := nodeaddr.ClusterOf(routes, []string{"127.0.0.1:4000"}), t.TempDir()
	for source, checked := range map[string]bool{
		"203.0.113.9:3447,203.0.113.2:3447/sub": true, "203.0.113.2": true, "127.0.0.1:4000": true, "my volume": true,
		"203.0.113.9": false, "127.0.0.1:5000/sub": false, "203.0.113.2:4000,203.0.113.3:4000": false,
	} {
		info := "4 2 0:9 / /none rw - fuse.eggsfs " + strings.ReplaceAll(source, " ", `\040`) + " rw\n"
		require.NoError(t, os.WriteFile(dir+"/info", []byte(info), 0o644))
		if got := doctored(checkMounts(dir+"/info", own)); strings.HasPrefix(got, "fail") != checked {
			t.Errorf("a mount of %s: %s", source, got)
		}
	}
	require.NoError(t, errors.Join(os.Mkdir(dir+"/7", 0o755), os.WriteFile(dir+"/7/comm", []byte("eggsnode\n"), 0o644),
		os.WriteFile(dir+"/7/limits", []byte("Max open files  1024  1024  files\n"), 0o644)))
	for line, checked := range map[string]bool{
		"--config node.yaml": true, "--listen 0.0.0.0:4000": true, "--listen 127.0.0.1:0": true,
		"--listen :5000 --advertise 203.0.113.2:3447": true, "--listen=127.0.0.1:5000": false,
	} {
		require.NoError(t, os.WriteFile(dir+"/7/cmdline", []byte(strings.ReplaceAll("eggsnode "+line, " ", "\x00")), 0o644))
		if got := doctored(checkLimits(dir, own)); strings.HasPrefix(got, "warn") != checked {
			t.Errorf("eggsnode %s: %s", line, got)
		}
	}
}

// TestDoctorClock: doctor once compared this machine with a shard's time, and blamed a correct clock.
func TestDoctorClock(t *testing.T) {
	now := time.Now()
	node := func(ahead, held time.Duration) clockAnswer {
		return clockAnswer{&wire.Pong{Clock: now.Add(ahead).UnixNano(), Held: int64(held)}, now}
	}
	for _, x := range []struct {
		nodes []clockAnswer
		want  string
	}{
		{[]clockAnswer{node(time.Hour, 0), node(0, 0)}, "agrees"},
		{[]clockAnswer{node(time.Hour, time.Hour)}, "agrees"},
		{[]clockAnswer{node(0, time.Hour)}, "agrees"},
		{[]clockAnswer{node(time.Hour, 0), node(time.Hour, 0)}, "is 1h behind"},
		{[]clockAnswer{node(-time.Hour, 0)}, "is 1h ahead"},
	} {
		if got := doctored(checkClock(x.nodes)); !strings.Contains(got, x.want) {
			t.Errorf("%v: %q, want %q", x.nodes, got, x.want)
		}
	}
}
