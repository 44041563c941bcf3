package load

import (
	"context"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"eggsfs/internal/testing/require"
)

// TestOwnDirectories: with as many directories as callers, the others finish theirs while one caller is held up, and
// nobody enters the directory of that one. Otherwise a benchmark would measure the kernel's directory lock.
func TestOwnDirectories(t *testing.T) {
	const callers, count = 4, 10
	var mu sync.Mutex
	var calls []int
	othersDone := make(chan struct{})
	a := action{"create", count, callers, func(_ context.Context, i int) (int, error) {
		if i == 0 {
			<-othersDone
		}
		mu.Lock()
		defer mu.Unlock()
		calls = append(calls, i)
		if len(calls) == count-3 {
			close(othersDone)
		}
		return 1, nil
	}}
	b := &bench{Dirs: callers}
	r, err := b.measure(t.Context(), a, b.queues(a))
	require.NoError(t, err)
	if r.Count != count || !slices.Equal(calls[count-3:], []int{0, 4, 8}) {
		t.Errorf("%d calls in the order %v, want those of directory 0 last", r.Count, calls)
	}
}

// TestLimit: after a time limit, the later actions use exactly the files that each caller has created. Each process
// in PIDs gets its part of the CPU time.
func TestLimit(t *testing.T) {
	var counts []int
	require.NoError(t, Run(t.Context(), Config{
		Dir: t.TempDir(), Callers: 4, Dirs: 4, Count: 100, Limit: time.Nanosecond, PIDs: []int{os.Getpid()},
		Only: []string{"create", "stat", "unlink"}, LeftBehind: func(err error) { t.Error(err) },
		Measured: func(r Result) {
			counts = append(counts, r.Count)
			if _, ok := r.CPUByPID[os.Getpid()]; !ok {
				t.Errorf("%s has the CPU time of %v, want that of this process", r.Action, r.CPUByPID)
			}
		},
	}))
	if !slices.Equal(counts, []int{4, 4, 4}) {
		t.Errorf("the actions made %v calls, want one for each caller", counts)
	}
}
