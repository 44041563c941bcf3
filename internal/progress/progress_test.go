package progress_test

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/internal/progress"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// A timeout counts from the last progress of its own work, of derived work or of awaited work. Derived contexts report
// a deadline too, since callers tell a timeout from an interruption by that.
func TestTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var meter progress.Meter
		caller, cancel := progress.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		waiter, cancel := meter.WithTimeout(caller, 3*time.Second)
		defer cancel()
		outer, cancel := progress.WithTimeout(meter.Observe(t.Context()), 2*time.Second)
		defer cancel()
		inner, cancel := progress.WithTimeout(outer, time.Second)
		defer cancel()
		derived, cancel := context.WithCancel(inner)
		defer cancel()
		for range 100 {
			time.Sleep(900 * time.Millisecond)
			progress.Mark(derived)
		}
		last := time.Now()
		for i, ctx := range []context.Context{derived, outer, waiter} {
			<-ctx.Done()
			if idle := time.Since(last); idle != time.Duration(i+1)*time.Second || ctx.Err() != context.DeadlineExceeded {
				t.Errorf("context %d has ended %v after the last progress: %v", i, idle, ctx.Err())
			}
		}
	})
}

// The end of the parent is no timeout, and keeps its cause.
func TestCanceledParent(t *testing.T) {
	parent, end := context.WithCancelCause(t.Context())
	ctx, cancel := progress.WithTimeout(parent, time.Hour)
	defer cancel()
	if end(io.EOF); ctx.Err() != context.Canceled || context.Cause(ctx) != io.EOF {
		t.Errorf("error %v, cause %v", ctx.Err(), context.Cause(ctx))
	}
}

// The kernel's counts are found below TLS, and include bytes that the peer has not read.
func TestStatsOfTCP(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	conn, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	_, err = conn.Write(make([]byte, 1000))
	require.NoError(t, err)
	wait.Until(t, "the acknowledgement", func() bool {
		s, ok := progress.StatsOf(tls.Client(conn, nil))
		return ok && s.Acked >= 1000 && !s.InFlight
	})
	conn.Close()
	if _, ok := progress.StatsOf(conn); ok {
		t.Error("a closed connection has statistics")
	}
}

// Watch reports progress for as long as a slow link carries a write that has long returned, and then no more.
func TestWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New(1)
		n.SetRate("10.0.0.2", 20_000)
		l, err := n.Host("10.0.0.1").Listen("10.0.0.1:1")
		require.NoError(t, err)
		defer l.Close()
		conn, err := n.Host("10.0.0.2").Dial(t.Context(), "10.0.0.1:1")
		require.NoError(t, err)
		var calls atomic.Int32
		defer progress.Watch(conn, time.Second, func() { calls.Add(1) })()
		_, err = conn.Write(make([]byte, 190_000))
		require.NoError(t, err)
		if time.Sleep(time.Minute); calls.Load() != 10 {
			t.Errorf("progress in %d seconds, want 10", calls.Load())
		}
	})
}
