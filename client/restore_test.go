package client_test

import (
	"errors"
	"fmt"
	"path"
	"sort"
	"strings"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// moment returns a time that is later than all changes so far, and earlier than all that follow.
func moment() eggs.Time { return eggs.TimeOf(wait.Instant()) }

// tree lists all that is below a directory, with the content of files.
func tree(t testing.TB, c client.API, dir eggs.InodeID, at string) string {
	t.Helper()
	var lines []string
	for entries, err := range client.EntryPages(bg, c, dir, 100, true) {
		must(t, err)
		for _, e := range entries {
			p := path.Join(at, e.Name)
			if e.Target.IsDir() {
				lines = append(lines, p+"/", tree(t, c, e.Target, p))
				continue
			}
			lines = append(lines, p+"="+string(get(t, c, e.Target)))
		}
	}
	sort.Strings(lines)
	return strings.Trim(strings.Join(lines, "\n"), "\n")
}

// removeAll is rm -r.
func removeAll(t testing.TB, c client.API, dir eggs.InodeID, name string) {
	t.Helper()
	e, err := c.Lookup(bg, dir, name)
	must(t, err)
	if !e.Target.IsDir() {
		must(t, c.Unlink(bg, dir, name, 0))
		return
	}
	entries, _, _, err := c.ReadDir(bg, e.Target, 0, 1000, false)
	must(t, err)
	for _, x := range entries {
		removeAll(t, c, e.Target, x.Name)
	}
	must(t, c.Rmdir(bg, dir, name))
}

// restore returns the paths that were restored, and of those that did not the kind of error.
func restore(t testing.TB, c *client.Client, at string, o client.Restore) (back []string, left map[string]eggs.Kind) {
	t.Helper()
	left = map[string]eggs.Kind{}
	o.Each = func(path string, _ client.Version, err error) {
		if err != nil {
			left[path] = eggs.KindOf(err)
			return
		}
		back = append(back, path)
	}
	must(t, c.Restore(bg, at, o))
	sort.Strings(back)
	return back, left
}

// TestVersions: what a name was, from when to when, until when it is kept, and whether it can be restored.
func TestVersions(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	policy := &wire.Policies{Snapshot: &wire.SnapshotPolicy{KeepForNs: int64(time.Hour), KeepVersions: 1}}
	must(t, c.SetPolicy(bg, eggs.Root, policy, 0))
	one := put(t, c, eggs.Root, "f", []byte("1"))
	two := put(t, c, eggs.Root, "f", []byte("22"))
	removeAll(t, c, eggs.Root, "f")
	three := put(t, c, eggs.Root, "f", []byte("333"))
	must(t, c.Rename(bg, eggs.Root, "f", eggs.Root, "g", false))
	all, err := c.Versions(bg, eggs.Root, "f")
	if err != nil || len(all) != 3 {
		t.Fatalf("%+v %v", all, err)
	}
	for i, want := range []struct {
		id    eggs.InodeID
		owned bool
		last  bool
	}{{one, true, false}, {two, true, false}, {three, false, true}} {
		v := all[i]
		if v.Target != want.id || v.Owned != want.owned || v.Last != want.last || v.Attr == nil ||
			v.Attr.Size != int64(i+1) || v.To <= v.From || v.Until != v.To+eggs.Time(time.Hour) {
			t.Errorf("version %d: %+v, want %+v", i, v, want)
		}
	}
	if all[0].To != all[1].From || all[1].To >= all[2].From {
		t.Error("a replaced version does not end where the next begins, or a removed one does")
	}
	names := map[string]int{}
	if err := c.Past(bg, eggs.Root, func(v []client.Version) error {
		names[v[0].Name] = len(v)
		return nil
	}); err != nil || len(names) != 1 || names["f"] != 3 {
		t.Errorf("the names with versions are %v, %v", names, err)
	}
}

// TestRestoreFile: a deleted file is restored by its name. A replaced one is restored only under a name that is given.
func TestRestoreFile(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	put(t, c, eggs.Root, "f", []byte("old"))
	before := moment()
	put(t, c, eggs.Root, "f", []byte("new"))
	wantKind(t, c.Restore(bg, "/f", client.Restore{}), eggs.Exist)
	wantKind(t, c.Restore(bg, "/f", client.Restore{DryRun: true}), eggs.Exist)
	wantKind(t, c.Restore(bg, "/never", client.Restore{}), eggs.NotExist)
	wantKind(t, c.Restore(bg, "/f/x", client.Restore{}), eggs.NotDir)
	restore(t, c, "/f", client.Restore{As: "f.old"})
	wantTree(t, c, eggs.Root, "f.old=old\nf=new")
	restore(t, c, "/f", client.Restore{At: before, As: "copy"}) // it is in use as f.old
	wantTree(t, c, eggs.Root, "copy=old\nf.old=old\nf=new")
	removeAll(t, c, eggs.Root, "copy")
	removeAll(t, c, eggs.Root, "f")
	if back, _ := restore(t, c, "/f", client.Restore{DryRun: true}); len(back) != 1 {
		t.Fatalf("would restore %v", back)
	}
	wantKind(t, func() error { _, err := c.Lookup(bg, eggs.Root, "f"); return err }(), eggs.NotExist)
	restore(t, c, "/f", client.Restore{})
	put(t, c, eggs.Root, "f", []byte("newest"))
	restore(t, c, "/f", client.Restore{Replace: true})
	wantTree(t, c, eggs.Root, "f.old=old\nf=new")
	if back, _ := restore(t, c, "/f.old", client.Restore{}); len(back) != 0 {
		t.Fatalf("restored %v, which was there", back)
	}
}

// grow makes a tree of files and directories, an empty one among them.
func grow(t testing.TB, c client.API, dir eggs.InodeID) {
	for i := range 3 {
		put(t, c, dir, fmt.Sprint("f", i), []byte(fmt.Sprint("content ", i)))
		sub := mkdir(t, c, dir, fmt.Sprint("d", i))
		for j := range i {
			put(t, c, sub, fmt.Sprint("g", j), []byte(fmt.Sprint("deep ", i, j)))
		}
	}
}

// TestRestoreTree: one call undoes rm -r completely. A dry run before it reports the same, and changes nothing.
func TestRestoreTree(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	top := mkdir(t, c, eggs.Root, "top")
	grow(t, c, top)
	put(t, c, top, "temporary", nil)
	removeAll(t, c, top, "temporary")
	was, at := tree(t, c, eggs.Root, ""), moment()
	removeAll(t, c, eggs.Root, "top")
	collectAll(t, c) // it takes the empty directory, and nothing else
	if got := tree(t, c.At(at), eggs.Root, ""); got != was {
		t.Fatalf("the snapshot is\n%s\nit was\n%s", got, was)
	}
	would, _ := restore(t, c, "/top", client.Restore{At: at, Recursive: true, DryRun: true})
	if got := tree(t, c, eggs.Root, ""); got != "" {
		t.Fatalf("a dry run made\n%s", got)
	}
	back, left := restore(t, c, "/top", client.Restore{At: at, Recursive: true})
	if got := tree(t, c, eggs.Root, ""); got != was || len(left) > 0 {
		t.Fatalf("got\n%s\nwant\n%s\nleft %v", got, was, left)
	}
	if fmt.Sprint(would) != fmt.Sprint(back) || len(back) != 10 {
		t.Fatalf("would have restored %v, and did %v", would, back)
	}
	if back, left := restore(t, c, "/top", client.Restore{At: at, Recursive: true}); len(back)+len(left) != 0 {
		t.Fatalf("once more restored %v, left %v", back, left)
	}

	// Without a time the last version of everything deleted is restored, what was temporary too.
	removeAll(t, c, top, "d2")
	back, _ = restore(t, c, "/", client.Restore{Recursive: true})
	if fmt.Sprint(back) != "[/top/d2 /top/d2/g0 /top/d2/g1 /top/temporary]" {
		t.Fatalf("restored %v", back)
	}
}

// TestRestoreBelowRemoved: a file whose directories are gone too restores them, and nothing else of them.
func TestRestoreBelowRemoved(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	grow(t, c, mkdir(t, c, eggs.Root, "top"))
	removeAll(t, c, eggs.Root, "top")
	for _, dry := range []bool{true, false} {
		back, _ := restore(t, c, "/top/d2/g1", client.Restore{DryRun: dry})
		if fmt.Sprint(back) != "[/top /top/d2 /top/d2/g1]" {
			t.Fatalf("dry=%v: restored %v", dry, back)
		}
	}
	wantTree(t, c, eggs.Root, "top/\ntop/d2/\ntop/d2/g1=deep 2 1")
}

// TestRestoreRollsBack: with a time and Replace, a tree's files are what they were then. What was not there then stays.
// What lives elsewhere now is left there, and copied.
func TestRestoreRollsBack(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	put(t, c, eggs.Root, "same", []byte("same"))
	put(t, c, eggs.Root, "changed", []byte("before"))
	put(t, c, eggs.Root, "moved", []byte("moved"))
	at := moment()
	put(t, c, eggs.Root, "changed", []byte("after"))
	put(t, c, eggs.Root, "new", []byte("new"))
	must(t, c.Rename(bg, eggs.Root, "moved", eggs.Root, "away", false))
	_, left := restore(t, c, "/", client.Restore{At: at, Recursive: true})
	if len(left) != 1 || left["/changed"] != eggs.Exist {
		t.Fatalf("left %v", left)
	}
	wantKind(t, c.Restore(bg, "/", client.Restore{At: at, Recursive: true}), eggs.Exist) // there is no Each to tell
	back, left := restore(t, c, "/", client.Restore{At: at, Recursive: true, Replace: true})
	if fmt.Sprint(back) != "[/changed]" || len(left) != 0 {
		t.Fatalf("restored %v, left %v", back, left)
	}
	wantTree(t, c, eggs.Root, "away=moved\nchanged=before\nmoved=moved\nnew=new\nsame=same")
}

// TestRestoreRenamed: what was renamed since, and deleted under its new name, is restored under the old one.
func TestRestoreRenamed(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	logs := mkdir(t, c, eggs.Root, "logs")
	put(t, c, logs, "log.1", []byte("one"))
	put(t, c, logs, "log", []byte("two"))
	was, at := tree(t, c, eggs.Root, ""), moment()
	for _, x := range [][2]string{{"log.1", "log.2"}, {"log", "log.1"}} {
		must(t, c.Rename(bg, logs, x[0], logs, x[1], false))
	}
	put(t, c, logs, "log", []byte("three"))
	for range 2 { // the second time they were restored since
		removeAll(t, c, eggs.Root, "logs")
		if _, left := restore(t, c, "/logs", client.Restore{At: at, Recursive: true, DryRun: true}); len(left) > 0 {
			t.Fatalf("would leave %v", left)
		}
		_, left := restore(t, c, "/logs", client.Restore{At: at, Recursive: true})
		if got := tree(t, c, eggs.Root, ""); got != was || len(left) > 0 {
			t.Fatalf("got\n%s\nwant\n%s\nleft %v", got, was, left)
		}
	}
}

// TestRestoreAgainstCollector is the race "collection against undelete of the same snapshot", with files of the
// directory's shard and of others. Each file either is restored whole or is reported as gone.
func TestRestoreAgainstCollector(t *testing.T) {
	w, c := newCluster(t, memcluster.Config{})
	must(t, c.SetPolicy(bg, eggs.Root, &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}, 0))
	from := mkdir(t, c, eggs.Root, "from")
	const n = 60
	content := func(i int) []byte { return []byte(strings.Repeat(fmt.Sprint(i, " "), 5000)) }
	for i := range n {
		name := fmt.Sprint("f", i)
		if i%2 == 0 {
			put(t, c, eggs.Root, name, content(i))
		} else { // its inode stays in the shard of the other directory
			put(t, c, from, name, content(i))
			must(t, c.Rename(bg, from, name, eggs.Root, name, false))
		}
		removeAll(t, c, eggs.Root, name)
	}
	var work sync.WaitGroup
	work.Go(func() {
		if _, err := gc.NewCollector(gc.Config{Client: w.Client()}).CollectDir(bg, eggs.Root); err != nil {
			t.Error(err)
		}
	})
	back, whole := map[int]bool{}, 0
	for i := range n {
		err := c.Restore(bg, fmt.Sprint("/f", i), client.Restore{})
		if back[i] = err == nil; !back[i] && !errors.Is(err, eggs.NotExist) {
			t.Errorf("f%d: %v", i, err)
		}
	}
	work.Wait()
	collectAll(t, c)
	for i := range n {
		e, err := c.Lookup(bg, eggs.Root, fmt.Sprint("f", i))
		switch {
		case back[i] != (err == nil):
			t.Errorf("f%d: said to be back: %v; then %v", i, back[i], err)
		case back[i] && string(get(t, c, e.Target)) != string(content(i)):
			t.Errorf("f%d was restored with other bytes", i)
		case back[i]:
			whole++
		}
	}
	t.Logf("%d of %d were restored", whole, n)
}
