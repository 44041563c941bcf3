package web

import (
	"context"
	"slices"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/maintenance/problems"
)

// Surveyor is a Reporter that can ask the shards for what no node's status has.
type Surveyor interface {
	// Usage returns how much is in the file system.
	Usage(ctx context.Context) (eggs.Usage, error)
	// Survey is problems.Survey.
	Survey(ctx context.Context, st *client.ClusterStatus, leaving []eggs.DiskID) problems.Findings
	// Paths returns the paths of those directories that it finds.
	Paths(ctx context.Context, dirs []uint64) map[uint64]string
}

const (
	surveyAge  = 20 * time.Second       // the minimum interval; only requests trigger a survey
	surveyRest = 10                     // the interval is also this many times the duration of the last survey
	surveyTime = 10 * time.Second       // for the usage and the paths
	surveyWait = 300 * time.Millisecond // a request waits for it; the next one has it
)

// survey is what the shards said last. They are queried in the background of the page, which does not wait for a shard
// without a leader.
type survey struct {
	mu      sync.Mutex
	known   surveyed
	empty   map[eggs.DiskID]bool // retired disks of which nothing is left: that stays so
	leaving []eggs.DiskID        // when the last survey began
	due     time.Time            // of the next one, unless leaving changes
	done    chan struct{}        // closed when the present one is
}

// surveyed is the result of a survey; nil is what is not known.
type surveyed struct {
	problems.Findings
	usage *eggs.Usage
	paths map[uint64]string // of the roots of snapshots, schedules and replicas
}

// get returns the cached result, and refreshes it when it is stale.
func (s *survey) get(r Reporter, st *client.ClusterStatus) surveyed {
	from, ok := r.(Surveyor)
	if !ok {
		return surveyed{}
	}
	s.mu.Lock()
	if s.empty == nil {
		s.empty = map[eggs.DiskID]bool{}
	}
	leaving := problems.LeavingDisks(st)
	stale := time.Now().After(s.due) || !slices.Equal(leaving, s.leaving)
	running := s.done != nil && !closed(s.done)
	if stale && !running {
		s.leaving = slices.Clone(leaving)
		s.done = make(chan struct{})
		go s.ask(from, st, slices.DeleteFunc(leaving, func(d eggs.DiskID) bool { return s.empty[d] }), s.done)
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

func (s *survey) ask(from Surveyor, st *client.ClusterStatus, leaving []eggs.DiskID, done chan struct{}) {
	defer close(done)
	began := time.Now()
	now := surveyed{Findings: from.Survey(context.Background(), st, leaving)}
	due := began.Add(max(surveyAge, surveyRest*time.Since(began)))
	ctx, cancel := context.WithTimeout(context.Background(), surveyTime)
	defer cancel()
	if u, err := from.Usage(ctx); err == nil {
		now.usage = &u
	}
	now.paths = from.Paths(ctx, health.Directories(st.Nodes))
	s.mu.Lock()
	defer s.mu.Unlock()
	for d, left := range now.Left {
		if left.Blocks == 0 && clusterfacts.Disk(st.NewestFacts(), uint64(d)).GetRetired() {
			s.empty[d] = true
		}
	}
	s.known = now
	s.due = due
}

// fullStatus is problems.Status with a cached survey. It spares the shards if they have nothing to add.
func (s *Server) fullStatus() (*client.ClusterStatus, error) {
	st, err := s.cluster()
	if err != nil {
		return nil, err
	}
	if len(problems.LeavingDisks(st)) == 0 && health.Snapshots(st.Nodes).GetSchedules() == 0 {
		return st, nil
	}
	return s.shards.get(s.report, st).AddTo(st), nil
}

func closed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
