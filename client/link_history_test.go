package client_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// wantVersions checks the contents of a name's versions, and that each begins where the one before it ends.
func wantVersions(t *testing.T, c *client.Client, dir eggs.InodeID, name, want string) []client.Version {
	t.Helper()
	all, err := c.Versions(bg, dir, name)
	must(t, err)
	var got []string
	for i, v := range all {
		switch {
		case i > 0 && all[i-1].To != v.From:
			t.Errorf("version %d of %s begins at %v, and the one before it ends at %v", i, name, v.From, all[i-1].To)
		case v.Attr == nil:
			got = append(got, "collected")
		case v.Unfinished():
			got = append(got, "unfinished:"+string(get(t, c, v.Attr.ID)))
		case !client.Continues(all, i):
			got = append(got, string(get(t, c, v.Attr.ID)))
		}
	}
	if strings.Join(got, " ") != want {
		t.Fatalf("%s has the versions %q, want %s", name, got, want)
	}
	return all
}

// TestVersionsOfLink: a name shows the versions that its file had while it was a link, and each can be restored as an
// independent file.
func TestVersionsOfLink(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	far := farDir(t, c)
	put(t, c, eggs.Root, "a", []byte("1"))
	change(t, c, eggs.Root, "a", "2")
	link(t, c, eggs.Root, "a", far, "b")
	change(t, c, far, "b", "3")
	link(t, c, eggs.Root, "a", far, "late")
	must(t, beginChange(t, c, far, "b", "half").(client.FileWriter).Archive(bg))
	wantVersions(t, c, far, "late", "unfinished:half 3")
	restore(t, c, "/far/late", client.Restore{As: "half"})
	wantFile(t, c, far, "half", "half", 0)
	three := moment()
	change(t, c, far, "b", "4")
	must(t, c.Unlink(bg, far, "b", 0))
	change(t, c, eggs.Root, "a", "5")
	wantVersions(t, c, eggs.Root, "a", "1 2 unfinished:half 3 4 5")
	wantVersions(t, c, far, "b", "2 unfinished:half 3 4")

	restore(t, c, "/far/b", client.Restore{At: three, As: "three"})
	restore(t, c, "/far/b", client.Restore{})
	wantKind(t, c.Restore(bg, "/a", client.Restore{At: three}), eggs.Exist)
	restore(t, c, "/a", client.Restore{Replace: true})
	wantFile(t, c, far, "three", "3", 0)
	wantFile(t, c, far, "b", "4", 0)
	wantFile(t, c, eggs.Root, "a", "4", 0)
	wantFile(t, c, far, "late", "5", 1)
	numbers := map[uint64]bool{entry(t, c, eggs.Root, "a").Attr.Ino(): true}
	for _, name := range []string{"half", "three", "b", "late"} {
		a := entry(t, c, far, name).Attr
		if numbers[a.Ino()] || a.Mode != 0o640 || a.Unfinished {
			t.Errorf("%s has the inode number of another file, or other attributes: %+v", name, a)
		}
		numbers[a.Ino()] = true
	}
	memcluster.Check(t, c)
}

// TestRestoreFromBeforeLink: a version from before the link is a file of its own, whether it replaces the link or
// follows it. Mounts would otherwise take it for the file that the other name has.
func TestRestoreFromBeforeLink(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	for _, removed := range []bool{false, true} {
		dir := mkdir(t, c, eggs.Root, fmt.Sprint(removed))
		path := fmt.Sprint("/", removed, "/a")
		put(t, c, dir, "a", []byte("1"))
		must(t, c.Unlink(bg, dir, "a", 0))
		restore(t, c, path, client.Restore{}) // the shard does not record that a restored version is changed
		before := moment()
		change(t, c, dir, "a", "2")
		link(t, c, dir, "a", dir, "b")
		if removed {
			must(t, c.Unlink(bg, dir, "a", 0))
		}
		restore(t, c, path, client.Restore{At: before, Replace: true})
		wantFile(t, c, dir, "a", "1", 0)
		wantFile(t, c, dir, "b", "2", 1)
		if entry(t, c, dir, "a").Attr.Ino() == entry(t, c, dir, "b").Attr.Ino() {
			t.Errorf("removed=%v: the restored version has the inode number of the linked file", removed)
		}
	}
	memcluster.Check(t, c)
}

// TestFailedRestoreKeepsLink: a link is removed only together with the restore of the version that replaces it.
func TestFailedRestoreKeepsLink(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	dir := mkdir(t, c, eggs.Root, "d")
	put(t, c, dir, "a", []byte("too large"))
	put(t, c, dir, "a", []byte("2"))
	link(t, c, dir, "a", eggs.Root, "b")
	old := wantVersions(t, c, dir, "a", "too large 2")[0]
	must(t, c.SetPolicy(bg, dir, &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: 2}}, 0))
	wantKind(t, c.Undelete(bg, dir, old, "a", true), eggs.Quota)
	wantFile(t, c, dir, "a", "2", 2)
}

