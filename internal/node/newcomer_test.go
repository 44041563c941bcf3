package node

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/node/config"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// pods are nodes with the same settings. They run the steps of a start up to the choice of the cluster.
type pods struct {
	t   *testing.T
	net *memnet.Network
	key *auth.Key
}

// pod is one of them. It is a wire.Network with its own view of the names.
type pod struct {
	*memnet.Host
	*Node
	names  map[string]string
	result chan error
}

const seed1, seed2, seed3 = "10.0.0.1:3447", "10.0.0.2:3447", "10.0.0.3:3447"

func (p *pod) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if to, ok := p.names[addr]; ok {
		addr = to
	}
	return p.Host.Dial(ctx, addr)
}

func withPods(t *testing.T, name string, f func(*testing.T, *pods)) {
	t.Run(name, func(t *testing.T) {
		bubble.Run(t, func(t *testing.T) {
			key, err := auth.NewKey()
			require.NoError(t, err)
			t.Cleanup(func() { time.Sleep(time.Minute) }) // for connections that linger
			f(t, &pods{t, memnet.New(1), key})
		})
	})
}

// start starts a pod with an empty data directory.
func (ps *pods) start(addr string, changes ...func(*pod, *Config)) *pod {
	ip, _, _ := net.SplitHostPort(addr)
	p := &pod{Host: ps.net.Host(ip), result: make(chan error, 1)}
	cfg := Config{
		Data: ps.t.TempDir(), Listen: addr, HTTP: ip + ":5000", Join: []string{seed1, seed2, seed3}, Network: p,
		BlockServices: -1, Replicas: 3,
		Bootstrap: config.Bootstrap{CreateCluster: true, KeyFrom: &config.KeySource{Path: "secret", Key: ps.key}},
	}
	for _, change := range changes {
		change(p, &cfg)
	}
	require.NoError(ps.t, cfg.Validate())
	p.Node = newNode(cfg)
	ps.t.Cleanup(p.Close)
	require.NoError(ps.t, errors.Join(p.openDataDir(), p.listenWeb(), p.listen()))
	p.wg.Go(func() {
		err := p.learnCluster()
		if err == nil {
			err = p.copyKey()
		}
		p.result <- err
	})
	return p
}

// other runs a node of a cluster. With cluster 0 it is a released node that waits to join, and serves nothing.
func (ps *pods) other(addr string, cluster eggs.ClusterID, serves bool) (stop func()) {
	conf, err := ps.key.ServerTLS(auth.Identity{Node: 7}, wire.ALPNRPC)
	require.NoError(ps.t, err)
	ln, err := wire.Listen(ps.net.Host(""), addr, conf, false, nil)
	require.NoError(ps.t, err)
	server := wire.NewServer(wire.ServerConfig{Hello: func() *wire.Hello { return wire.NewHello(cluster, 7, "") }})
	if serves {
		server.Handle(wire.MethodNodeStatus, func(context.Context, []byte, *wire.Hello) (wire.Message, error) {
			return &wire.NodeStatus{Cluster: uint64(cluster)}, nil
		})
	}
	if cluster != 0 {
		go server.Serve(ln.ALPN(wire.ALPNRPC))
	}
	stop = func() { ln.Close(); server.Close() }
	ps.t.Cleanup(stop)
	return stop
}

func (p *pod) get(t *testing.T, path string) (int, string) {
	c := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, addr string) (net.Conn, error) { return p.Dial(ctx, addr) },
	}}
	r, err := c.Get("http://" + p.WebAddr() + path)
	require.NoError(t, err)
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	require.NoError(t, err)
	return r.StatusCode, string(body)
}

// waits checks that the pod is alive without a cluster, and that /readyz has the reason.
func (p *pod) waits(t *testing.T, reason string) {
	t.Helper()
	time.Sleep(2 * joinRetry)
	synctest.Wait()
	if len(p.result) > 0 {
		t.Fatalf("%s has cluster %q: %v", p.IP, p.dir.Identity().Cluster, <-p.result)
	}
	if code, _ := p.get(t, "/healthz"); code != http.StatusOK {
		t.Errorf("/healthz of %s: %d", p.IP, code)
	}
	if code, text := p.get(t, "/readyz"); code != http.StatusServiceUnavailable || !strings.Contains(text, reason) {
		t.Errorf("/readyz of %s: %d %s, want %q", p.IP, code, text, reason)
	}
}

func (p *pod) joins(t *testing.T, cluster eggs.ClusterID) {
	t.Helper()
	require.NoError(t, <-p.result)
	if id := p.dir.Identity(); id.First || id.ClusterID() != cluster {
		t.Errorf("%s has cluster %s, first: %v", p.IP, id.Cluster, id.First)
	}
}

