package client_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// TestLostReplies: exactly once means that an unlink whose reply is lost must not return NotExist on the retry, nor a
// rename, and a mkdir must not return Exist. Guard: deliver asks again under the same sequence number when the outcome
// is unknown.
func TestLostReplies(t *testing.T) {
	for name, lose := range map[string]func(w *memcluster.World, m wire.Method){
		"as Indeterminate":    func(w *memcluster.World, m wire.Method) { w.Lose(m, 2) },
		"with the connection": func(w *memcluster.World, m wire.Method) { w.Cut(m, 1) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				w, c := newCluster(t, memcluster.Config{Network: inMemory(t)})
				mkdir(t, c, eggs.Root, "first") // sessions are open
				put(t, c, eggs.Root, "a", []byte("1"))
				lose(w, wire.MethodShard)
				must(t, c.Rename(bg, eggs.Root, "a", eggs.Root, "b", true))
				lose(w, wire.MethodShard)
				must(t, c.Unlink(bg, eggs.Root, "b", 0))
				lose(w, wire.MethodCdc)
				mkdir(t, c, eggs.Root, "d")
				lose(w, wire.MethodCdc)
				must(t, c.Rmdir(bg, eggs.Root, "d"))
				lose(w, wire.MethodShardQuery)
				_, err := c.Stat(bg, eggs.Root)
				must(t, err)
				wr, err := c.Create(bg, eggs.Root, "ex", client.CreateOptions{Exclusive: true})
				must(t, err)
				lose(w, wire.MethodShard)
				mustClose(t, wr)
			})
		})
	}
}

// TestLeaderChange: a wrong leader names the right one, whether the cluster map has changed yet or not. A request for a
// group without a leader waits.
func TestLeaderChange(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := newCluster(t, memcluster.Config{Network: inMemory(t)})
		g := eggs.Root.Shard().Group()
		put(t, c, eggs.Root, "a", nil)
		w.Lead(g, (w.Leader(g)+1)%3) // not published
		put(t, c, eggs.Root, "b", nil)
		before := w.Count(wire.MethodShard)
		put(t, c, eggs.Root, "c", nil)
		if n := w.Count(wire.MethodShard) - before; n != 1 {
			t.Fatalf("%d requests: the hint was not remembered", n)
		}
		dead := w.Leader(g)
		w.Nodes[dead].Stop()
		done := make(chan error, 1)
		go func() { done <- c.Unlink(bg, eggs.Root, "a", 0) }()
		time.Sleep(50 * time.Millisecond) // the length of the outage
		w.Lead(g, (dead+1)%3)
		w.Publish()
		must(t, <-done)
	})
}

// TestTimeout: a call that certainly had no effect fails with Timeout, one that may have had one with Indeterminate,
// and a canceled one with Canceled.
func TestTimeout(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := memcluster.New(t, memcluster.Config{Network: inMemory(t)})
		c := w.ClientWith(client.Options{Timeout: time.Second})
		put(t, c, eggs.Root, "a", nil)
		w.Refuse(wire.MethodShard, 1<<30, eggs.E("test", eggs.Unavailable, "no majority"))
		var err error
		for range 50 { // if the deadline passes during an attempt, the outcome is unknown
			if err = c.Unlink(bg, eggs.Root, "a", 0); !errors.Is(err, eggs.Indeterminate) {
				break
			}
		}
		wantKind(t, err, eggs.Timeout)
		for range 50 {
			ctx, cancel := context.WithCancel(bg)
			time.AfterFunc(30*time.Millisecond, cancel)
			if err = c.Unlink(ctx, eggs.Root, "a", 0); !errors.Is(err, eggs.Indeterminate) {
				break
			}
		}
		wantKind(t, err, eggs.Canceled)

		w2 := memcluster.New(t, memcluster.Config{Network: inMemory(t)})
		c2 := w2.ClientWith(client.Options{Timeout: time.Second})
		put(t, c2, eggs.Root, "a", nil)
		w2.Lose(wire.MethodShard, 1<<30)
		wantKind(t, c2.Unlink(bg, eggs.Root, "a", 0), eggs.Indeterminate)
		w2.Refuse(wire.MethodShardQuery, 1<<30, eggs.E("test", eggs.Unavailable, "no majority"))
		_, err = c2.Stat(bg, eggs.Root)
		wantKind(t, err, eggs.Timeout)
	})
}

// TestSessionEnds: when a group has forgotten a session, a request that was never sent gets a new one. When the request
// may have been done, the caller gets Indeterminate. Guard of that: "if sent" in deliver.
func TestSessionEnds(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := newCluster(t, memcluster.Config{Network: inMemory(t)})
		put(t, c, eggs.Root, "a", nil)
		wr, err := c.Create(bg, eggs.Root, "late", client.CreateOptions{})
		must(t, err)
		w.Advance(3 * time.Hour)
		must(t, c.Unlink(bg, eggs.Root, "a", 0))
		if _, err := wr.Close(bg); err != nil {
			t.Fatal("a file with an id of the old session: ", err)
		}
		if e, err := c.Lookup(bg, eggs.Root, "late"); err != nil || e.Target != wr.ID() {
			t.Fatal(e, err)
		}
		w.Advance(3 * time.Hour)
		w.Lose(wire.MethodShard, 1)
		wantKind(t, c.Unlink(bg, eggs.Root, "late", 0), eggs.Indeterminate)
		if err := c.Unlink(bg, eggs.Root, "late", 0); err != nil {
			t.Fatal("the client did not open a new session: ", err)
		}
	})
}

