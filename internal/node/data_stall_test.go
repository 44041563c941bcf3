package node

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/keys"
	"eggsfs/internal/maintenance/membership"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/node/datadir"
	"eggsfs/internal/raft/raftgroup"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// startThreeVoters returns the nodes of a new cluster, the founder first.
func startThreeVoters(t *testing.T) []*Node {
	n := startNode(t, Config{BlockServices: 1})
	nodes := []*Node{n}
	for range 2 {
		other, err := Start(Config{
			Data: t.TempDir(), Listen: "127.0.0.1:0", HTTP: "off", Reserve: 1 << 20, BlockServices: 1,
			Join: []string{n.Addr()}, KeyFile: n.dir.Identity().KeyFile,
		})
		require.NoError(t, err)
		t.Cleanup(other.Close)
		nodes = append(nodes, other)
	}
	wait.Until(t, "all groups have three voters", func() bool {
		groups := n.router.Facts().Groups
		return !slices.ContainsFunc(groups, func(g *wire.PutReplicas) bool { return len(g.Voters) < 3 })
	})
	return nodes
}

// TestStalledDataDirectory: a node that can write neither its log nor node.json keeps its routes, facts and keys
// current, announces its disks, names the stall, and recovers.
func TestStalledDataDirectory(t *testing.T) {
	needs.Time(t)
	nodes := startThreeVoters(t)
	n, other := nodes[0], nodes[2]
	_, keyFile := keyFor(t, n, auth.Reader, "ci")
	connect := func() error {
		c, err := client.Open(t.Context(), client.Config{Addrs: []string{n.Addr()}, KeyFile: keyFile})
		if err == nil {
			c.Close()
		}
		return err
	}
	leads := func() bool { return slices.Contains(n.router.Routes().Leaders, uint64(n.id)) }
	wait.Until(t, "the node leads, and has applied the key", func() bool {
		applied := func(x *Node) uint64 { return x.replicas.Group(eggs.CDCGroup).AppliedIndex() }
		return leads() && applied(n) >= applied(other) && connect() == nil
	})

	stall, updating := make(chan struct{}), make(chan struct{})
	resume := sync.OnceFunc(func() { close(stall) })
	defer resume()
	go func() {
		_ = n.dir.Update(func(*datadir.Identity) bool { close(updating); <-stall; return false })
	}()
	<-updating
	n.replicas.host.BeforeSync(func() { <-stall })

	wait.NoError(t, "the key is revoked", func() error { return keys.Revoke(t.Context(), other.client, "ci") })
	wait.Until(t, "its routes name other leaders", func() bool { return !leads() })
	wait.Until(t, "it refuses the key", func() bool { return errors.Is(connect(), eggs.Permission) })
	wait.Until(t, "it has the facts", func() bool { return n.router.Facts().Version >= other.router.Facts().Version })
	if disks := n.nodeInfo().Disks; len(disks) != 1 {
		t.Errorf("it announces the disks %v", disks)
	}
	wait.Until(t, "its status names the stall", func() bool {
		st := n.NodeStatus()
		return !st.Ready && slices.ContainsFunc(st.Problems, func(p *wire.Problem) bool {
			return strings.Contains(p.What, n.cfg.Data) && strings.Contains(p.What, "is stalled")
		})
	})
	if state := membership.Liveness(n.NodeStatus()); state != "stalled" {
		t.Errorf("it is listed as %s", state)
	}
	resume()
	wait.Until(t, "it is ready again", n.isReady.Load)
}

// TestLeaseOfStalledLeader: a client that keeps renewing its lease at a stalled leader sees the first change of the
// successor, which does not know of that lease.
func TestLeaseOfStalledLeader(t *testing.T) {
	needs.Time(t)
	nodes := startThreeVoters(t)
	n, other := nodes[0], nodes[2]
	ctx := t.Context()
	holder, err := client.Open(ctx, client.Config{
		Addrs: []string{n.Addr()}, KeyFile: n.dir.Identity().KeyFile, Lease: true,
	})
	require.NoError(t, err)
	defer holder.Close()
	wait.Until(t, "the leaderships are spread", func() bool { return n.replicas.host.Stats().Leads <= eggs.Groups/3+2 })
	dir := eggs.Root
	wait.Until(t, "the directory has a leader", func() bool {
		i := slices.IndexFunc(nodes, func(x *Node) bool { return x.replicas.leads(dir.Shard()) })
		if i >= 0 {
			n, other = nodes[i], nodes[(i+1)%len(nodes)]
		}
		return i >= 0
	})
	if _, err := holder.Lookup(ctx, dir, "new"); !errors.Is(err, eggs.NotExist) {
		t.Fatal(err)
	}

	stall := make(chan struct{})
	defer close(stall)
	n.replicas.host.BeforeSync(func() { <-stall })
	var created atomic.Bool
	go func() {
		defer created.Store(true)
		for n.replicas.leads(dir.Shard()) && ctx.Err() == nil { // it would recall the lease
			time.Sleep(time.Millisecond)
		}
		if _, err := other.client.Symlink(ctx, dir, "new", "target", client.CreateOptions{}); err != nil {
			t.Error(err)
		}
	}()
	for exists := false; !exists; time.Sleep(time.Millisecond) {
		exists = created.Load()
		if _, err := holder.Lookup(ctx, dir, "new"); err != nil && (exists || !errors.Is(err, eggs.NotExist)) {
			t.Errorf("the name exists: %v; the holder gets %v", exists, err)
		}
	}
}

// TestDataNotes: a short stall is noted only if other nodes were faster, and a long one is a problem instead.
func TestDataNotes(t *testing.T) {
	for health, want := range map[raftgroup.LogHealth]string{
		{}:                         "",
		{Stalled: 3 * time.Second}: "",
		{Stalled: time.Minute, Quarantined: true}: "",
		{Quarantined: true}:                       "/data of node n has stalled recently",
		{Slow: 12 * time.Millisecond}:             "/data of node n is slow: a sync takes 12ms",
	} {
		got := strings.Join(dataNotes("n", "/data", health), "\n")
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%+v: %q, want %q", health, got, want)
		}
	}
}
