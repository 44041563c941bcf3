package links

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

const usualRate = 10 << 20

// ring is the nodes 1, 3, 4 and 5 on hosts with equal links. Node 5 shares the host of node 4.
type ring struct {
	net      *memnet.Network
	monitors []*Monitor
	moved    atomic.Uint64
}

func newRing(t *testing.T) *ring {
	r := &ring{net: memnet.New(1)}
	var all []Peer
	for _, i := range []int{1, 3, 4, 5} {
		all = append(all, Peer{ID: eggs.NodeID(i), Addr: fmt.Sprintf("10.0.0.%d:%d", min(i, 4), i)})
	}
	for i, self := range all {
		r.net.SetRate(hostOf(self.Addr), usualRate)
		r.start(t, New(Config{
			Self: self, Moved: r.moved.Load, Network: r.net.Host(hostOf(self.Addr)),
			Peers:    func() []Peer { return slices.Concat(all[:i], all[i+1:]) },
			Counters: func(net.Conn) (Counters, error) { return Counters{}, nil },
			Event:    func(_, text string) { t.Log(text) }, Logger: slog.New(slog.DiscardHandler),
			Dial: func(ctx context.Context, network wire.Network, addr string) (net.Conn, error) {
				return network.Dial(ctx, addr)
			},
		}))
	}
	return r
}

func (r *ring) start(t *testing.T, m *Monitor) {
	ln, err := m.cfg.Network.Listen(m.cfg.Self.Addr)
	require.NoError(t, err)
	t.Cleanup(func() { ln.Close() })
	ctx := t.Context()
	go func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			go m.Serve(ctx, conn)
		}
	}()
	go m.Run(ctx)
	r.monitors = append(r.monitors, m)
}

func (r *ring) problems() (all []string) {
	for _, m := range r.monitors {
		if p := m.Status().Problem; p != nil {
			all = append(all, p.What)
		}
	}
	return all
}

// TestSlowLinkIsNamed: one slow node slowed all clients, and the status stayed healthy. The report lasts while the
// cluster is idle, and ends with the fault.
func TestSlowLinkIsNamed(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRing(t)
		r.net.SetRate("10.0.0.3", usualRate/10)
		r.moved.Add(activeBytes)
		for range 2 {
			time.Sleep(time.Minute)
			if all := r.problems(); len(all) != 1 || !strings.Contains(all[0], "10.0.0.3:3 is slow") {
				t.Fatalf("the problems are %q", all)
			}
		}
		r.net.SetRate("10.0.0.3", usualRate)
		time.Sleep(time.Minute)
		if all := r.problems(); len(all) > 0 {
			t.Errorf("after the repair the problems are %q", all)
		}
	})
}

// TestIdleCluster: it gets no bursts. Nodes on the same host are passed over.
func TestIdleCluster(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRing(t)
		time.Sleep(2 * time.Minute)
		if n := r.net.Traffic("10.0.0.3").StreamBytes; n == 0 || n >= minBurstBytes {
			t.Errorf("an idle node has moved %d bytes", n)
		}
		for i, want := range []eggs.NodeID{3, 4, 1, 1} {
			if got := r.monitors[i].Status().Peer; got.ID != want {
				t.Errorf("%s watches %s", r.monitors[i].cfg.Self, got)
			}
		}
	})
}
