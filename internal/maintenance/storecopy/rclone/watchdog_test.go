package rclone

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/internal/maintenance/storecopy/objects"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// TestIdleClock checks what counts as progress under rclone's default timeout of 300 seconds.
func TestIdleClock(t *testing.T) {
	for name, c := range map[string]struct {
		active func(second int) bool
		hung   bool
	}{
		"a deadlock":                         {func(int) bool { return false }, true},
		"requests that time out and repeat":  {func(s int) bool { return s%302 < 3 }, true},
		"a copy in parts of three minutes":   {func(s int) bool { return s%180 == 0 }, false},
		"a transfer with many double stalls": {func(s int) bool { return s%700 > 600 || s%700 == 300 }, false},
	} {
		clock, hung := idleClock{limit: 3 * defaultTimeout}, false
		for second := range 10_000 {
			hung = hung || clock.expires(time.Second, c.active(second))
		}
		if hung != c.hung {
			t.Errorf("%s: hung is %v", name, hung)
		}
	}
}

// TestMaxIdle checks rclone's spellings of its timeout.
func TestMaxIdle(t *testing.T) {
	for text, want := range map[string]string{"": "15m0s", "0": "15m0s", "1s": "30s", "60": "3m0s", "1d": "72h0m0s"} {
		t.Setenv("RCLONE_TIMEOUT", text)
		if got := maxIdle().String(); got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

// scripted returns a store whose rclone is a shell script.
func scripted(t *testing.T, version, script string) *Store {
	dir := t.TempDir()
	text := fmt.Sprintf("#!/bin/sh\nif [ $1 = version ]; then echo rclone v%s; exit; fi\n%s\n", version, script)
	require.NoError(t, os.WriteFile(dir+"/rclone", []byte(text), 0o700))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	s, err := New(t.Context(), Config{Remote: "store:bucket", Temp: dir})
	require.NoError(t, err)
	return s
}

// timesOut is a script whose requests get no answers.
var timesOut = strings.Repeat(`echo '{"level":"error","msg":"i/o timeout"}' >&2; `, maxTimeouts) + "exec sleep 9999"

// An rclone that hung blocked all later runs. Its output must end too, which a wrapper script's child keeps open.
func TestHungRcloneEnds(t *testing.T) {
	needs.Time(t)
	for script, maxIdle := range map[string]time.Duration{
		"sleep 9999; exit": 200 * time.Millisecond, timesOut: time.Hour,
	} {
		s := scripted(t, "1.99.0", script)
		var told atomic.Bool
		s.cfg.MaxIdle, s.cfg.Hung = maxIdle, func() { told.Store(true) }
		err := s.List(t.Context(), "", func(string) error { return nil })
		if !errors.Is(err, objects.ErrHung) || !told.Load() {
			t.Errorf("%s: %v, told: %v", script, err, told.Load())
		}
	}
}

// rclone 1.60 would deadlock in every run for keys whose HEAD requests always fail.
func TestDeadlockedRcloneLists(t *testing.T) {
	s := scripted(t, "1.60.1", `case "$*" in *--no-traverse=true*) `+timesOut+`;; esac; echo ';1;a'`)
	if found, err := s.Stat(t.Context(), []string{"a", "b"}); err != nil || len(found) != 1 {
		t.Errorf("got %v, %v", found, err)
	}
}

// One refused name sent all the failed files of its batch to other/.
func TestRefusalNamesItsKey(t *testing.T) {
	s := scripted(t, "1.99.0", `cat >&2 <<END
{"level":"error","msg":"Failed to copy: status code: 520","object":"busy"}
{"level":"error","msg":"Failed to copy: KeyTooLongError: no","object":"long\ufffd"}
END
exit 1`)
	piped := objects.Upload{Key: "piped", Size: pipeBytes}
	piped.Write = func(io.Writer) error { return nil }
	err := s.Put(t.Context(), []objects.Upload{objects.Bytes("busy", nil), objects.Bytes("long\xff", nil), piped})
	for key, want := range map[objects.BadName]bool{"busy": false, "long\xff": true, "piped": true} {
		if errors.Is(err, key) != want {
			t.Errorf("%q: %v", string(key), err)
		}
	}
	if !errors.Is(err, objects.ErrPassing) {
		t.Errorf("520 is not known to pass: %v", err)
	}
}
