package mounts

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

var recordDir = flag.String("record", "", "a directory in which TestModel records the behaviour of each seed")

// recordRequests adds to the history what the cluster has received since the last call.
func (w *world) recordRequests() {
	if *recordDir == "" {
		return
	}
	count := w.cluster.Count
	now := requests{count(wire.MethodShard) + count(wire.MethodCdc), count(wire.MethodShardQuery)}
	w.history.Printf("\trequests %+v", now.minus(w.recorded))
	w.recorded = now
}

// recordVersions adds the content of every version to the history. It omits ids, which depend on the scheduler.
func (w *world) recordVersions() {
	if *recordDir == "" {
		return
	}
	var lines []string
	for _, dir := range slices.Sorted(maps.Keys(w.dirIDs)) {
		for _, name := range append([]string{eggs.AnchorName}, names...) {
			versions, err := w.observer.Versions(w.t.Context(), dir, name)
			w.expect(err, optional{eggs.NotExist})
			for _, v := range versions {
				lines = append(lines, fmt.Sprintf("version %s %q, unfinished %t", name, w.content(v.Target), v.Unfinished()))
			}
		}
	}
	slices.Sort(lines)
	w.history.Print(strings.Join(lines, "\n"))
}

// saveRecord writes a run's history without the logs of the mounts, which have times and ids.
func saveRecord(t *testing.T, name, history string) {
	if *recordDir == "" {
		return
	}
	isLog := func(line string) bool { return strings.HasPrefix(line, "\t\t") }
	text := strings.Join(slices.DeleteFunc(slices.Collect(strings.Lines(history)), isLog), "")
	require.NoError(t, os.MkdirAll(*recordDir, 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(*recordDir, name), []byte(text), 0o644))
}

// requests counts what mounts have sent.
type requests struct{ commits, queries int }

func (r requests) minus(x requests) requests {
	return requests{r.commits - x.commits, r.queries - x.queries}
}
