package vfs

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// TestClientPrefetches: the compiler does not check that a client's readers implement prefetcher.
func TestClientPrefetches(t *testing.T) {
	c := memcluster.New(t, memcluster.Config{}).Client()
	r, err := c.Open(t.Context(), memcluster.Put(t, c, eggs.Root, "f", 1))
	require.NoError(t, err)
	defer r.Close()
	if _, ok := r.(prefetcher); !ok {
		t.Errorf("%T is no prefetcher", r)
	}
}
