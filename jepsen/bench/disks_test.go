package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/slowdisk"
)

// TestDiskTable: a cost is compared with its target, and work that a cache has answered is a failure, not a record.
func TestDiskTable(t *testing.T) {
	e := &env{rep: &Report{}}
	r := &diskRun{diskSystem: e.diskSystems()[0], e: e}
	r.reportCost("read_8_streams_ms_per_mib", 500, slowdisk.Counters{Busy: 6})
	r.reportCost("read_1_stream_ms_per_mib", 500, slowdisk.Counters{})
	e.rep.evaluate(diskTargets())
	var out strings.Builder
	e.rep.markdown(&out)
	const want = "| read_8_streams_ms_per_mib | 12 **missed**: ≤ 8 |\n\n"
	if !strings.Contains(out.String(), want) || r.err == nil {
		t.Errorf("got the error %v and:%s", r.err, &out)
	}
}

// TestDiskFiles: the callers reach the last file, and notice if it has the content of another.
func TestDiskFiles(t *testing.T) {
	dir := t.TempDir()
	r, files := &diskRun{mount: system{dir: dir}, node: &diskNode{}}, diskFiles("set", 2, 2, 100)
	require.NoError(t, byCallers(2, files, r.write)())
	require.NoError(t, byCallers(2, files, r.read)())
	require.NoError(t, os.WriteFile(filepath.Join(dir, files[3].path), files[2].content, 0o644))
	if byCallers(2, files, r.read)() == nil {
		t.Error("the wrong content was accepted")
	}
}
