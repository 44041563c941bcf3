package fuse

import (
	"os"
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/spool"
)

// publishLogs runs one round of follow for the logs of the first mount, long after the last one.
func (r *testMount) publishLogs() {
	for _, d := range r.m.fs.drafts.changeable() {
		d.io.Lock()
		d.published = time.Time{}
		d.io.Unlock()
		d.publishLog()
	}
}

// TestLogAfterBurst: a log is published again in the first round in which it grows slowly. Growth was counted from the
// last version, so one burst stopped the publishing for good.
func TestLogAfterBurst(t *testing.T) {
	r := newChangeable(t)
	f, burst := r.open("log", toAppend), strings.Repeat("b", 2*logPart+1)
	r.write(f, burst)
	r.publishLogs()
	r.absent("log")
	r.write(f, "line\n")
	r.publishLogs()
	r.reads("log", burst+"line\n")
}

// TestTruncatedLog: a log is published after O_TRUNC or truncate(2), from its first new line on. It replaces the old
// content, and survives a failed publish also after it has left the memory.
func TestTruncatedLog(t *testing.T) {
	r := newChangeable(t, func(c *Config) { c.FileMemory = spool.MinMemory })
	r.ok(r.succeed("log", "earlier run\n"))
	f, line := r.open("log", toAppend|os.O_TRUNC), strings.Repeat("l", 2*spool.MinMemory+1)
	r.publishLogs()
	r.reads("log", "earlier run\n")

	r.write(f, line)
	r.before("Close", func() error { return eggs.Timeout })
	r.publishLogs()
	r.publishLogs()
	r.reads("log", line)

	r.ok(os.Truncate(r.path("log"), 1))
	r.write(f, "ine\n")
	r.publishLogs()
	r.reads("log", "line\n")
}