// TestCollectedVersionOfLink: the content of a later time is not restored in place of one that has been collected.
func TestCollectedVersionOfLink(t *testing.T) {
	w, c := newCluster(t, memcluster.Config{})
	dir := mkdir(t, c, eggs.Root, "d")
	put(t, c, dir, "a", []byte("0"))
	put(t, c, dir, "a", []byte("1"))
	anchor := link(t, c, dir, "a", dir, "b").Anchor
	must(t, c.SetPolicy(bg, anchor, memcluster.Policy(0, 0), 0))
	scratch := mkdir(t, c, eggs.Root, "scratch") // the last name is there, so that the anchor retains nothing
	must(t, c.SetPolicy(bg, scratch, memcluster.Policy(0, 0), 0))
	link(t, c, dir, "a", scratch, "c")
	one := moment()
	change(t, c, dir, "a", "2")
	w.Advance(eggs.ThinAfter + time.Minute)
	collectAll(t, c)
	must(t, c.RemoveAll(bg, dir))
	must(t, c.Unlink(bg, scratch, "c", 0))
	collectAll(t, c)
	wantVersions(t, c, dir, "a", "0 collected 2")
	wantKind(t, c.Restore(bg, "/d/b", client.Restore{At: one}), eggs.NotExist)
	back, left := restore(t, c, "/d", client.Restore{At: one, Recursive: true})
	if len(back) != 0 || len(left) != 2 || left["/d/a"] != eggs.NotExist {
		t.Errorf("restored %v, failed %v", back, left)
	}
	restore(t, c, "/d", client.Restore{Recursive: true})
	wantTree(t, c, dir, "a=2\nb=2")
}

// TestRestoreTreeOfLinks: a removed tree of links comes back as independent files, and the names outside it stay.
func TestRestoreTreeOfLinks(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	far, data := farDir(t, c), string(content(100_000))
	sub := mkdir(t, c, far, "sub")
	put(t, c, eggs.Root, "outside", []byte(data))
	put(t, c, far, "inside", []byte("text"))
	_, err := c.Symlink(bg, eggs.Root, "symlink", "target", client.CreateOptions{})
	must(t, err)
	link(t, c, eggs.Root, "outside", sub, "a")
	link(t, c, far, "inside", sub, "b")
	link(t, c, eggs.Root, "symlink", sub, "c")
	removeAll(t, c, eggs.Root, "far")
	change(t, c, eggs.Root, "outside", "later")
	if back, left := restore(t, c, "/far", client.Restore{Recursive: true}); len(back) != 6 || len(left) != 0 {
		t.Fatalf("restored %v, failed %v", back, left)
	}
	wantFile(t, c, sub, "a", data, 0)
	wantFile(t, c, sub, "b", "text", 2)
	wantFile(t, c, far, "inside", "text", 2)
	wantFile(t, c, eggs.Root, "outside", "later", 1)
	if a := entry(t, c, sub, "c").Attr; a.Symlink != "target" || a.Links != 0 {
		t.Errorf("the symlink is restored as %+v", a)
	}
	memcluster.Check(t, c)
}

// TestRandomLinkHistory: after random changes of linked files, a snapshot has the content of its time under each name,
// and a recursive restore brings that back, except for what it reports as renamed.
func TestRandomLinkHistory(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	r := seed.Rand(t, 0)
	dirs := map[string]eggs.InodeID{"/": eggs.Root, "/far/": farDir(t, c)}
	pick := func() (path string, dir eggs.InodeID, name string) {
		path, name = []string{"/", "/far/"}[r.IntN(2)], fmt.Sprint(r.IntN(3))
		return path + name, dirs[path], name
	}
	files := map[string]*string{} // the names of one file share the pointer
	past := map[eggs.Time]map[string]string{}
	var times []eggs.Time
	for step := range 150 {
		path, dir, name := pick()
		other, otherDir, otherName := pick()
		switch data, op := fmt.Sprint(step), r.IntN(12); {
		case files[path] == nil || op == 0:
			put(t, c, dir, name, []byte(data))
			files[path] = &data
		case op < 4:
			must(t, c.Unlink(bg, dir, name, 0))
			delete(files, path)
		case op == 4 && path != other:
			must(t, c.Rename(bg, dir, name, otherDir, otherName, false))
			files[other] = files[path]
			delete(files, path)
		case files[other] == nil:
			link(t, c, dir, name, otherDir, otherName)
			files[other] = files[path]
		default:
			change(t, c, dir, name, data)
			*files[path] = data
		}
		if step%10 == 9 {
			at := moment()
			times, past[at] = append(times, at), map[string]string{}
			for path, data := range files {
				past[at][path] = *data
			}
		}
	}
	read := func(tree client.API, path string) string {
		a, err := tree.Walk(bg, path)
		must(t, err)
		return string(get(t, tree, a.ID))
	}
	for i := range times {
		at := times[len(times)-1-i]
		_, left := restore(t, c, "/", client.Restore{At: at, Recursive: true, Replace: true})
		for path, want := range past[at] {
			if got := read(c.At(at), path); got != want {
				t.Fatalf("the snapshot has %s=%s, want %s", path, got, want)
			}
			if kind, failed := left[path]; failed && kind != eggs.Conflict {
				t.Fatalf("%s is not restored: %v", path, kind)
			} else if !failed && read(c, path) != want {
				t.Fatalf("%s is restored as %s, want %s", path, read(c, path), want)
			}
		}
	}
	memcluster.Check(t, c)
}
