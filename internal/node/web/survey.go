package web

import (
	"context"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
)

// Surveyor is a Reporter that can ask the shards for what no node's status has.
type Surveyor interface {
	// Usage returns how much is in the file system.
	Usage(ctx context.Context) (eggs.Usage, error)
	// Left counts what the shards still have on disks that are retired, whose blocks are rebuilt elsewhere.
	Left(ctx context.Context, retired []eggs.DiskID) (map[eggs.DiskID]Left, error)
	// Paths returns the paths of those directories that it finds.
	Paths(ctx context.Context, dirs []uint64) map[uint64]string
}

// Left is what is left on a disk.
type Left struct {
	Files, Blocks uint64
}

const (
	surveyAge  = 20 * time.Second       // the minimum interval; only page views trigger it
	surveyTime = 10 * time.Second       // it may take
	surveyWait = 300 * time.Millisecond // a page waits for it; the next one has it
	// surveyDisks is how many disks it asks about: each is a query of 256 shards. The next one asks about others if
	// nothing is left on these.
	surveyDisks = 16
)

// survey is what the shards said last. They are queried in the background of the page, which does not wait for a shard
// without a leader.
type survey struct {
	mu    sync.Mutex
	known surveyed
	empty map[eggs.DiskID]bool // retired disks of which nothing is left: that stays so
	begun time.Time
	done  chan struct{} // closed when the present one is
}

// surveyed is the result of a survey; nil is what is not known.
type surveyed struct {
	usage *eggs.Usage
	left  map[eggs.DiskID]Left
	paths map[uint64]string // of the roots of snapshots, schedules and replicas
}

// get returns the cached result, and refreshes it when it is stale.
func (s *survey) get(r Reporter, retired []eggs.DiskID, roots []uint64) surveyed {
	from, ok := r.(Surveyor)
	if !ok {
		return surveyed{}
	}
	s.mu.Lock()
	if s.empty == nil {
		s.empty = map[eggs.DiskID]bool{}
	}
	if s.done == nil || closed(s.done) && time.Since(s.begun) > surveyAge {
		s.begun, s.done = time.Now(), make(chan struct{})
		retired = slices.DeleteFunc(slices.Clone(retired), func(d eggs.DiskID) bool { return s.empty[d] })
		retired = retired[:min(len(retired), surveyDisks)]
		go s.ask(from, retired, roots, s.done)
	}
	done := s.done
	s.mu.Unlock()
	select {
	case <-done:
	case <-time.After(surveyWait):
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.known
}

func (s *survey) ask(from Surveyor, retired []eggs.DiskID, roots []uint64, done chan struct{}) {
	defer close(done)
	ctx, cancel := context.WithTimeout(context.Background(), surveyTime)
	defer cancel()
	var now surveyed
	if u, err := from.Usage(ctx); err == nil {
		now.usage = &u
	}
	if len(retired) > 0 {
		if left, err := from.Left(ctx, retired); err == nil {
			now.left = left
		}
	}
	now.paths = from.Paths(ctx, roots)
	s.mu.Lock()
	defer s.mu.Unlock()
	for d, left := range now.left {
		if left.Blocks == 0 {
			s.empty[d] = true
		}
	}
	s.known = now
}

func closed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
