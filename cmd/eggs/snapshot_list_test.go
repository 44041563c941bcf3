package main

import (
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/internal/maintenance/problems"
	"eggsfs/wire"
)

// TestSnapshotTotals: snapshots that had filled a cluster with the same files were all listed with 0 B.
func TestSnapshotTotals(t *testing.T) {
	s := newCommandScript(t)
	s.run(cli.ExitOK, "snapshot list --size -o json", `"total": { "files": 0, "bytes": 0, "directories": [] }`)
	s.run(cli.ExitOK, "mkdir /d /d/sub")
	clitest.Write(t, s.c, s.attr("/d").ID, "f", "123")
	clitest.Write(t, s.c, s.attr("/d/sub").ID, "g", "12345")
	clitest.Write(t, s.c, s.attr("/d").ID, "stays", "1")
	for _, line := range []string{"snapshot make /d a", "snapshot make /d b", "snapshot make /d/sub c", "rm /d/f /d/sub/g"} {
		s.run(cli.ExitOK, line)
	}
	s.run(cli.ExitOK, "snapshot list --size", " a 0 B ", " b 0 B ", "3 B 1 2 /d 0 B 0 1 /d/sub 8 B 2 3 (total)")
	s.run(cli.ExitOK, "snapshot list --size -o json", `"total": { "files": 2, "bytes": 8,`, `"snapshots": 2, "files": 1`)
}

// TestMovedSchedule: after 'mv data data.old; mkdir data' the new directory got no snapshots, and nothing said so.
func TestMovedSchedule(t *testing.T) {
	s := newCommandScript(t)
	for _, step := range []struct{ line, problem string }{
		{"mkdir /p /p/data", ""},
		{"snapshot schedule /p/data daily=1", ""},
		{"mv /p/data /p/old", ""},
		{"ln -s old /p/data", ""},
		{"rm /p/data", ""},
		{"mkdir /p/data", "/p/data has no snapshot schedule: it has followed the former directory to /p/old"},
		{"snapshot schedule /p/old daily=1", ""},
		{"mv /p /q", ""},
		{"mkdir /p /p/old", "/p/old has no snapshot schedule: it has followed the former directory to /q/old"},
		{"snapshot schedule /p/old daily=1", ""},
	} {
		s.run(cli.ExitOK, step.line)
		st := &client.ClusterStatus{
			Health: client.Healthy, Nodes: []*wire.NodeStatus{{Snapshots: &wire.SnapshotSummary{Schedules: 1}}},
		}
		st = problems.Survey(t.Context(), s.c, st, nil).AddTo(st)
		got := strings.Join(st.Notes, "")
		for _, p := range st.Problems {
			got += p.What
		}
		if got != step.problem || (st.Health == client.Healthy) != (got == "") {
			t.Fatalf("after %q the status is %s with %q, want %q", step.line, st.Health, got, step.problem)
		}
		if former, _, ok := strings.Cut(step.problem, " "); ok {
			s.run(cli.ExitOK, "snapshot list "+former, step.problem)
			s.run(cli.ExitOK, "snapshot list -o json", `"unscheduled": { "path": "`+former+`"`)
		}
	}
}
