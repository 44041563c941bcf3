package client_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// farDir makes a directory in another shard than the root's.
func farDir(t *testing.T, c *client.Client) eggs.InodeID {
	memcluster.Apart(t, c, eggs.Root)
	dir := mkdir(t, c, eggs.Root, "far")
	if dir.Shard() == eggs.Root.Shard() {
		t.Fatal("the directory is in the root's shard")
	}
	return dir
}

func link(
	t testing.TB, c *client.Client, fromDir eggs.InodeID, from string, toDir eggs.InodeID, to string,
) client.Attr {
	t.Helper()
	a, err := c.Link(bg, fromDir, from, toDir, to)
	must(t, err)
	return a
}

func entry(t testing.TB, c client.API, dir eggs.InodeID, name string) client.Entry {
	t.Helper()
	e, err := c.Lookup(bg, dir, name)
	must(t, err)
	return e
}

// wantFile checks the content of a name, and its link count in a lookup, in a Stat of its target and in a listing.
func wantFile(t testing.TB, c client.API, dir eggs.InodeID, name, content string, links uint64) {
	t.Helper()
	e := entry(t, c, dir, name)
	a, err := c.Stat(bg, e.Target)
	must(t, err)
	counts := []uint64{e.Attr.Links, a.Links}
	listed, _, _, err := c.ReadDir(bg, dir, 0, 100, true)
	must(t, err)
	for _, x := range listed {
		if x.Name == name {
			counts = append(counts, x.Attr.Links)
		}
	}
	got := get(t, c, e.Attr.ID)
	if string(got) != content || fmt.Sprint(counts) != fmt.Sprint([]uint64{links, links, links}) {
		t.Fatalf("%s has %.20q and %d links, want %.20q and %d", name, got, counts, content, links)
	}
}

// beginChange begins the next version of the file that has a name, as a mount does. It is a version of all its names.
func beginChange(t testing.TB, c *client.Client, dir eggs.InodeID, name, data string) client.Writer {
	t.Helper()
	old := entry(t, c, dir, name).Attr
	if old.Anchor != 0 {
		dir, name = old.Anchor, eggs.AnchorName
	}
	w, err := c.Create(bg, dir, name, client.CreateOptions{Mode: 0o640})
	must(t, err)
	mustWrite(t, w, []byte(data))
	first := old.First
	if first == 0 {
		first = old.ID
	}
	w.(client.FileWriter).Succeed(client.Succession{First: first, Follows: old.ID, Replaces: old.ID})
	return w
}

func change(t testing.TB, c *client.Client, dir eggs.InodeID, name, data string) {
	t.Helper()
	mustClose(t, beginChange(t, c, dir, name, data))
}

// TestLinkCounts: another client that caches links sees the exact count and the current content after each change, for
// names in the file's shard and in another one. Nothing remains after the last name.
func TestLinkCounts(t *testing.T) {
	needs.Time(t)
	for name, o := range map[string]client.Options{
		"direct": {}, "leased": {Lease: true}, "write-behind": {WriteBehind: true},
	} {
		t.Run(name, func(t *testing.T) { bubble.Run(t, func(t *testing.T) { testLinkCounts(t, o) }) })
	}
}

func testLinkCounts(t *testing.T, o client.Options) {
	w := memcluster.New(t, memcluster.Config{Network: inMemory(t)})
	c, other := w.ClientWith(o), w.ClientWith(client.Options{Lease: true})
	must(t, c.SetPolicy(bg, eggs.Root, memcluster.Policy(0, 0), 0))
	far, data := farDir(t, c), string(content(70_000))
	want := func(links uint64) {
		t.Helper()
		wantFile(t, other, far, "kept", data, links)
		wantFile(t, c, far, "kept", data, links)
	}
	id := put(t, c, eggs.Root, "a", []byte(data))
	must(t, c.Rename(bg, eggs.Root, "a", far, "kept", false)) // so the coordinator makes the first link
	want(0)
	for i, dir := range []eggs.InodeID{eggs.Root, far} {
		for j, name := range []string{"removed", "overwritten", "renamed over", "moved over"} {
			links := uint64(2 + 4*i + j)
			if a := link(t, c, far, "kept", dir, name); a.ID != id || a.Links != links {
				t.Fatalf("Link returns %v with %d links, want %v with %d", a.ID, a.Links, id, links)
			}
			want(links)
		}
	}
	data = "changed"
	change(t, c, eggs.Root, "removed", data)
	want(9)
	for i, dirs := range [][2]eggs.InodeID{{eggs.Root, far}, {far, eggs.Root}} {
		dir, links := dirs[0], uint64(9-4*i)
		must(t, c.Rename(bg, dir, "removed", dir, "renamed", false))
		want(links)
		wantKind(t, c.Unlink(bg, dir, "renamed", entry(t, c, dir, "renamed").Attr.ID), eggs.Conflict)
		must(t, c.Unlink(bg, dir, "renamed", entry(t, c, dir, "renamed").Target))
		want(links - 1)
		put(t, c, dir, "overwritten", []byte("new"))
		want(links - 2)
		must(t, c.Rename(bg, dir, "overwritten", dir, "renamed over", false))
		want(links - 3)
		put(t, c, dirs[1], "x", []byte("new"))
		must(t, c.Rename(bg, dirs[1], "x", dir, "moved over", false))
		want(links - 4)
	}
	must(t, c.RemoveAll(bg, eggs.Root))
	must(t, c.Sync(bg))
	if !o.WriteBehind && seed.Sample(t, true, false) { // the collection takes most of the test's time
		return
	}
	c.Close()
	other.Close()
	collector := w.Client()
	for range 4 { // the names, the anchor's versions, the anchor, and then their blocks
		w.Advance(3 * time.Hour)
		collectAll(t, collector)
	}
	w.NothingLeft(collector)
}