// TestManyCallers: one session serves many callers at once, with replies lost now and then; every file is there once.
func TestManyCallers(t *testing.T) {
	w, c := newCluster(t, memcluster.Config{})
	const callers, files = 32, 20
	var wg sync.WaitGroup
	for i := range callers {
		wg.Go(func() {
			for j := range files {
				wr, err := c.Create(bg, eggs.Root, fmt.Sprintf("f%d-%d", i, j), client.CreateOptions{})
				if err != nil {
					t.Error(err)
					return
				}
				fmt.Fprintf(wr, "%d", j)
				if old, err := wr.Close(bg); err != nil || old != 0 {
					t.Error(old, err)
				}
				if j == 7 {
					w.Lose(wire.MethodShard, 1)
				}
			}
		})
	}
	wg.Wait()
	entries, _, end, err := c.ReadDir(bg, eggs.Root, 0, 10000, false)
	if err != nil || !end || len(entries) != callers*files {
		t.Fatal(len(entries), end, err)
	}
}

// TestOpenByAddress: a mount knows an address and a key. It finds the rest, follows the cluster map when its node goes,
// and gets a reason when it is refused.
func TestOpenByAddress(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := memcluster.New(t, memcluster.Config{Network: inMemory(t)})
		dir := t.TempDir()
		path := filepath.Join(dir, "key")
		must(t, os.WriteFile(path, w.Key.Text(), 0o600))
		cfg := client.Config{Addrs: []string{w.Nodes[0].Addr}, KeyFile: path, Network: w.Network}
		c, err := client.Open(bg, cfg)
		must(t, err)
		defer c.Close()
		put(t, c, eggs.Root, "a", nil)
		w.Nodes[0].Stop()
		for g := range eggs.Groups {
			if w.Leader(eggs.GroupID(g)) == 0 {
				w.Lead(eggs.GroupID(g), 1+g%2)
			}
		}
		w.Publish()
		put(t, c, eggs.Root, "b", nil)
		mkdir(t, c, eggs.Root, "d")
		s, err := c.ClusterStatus(bg)
		if err != nil || s.Health != client.Degraded || len(s.Silent) != 1 || len(s.Problems) == 0 {
			t.Fatalf("%+v %v", s, err)
		}
		w.Nodes[0].Start()
		w.Publish()
		wait.NoError(t, "a healthy cluster", func() error {
			s, err := c.ClusterStatus(bg)
			if err == nil && s.Health != client.Healthy {
				return fmt.Errorf("%+v", s)
			}
			return err
		})

		other, err := auth.NewKey()
		must(t, err)
		must(t, os.WriteFile(path, other.Text(), 0o600))
		cfg.Timeout = time.Hour // a refusal is not waited for
		_, err = client.Open(bg, cfg)
		wantKind(t, err, eggs.Permission)
		cfg.Addrs, cfg.Timeout = []string{"127.0.0.1:1"}, 300*time.Millisecond
		_, err = client.Open(bg, cfg)
		if k := eggs.KindOf(err); k != eggs.Unavailable && k != eggs.Timeout {
			t.Fatal(err)
		}
	})
}

// TestHungLeaderIsLeft: a leader that hangs keeps its connections. A request that waits for it learns from the cluster
// map at once that it is down, which bounds how long a hung node stops writers.
func TestHungLeaderIsLeft(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := memcluster.New(t, memcluster.Config{Network: inMemory(t)})
		c := w.ClientWith(client.Options{Timeout: time.Hour})
		put(t, c, eggs.Root, "a", []byte("1"))
		g := eggs.Root.Shard().Group()
		hung := w.Leader(g)
		w.Hang(wire.MethodShard, 1)
		before := w.Count(wire.MethodShard)
		done := make(chan error, 1)
		go func() { done <- c.Rename(bg, eggs.Root, "a", eggs.Root, "b", true) }()
		wait.Until(t, "the request has arrived", func() bool { return w.Count(wire.MethodShard) > before })
		failOver(t, w, hung, done)
	})
}

// TestDialOfHungLeader: a hung node accepts connections and never completes the handshake. A request that waits for
// such a dial learns from the cluster map that others lead its groups now.
func TestDialOfHungLeader(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := memcluster.New(t, memcluster.Config{Network: inMemory(t)})
		g := eggs.Root.Shard().Group()
		hung := w.Leader(g)
		dialed := make(chan struct{}, 1)
		c := w.ClientWith(client.Options{Timeout: time.Hour, Dial: func(ctx context.Context, addr, alpn string) (net.Conn, error) {
			if addr == w.Nodes[hung].Addr {
				select {
				case dialed <- struct{}{}:
				default:
				}
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return wire.DialTLS(ctx, w.Network, addr, clientTLS(t, w, alpn))
		}})
		done := make(chan error, 1)
		go func() {
			_, err := c.Stat(bg, eggs.Root)
			done <- err
		}()
		<-dialed
		failOver(t, w, hung, done)
	})
}

// failOver declares a hung node dead, and checks that the request that waits for it succeeds without a timeout.
func failOver(t *testing.T, w *memcluster.World, hung int, done <-chan error) {
	t.Helper()
	defer within(t, noTimeout)()
	for i := range eggs.Groups {
		w.Lead(eggs.GroupID(i), (hung+1)%3)
	}
	w.Nodes[hung].Declare(false)
	w.Publish()
	must(t, <-done)
}

func clientTLS(t *testing.T, w *memcluster.World, alpn string) *tls.Config {
	conf, err := w.Key.ClientTLS(auth.Identity{}, alpn)
	if err != nil {
		t.Error(err)
	}
	return conf
}

// TestStatusWhileLeadersMove: a leadership that moves while the nodes are asked is no outage.
func TestStatusWhileLeadersMove(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := newCluster(t, memcluster.Config{Network: inMemory(t)})
		w.Moving(7)
		if s, err := c.ClusterStatus(bg); err != nil || s.Health != client.Healthy {
			t.Fatalf("%+v %v", s, err)
		}
	})
}
