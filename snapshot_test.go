package eggsfs_test

import (
	"errors"
	"io/fs"
	"testing"
	"testing/fstest"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
)

// TestAtSnapshot: a snapshot is a correct fs.FS that outlives its directory, and its symlinks do not lead out of it.
func TestAtSnapshot(t *testing.T) {
	fsys, _ := cluster(t)
	must(t, fsys.MkdirAll("p/d/sub", 0o755), fsys.WriteFile("p/d/sub/f", []byte("old"), 0o644),
		fsys.Link("p/d/sub/f", "p/d/sub/g"), fsys.Symlink("/p/d/sub/f", "p/d/sub/abs"), fsys.Symlink("p/d", "alias"),
		fsys.WriteFile("live", nil, 0o644), fsys.Symlink("/live", "p/d/out"))
	s, err := fsys.MakeSnapshot("alias", "s", client.SnapshotOptions{})
	must(t, err)
	if all, err := fsys.Snapshots("p/d/sub"); err != nil || len(all) != 1 || all[0] != s {
		t.Errorf("Snapshots: %+v, %v", all, err)
	}
	must(t, fsys.RemoveAll("p"))
	sub, err := fsys.AtSnapshot("alias/sub", "s")
	must(t, err)
	must(t, fstest.TestFS(sub, "f", "g", "abs"))
	if name, err := sub.EvalSymlinks("../../d/sub/abs"); err != nil || name != "f" {
		t.Errorf("EvalSymlinks: %q, %v", name, err)
	}
	whole, err := fsys.AtSnapshot("p/d", "s")
	must(t, err)
	want := func(err, kind error) {
		t.Helper()
		if !errors.Is(err, kind) || !errors.As(err, new(*fs.PathError)) {
			t.Errorf("got %v, want %v", err, kind)
		}
	}
	_, err = whole.ReadFile("out")
	want(err, fs.ErrNotExist)
	_, err = fsys.AtSnapshot("p/d/sub/f", "s")
	want(err, eggs.NotDir)
	want(whole.WriteFile("new", nil, 0o644), eggs.ReadOnly)
	want(whole.RemoveSnapshot(".", "s"), eggs.ReadOnly)
	want(fsys.RemoveSnapshot("p/d/sub", "s"), fs.ErrNotExist)
	must(t, fsys.RemoveSnapshot("p/d", "s"))
	_, err = fsys.AtSnapshot("p/d", "s")
	want(err, fs.ErrNotExist)
}

// TestErasedEntry: a program that copies a past time skips what does not exist, so an erased file needs another error.
func TestErasedEntry(t *testing.T) {
	fsys, c := cluster(t)
	must(t, fsys.WriteFile("f", []byte("old"), 0o644), fsys.Remove("f"))
	v, _ := memcluster.Erase(t, c, eggs.Root, "f")
	past := fsys.At(v.From.Std())
	entries, err := past.ReadDir(".")
	if err != nil || len(entries) != 1 {
		t.Fatalf("ReadDir: %v, %v", entries, err)
	}
	_, infoErr := entries[0].Info()
	_, readErr := past.ReadFile("f")
	for _, err := range []error{infoErr, readErr} {
		if !errors.Is(err, eggs.IO) || errors.Is(err, fs.ErrNotExist) {
			t.Errorf("got %v, want an I/O error", err)
		}
	}
}
