package client_test

import (
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/wait"
)

// TestRefusedFilesKeepNoLeases: files that could not get their name use up nothing that later ones need.
func TestRefusedFilesKeepNoLeases(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c := w.Client()
	mkdir(t, c, eggs.Root, "d")
	for i := range 5000 {
		f, err := c.Create(bg, eggs.Root, "d", client.CreateOptions{Mode: 0o644})
		if err != nil {
			t.Fatalf("file %d can't be created: %v", i, err)
		}
		if _, err = f.Write([]byte("x")); err == nil {
			_, err = f.Close(bg)
		}
		if eggs.KindOf(err) != eggs.IsDir {
			t.Fatalf("file %d: %v", i, err)
		}
	}
	put(t, c, eggs.Root, "ok", []byte("x"))
}

// TestFullDisksKeepNoLeases: the same when the disks are full. A program that tries again and again must not break the
// mount for later.
func TestFullDisksKeepNoLeases(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c := w.Client()
	put(t, c, eggs.Root, "warm", content(100_000))
	for _, d := range w.Disks() {
		w.SetDisk(bg, c, d.ID, "draining")
	}
	for i := range 4300 {
		f, err := c.Create(bg, eggs.Root, "big", client.CreateOptions{Mode: 0o644})
		if err != nil {
			t.Fatalf("file %d can't be created: %v", i, err)
		}
		if _, err = f.Write(make([]byte, 20_000)); err == nil {
			_, err = f.Close(bg)
		}
		if eggs.KindOf(err) != eggs.NoSpace {
			t.Fatalf("file %d: %v", i, err)
		}
	}
	for _, d := range w.Disks() {
		w.SetDisk(bg, c, d.ID, "")
	}
	put(t, c, eggs.Root, "ok", content(100_000))
}

// TestAtimeOfOpenFile: a time that was given to an open file, and then set to now, is now.
func TestAtimeOfOpenFile(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c := w.Client()
	f, err := c.Create(bg, eggs.Root, "f", client.CreateOptions{Mode: 0o644})
	if err != nil {
		t.Fatal(err)
	}
	old := eggs.Time(1)
	f.SetAttr(client.SetAttr{Atime: &old, Mtime: &old})
	if _, err := f.Write(make([]byte, 33<<20)); err != nil { // its first span is on its way
		t.Fatal(err)
	}
	wait.Until(t, "the first span is being stored", func() bool { return w.Blocks() > 0 })
	f.SetAttr(client.SetAttr{AtimeNow: true, MtimeNow: true})
	if _, err := f.Close(bg); err != nil {
		t.Fatal(err)
	}
	a, err := c.Stat(bg, f.ID())
	if err != nil || a.Mtime == old || a.Atime == old {
		t.Errorf("mtime %d, atime %d, %v", a.Mtime, a.Atime, err)
	}
}
