package views

import (
	"context"
	"encoding/binary"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// endlessView has a key for every number. It calls scanned before each scan.
type endlessView struct {
	statestore.View
	scanned func()
	closed  bool
}

func (v *endlessView) Close() { v.closed = true }

func (v *endlessView) Scan(lo, _ []byte, _ bool, f func(k, v []byte) bool) {
	v.scanned()
	var n uint64
	if lo != nil {
		n = binary.BigEndian.Uint64(lo)
	}
	for f(binary.BigEndian.AppendUint64(nil, n), make([]byte, 1000)) {
		n++
	}
}

// TestPinEndsDuringCopy: a pin that ends frees its views although the caller has stopped reading, and the copy fails
// instead of looking complete.
func TestPinEndsDuringCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var pins pinnedViews
		ctx, cancel := context.WithCancel(t.Context())
		view := &endlessView{scanned: func() {}}
		pin := &viewPin{id: 1, ctx: ctx, views: map[eggs.GroupID]statestore.View{0: view}}
		require.NoError(t, pins.add(pin))
		reads, result := make(chan struct{}), make(chan error)
		send := func(wire.Message) error {
			<-reads
			return nil
		}
		go func() {
			result <- relay(t.Context(), send, func(ctx context.Context, out emitter) error {
				return pins.read(ctx, 1, 0, func(ctx context.Context, v statestore.View) error {
					return copyPairs(ctx, v, out)
				})
			})
		}()
		synctest.Wait()
		pins.release(pin, cancel)
		close(reads)
		if err := <-result; !view.closed || eggs.KindOf(err) != eggs.Stale {
			t.Errorf("the view is closed: %v; the copy: %v", view.closed, err)
		}
	})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if copyPairs(ctx, &endlessView{scanned: cancel}, func(context.Context, wire.Message) error { return nil }) == nil {
		t.Error("a copy whose cursor was canceled looks complete")
	}
}

// TestPinExpired: a pin holds space for a bounded time, and for less when space is short.
func TestPinExpired(t *testing.T) {
	if pinExpired(24*time.Hour, false) != nil || pinExpired(time.Minute, true) != nil ||
		pinExpired(maxPinAge, false) == nil || pinExpired(time.Hour, true) == nil {
		t.Error("a pin expires too early or too late")
	}
}
