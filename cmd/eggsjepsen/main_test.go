package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/mutants"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/check"
	"eggsfs/jepsen/nemesis"
	"eggsfs/jepsen/report"
	"eggsfs/jepsen/workload"
)

func call(args ...string) (string, error) {
	var out bytes.Buffer
	cmd := newRoot()
	cmd.SetOut(&out)
	cmd.SetArgs(args)
	err := cmd.Execute()
	return out.String(), err
}

// TestList: the list has every workload and every fault, and the faults of mixed exist.
func TestList(t *testing.T) {
	out, err := call("list")
	require.NoError(t, err)
	for _, w := range workload.Known() {
		if !strings.Contains(out, "  "+w.Name()+" ") || workload.About[w.Name()] == "" {
			t.Errorf("%s is not explained", w.Name())
		}
	}
	for _, k := range nemesis.Kinds() {
		if !strings.Contains(out, k.About) {
			t.Errorf("%s is not explained", k.Name)
		}
	}
	if strings.Count(out, "* ") != len(mixed)+1 { // plus the legend
		t.Errorf("mixed has %d faults, listed are:\n%s", len(mixed), out)
	}
}

// TestRefusals: options that cannot work are refused before anything starts, as "could not run" and not as "failed".
func TestRefusals(t *testing.T) {
	dir := t.TempDir()
	for _, args := range [][]string{
		{"run", "--nemesis", "kill-none", "--out", dir},
		{"run", "--nemesis", "none", "--bin", dir, "--out", dir},
		{"run", "--workload", "x", "--out", dir},
		{"run", "--nemesis", "operator", "--nodes", "1", "--out", dir},
		{"run", "--jobs", "0", "--out", dir},
		{"run", "--tempo", "0", "--out", dir},
		{"run", "surplus"},
		{"mirror", "--bin", dir, "--out", dir},
		{"mirror", "--jobs", "0", "--out", dir},
		{"judge", filepath.Join(dir, "none")},
	} {
		if out, err := call(args...); err == nil || errors.Is(err, errFailed) {
			t.Errorf("%v: %v\n%s", args, err, out)
		}
	}
}

// TestMountIO: the process for files of mounts writes a file piece by piece and reads it back. It reports a missing file
// as missing.
func TestMountIO(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	var in, out bytes.Buffer
	for _, op := range []string{"read", "begin", "rest", "close", "read"} {
		fmt.Fprintf(&in, `{"op":%q,"path":%q,"name":"n","size":1001,"dup":true}`+"\n", op, path)
	}
	cmd := newRoot()
	cmd.SetIn(&in)
	cmd.SetOut(&out)
	cmd.SetArgs([]string{mountIO})
	require.NoError(t, cmd.Execute())
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(lines) != 5 || !strings.Contains(lines[0], `"errno":2`) || !strings.Contains(lines[4], `"size":1001`) {
		t.Fatal(out.String())
	}
	for _, l := range lines[1:4] {
		if l != "{}" {
			t.Fatal(out.String())
		}
	}
}

// TestMutantTests: each planted bug has a test with existing workloads and faults, and a normal build refuses them.
func TestMutantTests(t *testing.T) {
	tested := map[string]bool{}
	for _, h := range mutantTests {
		tested[h.name] = true
		if _, err := nemesis.Schedule(h.nemeses, time.Minute, 1); err != nil {
			t.Error(err)
		}
		for _, w := range h.workloads {
			if workload.About[w] == "" {
				t.Errorf("%s: there is no workload %s", h.name, w)
			}
		}
	}
	for _, m := range mutants.Harness {
		if !tested[m.Name] {
			t.Errorf("no test looks for %s", m.Name)
		}
		delete(tested, m.Name)
	}
	if delete(tested, ""); len(tested) > 0 {
		t.Errorf("there are no such planted bugs: %v", tested)
	}
	if _, err := call("mutants"); !mutants.Built && (err == nil || errors.Is(err, errFailed)) {
		t.Errorf("an ordinary build looks for planted bugs: %v", err)
	}
	r := &report.Report{Verdicts: []check.Verdict{{Check: "worth"}, {Check: "fault"}, {Check: "bank", OK: true}}}
	if by := firstFailure(r); by != "" {
		t.Errorf("an inconclusive run finds a bug: %s", by)
	}
	r.Verdicts = append(r.Verdicts, check.Verdict{Check: "names", Text: "stale\nand more"})
	if by := firstFailure(r); by != "names: stale" {
		t.Errorf("found by %q", by)
	}
}

// TestJudge: a recorded history is checked again, and the exit code is the verdict.
func TestJudge(t *testing.T) {
	path := filepath.Join(t.TempDir(), "history.jsonl")
	put := func(text string) {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	}
	put(`{"w":"names","op":"create","key":"0-0","name":"a","value":1,"begin":1,"end":2,"outcome":"ok"}` + "\n")
	if out, err := call("judge", path); err != nil || !strings.HasSuffix(out, "1 passed, 0 failed\n") {
		t.Fatal(out, err)
	}
	put(`{"w":"names","op":"lookup","key":"0-0","name":"a","value":1,"begin":1,"end":2,"outcome":"ok"}` + "\n")
	if out, err := call("judge", path); !errors.Is(err, errFailed) || !strings.HasSuffix(out, "0 passed, 1 failed\n") {
		t.Fatal(out, err)
	}
	put("{")
	if _, err := call("judge", path); err == nil || errors.Is(err, errFailed) {
		t.Fatal("half a history is judged")
	}
}
