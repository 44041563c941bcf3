package storecmd

import (
	"context"
	"os"
	"strconv"
	"strings"
	"sync"
)

const (
	// maxFailedRuns is the number of failed runs in a row at which the status warns.
	maxFailedRuns = 3
	// failedRunsName is the file in the state directory that counts them. The store cannot, since it may be the cause.
	failedRunsName = "failed-runs"
)

// failedRuns counts a job's runs since the last one that has succeeded, and keeps the status's warning up to date.
type failedRuns struct {
	file string
	mark func(ctx context.Context, failing bool)

	mu    sync.Mutex
	count int // includes this run
	hung  bool
}

// begin counts a run as failed in advance, since a killed one could not.
func (f *failedRuns) begin(ctx context.Context) {
	text, _ := os.ReadFile(f.file) // a job without failures has none
	before, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	if before >= maxFailedRuns {
		f.mark(ctx, true)
	}
	f.save(before + 1)
}

func (f *failedRuns) save(count int) {
	f.count = count
	if err := os.WriteFile(f.file, []byte(strconv.Itoa(count)+"\n"), 0o600); err != nil {
		f.count = maxFailedRuns // no later run would get there
	}
}

// noteHang warns at once, since an rclone that waits for a dead file system may never end.
func (f *failedRuns) noteHang(ctx context.Context) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.hung {
		f.hung = true
		f.save(max(f.count, maxFailedRuns))
		f.mark(ctx, true)
	}
}

// end takes the result of the run.
func (f *failedRuns) end(ctx context.Context, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.hung || ctx.Err() != nil:
	case err == nil:
		_ = os.Remove(f.file) // if it stays, the warning comes early
		f.mark(ctx, false)
	case f.count >= maxFailedRuns:
		f.mark(ctx, true)
	}
}
