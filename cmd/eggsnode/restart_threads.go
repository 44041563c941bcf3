package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"time"

	"github.com/prometheus/procfs"

	"eggsfs/internal/backoff"
)

const (
	// hangTime is how long one uninterruptible wait lasts before it counts as a hang. A busy hard disk takes less.
	hangTime = 5 * time.Second
	hangPoll = 100 * time.Millisecond
)

var errThreadHangs = errors.New("a thread hangs in a disk, and the restart would wait for it with all services stopped")

// checkThreads fails if a thread stays in one uninterruptible wait, since execve(2) waits for all other threads to end.
// The status of the disks does not tell: a retired one can still hold threads.
func checkThreads(ctx context.Context, look func() (map[int]uint64, error)) error {
	waiting, err := look()
	for start := time.Now(); err == nil && len(waiting) > 0; {
		if time.Since(start) >= hangTime || !backoff.Sleep(ctx, hangPoll) {
			return errThreadHangs
		}
		var now map[int]uint64
		now, err = look()
		maps.DeleteFunc(waiting, func(thread int, switches uint64) bool {
			current, waits := now[thread]
			return !waits || current != switches
		})
	}
	return err
}

// uninterruptibleThreads returns the threads in state D, each with its number of context switches.
func uninterruptibleThreads() (map[int]uint64, error) {
	threads, err := procfs.AllThreads(os.Getpid())
	if err != nil {
		return nil, fmt.Errorf("its threads can't be listed: %w", err)
	}
	waiting := map[int]uint64{}
	for _, thread := range threads {
		if stat, err := thread.Stat(); err != nil || stat.State != "D" { // it may have ended
			continue
		}
		if status, err := thread.NewStatus(); err == nil {
			waiting[thread.PID] = status.TotalCtxtSwitches()
		}
	}
	return waiting, nil
}
