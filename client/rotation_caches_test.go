package client_test

import (
	"slices"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/blocklease"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// rotateSharedKey replaces the key of a cluster and its clients, and calls each after each phase.
func rotateSharedKey(t *testing.T, w *memcluster.World, each func()) {
	ring, err := w.Key.Rotate()
	must(t, err)
	for _, next := range []*auth.Key{ring, ring.In(auth.Signing), ring.In(auth.Alone)} {
		w.Key.Replace(next)
		each()
	}
}

// TestBlockLeaseAcrossKeyRotation: the open certificates of the old key write blocks in all phases. A slot that
// failed would end its lease.
func TestBlockLeaseAcrossKeyRotation(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := newSeries(t)
		lease := s.leases()[0]
		rotateSharedKey(t, s.w, func() {
			s.write(1)
			if now := s.leases(); !slices.Contains(now, lease) {
				t.Fatalf("the leases are %x, want %x", now, lease)
			}
		})
		s.write(blocklease.FirstAfter - 3) // the remaining slots
		if slices.Contains(s.leases(), lease) {
			t.Error("the lease was not used up")
		}
		must(t, s.c.Close())
		s.check()
	})
}

// TestCachedSpanAcrossKeyRotation: a cached span outlives the read certificates of a replaced key. The file is read
// with new ones, and no block is reported.
func TestCachedSpanAcrossKeyRotation(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, other := smallSpans(t, memcluster.Config{Network: inMemory(t)})
		c, want := w.ClientWith(client.Options{Lease: true}), content(100_000)
		id := put(t, other, eggs.Root, "f", want)
		read := func(queries int) {
			t.Helper()
			before := w.Count(wire.MethodShardQuery)
			wantContent(t, c, id, want)
			finishBackground()
			if n := w.Count(wire.MethodShardQuery) - before; n != queries || c.Counters().BadBlocks != 0 {
				t.Errorf("%d queries, want %d; %d blocks reported", n, queries, c.Counters().BadBlocks)
			}
		}
		wantContent(t, c, id, want)
		finishBackground()
		rotateSharedKey(t, w, func() { read(0) })
		time.Sleep(2 * time.Minute) // the certificates expire, and the span is still cached

		read(1) // evicts the span
		read(1) // caches it again
		read(0)
	})
}
