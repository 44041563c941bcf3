package vfs

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/spool"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/wire"
)

const (
	clusterHost = "127.0.0.1"
	mountHost   = "10.0.0.1"

	// fewRequests is more fake time than the requests of one call take, and far less than any wait of the mount.
	fewRequests = 20 * time.Millisecond
)

// testCluster is what the mounts of a test share.
type testCluster struct {
	net     *memnet.Network
	world   *memcluster.World
	other   *client.Client  // of another machine, without a cache or a hook
	hook    memcluster.Hook // sees the calls of all mounts
	options client.Options  // of the mounts' clients
}

// runInCluster runs a test on a fake clock. The root has the policies p.
func runInCluster(t *testing.T, o client.Options, p *wire.Policies, test func(*testFS)) {
	runOnNodes(t, memcluster.Config{}, o, p, test)
}

// runOnNodes is runInCluster for a cluster of any size.
func runOnNodes(t *testing.T, size memcluster.Config, o client.Options, p *wire.Policies, test func(*testFS)) {
	bubble.Run(t, func(t *testing.T) {
		c, begun := &testCluster{net: memnet.New(1)}, time.Now()
		size.Network = c.net.Host(clusterHost)
		c.world, c.other = memcluster.NewWithPolicy(t, size, p)
		o.Network, o.Lease, o.Timeout = c.net.Host(mountHost), true, 5*time.Second
		o.Clock = func() time.Duration { return time.Since(begun) }
		c.options = o
		m := c.mount(t, Config{
			Kernel: noKernel{}, Processes: blind{}, Root: eggs.Root, Logger: slog.New(slog.DiscardHandler),
			DirTimeout: time.Second, PollInterval: time.Hour,
			Limits: &spool.Limits{FileMemory: spool.MinMemory, TotalMemory: 1 << 30, SpillDir: t.TempDir(), SpillMax: 1 << 30},
		})
		defer m.Close()
		defer m.partition(false)
		test(m)
	})
}

// mount starts an FS with a client of its own. Both are closed when the test ends.
func (c *testCluster) mount(t *testing.T, config Config) *testFS {
	m := &testFS{t: t, testCluster: c, backend: c.hook.Wrap(c.world.ClientWith(c.options))}
	config.Backend = m.backend
	m.FS = New(config)
	t.Cleanup(m.Close)
	return m
}

// setBackend replaces the client of a running FS.
func (fs *FS) setBackend(b Backend) { fs.client = b }

func (m *testFS) partition(cut bool) {
	m.net.Set(mountHost, clusterHost, memnet.Path{Cut: cut})
	m.net.Set(clusterHost, mountHost, memnet.Path{Cut: cut})
}

func (m *testFS) fails(call string, err error, want eggs.Kind) {
	m.t.Helper()
	if eggs.KindOf(err) != want || err == nil {
		m.t.Fatalf("%s: %v, want %v", call, err, want)
	}
}

// putElsewhere publishes a file from another machine.
func (m *testFS) putElsewhere(name, content string) {
	m.t.Helper()
	m.putWith(name, content, client.CreateOptions{Mode: 0o644})
}

// putWith is putElsewhere with a mode, an owner or a condition.
func (m *testFS) putWith(name, content string, o client.CreateOptions) {
	m.t.Helper()
	w, err := m.other.Create(m.ctx, eggs.Root, name, o)
	m.ok(err)
	_, err = io.WriteString(w, content)
	m.ok(err)
	_, err = w.Close(m.ctx)
	m.ok(err)
}

// has checks the current content of a name, "" if it has none, and that of its unfinished versions.
func (m *testFS) has(name, current string, unfinished ...string) {
	m.t.Helper()
	ctx := context.Background()
	versions, err := m.other.Versions(ctx, eggs.Root, name)
	m.ok(err)
	now, kept := "", []string{}
	for _, v := range versions {
		r, err := m.other.Open(ctx, v.Target)
		m.ok(err)
		data, err := io.ReadAll(io.NewSectionReader(r, 0, r.Size()))
		m.ok(err)
		m.ok(r.Close())
		if v.To == 0 {
			now = string(data)
		} else if v.Unfinished() {
			kept = append(kept, string(data))
		}
	}
	if now != current || fmt.Sprint(kept) != fmt.Sprint(unfinished) {
		m.t.Fatalf("%s has %.20q (%d bytes) and the unfinished versions %.20q; want %.20q (%d bytes) and %.20q",
			name, now, len(now), kept, current, len(current), unfinished)
	}
}

// evictAndTell evicts the mount, and waits until a heartbeat has told it. It takes new leases at its next access.
func (m *testFS) evictAndTell() {
	m.t.Helper()
	m.evictMount()
	time.Sleep(2 * wire.HeartbeatInterval)
}
