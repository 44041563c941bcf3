package harness

import (
	"context"
	"path/filepath"
	"time"

	"eggsfs/internal/backoff"
)

const (
	// cacheSize is the size of a mount's cache.
	cacheSize = "256MiB"
	// warmPause lies between two times that a mount is asked to keep all files, and warmLimit ends one.
	warmPause = 500 * time.Millisecond
	warmLimit = 15 * time.Second
)

// warm has the mounts keep the files that the workloads make, one mount after the other, until ctx is over. Few of them
// are read often enough to come into a cache by themselves. It fails whenever a fault is in its way.
func (r *run) warm(ctx context.Context) {
	done, failed := 0, 0
	for i := 0; ctx.Err() == nil; i++ {
		wctx, cancel := context.WithTimeout(ctx, warmLimit)
		_, err := r.cluster.Eggs(wctx, "warm", "-q", filepath.Join(r.mounts[i%len(r.mounts)].Dir, "files"))
		cancel()
		if err == nil {
			done++
		} else {
			failed++
		}
		backoff.Sleep(ctx, warmPause)
	}
	r.say("eggs warm: %d times done, %d times failed", done, failed)
}
