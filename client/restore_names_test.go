package client_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

func keepAnHour(t *testing.T, c *client.Client) {
	t.Helper()
	must(t, c.SetPolicy(bg, eggs.Root, &wire.Policies{
		Snapshot: &wire.SnapshotPolicy{KeepForNs: int64(time.Hour)},
	}, 0))
}

// TestRestoreRenamedDirectory: a directory that was renamed and then removed is restored under the name that it was
// removed under.
func TestRestoreRenamedDirectory(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	p := mkdir(t, c, eggs.Root, "p")
	var want []string
	for i := range 6 {
		was, is := fmt.Sprint("old", i), fmt.Sprint("new", i)
		put(t, c, mkdir(t, c, p, was), "f", []byte("x"))
		must(t, c.Rename(bg, p, was, p, is, false))
		want = append(want, "p/"+is+"/\np/"+is+"/f=x")
		removeAll(t, c, p, is)
	}
	_, left := restore(t, c, "/p", client.Restore{Recursive: true})
	if got := tree(t, c, eggs.Root, ""); got != "p/\n"+strings.Join(want, "\n") || len(left) > 0 {
		t.Errorf("got\n%s\nleft %v", got, left)
	}
}

// TestRestoreMovedDirectory: a directory that moved to another one and was removed there is not restored in the first
// one.
func TestRestoreMovedDirectory(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	a, b := mkdir(t, c, eggs.Root, "a"), mkdir(t, c, eggs.Root, "b")
	put(t, c, mkdir(t, c, a, "x"), "f", []byte("x"))
	must(t, c.Rename(bg, a, "x", b, "y", false))
	removeAll(t, c, b, "y")
	restore(t, c, "/a", client.Restore{Recursive: true})
	if got := tree(t, c, eggs.Root, ""); got != "a/\nb/" {
		t.Errorf("nothing was deleted in /a; got\n%s", got)
	}
}

// TestRestoreEmptyRenamed: an empty directory that was renamed, removed and collected is restored once.
func TestRestoreEmptyRenamed(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	keepAnHour(t, c)
	mkdir(t, c, eggs.Root, "x")
	must(t, c.Rename(bg, eggs.Root, "x", eggs.Root, "y", false))
	removeAll(t, c, eggs.Root, "y")
	collectAll(t, c)
	restore(t, c, "/", client.Restore{Recursive: true})
	if got := tree(t, c, eggs.Root, ""); got != "y/" {
		t.Errorf("got\n%s", got)
	}
}

// TestRestoreRecreated: a tree was removed and created again. Each old entry is either restored or reported.
func TestRestoreRecreated(t *testing.T) {
	for _, o := range []struct {
		path string
		r    client.Restore
		last bool // without a time
	}{
		{"/top", client.Restore{Recursive: true}, false},
		{"/top/f", client.Restore{}, false},
		{"/top", client.Restore{Recursive: true}, true},
		{"/top/f", client.Restore{}, true},
		{"/top/sub/g", client.Restore{}, true},
		{"/top/sub", client.Restore{Recursive: true}, true},
	} {
		_, c := newCluster(t, memcluster.Config{})
		top := mkdir(t, c, eggs.Root, "top")
		put(t, c, top, "f", []byte("x"))
		put(t, c, mkdir(t, c, top, "sub"), "g", []byte("x"))
		if o.r.At = moment(); o.last {
			o.r.At = 0
		}
		removeAll(t, c, eggs.Root, "top")
		mkdir(t, c, eggs.Root, "top")
		dir, name, err := c.NameOf(bg, o.path)
		versions, err2 := c.Versions(bg, dir, name)
		if err != nil || err2 != nil || len(versions) == 0 {
			t.Errorf("%s: its versions are not listed: %v, %v, %v", o.path, versions, err, err2)
		}
		told := 0
		o.r.Each = func(p string, _ client.Version, err error) { told++; t.Log(p, err) }
		err = c.Restore(bg, o.path, o.r)
		t.Logf("%s: %v, %d told; there is\n%s", o.path, err, told, tree(t, c, eggs.Root, ""))
		if err == nil && told == 0 {
			t.Errorf("%s: nothing was restored, and nothing was reported", o.path)
		}
		if eggs.KindOf(err) == eggs.NotExist {
			t.Errorf("%s: it is kept, and said not to be", o.path)
		}
		if eggs.KindOf(err) != eggs.Exist {
			continue
		}
		// what the error advises
		if err := c.Restore(bg, "/top", client.Restore{Recursive: true, As: "old", At: o.r.At}); err != nil {
			t.Error(err)
		}
		if _, err := c.Walk(bg, strings.Replace(o.path, "top", "old", 1)); err != nil {
			t.Errorf("%s: %v", o.path, err)
		}
	}
}

