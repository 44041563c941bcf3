package raftshard

import (
	"bytes"
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestActorNeedsProtocol: an older replica ignores the actor of an entry, so a newer one must not store it either.
func TestActorNeedsProtocol(t *testing.T) {
	for protocol, want := range map[uint32]bool{wire.ActorVersion - 1: false, wire.ActorVersion: true} {
		b := newBenchAt(t, protocol)
		b.do(t, b.create(t, "f", []byte("x"))...)
		b.do(t, &wire.Verb{
			Verb:  &wire.Verb_Unlink{Unlink: &wire.Unlink{Dir: uint64(eggs.Root), Name: "f"}},
			Actor: &wire.Actor{Program: "remover"},
		})
		view, stored := b.g.mem.View(), false
		view.Scan([]byte{0}, []byte{0xff}, false, func(_, value []byte) bool {
			stored = bytes.Contains(value, []byte("remover"))
			return !stored
		})
		view.Close()
		if stored != want {
			t.Errorf("protocol %d: the actor is stored: %v", protocol, stored)
		}
	}
}
