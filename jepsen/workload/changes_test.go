package workload

import (
	"hash/crc64"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestEdits: what the process for mounts does to a file is what the workload does to its plain copy. Otherwise the
// checker reports faults that are none.
func TestEdits(t *testing.T) {
	dir := t.TempDir()
	var file *os.File
	var plain []byte
	ask := func(q request) (a answer) {
		t.Helper()
		q.Path, q.Name = dir, "f"
		if err := q.serve(&file, &a); err != nil {
			t.Fatalf("%+v: %v", q, err)
		}
		return a
	}
	ask(request{Op: "open", Flags: os.O_RDWR | os.O_CREATE})
	for seed := range uint64(200) {
		ask(request{Op: "edit", Seed: seed, Size: len(plain)})
		for _, e := range editsOf(seed, len(plain)) {
			plain = e.plain(plain)
		}
		if a := ask(request{Op: "content"}); a.Sum != crc64.Checksum(plain, table) || a.Size != int64(len(plain)) {
			t.Fatalf("seed %d: %d bytes, want %d: %+v", seed, a.Size, len(plain), editsOf(seed, len(plain)))
		}
	}
	ask(request{Op: "close"})
}

// TestLines: lines are read as they were appended, and torn ones are seen.
func TestLines(t *testing.T) {
	dir := t.TempDir()
	var file *os.File
	want := []uint64{1<<32 | 1, 2<<32 | 1, 1<<32 | 2}
	for _, q := range []request{
		{Op: "open", Flags: os.O_RDWR | os.O_APPEND | os.O_CREATE},
		{Op: "append", Lines: want},
		{Op: "sync"},
		{Op: "lines"},
	} {
		var a answer
		q.Path, q.Name = dir, "f"
		require.NoError(t, q.serve(&file, &a))
		if q.Op == "lines" && (!slices.Equal(a.Lines, want) || a.Damage != "") {
			t.Errorf("%+v", a)
		}
	}
	b, err := os.ReadFile(filepath.Join(dir, "f"))
	require.NoError(t, err)
	for _, torn := range [][]byte{b[:len(b)-1], b[1:], append(slices.Clone(b), 0), append(slices.Clone(b[:30]), b...)} {
		if ids, damage := parseLines(torn); damage == "" {
			t.Errorf("%d lines of a torn file, and no damage", len(ids))
		}
	}
	var a answer
	q := request{Op: "open", Path: filepath.Join(dir, "gone"), Name: "a"}
	if err := q.serve(&file, &a); err == nil || !a.Absent {
		t.Errorf("a directory that is not there: %+v, %v", a, err)
	}
}
