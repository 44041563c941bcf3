package treesync

import (
	"context"
	"strings"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/spill"
)

// Apply creates before it removes, so a tree that fits its quota can exceed it in between. What a quota refuses is
// postponed, and tried again once the removals have reached the quota's directory.
const (
	usageLag         = 10 * time.Second // how long that may take
	usageLagPerLevel = 2 * time.Second  // and in addition for each level of directories
	retryPause       = time.Second
)

// postponed is what the next attempt at writing has to visit.
type postponed struct {
	changes *spill.Strings // the refused ones, and all directories
	refused int
}

// postpone reports whether a change with this outcome is left to the next attempt.
func (a *applier) postpone(c *Change, err error) bool {
	if a.later == nil || eggs.KindOf(err) != eggs.Quota {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.later.refused++
	if !c.IsDir() {
		a.later.changes.Add(c.encode())
	}
	return true
}

// noteDir lets the next attempt reach the entries of a directory.
func (a *applier) noteDir(d *directory) {
	if a.later != nil {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.later.changes.Add(d.encode())
	}
}

// writePostponed repeats what quotas have refused, for as long as that makes progress. Its last attempt reports the
// rest as failed.
func (a *applier) writePostponed(ctx context.Context) {
	defer a.dropPostponed()
	if a.later == nil || a.later.refused == 0 {
		return
	}
	depth := 0
	for c := range a.relevantChanges {
		depth = max(depth, strings.Count(c.Path, "/"))
	}
	patience, progressed := usageLag+time.Duration(depth)*usageLagPerLevel, time.Now()
	defer func() { a.list = a.changes.sorted }()
	for a.later != nil && a.later.refused > 0 && backoff.Sleep(ctx, retryPause) {
		last := a.later
		a.list, a.later = last.changes, nil
		if time.Since(progressed) < patience {
			a.later = &postponed{changes: a.changes.temp.Strings()}
		}
		a.writeAll(ctx)
		last.changes.Close()
		if a.later != nil && a.later.refused < last.refused {
			progressed = time.Now()
		}
	}
}

// isRetry reports whether the present pass is one of writePostponed.
func (a *applier) isRetry() bool { return a.list != a.changes.sorted }

func (a *applier) dropPostponed() {
	if a.later != nil {
		a.later.changes.Close()
		a.later = nil
	}
}
