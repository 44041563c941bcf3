package workload

import (
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/jepsen/history"
)

// TestHardLinksOnLocalDisk: every operation of the workload occurs, and its checker accepts a POSIX file system.
func TestHardLinksOnLocalDisk(t *testing.T) {
	root, rng := t.TempDir(), seed.Rand(t, 0)
	for d := range hardLinkDirs {
		require.NoError(t, os.Mkdir(filepath.Join(root, fmt.Sprint(d)), 0o755))
	}
	rec, err := history.NewRecorder(filepath.Join(t.TempDir(), "history"))
	require.NoError(t, err)
	defer rec.Close()
	requests, ask := io.Pipe()
	answers, answer := io.Pipe()
	defer ask.Close()
	go func() { answer.CloseWithError(ServeMount(requests, answer)) }()
	k := linker{
		hardLinks: &hardLinks{}, proc: &mountProcess{e: json.NewEncoder(ask), d: json.NewDecoder(answers)},
		e: &Env{Mounts: []string{root}, Recorder: rec, WritesBehind: func(int) bool { return false }},
	}
	k.tryLock(rng)
	for ops := map[string]bool{}; len(ops) < 8 || k.pool.last.Load() < 200; {
		if op, ok := k.pool.claim(rng); ok {
			k.pool.release(op, k.do(op.Event).Outcome)
			ops[op.Op] = true
		}
	}
	names, err := fs.Glob(os.DirFS(root), "*/*")
	require.NoError(t, err)
	for _, name := range names {
		k.do(history.Event{Op: "final", Name: name})
	}
	for _, v := range k.Check(rec.Events(), "") {
		if v.OK == strings.HasSuffix(v.Check, "policies") { // a local disk has no write-once files
			t.Errorf("%+v", v)
		}
	}
}

// TestParseRecords: a changed, missing or added byte is damage.
func TestParseRecords(t *testing.T) {
	whole := append(recordOf(5), recordOf(8)...)
	if ids, damage := parseRecords(whole); fmt.Sprint(ids) != "[5 8]" || damage != "" {
		t.Errorf("two records are parsed as %v, %q", ids, damage)
	}
	changed := append([]byte(nil), whole...)
	changed[100]++
	for i, b := range [][]byte{changed, whole[:len(whole)-1], append(whole, 0)} {
		if _, damage := parseRecords(b); damage == "" {
			t.Errorf("damage %d is not found", i)
		}
	}
}
