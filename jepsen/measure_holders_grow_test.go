//go:build grow

package jepsen

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/cluster"
)

// holder is a client with a lease, and counts what it sends to the leader.
type holder struct {
	*client.Client
	leader string
	dials  atomic.Int32
	sent   atomic.Int64 // messages, except those on the connection that watches the cluster map
	knows  atomic.Int64 // the number of changes at its last cache hit
}

// Dial implements wire.Network.
func (h *holder) Dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if h.dials.Add(1) == 1 || err != nil || addr != h.leader { // the first one watches the cluster map
		return conn, err
	}
	return countedConn{conn, &h.sent}, nil
}

func (h *holder) Listen(string) (net.Listener, error)         { return nil, errors.ErrUnsupported }
func (h *holder) ListenPacket(string) (net.PacketConn, error) { return nil, errors.ErrUnsupported }

type countedConn struct {
	net.Conn
	writes *atomic.Int64
}

func (c countedConn) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

// holders are clients that all look up one name in one directory, which another client creates and removes.
type holders struct {
	t      *testing.T
	all    []*holder
	failed sync.Once
	dir    eggs.InodeID
	nodes  []*cluster.Node
	leader *cluster.Node // of the directory's shard
	other  *client.Client

	// changes counts the beginnings and the ends of changes, so it is odd while one is under way.
	changes atomic.Int64
}

const sharedName = "name"

// there reports whether the name exists at an even count of holders.changes. The first change creates it.
func there(changes int64) bool { return changes%4 == 2 }

// look looks the name up, and fails the test if the client still sees the state before a change that had returned.
func (x *holders) look(h *holder) {
	before, sent := x.changes.Load(), h.sent.Load()
	_, err := h.Lookup(context.Background(), x.dir, sharedName)
	if err != nil && !errors.Is(err, eggs.NotExist) {
		x.failed.Do(func() { x.t.Errorf("a look-up failed: %v", err) }) // not a thousand times
		return
	}
	if x.changes.Load() != before || before%2 == 1 {
		return // either state is right
	}
	if there(before) != (err == nil) {
		x.t.Errorf("after change %d a client sees %v", before/2, err)
	}
	if h.sent.Load() == sent {
		h.knows.Store(before)
	}
}

// each calls f for all clients, with limited concurrency.
func (x *holders) each(f func(h *holder)) {
	x.t.Helper()
	var wg sync.WaitGroup
	few := make(chan struct{}, 4)
	for _, h := range x.all {
		few <- struct{}{}
		wg.Go(func() {
			f(h)
			<-few
		})
	}
	wg.Wait()
	if x.t.Failed() {
		x.t.FailNow()
	}
}

// waitLeased waits until every active client has had a cache hit since the last change.
func (x *holders) waitLeased() {
	x.t.Helper()
	now, missing := x.changes.Load(), 0
	for limit := time.Now().Add(30 * time.Second); time.Now().Before(limit); time.Sleep(10 * time.Millisecond) {
		missing = 0
		for _, h := range x.all {
			if h.knows.Load() != now {
				missing++
			}
		}
		if missing == 0 {
			return
		}
	}
	x.t.Fatalf("%d clients have no lease", missing)
}

// change creates or removes the name, and returns the latency.
func (x *holders) change() time.Duration {
	x.t.Helper()
	time.Sleep(300 * time.Millisecond) // idle clients don't trust their leases any longer
	begun := time.Now()
	var err error
	if there(x.changes.Add(1) + 1) {
		err = put(context.Background(), x.other, x.dir, sharedName)
	} else {
		err = x.other.Unlink(context.Background(), x.dir, sharedName, 0)
	}
	took := time.Since(begun)
	require.NoError(x.t, err)
	x.changes.Add(1)
	return took
}

// ask makes every client look the name up 10 times per second until the returned function is called.
func (x *holders) ask() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for i, h := range x.all {
		wg.Go(func() {
			const every = 100 * time.Millisecond
			time.Sleep(every * time.Duration(i) / time.Duration(len(x.all)))
			for tick := time.NewTicker(every); ctx.Err() == nil; <-tick.C {
				x.look(h)
			}
		})
	}
	stop = sync.OnceFunc(func() { cancel(); wg.Wait() })
	x.t.Cleanup(stop) // before the clients are closed
	return stop
}

// measure returns the load per second that the clients put on the nodes, and the leader's memory use.
func (x *holders) measure() string {
	const seconds = 5
	var messages, leader, others []float64 // messages per second; shares of a core
	now := func() (m, l, o float64) {
		for _, h := range x.all {
			m += float64(h.sent.Load())
		}
		for _, n := range x.nodes {
			o += cpuSeconds(x.t, n)
		}
		l = cpuSeconds(x.t, x.leader)
		return m, l, o - l
	}
	for range seconds {
		begun := time.Now()
		m, l, o := now()
		time.Sleep(time.Second)
		took := time.Since(begun).Seconds()
		m1, l1, o1 := now()
		messages, leader, others = append(messages, (m1-m)/took), append(leader, (l1-l)/took), append(others, (o1-o)/took)
	}
	return fmt.Sprintf("%5.0f messages a second, leader %3.0f %% of a core and %d MiB, other nodes %3.0f %%",
		median(messages), 100*median(leader), residentMiB(x.t, x.leader), 100*median(others))
}

