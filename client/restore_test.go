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
	"eggsfs/internal/gc"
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
	for after, end := uint64(0), false; !end; {
		var entries []client.Entry
		var err error
		if entries, _, end, err = c.ReadDir(bg, dir, after, 100, true); err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			after = e.Cursor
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
	if err != nil {
		t.Fatal(err)
	}
	if !e.Target.IsDir() {
		if err := c.Unlink(bg, dir, name, 0); err != nil {
			t.Fatal(err)
		}
		return
	}
	entries, _, _, err := c.ReadDir(bg, e.Target, 0, 1000, false)
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range entries {
		removeAll(t, c, e.Target, x.Name)
	}
	if err := c.Rmdir(bg, dir, name); err != nil {
		t.Fatal(err)
	}
}

// restore returns the paths that came back, and of those that did not the kind of error.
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
	if err := c.Restore(bg, at, o); err != nil {
		t.Fatal(err)
	}
	sort.Strings(back)
	return back, left
}

// TestVersions: what a name was, from when to when, until when it is kept, and whether it can come back.
func TestVersions(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c := w.Client()
	policy := &wire.Policies{Snapshot: &wire.SnapshotPolicy{KeepForNs: int64(time.Hour), KeepVersions: 1}}
	if err := c.SetPolicy(bg, eggs.Root, policy, 0); err != nil {
		t.Fatal(err)
	}
	one := put(t, c, eggs.Root, "f", []byte("1"))
	two := put(t, c, eggs.Root, "f", []byte("22"))
	removeAll(t, c, eggs.Root, "f")
	three := put(t, c, eggs.Root, "f", []byte("333"))
	if err := c.Rename(bg, eggs.Root, "f", eggs.Root, "g", false); err != nil {
		t.Fatal(err)
	}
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
		t.Errorf("the names with a past are %v, %v", names, err)
	}
}

// TestRestoreFile: a deleted file comes back by its name. A replaced one comes back only under a name that is given.
func TestRestoreFile(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c := w.Client()
	put(t, c, eggs.Root, "f", []byte("old"))
	before := moment()
	put(t, c, eggs.Root, "f", []byte("new"))
	wantKind(t, c.Restore(bg, "/f", client.Restore{}), eggs.Exist)
	wantKind(t, c.Restore(bg, "/f", client.Restore{DryRun: true}), eggs.Exist)
	wantKind(t, c.Restore(bg, "/never", client.Restore{}), eggs.NotExist)
	wantKind(t, c.Restore(bg, "/f/x", client.Restore{}), eggs.NotDir)
	restore(t, c, "/f", client.Restore{As: "f.old"})
	if got := tree(t, c, eggs.Root, ""); got != "f.old=old\nf=new" {
		t.Fatalf("got\n%s", got)
	}
	// It lives as f.old: it can't come back twice.
	wantKind(t, c.Restore(bg, "/f", client.Restore{At: before, Replace: true}), eggs.Conflict)
	removeAll(t, c, eggs.Root, "f")
	if back, _ := restore(t, c, "/f", client.Restore{DryRun: true}); len(back) != 1 {
		t.Fatalf("would bring back %v", back)
	}
	wantKind(t, func() error { _, err := c.Lookup(bg, eggs.Root, "f"); return err }(), eggs.NotExist)
	restore(t, c, "/f", client.Restore{})
	put(t, c, eggs.Root, "f", []byte("newest"))
	restore(t, c, "/f", client.Restore{Replace: true})
	if got := tree(t, c, eggs.Root, ""); got != "f.old=old\nf=new" {
		t.Fatalf("got\n%s", got)
	}
	if back, _ := restore(t, c, "/f.old", client.Restore{}); len(back) != 0 {
		t.Fatalf("brought back %v, which was there", back)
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
	w := memcluster.New(t, memcluster.Config{})
	c := w.Client()
	top := mkdir(t, c, eggs.Root, "top")
	grow(t, c, top)
	put(t, c, top, "temporary", nil)
	removeAll(t, c, top, "temporary")
	was, at := tree(t, c, eggs.Root, ""), moment()
	removeAll(t, c, eggs.Root, "top")
	if _, err := gc.NewCollector(gc.Config{Client: c}).CollectAll(bg); err != nil {
		t.Fatal(err) // it takes the empty directory, and nothing else
	}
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
		t.Fatalf("would have brought back %v, and did %v", would, back)
	}
	if back, left := restore(t, c, "/top", client.Restore{At: at, Recursive: true}); len(back)+len(left) != 0 {
		t.Fatalf("once more brought back %v, left %v", back, left)
	}

	// Without a time the last version of everything deleted comes back, what was temporary too.
	removeAll(t, c, top, "d2")
	back, _ = restore(t, c, "/", client.Restore{Recursive: true})
	if fmt.Sprint(back) != "[/top/d2 /top/d2/g0 /top/d2/g1 /top/temporary]" {
		t.Fatalf("brought back %v", back)
	}
}

