package client_test

import (
	"fmt"
	"slices"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// byName lists a directory page by page, and returns the names as they sort.
func byName(t *testing.T, c *client.Client, dir eggs.InodeID, limit int) (names []string) {
	t.Helper()
	for from, end := "", false; !end; {
		var page []client.Entry
		var err error
		if page, end, err = c.ReadDirByName(bg, dir, from, limit); err != nil || len(page) > limit {
			t.Fatal(len(page), err)
		}
		for _, e := range page {
			if e.Attr == nil || e.Attr.ID != e.Target {
				t.Fatalf("%q has no attributes", e.Name)
			}
			if from = e.Name; e.Target.IsDir() {
				from += "/"
			}
			names = append(names, from)
		}
	}
	return names
}

// TestReadDirByName: a small directory, and one with more names than are sorted for each answer, with subdirectories
// whose inodes lie in other shards, and while names come and go.
func TestReadDirByName(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	dir := memcluster.Mkdir(t, c, eggs.Root, "d")
	if names := byName(t, c, dir, 10); len(names) > 0 {
		t.Errorf("%q", names)
	}
	want := []string{"a", "a-", "a/b", "\xff"}
	want[2] = "b/"
	memcluster.Mkdir(t, c, dir, "b")
	for _, name := range []string{"a", "a-", "\xff"} {
		memcluster.Put(t, c, dir, name, 1)
	}
	if names := byName(t, c, dir, 3); !slices.Equal(names, want) {
		t.Errorf("%q", names)
	}
	for n := 0; n < 5000; {
		var verbs []*wire.Verb
		for range 500 {
			name := fmt.Sprintf("s%d", n)
			want = append(want, name)
			verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_Symlink{Symlink: &wire.Symlink{
				Dir: uint64(dir), Name: name, Target: []byte("x"),
			}}})
			n++
		}
		_, err := c.Shard(bg, dir.Shard(), verbs...)
		must(t, err)
	}
	slices.Sort(want)
	if names := byName(t, c, dir, 700); !slices.Equal(names, want) {
		t.Errorf("%d names, %d are there", len(names), len(want))
	}
	must(t, c.Rename(bg, dir, "b", dir, "s", false))
	must(t, c.Unlink(bg, dir, "s1000", 0))
	want = slices.DeleteFunc(want, func(s string) bool { return s == "b/" || s == "s1000" })
	want = append(want, "s/")
	slices.Sort(want)
	if names := byName(t, c, dir, 1000); !slices.Equal(names, want) {
		t.Errorf("later: %d names, %d are there", len(names), len(want))
	}
	memcluster.Check(t, c)
}

// TestReplaces: a file gets its name only while that leads to the file that it is to replace.
func TestReplaces(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	first := memcluster.Put(t, c, eggs.Root, "f", 1)
	put := func() (eggs.InodeID, error) {
		f, err := c.Create(bg, eggs.Root, "f", client.CreateOptions{Replaces: first})
		must(t, err)
		_, err = f.Close(bg)
		return f.ID(), err
	}
	second, err := put()
	must(t, err)
	if _, err := put(); eggs.KindOf(err) != eggs.Conflict {
		t.Errorf("over another file: %v", err)
	}
	if e, err := c.Lookup(bg, eggs.Root, "f"); err != nil || e.Target != second {
		t.Errorf("%v %v, want %v", e.Target, err, second)
	}
}
