package logarchive

import (
	"bytes"
	"io"
	"os"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"eggsfs/internal/testing/require"
)

func makeEntry(index uint64, l *raft.Log) error {
	*l = raft.Log{
		Index: index, Term: index / 7, Type: raft.LogType(index % 3), AppendedAt: time.Unix(int64(index), 5),
		Data: bytes.Repeat([]byte{byte(index)}, int(index%50)), Extensions: []byte("ext")[:index%4],
	}
	return nil
}

func openTest(t *testing.T, dir string, id uint64) *Archive {
	t.Helper()
	a, err := Open(dir, id, nil)
	require.NoError(t, err)
	a.segment = 1000
	return a
}

// get reports whether the entry is there, and fails the test if it is not as it was written.
func get(t *testing.T, g *Group, index uint64) bool {
	t.Helper()
	var got, want raft.Log
	if !g.Get(index, &got) {
		return false
	}
	_ = makeEntry(index, &want)
	if got.Index != index || got.Term != want.Term || got.Type != want.Type || !got.AppendedAt.Equal(want.AppendedAt) ||
		!bytes.Equal(got.Data, want.Data) || !bytes.Equal(got.Extensions, want.Extensions) {
		t.Fatalf("got %+v, want %+v", got, want)
	}
	return true
}

// holds checks that the archive has exactly the entries in [first, next) of group 3, and knows the size of its files.
func holds(t *testing.T, a *Archive, first, next uint64) {
	t.Helper()
	g := a.Group(3)
	if f, n := g.Range(); f != first || n != next {
		t.Fatalf("entries from %d to %d, want %d to %d", f, n, first, next)
	}
	for i := range next + 2 {
		if found := get(t, g, i); found != (first <= i && i < next) {
			t.Fatalf("entry %d is there: %v", i, found)
		}
	}
	files, _ := os.ReadDir(a.dir)
	size := int64(0)
	for _, f := range files {
		info, err := f.Info()
		require.NoError(t, err)
		size += info.Size()
	}
	if size != a.Bytes() || size != g.BytesFrom(0) {
		t.Fatalf("the files have %d bytes; counted %d and %d", size, a.Bytes(), g.BytesFrom(0))
	}
}

// Entries survive a restart, stay consecutive, and give their space back.
func TestArchive(t *testing.T) {
	dir := t.TempDir() + "/archive"
	a := openTest(t, dir, 1)
	holds(t, a, 0, 0)
	require.NoError(t, a.Group(3).Extend(5, 60, makeEntry))
	require.NoError(t, a.Group(3).Extend(40, 100, makeEntry))
	holds(t, a, 5, 100)
	a = openTest(t, dir, 1)
	g := a.Group(3)
	require.NoError(t, g.Extend(100, 120, makeEntry))
	holds(t, a, 5, 120)
	second := g.segments[1].first
	g.Trim(second - 1)
	holds(t, a, 5, 120)
	g.Trim(second)
	holds(t, a, second, 120)
	require.NoError(t, g.Extend(121, 130, makeEntry)) // a gap
	holds(t, a, 121, 130)
	if g.Extend(130, 140, func(uint64, *raft.Log) error { return io.EOF }) == nil {
		t.Error("no error")
	}
	holds(t, a, 0, 0)
	require.NoError(t, g.Extend(1, 50, makeEntry))
	holds(t, openTest(t, dir, 2), 0, 0) // of another log
}

// An archive is not synced, so after a power loss its files may hold anything. No wrong entry may come out.
func TestDamagedArchive(t *testing.T) {
	for _, suffix := range []string{dataSuffix, indexSuffix} {
		for name, damage := range map[string]func([]byte) []byte{
			"empty":   func([]byte) []byte { return nil },
			"cut":     func(b []byte) []byte { return b[:len(b)/2] },
			"zeros":   func(b []byte) []byte { clear(b[len(b)/2:]); return b },
			"bit":     func(b []byte) []byte { b[len(b)-1] ^= 1; return b },
			"shifted": func(b []byte) []byte { return append(b[offsetBytes:], b[:offsetBytes]...) },
		} {
			dir := t.TempDir()
			g := openTest(t, dir, 1).Group(3)
			require.NoError(t, g.Extend(1, 100, makeEntry))
			path, intact := g.path(g.segments[1], suffix), g.segments[2].first
			b, err := os.ReadFile(path)
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(path, damage(b), 0o600))
			a := openTest(t, dir, 1)
			for i := range uint64(100) {
				get(t, a.Group(3), i)
			}
			t.Log(suffix, name)
			holds(t, a, intact, 100)
		}
	}
}