// TestRestoreFromEarlierDirectory: of several removed directories with one name, the wanted file may not be in the last
// one.
func TestRestoreFromEarlierDirectory(t *testing.T) {
	for _, again := range []bool{false, true} { // the name has a directory when it is looked for
		_, c := newCluster(t, memcluster.Config{})
		put(t, c, mkdir(t, c, eggs.Root, "top"), "f", []byte("x"))
		removeAll(t, c, eggs.Root, "top")
		mkdir(t, c, eggs.Root, "top")
		removeAll(t, c, eggs.Root, "top")
		if again { // a removed one that was restored
			must(t, c.Restore(bg, "/top", client.Restore{}))
		}
		must(t, c.Restore(bg, "/top/f", client.Restore{DryRun: true}))
		must(t, c.Restore(bg, "/top/f", client.Restore{}))
		wantTree(t, c, eggs.Root, "top/\ntop/f=x")
	}
}

// TestRestoreEmptyRecreated: if an empty directory was there then and another empty one is there now, nothing is
// missing.
func TestRestoreEmptyRecreated(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	top := mkdir(t, c, eggs.Root, "top")
	mkdir(t, c, top, "d")
	at := moment()
	removeAll(t, c, top, "d")
	mkdir(t, c, top, "d")
	err := c.Restore(bg, "/top", client.Restore{Recursive: true, At: at, Each: func(p string, _ client.Version, err error) {
		t.Errorf("%s: %v", p, err)
	}})
	if err != nil {
		t.Error(err)
	}
}

// TestRestoreAsLive: a directory that still has its name gets another one only as the copy of a time.
func TestRestoreAsLive(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	top, err := c.Mkdir(bg, eggs.Root, "top", client.CreateOptions{Mode: 0o750, UID: 7, GID: 8})
	must(t, err)
	must(t, c.SetPolicy(bg, top.ID, &wire.Policies{Files: &wire.FilesPolicy{Changeable: true}}, 0))
	must(t, c.SetXattr(bg, top.ID, "user.x", []byte("1"), false, false))
	id := put(t, c, top.ID, "f", []byte("x"))
	at := moment()
	must(t, c.Unlink(bg, top.ID, "f", id))
	wantKind(t, c.Restore(bg, "/top", client.Restore{Recursive: true, As: "old"}), eggs.Conflict)
	wantTree(t, c, eggs.Root, "top/")
	must(t, c.Restore(bg, "/top", client.Restore{Recursive: true, As: "old", At: at}))
	wantTree(t, c, eggs.Root, "old/\nold/f=x\ntop/")
	a, err := c.FreshStat(bg, entry(t, c, eggs.Root, "old").Target)
	must(t, err)
	hasOwner := a.Mode == 0o750 && a.UID == 7 && a.GID == 8
	if !hasOwner || !a.Policies.GetFiles().GetChangeable() || string(a.Xattrs["user.x"]) != "1" {
		t.Errorf("the copy is %+v", a)
	}
}

func symlink(name, target string) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_Symlink{Symlink: &wire.Symlink{
		Dir: uint64(eggs.Root), Name: name, Target: []byte(target),
	}}}
}

func unlink(name string) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_Unlink{Unlink: &wire.Unlink{Dir: uint64(eggs.Root), Name: name}}}
}

// cycles makes and removes a name so many times; the target is the number of the cycle.
func cycles(t *testing.T, c *client.Client, name string, from, to int) {
	var verbs []*wire.Verb
	for i := from; i < to; i++ {
		verbs = append(verbs, symlink(name, fmt.Sprint(i)), unlink(name))
		if len(verbs) >= 1000 || i == to-1 {
			_, err := c.Shard(bg, eggs.Root.Shard(), verbs...)
			must(t, err)
			verbs = nil
		}
	}
}

