package main

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// TestTree: results can be compared only if everybody copies the same files.
func TestTree(t *testing.T) {
	needs.Programs(t, "tar")
	var first, again bytes.Buffer
	full, err := writeTree(&first, 300)
	if _, aerr := writeTree(&again, 300); err != nil || aerr != nil {
		t.Fatal(err, aerr)
	}
	if sha256.Sum256(first.Bytes()) != sha256.Sum256(again.Bytes()) {
		t.Error("a second archive has other files")
	}
	cmd := exec.Command("tar", "tv")
	cmd.Stdin = &first
	out, err := cmd.Output()
	require.NoError(t, err)
	files, dirs, empty := 0, 0, 0
	for line := range strings.Lines(string(out)) {
		switch fields := strings.Fields(line); {
		case line[0] == 'd':
			dirs++
		case fields[2] == "0":
			empty++
			fallthrough
		default:
			files++
		}
	}
	if files != 3000 || dirs != 321 || full != files-empty || empty < 400 {
		t.Errorf("%d files, %d of them empty, in %d directories; %d are said to be full", files, empty, dirs, full)
	}
}

// TestJobs: each command does its work in a plain directory, becomes a row, and leaves nothing. What reads only is
// measured a second time. A file system that loses files, or changes them, gets no time but a row that says so.
func TestJobs(t *testing.T) {
	needs.Time(t)
	e := &env{rep: &Report{}, dir: t.TempDir(), short: true, trials: 2, begin: time.Now()}
	r, err := e.plain(t.Context())
	require.NoError(t, err)
	defer r.end()
	for range e.trials {
		require.NoError(t, e.jobs(t.Context(), "p", r))
	}
	if note := e.rep.find("plain.jobs.rmlinks").Note; !strings.HasPrefix(note, "600 files in 102 directories") {
		t.Errorf("the size of two trees is %q", note)
	}
	var got []string
	for _, row := range e.rep.Rows {
		if row.Failed != "" || row.Values[0] <= 0 || len(row.Values) != e.trials {
			t.Errorf("%+v", row)
		}
		got = append(got, strings.TrimPrefix(row.Key, "plain.jobs."))
	}
	const want = "tar find find.again du du.again cp clone status status.again chmod link ls lslinks rm rmlinks"
	if strings.Join(got, " ") != want {
		t.Errorf("measured were %v, want %s", got, want)
	}
	s, _, _ := r.mount()
	if left, err := os.ReadDir(s.dir); err != nil || len(left) > 0 {
		t.Errorf("left: %v, %v", left, err)
	}

	for _, task := range tasks(e.made, s.dir) {
		switch task.key {
		case "find":
			err = os.RemoveAll(filepath.Join(s.dir, "tree", "d3"))
		case "status":
			err = os.WriteFile(filepath.Join(s.dir, "repo", "d3", "s3", "f3.txt"), []byte("other"), 0o644)
		}
		require.NoError(t, err)
		e.task(t.Context(), "p", s, task)
	}
	for key, want := range map[string]string{
		"plain.jobs.find": "find has found", "plain.jobs.status": "git has found changes",
		"plain.jobs.ls": "ls has listed", "plain.jobs.lslinks": "ls has listed",
	} {
		if row := e.rep.find(key); row == nil || !strings.Contains(row.Failed, want) {
			t.Errorf("%s: %+v, want %q", key, row, want)
		}
	}
	if _, _, failed := e.rep.count(); failed != 4 {
		t.Errorf("%d rows failed, want 4", failed)
	}
}

// TestChoose: an unknown part or system is reported before minutes of work, and --peers can be narrowed.
func TestChoose(t *testing.T) {
	e := &env{}
	if err := e.choose("", "mount,juicefs", true); err != nil || e.wants("start") || !e.wants("jobs") || len(e.systems) != 2 {
		t.Errorf("%v, %+v", err, e)
	}
	if err := e.choose("idle", "", false); err != nil || e.wants("start") || !e.wants("idle") {
		t.Errorf("%v, %+v", err, e)
	}
	for _, c := range [][2]string{{"jobs,naps", ""}, {"", "mount,floppy"}} {
		if err := e.choose(c[0], c[1], false); err == nil || !strings.Contains(err.Error(), "is called") {
			t.Errorf("%q: %v", c, err)
		}
	}
}

// TestMissingPeer: a program is taken from its variable or from PATH, and a missing one becomes a row that says so.
func TestMissingPeer(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	t.Setenv("BENCH_WEED", "")
	t.Setenv("BENCH_JUICEFS", filepath.Join(dir, "none"))
	e := &env{rep: &Report{}}
	for _, h := range e.hosts() {
		want := map[string]string{"seaweedfs": "weed is not installed", "juicefs": "BENCH_JUICEFS: ", "writeback": "BENCH_JUICEFS: "}[h.system]
		if want == "" {
			continue
		}
		if _, err := h.start(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", h.system, err, want)
		}
		if !e.compares("dataset", h.system) || e.compares("jobs", h.system) {
			t.Errorf("by default %s is compared for data sets, and only for them", h.system)
		}
	}
	weed := filepath.Join(dir, "weed")
	require.NoError(t, os.WriteFile(weed, nil, 0o755))
	t.Setenv("BENCH_JUICEFS", weed)
	for _, name := range []string{"weed", "juicefs"} {
		if path, err := findProgram(name); path != weed || err != nil {
			t.Errorf("%s: %q, %v", name, path, err)
		}
	}
}

// TestDatasetFiles: each size gets its rows, and a file system that returns other bytes gets no rate.
func TestDatasetFiles(t *testing.T) {
	e := &env{rep: &Report{}, dir: t.TempDir(), short: true, trials: 1, begin: time.Now()}
	s := system{name: "plain", dir: e.dir, pids: func() []int { return nil }}
	e.datasetFiles(t.Context(), "p", &s, fileSets[0], 8, func() error { return nil })
	e.datasetFiles(t.Context(), "p", &s, fileSets[0], 1, func() error {
		paths, err := filepath.Glob(filepath.Join(e.dir, "20k.1", "0", "3.jpg"))
		return errors.Join(err, os.WriteFile(paths[0], make([]byte, fileSets[0].size), 0o644))
	})
	for key, failed := range map[string]string{
		"plain.20k.8.put": "", "plain.20k.8.get": "", "plain.20k.1.get": "other bytes",
	} {
		row := e.rep.find(key)
		if row == nil || !strings.Contains(row.Failed, failed) || (failed == "") != (len(row.Values) == 1) {
			t.Errorf("%s: %+v", key, row)
		}
	}
}
