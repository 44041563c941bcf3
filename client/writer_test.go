package client_test

import (
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/wait"
)

// failWrites creates a file n times. Each time the create must succeed, and the write or the close fail with want.
func failWrites(t *testing.T, c *client.Client, n int, name string, data []byte, want eggs.Kind) {
	t.Helper()
	for i := range n {
		f, err := c.Create(bg, eggs.Root, name, client.CreateOptions{Mode: 0o644})
		if err != nil {
			t.Fatalf("file %d can't be created: %v", i, err)
		}
		if _, err = f.Write(data); err == nil {
			_, err = f.Close(bg)
		}
		if eggs.KindOf(err) != want {
			t.Fatalf("file %d: %v", i, err)
		}
	}
}

// TestRefusedFilesKeepNoIDs: files whose link fails do not use up the session's ids.
func TestRefusedFilesKeepNoIDs(t *testing.T) {
	needs.Time(t)
	_, c := newCluster(t, memcluster.Config{})
	mkdir(t, c, eggs.Root, "d")
	failWrites(t, c, 5000, "d", []byte("x"), eggs.IsDir)
	put(t, c, eggs.Root, "ok", []byte("x"))
}

// TestFullDisksKeepNoIDs: the same when the disks are full. A program that tries again and again must not break
// later creates.
func TestFullDisksKeepNoIDs(t *testing.T) {
	needs.Time(t)
	w, c := newCluster(t, memcluster.Config{})
	put(t, c, eggs.Root, "warm", content(100_000))
	for _, d := range w.Disks() {
		w.SetDisk(bg, c, d.ID, "draining")
	}
	failWrites(t, c, 4300, "big", make([]byte, 20_000), eggs.NoSpace)
	for _, d := range w.Disks() {
		w.SetDisk(bg, c, d.ID, "")
	}
	put(t, c, eggs.Root, "ok", content(100_000))
}

// TestAtimeOfOpenFile: setting an open file's times to now overrides earlier explicit times.
func TestAtimeOfOpenFile(t *testing.T) {
	w, c := newCluster(t, memcluster.Config{})
	f, err := c.Create(bg, eggs.Root, "f", client.CreateOptions{Mode: 0o644})
	must(t, err)
	old := eggs.Time(1)
	f.SetAttr(client.SetAttr{Atime: &old, Mtime: &old})
	if _, err := f.Write(make([]byte, 33<<20)); err != nil { // starts the first upload
		t.Fatal(err)
	}
	wait.Until(t, "the first span is being stored", func() bool { return w.Blocks() > 0 })
	f.SetAttr(client.SetAttr{AtimeNow: true, MtimeNow: true})
	mustClose(t, f)
	a, err := c.Stat(bg, f.ID())
	if err != nil || a.Mtime == old || a.Atime == old {
		t.Errorf("mtime %d, atime %d, %v", a.Mtime, a.Atime, err)
	}
}
