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

	"eggsfs/internal/testing/require"
)

// TestTree: results can be compared only if everybody copies the same files.
func TestTree(t *testing.T) {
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
	e := &env{rep: &Report{}, dir: t.TempDir(), short: true, trials: 2, begin: time.Now()}
	r, err := e.plain(t.Context())
	require.NoError(t, err)
	defer r.end()
	require.NoError(t, e.jobs(t.Context(), "p", r))
	var got []string
	for _, row := range e.rep.Rows {
		if row.Failed != "" || row.Values[0] <= 0 || strings.HasSuffix(row.Key, "again") != (len(row.Values) == 2) {
			t.Errorf("%+v", row)
		}
		got = append(got, strings.TrimPrefix(row.Key, "plain.jobs."))
	}
	const want = "tar find find.again du du.again cp clone status status.again rm"
	if strings.Join(got, " ") != want {
		t.Errorf("measured were %v, want %s", got, want)
	}
	s, _, _ := r.mount()
	if left, err := os.ReadDir(s.dir); err != nil || len(left) > 0 {
		t.Errorf("left: %v, %v", left, err)
	}

	e.rep = &Report{}
	for _, task := range tasks(e.made, s.dir) {
		switch task.key {
		case "find":
			err = os.RemoveAll(filepath.Join(s.dir, "tree", "d3"))
		case "status":
			err = os.WriteFile(filepath.Join(s.dir, "repo", "d3", "s3", "f3.txt"), []byte("other"), 0o644)
		}
		require.NoError(t, err)
		e.task(t.Context(), "p", s, task, 1)
	}
	for key, want := range map[string]string{
		"plain.jobs.find": "find has found", "plain.jobs.status": "git has found changes",
	} {
		if row := e.rep.find(key); row == nil || !strings.Contains(row.Failed, want) {
			t.Errorf("%s: %+v, want %q", key, row, want)
		}
	}
	if _, _, failed := e.rep.count(); failed != 2 {
		t.Errorf("%d rows failed, want 2", failed)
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

// TestProgramRefused: a peer that cannot be built is not tried again for each part.
func TestProgramRefused(t *testing.T) {
	why := errors.New("no such version")
	e := &env{bin: t.TempDir(), refused: map[string]error{juice.name: why}}
	if _, err := e.program(t.Context(), juice); !errors.Is(err, why) {
		t.Error(err)
	}
}
