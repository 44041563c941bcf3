package scrub

import (
	"context"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/blockstore/diskqueue"
)

const (
	// restartTime is how long a planned restart takes, with the reboot of its machine.
	restartTime = 15 * time.Minute
	// resumeTime is how long a node takes to restart itself. It does that repeatedly for a stopped replica, and a check
	// after each restart would keep ok-to-stop from ever agreeing to the upgrade that corrects the bug.
	resumeTime = time.Minute
	// fewSeeks is the size of a disk up to which the shards list its blocks within seconds.
	fewSeeks = 100_000
	// namesPerPage is how many names of blocks a directory has in a page.
	namesPerPage = 128
)

// check finds the blocks that the disk has lost while it was not open, as by a crash or a repair of its file system. It
// reads no content. After a planned restart, a large disk compares its blocks by name only where their number is wrong.
func (s *Scrubber) check(ctx context.Context, stopped eggs.Time) {
	search := s.newSearch(&s.checkFailure)
	search.paced = true
	search.byCount = wasRestart(stopped) && s.cfg.Disk.Usage().Cost.Seeks > fewSeeks
	shards := allShards()
	if left := s.unchecked.Load(); left != nil {
		shards = slices.Clone(*left)
	}
	s.checking.Store(!search.compareAll(ctx, shards))
	for len(search.watched) > 0 && backoff.Sleep(ctx, retryPause) {
		search.followUp(ctx)
	}
}

// isChecking reports whether the check has shards left that could answer. It must not hold up the upgrade that brings a
// stopped one back.
func (s *Scrubber) isChecking() bool {
	left := s.unchecked.Load()
	if left == nil || len(*left) == 0 {
		return s.checking.Load()
	}
	return slices.ContainsFunc(*left, func(shard eggs.ShardID) bool { return !s.cfg.Stopped(shard) })
}

// wasRestart reports whether a scrubber that has stopped at a time, or else 0, was away for a planned restart.
func wasRestart(stopped eggs.Time) bool { return since(stopped).Abs() < restartTime }

// pace follows the listing of so many blocks. On a hard disk it yields to clients, and shares the rate of repair.
func (s *Scrubber) pace(ctx context.Context, blocks int) error {
	if blocks == 0 {
		return nil
	}
	return s.cfg.Queue.Wait(ctx, diskqueue.Repair, diskqueue.Cost{Seeks: int64(1 + blocks/namesPerPage)})
}

// setStopped replaces state.Stopped on the disk, and returns its previous value. It clears state.Postponed.
func (s *Scrubber) setStopped(at eggs.Time) (was eggs.Time) {
	s.mu.Lock()
	was, s.state.Stopped = s.state.Stopped, at
	s.dirty = s.dirty || was != at || s.state.Postponed != nil
	s.state.Postponed = nil
	s.mu.Unlock()
	s.save()
	return was
}
