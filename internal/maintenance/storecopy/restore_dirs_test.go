package storecopy

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/maintenance/storecopy/target"
	"eggsfs/wire"
)

// slowDirs is a target whose steps for directories take a second. It records when each has begun.
type slowDirs struct {
	target.Target
	mu             sync.Mutex
	made, finished map[manifest.Text]time.Time
}

func (s *slowDirs) begin(times map[manifest.Text]time.Time, e *manifest.Entry) {
	s.mu.Lock()
	times[e.Path] = time.Now()
	s.mu.Unlock()
	time.Sleep(time.Second)
}

func (s *slowDirs) Mkdir(ctx context.Context, e *manifest.Entry) error {
	s.begin(s.made, e)
	return s.Target.Mkdir(ctx, e)
}

func (s *slowDirs) FinishDir(ctx context.Context, e *manifest.Entry) error {
	s.begin(s.finished, e)
	return s.Target.FinishDir(ctx, e)
}

// The directories of one depth are created together after their parents, and finished together before them.
func TestDirectoriesAreRestoredInParallel(t *testing.T) {
	onSite(t, func(s *site) {
		s.job.BatchFiles = 100
		for i := range 9 {
			s.put("", fmt.Sprintf("%d/%d/f", i/3, i%3))
		}
		s.copy()
		dir, _ := s.newDir()
		to := &slowDirs{
			Target: &target.Cluster{Client: s.c, Dir: dir},
			made:   map[manifest.Text]time.Time{}, finished: map[manifest.Text]time.Time{},
		}
		s.must(Restore(s.Context(), s.job.Options, to))
		s.expect("restored", s.describe(dir), s.describe(s.job.Root)...)
		instants := map[int64]bool{}
		for p, made := range to.made {
			instants[made.UnixNano()] = true
			instants[to.finished[p].UnixNano()] = true
			if p == "" {
				continue
			}
			parent, _ := manifest.Split(p)
			if made.Sub(to.made[parent]) < time.Second || to.finished[parent].Sub(to.finished[p]) < time.Second {
				s.Errorf("%s and its parent were in progress together", p)
			}
		}
		if len(instants) != 6 {
			s.Errorf("the steps began at %d instants, want two for each of three levels", len(instants))
		}
	})
}

// A chain of directories costs requests in proportion to its depth.
func TestRestoreIsLinearInDepth(t *testing.T) {
	requestsAt := func(depth int) (count int) {
		onSite(t, func(s *site) {
			total := func() int {
				return s.w.Count(wire.MethodShardQuery) + s.w.Count(wire.MethodShard) + s.w.Count(wire.MethodCdc)
			}
			s.put("", strings.Repeat("d/", depth)+"f")
			s.copy()
			before := total()
			s.restore()
			count = total() - before
		})
		return count
	}
	shallow, deep := requestsAt(10), requestsAt(100)
	t.Log(shallow, deep)
	if deep > 15*shallow {
		t.Errorf("%d requests at depth 10, and %d at depth 100", shallow, deep)
	}
}