func median[T float64 | time.Duration](all []T) T {
	slices.Sort(all)
	return all[len(all)/2]
}

// cpuSeconds returns the CPU time that a node has used.
func cpuSeconds(t *testing.T, n *cluster.Node) float64 {
	t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.PID()))
	require.NoError(t, err)
	_, rest, _ := strings.Cut(string(b), ") ")
	fields := strings.Fields(rest)
	ticks := 0
	for _, f := range fields[11:13] { // user and system, in hundredths of a second
		v, err := strconv.Atoi(f)
		require.NoError(t, err)
		ticks += v
	}
	return float64(ticks) / 100
}

func residentMiB(t *testing.T, n *cluster.Node) int {
	t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
	require.NoError(t, err)
	_, rest, _ := strings.Cut(string(b), "VmRSS:")
	kib, err := strconv.Atoi(strings.Fields(rest)[0])
	require.NoError(t, err)
	return kib >> 10
}

// TestMeasureHolders measures the cost of HOLDERS (1,000) clients with a lease on one directory. It fails if one of
// them misses a change that has returned. The clients run in this process, beside the nodes, so 1,000 need an otherwise
// idle machine. On a busy one, connections time out and reconnecting dominates the cost.
func TestMeasureHolders(t *testing.T) {
	c := start(t, 3)
	x := &holders{t: t, nodes: c.Nodes(), other: library(t, c)}
	a, err := x.other.Mkdir(t.Context(), eggs.Root, "shared", client.CreateOptions{Mode: 0o755})
	require.NoError(t, err)
	require.NoError(t, put(t.Context(), x.other, a.ID, "file"))
	file, err := x.other.Lookup(t.Context(), a.ID, "file")
	require.NoError(t, err)
	x.dir, x.leader = a.ID, stableLeader(t, c, x.other, a.ID.Shard().Group())
	t.Logf("no clients:       %s", x.measure())

	for range setting(t, "HOLDERS", 1000) {
		x.all = append(x.all, &holder{leader: x.leader.Addr})
	}
	begun := time.Now()
	x.each(func(h *holder) {
		l, err := client.Open(t.Context(), client.Config{Addrs: c.Addrs(), KeyFile: c.Key(), Network: h, Lease: true})
		if err != nil {
			t.Error(err)
			return
		}
		t.Cleanup(func() { l.Close() })
		h.Client = l
		if _, err := l.Stat(t.Context(), file.Target); err != nil { // this connects it to the leader
			t.Error(err)
		}
	})
	t.Logf("%d clients connected in %s", len(x.all), time.Since(begun).Round(time.Millisecond))
	t.Logf("without leases:   %s", x.measure())
	x.each(x.look)
	t.Logf("idle with leases: %s", x.measure())
	stop := x.ask()
	x.waitLeased()
	t.Logf("asking:           %s", x.measure())
	stop()
	x.changeOften()
}

// stableLeader is leaderOf after the leaders have been balanced.
func stableLeader(t *testing.T, c *cluster.Cluster, l *client.Client, g eggs.GroupID) *cluster.Node {
	t.Helper()
	const long = 5 * time.Second
	n, since := leaderOf(t, c, l, g), time.Now()
	for time.Since(since) < long {
		time.Sleep(100 * time.Millisecond)
		if now := leaderOf(t, c, l, g); now != n {
			n, since = now, time.Now()
		}
	}
	return n
}

// changeOften measures changes while all clients poll, while all hold idle leases, and while none holds a lease.
func (x *holders) changeOften() {
	var asking, idle, free [2][]time.Duration // creates, unlinks
	for range 5 {
		stop := x.ask()
		for i := range 6 {
			x.waitLeased()
			asking[i%2] = append(asking[i%2], x.change())
		}
		x.waitLeased()
		stop()
		for i := range 2 {
			x.each(x.look)
			idle[i] = append(idle[i], x.change())
			free[1-i] = append(free[1-i], x.change())
			free[i] = append(free[i], x.change())
		}
	}
	for i, what := range []string{"create", "unlink"} {
		for _, of := range []struct {
			clients string
			all     []time.Duration
		}{{"ask", asking[i]}, {"are idle", idle[i]}, {"have no lease", free[i]}} {
			x.t.Logf("%s when the clients %s: %s, at most %s", what, of.clients,
				median(of.all).Round(100*time.Microsecond), slices.Max(of.all).Round(100*time.Microsecond))
		}
	}
	x.t.Logf("idle after that:  %s", x.measure())
}
