package workload

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/jepsen/history"
)

// TestDatasets: the workload's history on a plain directory passes its checker and has every kind of operation. If the
// directory then truncates or loses an acknowledged file, the checker fails.
func TestDatasets(t *testing.T) {
	root, rng := t.TempDir(), seed.Rand(t, 0)
	recorder, err := history.NewRecorder(filepath.Join(t.TempDir(), "history.jsonl"))
	require.NoError(t, err)
	defer recorder.Close()
	w := &datasets{}
	writers := &team{datasets: w, e: &Env{Recorder: recorder}, mount: 1, behind: true}
	for range datasetWriters {
		var held *os.File
		writers.volumes = append(writers.volumes, func(_ context.Context, q request) (a answer, err error) {
			q.Root = root
			if err = q.serve(&held, &a); errors.Is(err, os.ErrNotExist) {
				err = eggs.NotExist
			}
			return a, err
		})
	}
	var kept string
	ops := map[string]bool{}
	for len(ops) < 8 || kept == "" { // mkdir, write, rename, unlink, rmtree, sync, list, read
		writers.change(rng)
		writers.readFolder(rng)
		for _, ev := range recorder.Events() {
			ops[ev.Op] = true
		}
		kept = ""
		for _, s := range w.sets {
			if len(s.files) > 0 {
				kept = filepath.Join(root, s.files[0].path)
			}
		}
	}
	events := recorder.Events()
	verdict := func() string {
		before := len(recorder.Events())
		for _, ev := range events {
			if name := map[string]string{"write": ev.Name, "rename": ev.To}[ev.Op]; name != "" {
				writers.read(0, "final", name)
			}
		}
		return w.Check(append(events, recorder.Events()[before:]...), "")[0].Text
	}
	for _, c := range []struct {
		want   string
		damage func() error
	}{
		{"none is lost or torn", func() error { return nil }},
		{"other bytes", func() error { return os.Truncate(kept, 4096) }},
		{"is gone", func() error { return os.Remove(kept) }},
	} {
		require.NoError(t, c.damage())
		if text := verdict(); !strings.Contains(text, c.want) {
			t.Errorf("the verdict is %q, want %q", text, c.want)
		}
	}
}

// TestDatasetSize: files are too large to be stored inline and have at most one span; most are small.
func TestDatasetSize(t *testing.T) {
	rng, small, large := seed.Rand(t, 0), 0, 0
	for range 10_000 {
		switch size := datasetSize(rng); {
		case size <= 16<<10 || size > 4<<20:
			t.Fatalf("a file has %d bytes", size)
		case size <= 256<<10:
			small++
		case size > 1<<20:
			large++
		}
	}
	if small < 8000 || large < 100 {
		t.Errorf("of 10,000 files %d are small and %d large", small, large)
	}
}
