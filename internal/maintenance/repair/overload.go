package repair

import (
	"context"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
)

// How a span is repeated whose disks or links are overloaded. The command line has no later round.
const (
	busyTries = 4
	busyPause = 2 * time.Second // it doubles with each try
)

// retryBusy calls f until it has another result than Kind Busy, at most busyTries times.
func retryBusy(ctx context.Context, f func() error) error {
	for try := 1; ; try++ {
		err := f()
		if eggs.KindOf(err) != eggs.Busy || try == busyTries || !backoff.Sleep(ctx, busyPause<<(try-1)) {
			return err
		}
	}
}
