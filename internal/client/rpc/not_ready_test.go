package rpc

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/testing/bubble"
)

// TestNotReadyError: a client reported only the failure of the address that it had happened to try last.
func TestNotReadyError(t *testing.T) {
	dial := func(ctx context.Context, addr, _ string) (net.Conn, error) {
		switch addr {
		case "waits:1":
			return nil, eggs.E("node.Admit", eggs.Unavailable, "it waits for\ngone:1")
		case "silent:1":
			<-ctx.Done()
			return nil, context.DeadlineExceeded
		}
		return nil, syscall.ECONNREFUSED
	}
	const waits, gone = "\n  waits:1: it waits for\\ngone:1", "\n  gone:1 does not answer (connection refused)"
	for _, row := range []struct {
		seeds     string
		timeout   time.Duration
		want      string
		kind      eggs.Kind
		isMissing bool
	}{
		{"waits:1 gone:1", time.Minute, "no node is ready:" + waits + gone, eggs.Unavailable, true},
		{"waits:1", time.Minute, "no node is ready:" + waits, eggs.Unavailable, false},
		{
			"gone:1 silent:1", time.Minute,
			"no node answers at any address:" + gone + "\n  silent:1 does not answer (timed out)",
			eggs.Unavailable, false,
		},
		{"silent:1 gone:1", time.Millisecond, "\n  silent:1 was not reached before the timeout", eggs.Timeout, false},
	} {
		bubble.Run(t, func(t *testing.T) {
			w := NewWatcher(strings.Fields(row.seeds))
			c := New(Config{
				Router: w, Random: rand.Uint64, Timeout: row.timeout, Logger: slog.New(slog.DiscardHandler), Dial: dial,
			})
			t.Cleanup(func() { c.Close(); c.Wait() })
			err := &eggs.Error{Op: "client.Open", Err: c.Watch(t.Context(), w)}
			if got := display.ErrorText(err); !strings.Contains(got, row.want) || eggs.KindOf(err) != row.kind {
				t.Fatalf("%s: %v:\n%s\nwant %v:\n%s", row.seeds, eggs.KindOf(err), got, row.kind, row.want)
			}
			if each, _ := errors.AsType[*NotReadyError](err); each.IsNodeMissing() != row.isMissing {
				t.Errorf("%s: IsNodeMissing is not %t", row.seeds, row.isMissing)
			}
		})
	}
}
