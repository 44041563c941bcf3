package raftlog

import (
	"log/slog"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/require"
)

// A commit that took ten seconds ended the node, and took its disks along. It waits now, as does one behind a stalled
// probe, and Latency shows for how long.
func TestStalledSyncWaits(t *testing.T) {
	for _, probe := range []bool{false, true} {
		bubble.Run(t, func(t *testing.T) {
			stall := make(chan struct{})
			l := openTestLog(t, filepath.Join(t.TempDir(), "raft.log"), Options{
				NoSync: true, segment: 24 << 10, Commit: func(f func() error) error { <-stall; return f() },
				Fatal: func(err error) { t.Error(err) },
			})
			defer l.Close()
			if probe {
				l.Probe()
			}
			answered := make(chan error, 1)
			go func() { answered <- storeNumbered(l, 1, 100) }()
			time.Sleep(time.Hour)
			if got := l.Latency(); got.Waiting != time.Hour || len(answered) > 0 {
				t.Errorf("during the stall: %+v, %d answers", got, len(answered))
			}
			close(stall)
			require.NoError(t, <-answered)
			if got := l.Latency(); got.Waiting != 0 || got.Age != 0 || got.Slowest != time.Hour {
				t.Errorf("after the stall: %+v", got)
			}
		})
	}
}

// A probe that fails does not count as a sync, and does not stop the log.
func TestFailedProbe(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		full := true
		l := openTestLog(t, filepath.Join(t.TempDir(), "raft.log"), Options{
			NoSync: true, segment: 24 << 10, Commit: func(f func() error) error {
				if full {
					return syscall.ENOSPC
				}
				return f()
			},
		})
		defer l.Close()
		time.Sleep(time.Minute)
		l.Probe()
		synctest.Wait()
		if got := l.Latency(); got.Age != time.Minute {
			t.Errorf("%+v", got)
		}
		full = false
		require.NoError(t, storeNumbered(l, 1, 100))
	})
}

// Failing probes are repeated slowly, and cause one warning until one has succeeded.
func TestFailingProbesBackOff(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var logged strings.Builder
		var result error
		probes := 0
		l := openTestLog(t, filepath.Join(t.TempDir(), "raft.log"), Options{
			NoSync: true, segment: 24 << 10, Commit: func(func() error) error { probes++; return result },
			Logger: slog.New(slog.NewTextHandler(&logged, nil)),
		})
		defer l.Close()
		for _, step := range []struct {
			result           error
			probes, warnings int
		}{{syscall.EIO, 3, 1}, {nil, 30, 0}, {syscall.EIO, 3, 1}} {
			result, probes = step.result, 0
			logged.Reset()
			for range 30 {
				l.Probe()
				synctest.Wait()
				time.Sleep(probeRetry / 10)
			}
			if probes != step.probes || strings.Count(logged.String(), "level=WARN") != step.warnings {
				t.Errorf("%+v: %d probes, and the log %q", step, probes, logged.String())
			}
		}
	})
}

// Syncs count as slow only if most of them are, for a minute.
func TestSlowSyncs(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const ms = time.Millisecond
		var m latencyMeter
		for _, step := range []struct {
			name   string
			during time.Duration
			syncs  []time.Duration
			slow   bool
		}{
			{"a burst", 20 * time.Second, []time.Duration{300 * ms}, false},
			{"flash on a busy machine", 3 * time.Minute, []time.Duration{ms, 40 * ms, 2 * ms, 900 * ms}, false},
			{"a hard disk", 3 * time.Minute, []time.Duration{8 * ms, 17 * ms}, true},
			{"a little better", 3 * time.Minute, []time.Duration{4 * ms, 8 * ms, 8 * ms}, true},
			{"flash", 3 * time.Minute, []time.Duration{ms}, false},
		} {
			for i, began := 0, time.Now(); time.Since(began) < step.during; i++ {
				time.Sleep(time.Second)
				m.begin()
				time.Sleep(step.syncs[i%len(step.syncs)])
				m.synced()
				m.end()
			}
			if got := m.read().Slow; (got > 0) != step.slow {
				t.Errorf("%s: slow is %v", step.name, got)
			}
		}
	})
}
