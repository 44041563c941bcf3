package fuse

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

// TestMountOfPastTime: a view, which lacks some methods of a client, can be listed, read and locked. It is refused as
// the client itself, where the missing methods would disable features silently.
func TestMountOfPastTime(t *testing.T) {
	r := newTestMount(t)
	r.ok(os.Mkdir(filepath.Join(r.dir, "d"), 0o755))
	r.ok(os.WriteFile(filepath.Join(r.dir, "d/f"), []byte("text"), 0o644))
	r.ok(r.m.fs.vfs.Sync())
	c := Config{Client: r.api.At(eggs.TimeOf(time.Now())), Root: r.root, Mountpoint: t.TempDir()}
	if _, err := Mount(c); eggs.KindOf(err) != eggs.Invalid {
		t.Fatalf("a view as the client: %v, want Invalid", err)
	}
	c.Client, c.At = r.api, eggs.TimeOf(time.Now())
	m, err := Mount(c)
	r.ok(err)
	defer func() { r.ok(m.Unmount()) }()
	if list, err := os.ReadDir(c.Mountpoint); err != nil || len(list) != 1 || !list[0].IsDir() {
		t.Fatalf("the listing is %v, %v, want one directory", list, err)
	}
	f, err := os.Open(filepath.Join(c.Mountpoint, "d/f"))
	r.ok(err)
	defer f.Close()
	r.ok(unix.Flock(int(f.Fd()), unix.LOCK_EX))
	if text, err := os.ReadFile(f.Name()); err != nil || string(text) != "text" {
		t.Errorf("read %q, %v", text, err)
	}
}
