package vfs

import (
	"testing"

	"eggsfs/client"
)

// eggsfuse --snapshot mounts what Client.At returns.
func TestSnapshotIsBackend(t *testing.T) {
	b, ok := new(client.Client).At(1).(Backend)
	if !ok {
		t.Fatal("a snapshot of a client is not a Backend, so it cannot be mounted")
	}
	if err := b.Sync(t.Context()); err != nil {
		t.Errorf("Sync: %v", err)
	}
}