// TestCreateCluster: with a key and the same seeds on all nodes, none created the cluster, and /healthz was closed
// meanwhile. Now the first seed creates it, but only after all others have confirmed that they have none.
func TestCreateCluster(t *testing.T) {
	withPods(t, "a new cluster", func(t *testing.T, ps *pods) {
		b, a := ps.start(seed2), ps.start(seed1)
		a.waits(t, seed3)
		b.waits(t, "only "+seed1+" may create")
		ps.start(seed3)
		require.NoError(t, <-a.result)
		key, err := auth.LoadKey(a.dir.Identity().KeyFile)
		if id := a.dir.Identity(); err != nil || key.ID() != ps.key.ID() || !id.First || len(id.Groups) != eggs.Groups {
			t.Errorf("first: %v, %d groups, key: %v", id.First, len(id.Groups), err)
		}
		a.Close()
		b.waits(t, "only "+seed1+" may create")
	})
	withPods(t, "without the flag", func(t *testing.T, ps *pods) {
		off := func(_ *pod, c *Config) { c.Bootstrap.CreateCluster, c.Replicas = false, 0 }
		ps.start(seed2, off)
		ps.start(seed3, off)
		ps.start(seed1, off).waits(t, "--create-cluster")
	})
	withPods(t, "the only seed", func(t *testing.T, ps *pods) {
		require.NoError(t, <-ps.start(seed1, func(_ *pod, c *Config) { c.Join = c.Join[:1] }).result)
	})
	withPods(t, "two volumes are lost and the third node is slow", func(t *testing.T, ps *pods) {
		ps.other(seed3, 42, true)
		ps.net.Set("10.0.0.1", "10.0.0.3", memnet.Path{Cut: true})
		ps.start(seed2, func(p *pod, _ *Config) { p.names = map[string]string{seed3: "10.0.0.9:1"} })
		a := ps.start(seed1)
		time.Sleep(dialTimeout)
		a.waits(t, seed3)
		ps.net.Heal()
		a.joins(t, 42)
	})
	withPods(t, "a seed that is starting, or is a released one without a cluster", func(t *testing.T, ps *pods) {
		ps.start(seed2)
		ps.other(seed3, 0, false)
		ps.start(seed1).waits(t, seed3)
	})
	withPods(t, "a cluster that was reported once", func(t *testing.T, ps *pods) {
		ps.start(seed2)
		stop := ps.other(seed3, 42, false)
		a := ps.start(seed1)
		a.waits(t, "has reported cluster")
		stop()
		ps.start(seed3)
		a.waits(t, "has reported cluster")
	})
}

// TestMissingSeedIsNamed: with the third of three new nodes absent, the others told clients only that they had not
// joined, and their logs had the cause last, behind the names of functions.
func TestMissingSeedIsNamed(t *testing.T) {
	withPods(t, "the third", func(t *testing.T, ps *pods) {
		const missing = seed3 + " does not answer (connection refused); "
		for _, p := range []*pod{ps.start(seed1), ps.start(seed2)} {
			p.waits(t, missing)
			if _, text := p.get(t, "/readyz"); strings.Contains(text, "wire.") {
				t.Errorf("/readyz of %s: %s", p.IP, text)
			}
		}
		keyFile := filepath.Join(t.TempDir(), "key")
		require.NoError(t, ps.key.Create(keyFile))
		_, err := client.Open(t.Context(), client.Config{
			Addrs: []string{seed1, seed2, seed3}, KeyFile: keyFile, Network: ps.net.Host("10.0.1.1"),
		})
		for _, line := range []string{
			seed1 + ": the node has not joined a cluster yet: " + missing + "waiting to create the cluster",
			seed2 + ": the node has not joined a cluster yet: " + missing,
			seed3 + " does not answer",
		} {
			if !errors.Is(err, eggs.Unavailable) || !strings.Contains(err.Error(), "\n  "+line) {
				t.Errorf("%v\nlacks the line %s", err, line)
			}
		}
	})
}

// TestCreateClusterWithStaleNames: a name that leads to the wrong node never counts as a confirmation.
func TestCreateClusterWithStaleNames(t *testing.T) {
	for to, reason := range map[string]string{seed1: "this node itself", seed2: "lead to the same node"} {
		withPods(t, reason, func(t *testing.T, ps *pods) {
			ps.start(seed2)
			ps.start(seed1, func(p *pod, _ *Config) { p.names = map[string]string{seed3: to} }).waits(t, reason)
		})
	}
	withPods(t, "two first seeds", func(t *testing.T, ps *pods) {
		a, b := ps.start(seed1), ps.start(seed2, func(_ *pod, c *Config) { c.Join = []string{seed2, seed1, seed3} })
		synctest.Wait()
		ps.start(seed3)
		a.waits(t, "considers itself the first")
		b.waits(t, "considers itself the first")
	})
}

// TestCreateClusterBesideOldDisks: a disk of a cluster prevents a new one, on whichever node it is.
func TestCreateClusterBesideOldDisks(t *testing.T) {
	oldDisk := func(_ *pod, c *Config) { formatDisk(t, filepath.Join(c.Data, "blocks", "00"), 42) }
	withPods(t, "of the first seed", func(t *testing.T, ps *pods) {
		ps.start(seed2)
		ps.start(seed3)
		a := ps.start(seed1, oldDisk)
		if err := <-a.result; !errors.Is(err, eggs.WrongCluster) || a.dir.Identity().Cluster != "" {
			t.Errorf("cluster %q: %v", a.dir.Identity().Cluster, err)
		}
	})
	withPods(t, "of another seed", func(t *testing.T, ps *pods) {
		ps.start(seed2)
		ps.start(seed3, oldDisk)
		ps.start(seed1).waits(t, "belongs to cluster")
	})
}

// TestWrongKeyIsNotCopied: a copy of a key that the seeds refuse would take precedence over the corrected secret.
func TestWrongKeyIsNotCopied(t *testing.T) {
	withPods(t, "refused", func(t *testing.T, ps *pods) {
		ps.other(seed1, 42, true)
		wrong, err := auth.NewKey()
		require.NoError(t, err)
		b := ps.start(seed2, func(_ *pod, c *Config) { c.Bootstrap.KeyFrom.Key = wrong })
		if err := <-b.result; !errors.Is(err, eggs.Permission) {
			t.Errorf("start: %v", err)
		}
		if _, err := os.Stat(b.dir.Identity().KeyFile); err == nil {
			t.Error("the key was copied")
		}
	})
}
