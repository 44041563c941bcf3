package gate

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/internal/testing/require"
)

// waited returns how long an operation waits at the gate.
func waited(t *testing.T, g *Gate) time.Duration {
	began := time.Now()
	require.NoError(t, g.Enter(t.Context()))
	g.Leave()
	return time.Since(began)
}

// TestClose: a gate opens when it is told to, or when the time of the last Close is over. The timer of an earlier
// closure does not end a later one.
func TestClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Gate
		for i, c := range []struct {
			prepare func()
			want    time.Duration
		}{
			{func() {}, 0},
			{func() { g.Close(5) }, 5},
			{func() { g.Close(5); g.Close(9) }, 9},
			{func() { g.Close(5); g.Open(); g.Open(); g.Close(9) }, 9},
			{func() { g.Close(5); time.AfterFunc(2, g.Open) }, 2},
		} {
			c.prepare()
			if closed, got := g.Closed(), waited(t, &g); got != c.want || closed != (c.want > 0) {
				t.Errorf("case %d: closed is %v, and the wait %v; want %v", i, closed, got, c.want)
			}
		}
	})
}

// TestDrain: it succeeds only if the gate is still closed when the last operation has left. One that has given up
// waiting does not count.
func TestDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Gate
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		if g.Drain(t.Context()) {
			t.Error("an open gate was drained")
		}
		require.NoError(t, g.Enter(t.Context()))
		if g.Close(5); g.Enter(canceled) == nil || g.Drain(canceled) || g.Drain(t.Context()) {
			t.Error("the gate was entered, or drained with an operation inside")
		}
		g.Close(5)
		time.AfterFunc(2, g.Leave)
		if first, second := !g.Drain(t.Context()), !g.Drain(t.Context()); first || second {
			t.Error("an empty gate was not drained")
		}
	})
}