// TestLinkRefusals: a refused link has the documented kind, and leaves its source without an anchor.
func TestLinkRefusals(t *testing.T) {
	w, c := newCluster(t, memcluster.Config{})
	far, other := farDir(t, c), w.Client()
	full := mkdir(t, c, eggs.Root, "full")
	must(t, c.SetPolicy(bg, full, &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: 2}}, 0))
	below := mkdir(t, c, full, "below")
	for _, dir := range []eggs.InodeID{eggs.Root, far} { // the files are in the root's shard
		for _, name := range []string{"plain", "locked", "retained"} {
			put(t, c, eggs.Root, "new", []byte("text"))
			lock := eggs.ObjectLock{LegalHold: name == "retained"}
			must(t, c.Move(bg, client.Move{FromDir: eggs.Root, From: "new", ToDir: dir, To: name, ObjectLock: lock}))
		}
		_, err := other.SetLocks(bg, dir, "locked", client.Flock, []client.LockRange{{End: math.MaxInt64}})
		must(t, err)
		mkdir(t, c, dir, "dir")
		for _, x := range []struct {
			from  string
			toDir eggs.InodeID
			to    string
			want  eggs.Kind
		}{
			{"plain", dir, "locked", eggs.Exist},
			{"plain", dir, "a/b", eggs.Invalid},
			{"missing", dir, "x", eggs.NotExist},
			{"dir", dir, "x", eggs.IsDir},
			{"locked", dir, "x", eggs.Busy},
			{"retained", dir, "x", eggs.Permission},
			{"plain", full, "x", eggs.Quota},
			{"plain", below, "x", eggs.Quota},
		} {
			if _, err := c.Link(bg, dir, x.from, x.toDir, x.to); eggs.KindOf(err) != x.want {
				t.Errorf("link of %s to %s: %v, want %v", x.from, x.to, err, x.want)
			}
			if e, _ := c.Lookup(bg, dir, x.from); e.Anchor != 0 {
				t.Fatalf("%s has an anchor after a link that failed with %v", x.from, x.want)
			}
		}
	}
	memcluster.Check(t, c)
}

// TestLinksAreCached: a second listing of links, and a second lookup of each, costs no request.
func TestLinksAreCached(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, a, b, dir := leasing(t)
		for i := range 5 {
			put(t, a, eggs.Root, fmt.Sprint(i), []byte("text"))
			link(t, a, eggs.Root, fmt.Sprint(i), dir, fmt.Sprint(i))
		}
		visit := func() int {
			before := w.Count(wire.MethodShardQuery)
			entries, _, _, err := b.ReadDir(bg, dir, 0, 100, true)
			if err != nil || len(entries) != 5 {
				t.Fatal(entries, err)
			}
			for _, e := range entries {
				if found := entry(t, b, dir, e.Name); e.Attr.Links != 2 || found.Attr.Links != 2 {
					t.Errorf("%s has %d and %d links", e.Name, e.Attr.Links, found.Attr.Links)
				}
			}
			return w.Count(wire.MethodShardQuery) - before
		}
		if first, second := visit(), visit(); first == 0 || second != 0 {
			t.Errorf("the visits took %d and %d queries", first, second)
		}
	})
}

// TestLinkTarget: a program that knows nothing of links uses Entry.Target, and gets the file's current version.
func TestLinkTarget(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		_, c, other, dir := leasing(t)
		put(t, c, dir, "a", []byte("old"))
		link(t, c, dir, "a", eggs.Root, "b")
		target := entry(t, c, eggs.Root, "b").Target
		wantContent(t, c, target, []byte("old"))
		change(t, other, dir, "a", "new")
		wantContent(t, c, target, []byte("new"))
		_, err := c.SetAttr(bg, target, client.SetAttr{Mode: new(uint32(0o400))})
		must(t, err)
		must(t, c.SetXattr(bg, target, "user.a", []byte("1"), true, false))
		must(t, c.SetXattr(bg, target, "user.b", []byte("2"), true, false))
		must(t, c.RemoveXattr(bg, target, "user.a"))
		for _, c := range []*client.Client{c, other} {
			a := entry(t, c, dir, "a").Attr
			if a.Mode != 0o400 || len(a.Xattrs) != 1 || string(a.Xattrs["user.b"]) != "2" {
				t.Errorf("the other name has the mode %o and the attributes %q", a.Mode, a.Xattrs)
			}
		}
	})
}

// TestWriteBehindAndLinks: a change that ends a link is never deferred, since other names show the count. A conditional
// overwrite of another file still is.
func TestWriteBehindAndLinks(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		x.put("a")
		for _, name := range []string{"removed", "overwritten", "renamed over"} {
			link(t, x.wb, x.dir, "a", x.dir, name)
		}
		plain := x.put("plain")
		x.put("source")
		x.wantDeferred(3)
		x.ok(x.wb.Unlink(bg, x.dir, "removed", 0))
		x.put("overwritten")
		x.ok(x.wb.Rename(bg, x.dir, "source", x.dir, "renamed over", false))
		x.wantDeferred(3)
		w, err := x.wb.Create(bg, x.dir, "plain", client.CreateOptions{})
		x.ok(err)
		w.(client.FileWriter).Succeed(client.Succession{Replaces: plain, MayDefer: true})
		mustClose(t, w)
		x.wantDeferred(4)
		wantFile(t, x.other, x.dir, "a", "a", 1)
	})
}
