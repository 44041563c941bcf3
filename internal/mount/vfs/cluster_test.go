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
)

// clusterFS is a testFS on a real client, in a cluster in memory. It has no mem.
type clusterFS struct {
	*testFS
	net   *memnet.Network
	world *memcluster.World
	other *client.Client // of another machine, without a cache
}

// runInCluster runs a test on a fake clock. The root has the policies p.
func runInCluster(t *testing.T, o client.Options, p *wire.Policies, test func(*clusterFS)) {
	bubble.Run(t, func(t *testing.T) {
		m, begun := &clusterFS{testFS: &testFS{t: t}, net: memnet.New(1)}, time.Now()
		m.world = memcluster.New(t, memcluster.Config{Network: m.net.Host(clusterHost)})
		m.other = m.world.Client()
		m.ok(m.other.SetPolicy(t.Context(), eggs.Root, p, 0))
		o.Network, o.Lease, o.Timeout = m.net.Host(mountHost), true, 5*time.Second
		o.Clock = func() time.Duration { return time.Since(begun) }
		m.FS = New(Config{
			Backend: m.world.ClientWith(o), Kernel: noKernel{}, Processes: blind{}, Root: eggs.Root,
			Logger: slog.New(slog.DiscardHandler), PollInterval: time.Hour,
			Limits: &spool.Limits{FileMemory: spool.MinMemory, TotalMemory: 1 << 30, SpillDir: t.TempDir(), SpillMax: 1 << 30},
		})
		defer m.Close()
		defer m.partition(false)
		test(m)
	})
}

func (m *clusterFS) partition(cut bool) {
	m.net.Set(mountHost, clusterHost, memnet.Path{Cut: cut})
	m.net.Set(clusterHost, mountHost, memnet.Path{Cut: cut})
}

func (m *testFS) fails(call string, err error, want eggs.Kind) {
	m.t.Helper()
	if eggs.KindOf(err) != want || err == nil {
		m.t.Fatalf("%s: %v, want %v", call, err, want)
	}
}

// put publishes a file from another machine.
func (m *clusterFS) put(name, content string) {
	m.t.Helper()
	w, err := m.other.Create(m.ctx, eggs.Root, name, client.CreateOptions{Mode: 0o644})
	m.ok(err)
	_, err = io.WriteString(w, content)
	m.ok(err)
	_, err = w.Close(m.ctx)
	m.ok(err)
}

// has checks the current content of a name, "" if it has none, and that of its unfinished versions.
func (m *clusterFS) has(name, current string, unfinished ...string) {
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
