package vfs

import (
	"testing"

	"eggsfs/client"
)

// eggsfuse --snapshot mounts what Client.At returns.
func TestSnapshotIsBackend(t *testing.T) {
	v, ok := new(client.Client).At(1).(View)
	if !ok {
		t.Fatal("a snapshot of a client is not a View, so it cannot be mounted")
	}
	if err := ReadOnly(v).Sync(t.Context()); err != nil {
		t.Errorf("Sync: %v", err)
	}
}
