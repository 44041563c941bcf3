package client_test

import (
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
)

// TestOldVersionBeside: an old version of a file that has changed is restored under another name as a file of its own.
// A mount would take two names with one first version for one file, and mix their bytes.
func TestOldVersionBeside(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	first := version(t, c, eggs.Root, "1", client.Succession{New: true})
	version(t, c, eggs.Root, "2", client.Succession{First: first, Follows: first, Replaces: first})
	past, err := c.Versions(bg, eggs.Root, "f")
	if err != nil || len(past) == 0 || past[0].Target != first {
		t.Fatalf("%+v %v", past, err)
	}
	must(t, c.Undelete(bg, eggs.Root, past[0], "old", false))
	old, err := c.Lookup(bg, eggs.Root, "old")
	if err != nil || old.Target != first || old.Attr.First == 0 || old.Attr.First == first || len(old.Attr.Xattrs) > 0 {
		t.Errorf("%+v %v", old.Attr, err)
	}
	if now, err := c.Lookup(bg, eggs.Root, "f"); err != nil || now.Attr.First != first {
		t.Errorf("%+v %v", now.Attr, err)
	}
}

// version makes a version of the file f.
func version(t *testing.T, c *client.Client, dir eggs.InodeID, data string, s client.Succession) eggs.InodeID {
	t.Helper()
	f, err := c.Create(bg, dir, "f", client.CreateOptions{})
	must(t, err)
	mustWrite(t, f, []byte(data))
	f.(client.FileWriter).Succeed(s)
	mustClose(t, f)
	return f.ID()
}

// TestOldVersionOfRenamed: an old version is restored as a file of its own under its old name, too, when the file has
// another name by now. This one was made in another directory.
func TestOldVersionOfRenamed(t *testing.T) {
	c := memcluster.New(t, memcluster.Config{}).Client()
	dir := eggs.Root
	for dir.Shard() == eggs.Root.Shard() {
		dir = mkdir(t, c, dir, "d")
	}
	first := version(t, c, eggs.Root, "1", client.Succession{New: true})
	must(t, c.Rename(bg, eggs.Root, "f", dir, "f", false))
	version(t, c, dir, "2", client.Succession{First: first, Follows: first, Replaces: first})
	must(t, c.Rename(bg, dir, "f", dir, "g", false))
	past, err := c.Versions(bg, dir, "f")
	must(t, err)
	must(t, c.Undelete(bg, dir, past[0], "f", false))
	old, err := c.Lookup(bg, dir, "f")
	if err != nil || old.Target != first || old.Attr.First == 0 || old.Attr.First == first {
		t.Errorf("%+v %v", old.Attr, err)
	}
}

// TestPinnedID: no other file gets a pinned id. A mount keeps showing a file under the id of its first writer, and
// showed two files as one when that id was reused.
func TestPinnedID(t *testing.T) {
	c := memcluster.New(t, memcluster.Config{}).Client()
	seen := map[eggs.InodeID]bool{}
	for range 200 {
		f, err := c.Create(bg, eggs.Root, "f", client.CreateOptions{})
		must(t, err)
		if seen[f.ID()] {
			t.Fatalf("%v is used again", f.ID())
		}
		seen[f.ID()] = true
		f.(client.FileWriter).Pin()
		f.Abort()
	}
	for end := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) { // the session is rid of them
		files, now, _, err := c.ListTransient(bg, eggs.Root.Shard(), 0, 1000, false)
		if len(files) == len(seen) && files[0].Deadline <= now {
			break
		}
		if time.Now().After(end) {
			t.Fatalf("%d of %d ids are used up: %v", len(files), len(seen), err)
		}
	}
}
