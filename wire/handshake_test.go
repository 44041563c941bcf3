package wire

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/progress"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
)

const serverIP, clientIP = "127.0.0.1", "10.0.0.2"

// newRemoteRig returns a rig that is dialed from another host.
func newRemoteRig(t *testing.T) (*rig, *memnet.Network) {
	network := memnet.New(1)
	r := newRigOn(t, network.Host(serverIP), ServerConfig{})
	r.net = network.Host(clientIP)
	return r, network
}

func setRoundTrip(network *memnet.Network, d time.Duration) {
	network.Set(clientIP, serverIP, memnet.Path{Delay: d / 2})
	network.Set(serverIP, clientIP, memnet.Path{Delay: d / 2})
}

// TestSlowHandshakes: both sides limited the total time of a handshake, so a full link made a node unreachable.
func TestSlowHandshakes(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r, network := newRemoteRig(t)
		network.SetRate(serverIP, 10_000)
		setRoundTrip(network, time.Second)
		results := make(chan error, 20)
		for range cap(results) {
			go func() {
				ctx, cancel := progress.WithTimeout(t.Context(), 2*time.Second)
				defer cancel()
				c, err := Dial(ctx, r.config())
				if err == nil {
					c.Close()
				}
				results <- err
			}()
		}
		for range cap(results) {
			require.NoError(t, <-results)
		}
	})
}

// TestDialOfHungProcess: what only its kernel answers does not prolong a dial.
func TestDialOfHungProcess(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r, network := newRemoteRig(t)
		hung, err := network.Host(serverIP).Listen(serverIP + ":0")
		require.NoError(t, err)
		defer hung.Close()
		cfg := r.config()
		cfg.Addr = hung.Addr().String()
		ctx, cancel := progress.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		begin := time.Now()
		_, err = Dial(ctx, cfg)
		wantKind(t, "dial", err, eggs.Unavailable)
		if took := time.Since(begin).Round(10 * time.Millisecond); took != 2*time.Second {
			t.Errorf("it ended after %v", took)
		}
	})
}

// TestAcceptedConnectionHasStats: the listener's wrapper hid the kernel's counts of every TLS connection.
func TestAcceptedConnectionHasStats(t *testing.T) {
	r := newRig(t, ServerConfig{Admit: func(conn net.Conn, _ *Hello) error {
		if s, _ := progress.StatsOf(conn); s.Received == 0 {
			t.Error("no bytes are counted")
		}
		return nil
	}})
	r.dial()
}

// TestStaggeredAttempts: a lost SYN costs connectStagger, and a dead host a bounded number of sockets.
func TestStaggeredAttempts(t *testing.T) {
	for lost := range int32(connectAttempts + 1) {
		bubble.Run(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var attempts atomic.Int32
			_, err := connectStaggered(ctx, func(ctx context.Context) (net.Conn, error) {
				if attempts.Add(1) <= lost {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				conn, _ := net.Pipe()
				return conn, nil
			})
			if (err == nil) != (lost < connectAttempts) || attempts.Load() != min(lost+1, connectAttempts) {
				t.Errorf("%d lost: %d attempts, %v", lost, attempts.Load(), err)
			}
		})
	}
}