// TestRestoreOldVersion: a version that is kept can be restored, however many newer ones there are.
func TestRestoreOldVersion(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	_, err := c.Shard(bg, eggs.Root.Shard(), symlink("s", "wanted"))
	must(t, err)
	at := moment()
	_, err = c.Shard(bg, eggs.Root.Shard(), unlink("s"))
	must(t, err)
	cycles(t, c, "s", 0, 600)
	if e, err := c.At(at).Lookup(bg, eggs.Root, "s"); err != nil || e.Attr.Symlink != "wanted" {
		t.Fatal(e, err)
	}
	if err := c.Restore(bg, "/s", client.Restore{At: at}); err != nil {
		t.Error(err)
	}
}

// TestRestoreBusyName: a name that has changed very often is restored with its tree like any other.
func TestRestoreBusyName(t *testing.T) {
	for _, odd := range []bool{false, true} {
		_, c := newCluster(t, memcluster.Config{})
		if odd { // one edge more
			put(t, c, eggs.Root, "s", []byte("1"))
			put(t, c, eggs.Root, "s", []byte("2"))
			removeAll(t, c, eggs.Root, "s")
		}
		cycles(t, c, "s", 0, 5199)
		_, err := c.Shard(bg, eggs.Root.Shard(), symlink("s", "5199"))
		must(t, err)
		at := moment()
		removeAll(t, c, eggs.Root, "s")
		back, left := restore(t, c, "/", client.Restore{Recursive: true, At: at})
		e, err := c.Lookup(bg, eggs.Root, "s")
		if err != nil {
			t.Errorf("odd %v: s is not back: %v; back %v, left %v", odd, err, back, left)
		} else if e.Attr.Symlink != "5199" {
			t.Errorf("odd %v: s was restored as %s, it was 5199 last", odd, e.Attr.Symlink)
		}
	}
}

// TestPastOfBusyName: Past returns what was deleted last, which is what people look for, even of a name that has
// changed more often than one answer has edges.
func TestPastOfBusyName(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	const n = 5200
	cycles(t, c, "s", 0, n)
	must(t, c.Past(bg, eggs.Root, func(all []client.Version) error {
		if last := all[len(all)-1]; len(all) != n || last.Attr.Symlink != fmt.Sprint(n-1) || last.To == 0 {
			t.Errorf("%d versions, the last one is %s, until %d", len(all), last.Attr.Symlink, last.To)
		}
		return nil
	}))
}

// TestCollectorOfBusyName: a file that was deleted a moment ago is kept, however often its name has changed before. A
// reply has the oldest 10,000 snapshot edges of a name. Here the last of them is the file, and the edge that says when
// it was deleted is not among them.
func TestCollectorOfBusyName(t *testing.T) {
	needs.Time(t)
	w, c := newCluster(t, memcluster.Config{})
	keepAnHour(t, c)
	replace := []*wire.Verb{
		{Verb: &wire.Verb_Construct{Construct: &wire.Construct{}}},
		{Verb: &wire.Verb_LinkFile{LinkFile: &wire.LinkFile{Dir: uint64(eggs.Root), Name: "s"}}},
	}
	for range 33 { // 9,999 versions
		_, err := c.Shard(bg, eggs.Root.Shard(), slices.Repeat(replace, 303)...)
		must(t, err)
	}
	put(t, c, eggs.Root, "s", []byte("precious"))
	w.Advance(2 * time.Hour)
	removeAll(t, w.Client(), eggs.Root, "s")
	_, err := gc.NewCollector(gc.Config{Client: c}).CollectDir(bg, eggs.Root)
	must(t, err)
	if err := c.Restore(bg, "/s", client.Restore{}); err != nil {
		t.Error(err)
	}
}

// TestRestoreRotated: a directory with rotated logs goes back to what it was, whichever name comes first. A file that
// has another name now is free when that name gets back what it had.
func TestRestoreRotated(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	const logs = 9
	name := func(i int) string { return fmt.Sprint("log.", i) }
	for i := range logs {
		put(t, c, eggs.Root, name(i), []byte{'a' + byte(i)})
	}
	was := tree(t, c, eggs.Root, "")
	at := moment()
	for range 3 {
		removeAll(t, c, eggs.Root, name(logs-1))
		for i := logs - 1; i > 0; i-- {
			must(t, c.Rename(bg, eggs.Root, name(i-1), eggs.Root, name(i), false))
		}
		put(t, c, eggs.Root, name(0), []byte("new"))
	}
	back, left := restore(t, c, "/", client.Restore{At: at, Recursive: true, Replace: true})
	if got := tree(t, c, eggs.Root, ""); got != was || len(left) > 0 || len(back) != logs {
		t.Errorf("got\n%s\nback %v, left %v", got, back, left)
	}
}
