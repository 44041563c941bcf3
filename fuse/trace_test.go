package fuse

import (
	"context"
	"os"
	"sync/atomic"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/seed"
)

// fileListings is a client that notes a call of ReadDirFiles.
type fileListings struct {
	*memcluster.Hooked
	called *atomic.Bool
}

func (c fileListings) ReadDirFiles(ctx context.Context, dir eggs.InodeID, after uint64, limit int) (
	[]client.Entry, eggs.InodeID, bool, error,
) {
	c.called.Store(true)
	return c.Hooked.ReadDirFiles(ctx, dir, after, limit)
}

// TestDebugKeepsOptionalMethods: with --debug, copies shared no blocks, link(2) failed, and listings asked other shards
// for attributes.
func TestDebugKeepsOptionalMethods(t *testing.T) {
	var called atomic.Bool
	r := newClusterMount(t, false, false, func(c *Config) {
		c.Debug, c.Client = true, fileListings{hooked(c), &called}
	})
	want := randomBytes(seed.Content(t, 0), 4*mib)
	r.ok(os.WriteFile(r.path("f"), want, 0o644))
	if sent := r.sent(func() { r.copyRange("f", "copy") }); sent > 0 {
		t.Errorf("the copy sent %d bytes of blocks", sent)
	}
	r.holds("copy", want)
	r.ok(os.Link(r.path("f"), r.path("link")))
	_, err := os.ReadDir(r.dir)
	if r.ok(err); !called.Load() {
		t.Error("the listing has not used ReadDirFiles")
	}
}
