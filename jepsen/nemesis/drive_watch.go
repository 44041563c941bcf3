package nemesis

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"time"

	"eggsfs/internal/backoff"
)

const (
	namingLimit = time.Minute      // until the status names a hanging disk, or no longer names a healed one
	delayLimit  = 3 * time.Second  // of a write beside a named disk, and of a change beside a stalled data directory
	slowTime    = 20 * time.Second // longer than the status takes to name a hanging disk
	stallTime   = 15 * time.Second // longer than the 10 s after which nodes of earlier releases exit

	watchInterval = 500 * time.Millisecond
	checkedWrites = 6 // after a disk is named
)

// observer is what a driveWatch sees of a cluster, and does to it.
type observer interface {
	hangs(context.Context) ([]string, error) // the status's problems that say that a disk hangs
	write(context.Context) error             // a file with blocks on six disks
	change(context.Context) error            // in the coordinator and in shards of all nodes
	running() error                          // fails if a node has ended
}

// driveWatch checks a cluster's reaction to driveKinds. Its methods describe what they saw.
type driveWatch struct {
	observer
	timed bool // delayLimit applies
}

func (w driveWatch) slow(ctx context.Context) (string, error) {
	stop, wait := w.keepWriting(ctx)
	hangs, err := w.pollHangs(ctx, slowTime, true)
	stop()
	if len(hangs) > 0 {
		err = fmt.Errorf("the disk is only slow, but the status says %q", hangs)
	}
	return fmt.Sprintf("not named in %s", slowTime), errors.Join(err, wait())
}

func (w driveWatch) hanging(ctx context.Context, path string) (string, error) {
	begin := time.Now()
	stop, wait := w.keepWriting(ctx)
	hangs, err := w.pollHangs(ctx, namingLimit, true)
	stop()
	named := time.Since(begin)
	isOurs := regexp.MustCompile(regexp.QuoteMeta(path) + `\b`).MatchString
	switch {
	case err != nil:
	case len(hangs) == 0:
		err = fmt.Errorf("the status does not name the disk after %s", namingLimit)
	case slices.ContainsFunc(hangs, func(problem string) bool { return !isOurs(problem) }):
		err = fmt.Errorf("the status names another disk: %q", hangs)
	}
	longest, delayed := w.repeat(ctx, "write", w.write, checkedWrites, 0)
	return fmt.Sprintf("named after %s, then the longest write took %s", named.Round(time.Second), longest),
		errors.Join(err, delayed, wait())
}

func (w driveWatch) stalled(ctx context.Context) (string, error) {
	longest, err := w.repeat(ctx, "change", w.change, 1, stallTime)
	return fmt.Sprintf("the longest change took %s", longest), err
}

// recovered checks the cluster after a fault. A node that has given up ends only now, when its device answers.
func (w driveWatch) recovered(ctx context.Context) error {
	hangs, err := w.pollHangs(ctx, namingLimit, false)
	if len(hangs) > 0 {
		err = fmt.Errorf("%s after the fault the status still says %q", namingLimit, hangs)
	}
	return errors.Join(err, w.change(ctx), w.running())
}

// pollHangs reads the status until it has a hanging disk or none, as wanted, or until the limit. It returns the last.
func (w driveWatch) pollHangs(ctx context.Context, limit time.Duration, wanted bool) ([]string, error) {
	for end := time.Now().Add(limit); backoff.Sleep(ctx, watchInterval); {
		hangs, err := w.hangs(ctx)
		if err != nil || (len(hangs) > 0) == wanted || !time.Now().Before(end) {
			return hangs, err
		}
	}
	return nil, ctx.Err()
}

// keepWriting gives the disks work, since nobody can know that an idle one hangs. After stop it begins no further
// write, and wait returns when the last has ended.
func (w driveWatch) keepWriting(ctx context.Context) (stop func(), wait func() error) {
	writing, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	var err error
	wg.Go(func() {
		for more := true; more; more = err == nil && backoff.Sleep(writing, watchInterval) {
			err = w.write(ctx)
		}
	})
	return stop, func() error { wg.Wait(); return err }
}

// repeat does an operation at least so many times and for so long, and returns its longest duration.
func (w driveWatch) repeat(
	ctx context.Context, name string, do func(context.Context) error, times int, period time.Duration,
) (longest time.Duration, err error) {
	for end := time.Now().Add(period); times > 0 || time.Now().Before(end); times-- {
		begin := time.Now()
		if err := do(ctx); err != nil {
			return longest, fmt.Errorf("a %s failed: %w", name, err)
		}
		longest = max(longest, time.Since(begin).Round(time.Millisecond))
		if w.timed && longest > delayLimit {
			return longest, fmt.Errorf("a %s took %s, more than %s", name, longest, delayLimit)
		}
		backoff.Sleep(ctx, watchInterval-time.Since(begin))
	}
	return longest, nil
}
