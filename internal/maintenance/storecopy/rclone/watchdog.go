package rclone

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"eggsfs/internal/maintenance/storecopy/objects"
	"eggsfs/internal/settings/units"
)

const (
	// defaultTimeout is rclone's own: how long it waits for a silent connection.
	defaultTimeout = 5 * time.Minute
	// minIdle exceeds the pauses that rclone makes between the tries of a request.
	minIdle = 30 * time.Second
	// noiseBytes is more than the Go runtime of an idle rclone reads and writes between two samples, which are at
	// most a second apart, and less than a request with its answer.
	noiseBytes = 128
	// maxTimeouts is how many objects may time out in one process. Each has taken all of rclone's tries, so a batch
	// would take months.
	maxTimeouts = 4
)

// maxIdle returns how long an rclone may make no progress: three times its own timeout.
func maxIdle() time.Duration {
	timeout, err := units.ParseDuration(units.WithSeconds(os.Getenv("RCLONE_TIMEOUT")))
	if err != nil || timeout <= 0 {
		timeout = defaultTimeout
	}
	return max(3*timeout, minIdle)
}

// idleClock measures how long a process has made no progress.
type idleClock struct {
	limit  time.Duration // three of rclone's timeouts
	idle   time.Duration
	silent time.Duration // since the last I/O
	grace  time.Duration // how much longer I/O counts as the repetition of requests that have timed out
}

// expires takes a sample. I/O is progress, unless it directly follows a silence of nearly a timeout.
func (c *idleClock) expires(interval time.Duration, active bool) bool {
	c.idle += interval
	c.grace -= interval
	if !active {
		c.silent += interval
		return c.idle >= c.limit
	}
	if c.silent >= c.limit*3/10 {
		c.grace = c.limit / 15
	}
	c.silent = 0
	if c.grace <= 0 {
		c.idle = 0
	}
	return false
}

// watch ends the process if it makes no progress for Config.MaxIdle. It counts samples and not time, so that a
// suspended job is not taken for a hung one. It does nothing where the kernel does not tell a process's I/O.
func (p *process) watch() {
	interval := min(p.cfg.MaxIdle/30, time.Second)
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	clock := idleClock{limit: p.cfg.MaxIdle}
	var before int64
	for {
		select {
		case <-p.ctx.Done():
			return
		case <-ticker.C:
		}
		now, known := transferred(p.Process.Pid)
		if clock.expires(interval, !known || now < before || now > before+noiseBytes) {
			p.endHung()
			return
		}
		before = now
	}
}

// limitTimeouts returns the log's hook that ends a process whose requests get no answers. The watchdog takes their
// repetition for progress if they time out at different moments.
func (p *process) limitTimeouts() func(message string) {
	timeouts := 0
	return func(message string) {
		if !timedOut.MatchString(message) {
			return
		}
		timeouts++
		if timeouts == maxTimeouts {
			p.endHung()
		}
	}
}

func (p *process) endHung() {
	p.cancel(objects.ErrHung)
	if p.cfg.Hung != nil && context.Cause(p.ctx) == objects.ErrHung {
		p.cfg.Hung()
	}
}

// terminate asks rclone to end. It is killed after stopDelay.
func (p *process) terminate() error {
	p.signal(syscall.SIGTERM)
	return nil
}

// signal also reaches an rclone that a wrapper script has started, which would otherwise keep the job's lock.
func (p *process) signal(s syscall.Signal) {
	if p.Process.Signal(syscall.Signal(0)) != nil { // its pid may be another's by now
		return
	}
	for _, pid := range descendants(p.Process.Pid) {
		_ = syscall.Kill(pid, s) // it may have ended
	}
	_ = p.Process.Signal(s)
}

func descendants(pid int) (all []int) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid)) // the pattern is valid
	for _, list := range lists {
		text, _ := os.ReadFile(list) // the thread may have ended
		for field := range strings.FieldsSeq(string(text)) {
			if child, err := strconv.Atoi(field); err == nil {
				all = append(append(all, child), descendants(child)...)
			}
		}
	}
	return all
}

// transferred returns the bytes that a process and its descendants have read and written, in files, pipes and sockets.
func transferred(pid int) (total int64, known bool) {
	for _, pid := range append(descendants(pid), pid) {
		var read, written int64
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid)) // Sscanf fails then
		if _, err := fmt.Sscanf(string(text), "rchar: %d\nwchar: %d", &read, &written); err != nil {
			return 0, false
		}
		total += read + written
	}
	return total, true
}
