package main

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// treeCommands are run in this order. The directory /t is emptied before the last.
var treeCommands = []string{
	"ls -lR /t", "chmod -R g+w /t", "chown -R 7:7 /t", "scrub /t", "rewrite /t", "gc /t", "gc --now -y /t",
}

// treeRequests returns the requests of each command for a chain of directories with some inline files in each. The
// first also has a file that needs a rewrite.
func treeRequests(t *testing.T, depth, files int) (requests []int) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(time.Hour, 0))
	top := memcluster.Mkdir(t, c, eggs.Root, "t")
	memcluster.Put(t, c, top, "blocks", 20_000)
	span := &wire.SpanPolicy{Classes: []*wire.SpanClass{{MaxSize: 64 << 10, D: 2, P: 3}}}
	require.NoError(t, c.SetPolicy(t.Context(), top, &wire.Policies{Span: span}, 0))
	dir := top
	for range depth {
		dir = memcluster.Mkdir(t, c, dir, "d")
		for i := range files {
			memcluster.Put(t, c, dir, fmt.Sprint(i), 1)
		}
	}
	count := func() int { return w.Count(wire.MethodShard) + w.Count(wire.MethodShardQuery) }
	for i, line := range treeCommands {
		if i == len(treeCommands)-1 {
			memcluster.Empty(t, c, top)
		}
		before := count()
		args := append(strings.Fields(line), "--cluster", w.Nodes[0].Addr, "--key-file", keyFile(t, w))
		if code, out := runCommand(t, args); code != cli.ExitOK {
			t.Fatalf("eggs %s: exit code %d: %s", line, code, out)
		}
		requests = append(requests, count()-before)
	}
	return requests
}

// TestTreeCommandRequests: the requests of the commands that visit a tree are linear in its depth, and few for a file.
func TestTreeCommandRequests(t *testing.T) {
	needs.Time(t)
	shallow, deep, full := treeRequests(t, 10, 1), treeRequests(t, 100, 1), treeRequests(t, 10, 11)
	perFile := []float64{0.3, 1.3, 1.3, 1.3, 2.3, 0.3, 0.3}
	for i, line := range treeCommands {
		t.Logf("eggs %s: %d at depth 10, %d at 100, %d with 100 more files", line, shallow[i], deep[i], full[i])
		if deep[i] > 15*shallow[i] || float64(full[i]-shallow[i]) > 100*perFile[i] {
			t.Errorf("eggs %s makes too many requests", line)
		}
	}
}

// TestScrubReplacedFile: a file is replaced and collected after any of scrub's queries. That is no error, and scrub
// lists the spans of one of the two versions.
func TestScrubReplacedFile(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	dir := memcluster.Mkdir(t, c, eggs.Root, "t")
	memcluster.Put(t, c, dir, "f", 1)
	for after := range int64(5) {
		var queries atomic.Int64
		w.AfterRequest(func(m wire.Method) {
			if m == wire.MethodShardQuery && queries.Add(1) == after+1 {
				memcluster.Put(t, c, dir, "f", 1)
				_, err := gc.NewCollector(gc.Config{Client: c}).CollectDir(t.Context(), dir)
				require.NoError(t, err)
			}
		})
		args := []string{"scrub", "/t", "-o", "json", "--cluster", w.Nodes[0].Addr, "--key-file", keyFile(t, w)}
		if code, out := runCommand(t, args); code != cli.ExitOK || !strings.Contains(out, `"files": 1,`) {
			t.Errorf("replaced after query %d: exit code %d: %s", after+1, code, out)
		}
	}
}
