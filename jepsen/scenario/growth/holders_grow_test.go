//go:build grow

package growth

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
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

// change creates or removes the name.
func (x *holders) change() {
	x.t.Helper()
	time.Sleep(300 * time.Millisecond) // idle clients don't trust their leases any longer
	var err error
	if there(x.changes.Add(1) + 1) {
		err = scenario.Put(context.Background(), x.other, x.dir, sharedName)
	} else {
		err = x.other.Unlink(context.Background(), x.dir, sharedName, 0)
	}
	require.NoError(x.t, err)
	x.changes.Add(1)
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

// TestMeasureHolders: none of HOLDERS (1,000) clients with a lease on one directory misses a change that has returned.
// The clients run in this process, beside the nodes, so 1,000 need an otherwise idle machine. On a busy one,
// connections time out.
func TestMeasureHolders(t *testing.T) {
	c := scenario.Start(t, 3)
	x := &holders{t: t, other: scenario.Library(t, c)}
	a, err := x.other.Mkdir(t.Context(), eggs.Root, "shared", client.CreateOptions{Mode: 0o755})
	require.NoError(t, err)
	require.NoError(t, scenario.Put(t.Context(), x.other, a.ID, "file"))
	file, err := x.other.Lookup(t.Context(), a.ID, "file")
	require.NoError(t, err)
	x.dir, x.leader = a.ID, stableLeader(t, c, x.other, a.ID.Shard().Group())

	for range setting(t, "HOLDERS", 1000) {
		x.all = append(x.all, &holder{leader: x.leader.Addr})
	}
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

// changeOften makes changes while all clients poll, while all hold idle leases, and while none holds a lease.
func (x *holders) changeOften() {
	for range 5 {
		stop := x.ask()
		for range 6 {
			x.waitLeased()
			x.change()
		}
		x.waitLeased()
		stop()
		for range 2 {
			x.each(x.look)
			for range 3 { // only the first meets leases
				x.change()
			}
		}
	}
}