// TestRestoreBelowRemoved: a file whose directories are gone too brings them back, and nothing else of them.
func TestRestoreBelowRemoved(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c := w.Client()
	grow(t, c, mkdir(t, c, eggs.Root, "top"))
	removeAll(t, c, eggs.Root, "top")
	for _, dry := range []bool{true, false} {
		back, _ := restore(t, c, "/top/d2/g1", client.Restore{DryRun: dry})
		if fmt.Sprint(back) != "[/top /top/d2 /top/d2/g1]" {
			t.Fatalf("dry=%v: brought back %v", dry, back)
		}
	}
	if got := tree(t, c, eggs.Root, ""); got != "top/\ntop/d2/\ntop/d2/g1=deep 2 1" {
		t.Fatalf("got\n%s", got)
	}
}

// TestRestoreRollsBack: with a time and Replace, a tree's files are what they were then. What was not there then stays.
// What lives elsewhere now is left there and reported.
func TestRestoreRollsBack(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c := w.Client()
	put(t, c, eggs.Root, "same", []byte("same"))
	put(t, c, eggs.Root, "changed", []byte("before"))
	put(t, c, eggs.Root, "moved", []byte("moved"))
	at := moment()
	put(t, c, eggs.Root, "changed", []byte("after"))
	put(t, c, eggs.Root, "new", []byte("new"))
	if err := c.Rename(bg, eggs.Root, "moved", eggs.Root, "away", false); err != nil {
		t.Fatal(err)
	}
	_, left := restore(t, c, "/", client.Restore{At: at, Recursive: true})
	if len(left) != 2 || left["/changed"] != eggs.Exist || left["/moved"] != eggs.Conflict {
		t.Fatalf("left %v", left)
	}
	back, left := restore(t, c, "/", client.Restore{At: at, Recursive: true, Replace: true})
	if fmt.Sprint(back) != "[/changed]" || len(left) != 1 {
		t.Fatalf("brought back %v, left %v", back, left)
	}
	if got := tree(t, c, eggs.Root, ""); got != "away=moved\nchanged=before\nnew=new\nsame=same" {
		t.Fatalf("got\n%s", got)
	}
}

// TestRestoreRenamed: what was renamed since, and deleted under its new name, comes back under the old one.
func TestRestoreRenamed(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c := w.Client()
	logs := mkdir(t, c, eggs.Root, "logs")
	put(t, c, logs, "log.1", []byte("one"))
	put(t, c, logs, "log", []byte("two"))
	was, at := tree(t, c, eggs.Root, ""), moment()
	for _, x := range [][2]string{{"log.1", "log.2"}, {"log", "log.1"}} {
		if err := c.Rename(bg, logs, x[0], logs, x[1], false); err != nil {
			t.Fatal(err)
		}
	}
	put(t, c, logs, "log", []byte("three"))
	for range 2 { // the second time they were brought back since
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
// directory's shard and of others. Each file either comes back whole or is reported as gone.
func TestRestoreAgainstCollector(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c := w.Client()
	if err := c.SetPolicy(bg, eggs.Root, &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}, 0); err != nil {
		t.Fatal(err)
	}
	from := mkdir(t, c, eggs.Root, "from")
	const n = 60
	content := func(i int) []byte { return []byte(strings.Repeat(fmt.Sprint(i, " "), 5000)) }
	for i := range n {
		name := fmt.Sprint("f", i)
		if i%2 == 0 {
			put(t, c, eggs.Root, name, content(i))
		} else { // its inode stays in the shard of the other directory
			put(t, c, from, name, content(i))
			if err := c.Rename(bg, from, name, eggs.Root, name, false); err != nil {
				t.Fatal(err)
			}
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
	if _, err := gc.NewCollector(gc.Config{Client: c}).CollectAll(bg); err != nil {
		t.Fatal(err)
	}
	for i := range n {
		e, err := c.Lookup(bg, eggs.Root, fmt.Sprint("f", i))
		switch {
		case back[i] != (err == nil):
			t.Errorf("f%d: said to be back: %v; then %v", i, back[i], err)
		case back[i] && string(get(t, c, e.Target)) != string(content(i)):
			t.Errorf("f%d came back with other bytes", i)
		case back[i]:
			whole++
		}
	}
	t.Logf("%d of %d came back", whole, n)
}
