package workload

import (
	"context"
	"math/rand/v2"

	"eggsfs/client"
)

const (
	largeDirs    = 2
	largeWorkers = 4

	// largeSize is the least size of a large file, in bytes. The default policy keeps such a span off flash, and even
	// with 10+4 its blocks are too large for segments. Larger files would be fewer, and so reach fewer disks.
	largeSize = 5 << 20
	// largeSpread is how many bytes the sizes vary by, so that files end anywhere in a page.
	largeSpread = 64 << 10
)

// large writes files whose blocks go to hard disks, each into a file of its own.
type large struct{ store }

// Large returns the workload of large files. It removes none, so it needs Env.Ledger to limit them.
func Large() Workload { return &large{store{name: "large"}} }

func (w *large) Setup(ctx context.Context, e *Env) (err error) {
	w.dirs, err = e.folders(ctx, largeDirs)
	return err
}

func (w *large) Run(ctx context.Context, e *Env) {
	e.workers(ctx, largeWorkers, func(p int, c *client.Client, rng *rand.Rand) {
		if f := w.newFile(e, rng, largeSize+rng.IntN(largeSpread)); e.mayWrite(f) {
			_ = w.write(e, c, p, f, false)
		}
	})
}

func (w *large) Final(ctx context.Context, e *Env) error { return w.readAll(ctx, e, false) }
