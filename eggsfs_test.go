package eggsfs_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// asOpened are the options of the client that eggsfs.Open makes.
var asOpened = client.Options{LeaseOnDemand: true}

// cluster returns the file system of a cluster that ends with the test.
func cluster(t *testing.T) (*eggsfs.FS, *client.Client) {
	t.Helper()
	c := memcluster.New(t, memcluster.Config{}).ClientWith(asOpened)
	return eggsfs.New(c), c
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}

// fill makes one of each: an empty file, an inline one, one of several spans, directories and symlinks to both.
func fill(t *testing.T, fsys *eggsfs.FS, c *client.Client) []string {
	t.Helper()
	short := &wire.Policies{Span: &wire.SpanPolicy{Classes: []*wire.SpanClass{{MaxSize: 8 << 10, D: 2, P: 1}}}}
	must(t,
		fsys.MkdirAll("a/b/c", 0o750), fsys.Mkdir("empty", 0o755), c.SetPolicy(t.Context(), eggs.Root, short, 0),
		fsys.WriteFile("nothing", nil, 0o600), fsys.WriteFile("a/few", []byte("some bytes"), 0o4755),
		fsys.WriteFile("a/b/many", bytes.Repeat([]byte("0123456789"), 2_500), 0o644),
		fsys.Symlink("../few", "a/b/up"), fsys.Symlink("/a/b", "down"),
	)
	return []string{"nothing", "empty", "a/few", "a/b/many", "a/b/c", "a/b/up", "down"}
}

// TestStandardLibrary: what package testing/fstest demands of a file system holds, for the current tree and for a
// snapshot.
func TestStandardLibrary(t *testing.T) {
	fsys, c := cluster(t)
	names := fill(t, fsys, c)
	if err := fstest.TestFS(fsys, names...); err != nil {
		t.Error(err)
	}
	then := time.Now()
	must(t, fsys.RemoveAll("a"), fsys.Remove("down"), fsys.WriteFile("new", nil, 0o644))
	if err := fstest.TestFS(fsys.At(then), names...); err != nil {
		t.Errorf("of a snapshot: %v", err)
	}
	if err := fstest.TestFS(fsys, "nothing", "empty", "new"); err != nil {
		t.Errorf("afterwards: %v", err)
	}
	if _, err := fs.Stat(fsys, "a"); err == nil {
		t.Error("what is removed is there")
	}
}

// TestErrors: a program sees the errors that package os would give it, and a person reads what is wrong with which
// path.
func TestErrors(t *testing.T) {
	fsys, c := cluster(t)
	fill(t, fsys, c)
	must(t, fsys.Symlink("loop", "loop"), fsys.Symlink("/mnt/eggs/a", "nowhere"), fsys.Symlink("/", "top"),
		fsys.Symlink("b/..", "a/up"))
	closed, err := fsys.Create("closed")
	must(t, err, closed.Close())
	file, err := fsys.Open("nothing")
	must(t, err, file.Close())
	sub, err := fsys.Sub("a")
	must(t, err)
	for _, x := range []struct {
		err  error
		is   error
		want string
	}{
		{second(fsys.Open("no")), fs.ErrNotExist, "open no: does not exist"},
		{second(fsys.Open("no/no")), fs.ErrNotExist, "open no/no: does not exist"},
		{second(fsys.Open("nothing/x")), eggs.NotDir, "open nothing/x: not a directory"},
		{second(fsys.Open("nowhere")), fs.ErrNotExist, `open nowhere: "/mnt/eggs/a": does not exist`},
		{second(fsys.Stat("loop")), eggs.Loop, "stat loop: would make a loop: too many symlinks"},
		{second(fsys.Open("/a")), fs.ErrInvalid, "open /a: invalid: names begin below the root, without a slash"},
		{second(fsys.Create("a/../x")), fs.ErrInvalid, `create a/../x: invalid: names have no empty part, "." or ".."`},
		{fsys.Mkdir("", 0), fs.ErrInvalid, `mkdir : invalid: names have no empty part, "." or ".."`},
		{fsys.RemoveAll("."), fs.ErrInvalid, "remove .: invalid: the root has no name"},
		{second(fsys.ReadFile("a")), eggs.IsDir, "read a: is a directory"},
		{second(fsys.ReadDir("nothing")), eggs.NotDir, "readdir nothing: not a directory"},
		{second(fsys.ReadLink("nothing")), fs.ErrInvalid, "readlink nothing: invalid: not a symlink"},
		{fsys.Mkdir("a", 0o755), fs.ErrExist, "mkdir a: exists already"},
		{second(fsys.Create("a")), eggs.IsDir, "create a: is a directory"},
		{second(fsys.Create("top")), eggs.IsDir, "create top: is a directory"},
		{second(fsys.Create("a/up")), eggs.IsDir, "create a/up: is a directory"},
		{second(fsys.Create("loop")), eggs.Loop, "create loop: would make a loop: too many symlinks"},
		{second(fsys.Create("nowhere")), fs.ErrNotExist, `create nowhere: "/mnt/eggs": does not exist`},
		{fsys.MkdirAll("nothing/x", 0o755), eggs.NotDir, "mkdir nothing: not a directory"},
		{fsys.MkdirAll("nothing", 0o755), eggs.NotDir, `mkdir nothing: not a directory`},
		{fsys.Remove("a"), fs.ErrExist, "remove a: directory not empty"},
		{fsys.Remove("no"), fs.ErrNotExist, "remove no: does not exist"},
		{fsys.Rename("a", "a/b/x"), eggs.Loop, "rename a a/b/x: would make a loop"},
		{fsys.Rename("no", "x"), fs.ErrNotExist, "rename no x: does not exist"},
		{fsys.RenameExclusive("nothing", "empty"), fs.ErrExist, "rename nothing empty: exists already"},
		{fsys.Symlink("x", "empty"), fs.ErrExist, "symlink x empty: exists already"},
		{second(fsys.CreateExclusive("nothing")), fs.ErrExist, "create nothing: exists already"},
		{fsys.At(time.Now()).Remove("nothing"), eggs.ReadOnly, "remove nothing: read-only"},
		{closed.Close(), fs.ErrClosed, "close closed: file already closed"},
		{second(closed.Write([]byte("x"))), fs.ErrClosed, "write closed: file already closed"},
		{second(file.Read(make([]byte, 1))), fs.ErrClosed, "read nothing: file already closed"},
		{second(file.(io.Seeker).Seek(0, io.SeekStart)), fs.ErrClosed, "seek nothing: file already closed"},
		{second(fs.Stat(sub, "no")), fs.ErrNotExist, "stat no: does not exist"},
		{second(eggsfs.Open(t.Context(), "10.0.0.1")), fs.ErrInvalid, "eggsfs.Open: invalid: address 10.0.0.1: missing port in address"},
	} {
		if x.err == nil || x.err.Error() != x.want || !errors.Is(x.err, x.is) {
			t.Errorf("got  %v\nwant %s, which is %q", x.err, x.want, x.is)
		}
	}
}

func second[T any](_ T, err error) error { return err }

// TestSymlinks: a path means here what it means to every other program.
func TestSymlinks(t *testing.T) {
	fsys, _ := cluster(t)
	must(t, fsys.MkdirAll("v/5/bin", 0o755), fsys.WriteFile("v/notes", []byte("right"), 0o644),
		fsys.WriteFile("notes", []byte("wrong"), 0o644), fsys.Symlink("v/5/", "now"), fsys.Symlink("../notes", "v/5/notes"),
		fsys.Symlink("/now/bin/../notes", "v/5/bin/notes"), fsys.Symlink("../../../..", "v/5/bin/top"))
	for name, want := range map[string]string{
		"v/5/notes": "v/notes", "now/notes": "v/notes", "now/bin/notes": "v/notes", "now/bin/top/now": "v/5",
		"now/..": "v", "/now/../notes": "v/notes", "../../now/bin/top": ".", "": ".", "now/./bin/": "v/5/bin",
	} {
		if got, err := fsys.EvalSymlinks(name); err != nil || got != want {
			t.Errorf("%q leads to %q, %v; want %q", name, got, err, want)
		}
	}
	sub, err := fsys.Sub("v/5")
	must(t, err)
	for _, name := range []string{"notes", "bin/notes"} {
		if data, err := fs.ReadFile(sub, name); err != nil || string(data) != "right" {
			t.Errorf("%s of a part: %q, %v", name, data, err)
		}
	}
	for name, want := range map[string]string{"bin": "bin", "/now/bin": "bin", ".": "."} {
		if got, err := sub.(*eggsfs.FS).EvalSymlinks(name); err != nil || got != want {
			t.Errorf("%s of a part leads to %q, %v; want %q", name, got, err, want)
		}
	}
	for name, want := range map[string]error{"notes": fs.ErrInvalid, "../../notes/..": eggs.NotDir, "no": fs.ErrNotExist} {
		if got, err := sub.(*eggsfs.FS).EvalSymlinks(name); !errors.Is(err, want) {
			t.Errorf("%s of a part leads to %q, %v; want %v", name, got, err, want)
		}
	}
	must(t, fsys.Symlink("../v/notes", "v/write"), fsys.WriteFile("v/write", []byte("new"), 0o644),
		fsys.Symlink("5/later", "v/dangling"), fsys.WriteFile("v/dangling", []byte("new"), 0o644))
	for _, name := range []string{"v/notes", "v/5/later"} {
		if data, err := fsys.ReadFile(name); err != nil || string(data) != "new" {
			t.Errorf("what was written through a symlink to %s: %q, %v", name, data, err)
		}
	}
	if to, err := fsys.ReadLink("v/write"); err != nil || to != "../v/notes" {
		t.Errorf("the symlink is %q, %v", to, err)
	}
	if i, err := fsys.Lstat("v/write"); err != nil || i.Mode() != fs.ModeSymlink|0o777 {
		t.Errorf("the symlink is %v, %v", i, err)
	}
	must(t, fsys.WriteFile("now/new", nil, 0o644), fsys.Rename("now/new", "now/bin/new"), fsys.Remove("now"))
	if _, err := fsys.Stat("v/5/bin/new"); err != nil {
		t.Error(err)
	}
}

// TestAttributes: what is set is seen, and a time that is zero stays as it is.
func TestAttributes(t *testing.T) {
	fsys, _ := cluster(t)
	at := time.Date(2001, 2, 3, 4, 5, 6, 7, time.UTC)
	must(t, fsys.WriteFile("\xff", nil, 0o640), fsys.Chmod("\xff", fs.ModeSetuid|fs.ModeSticky|0o711),
		fsys.Chtimes("\xff", at, at), fsys.Chtimes("\xff", time.Now(), time.Time{}))
	list, err := fsys.ReadDir(".")
	must(t, err)
	i, err := list[0].Info()
	if err != nil || len(list) != 1 || i.Mode() != fs.ModeSetuid|fs.ModeSticky|0o711 || !i.ModTime().Equal(at) {
		t.Errorf("%v, %v", i, err)
	}
	must(t, fsys.Chown("\xff", 7, -1), fsys.Chmod("\xff", fs.ModeSetuid|0o600), fsys.WriteFile("\xff", []byte("x"), 0o644))
	i, err = fsys.Stat("\xff")
	must(t, err)
	if a := i.Sys().(*client.Attr); a.UID != 7 || a.GID != uint32(os.Getgid()) || i.Mode() != 0o600 || i.Size() != 1 {
		t.Errorf("a file that all may read took the place of one that only its owner may: %+v, %v", a, i)
	}
}

// TestAttributesOutOfRange: an id or a time that can't be stored is refused. Converting it would store another one,
// such as root's id for 1<<32.
func TestAttributesOutOfRange(t *testing.T) {
	fsys, _ := cluster(t)
	must(t, fsys.WriteFile("f", nil, 0o644))
	year := func(y int) time.Time { return time.Date(y, 1, 1, 0, 0, 0, 0, time.UTC) }
	for what, err := range map[string]error{
		"a negative user id":    fsys.Chown("f", -2, -1),
		"a group id of 33 bits": fsys.Chown("f", -1, 1<<32),
		"an early access time":  fsys.Chtimes("f", year(1600), time.Time{}),
		"a late modification":   fsys.Chtimes("f", time.Time{}, year(2300)),
	} {
		if !errors.Is(err, eggs.Invalid) {
			t.Errorf("%s: %v, want Invalid", what, err)
		}
	}
	must(t, fsys.Chown("f", 1<<32-2, 0), fsys.Chtimes("f", year(1678), year(2262)))
}

// TestManyEntries: a directory of many pages is listed whole and sorted, or piece by piece, and the attributes of all
// entries cost few requests.
func TestManyEntries(t *testing.T) {
	const many = 4200
	w := memcluster.New(t, memcluster.Config{})
	fsys := eggsfs.New(w.Client())
	var g errgroup.Group
	g.SetLimit(64)
	for i := range many {
		g.Go(func() error { return fsys.Symlink("x", fmt.Sprintf("%05d", i)) })
	}
	must(t, g.Wait())
	before := w.Count(wire.MethodShardQuery)
	list, err := fsys.ReadDir(".")
	if err != nil || len(list) != many || !slices.IsSortedFunc(list, func(a, b fs.DirEntry) int {
		return strings.Compare(a.Name(), b.Name())
	}) {
		t.Fatalf("%d entries, %v", len(list), err)
	}
	for _, e := range list {
		if i, err := e.Info(); err != nil || i.Size() != 1 || i.Name() != e.Name() {
			t.Fatalf("%s: %v, %v", e.Name(), i, err)
		}
	}
	if n := w.Count(wire.MethodShardQuery) - before; n > 10 {
		t.Errorf("it took %d requests", n)
	}
	dir, err := fsys.Open(".")
	must(t, err)
	defer dir.Close()
	seen := map[string]bool{}
	for {
		part, err := dir.(fs.ReadDirFile).ReadDir(1000)
		if err == io.EOF {
			break
		}
		must(t, err)
		for _, e := range part {
			seen[e.Name()] = true
		}
	}
	if len(seen) != many {
		t.Errorf("piece by piece there are %d", len(seen))
	}
}

// TestMkdirAllIsLinear: MkdirAll walked from the root again for each component, so its queries were quadratic in the
// depth.
func TestMkdirAllIsLinear(t *testing.T) {
	const depth = 40
	w := memcluster.New(t, memcluster.Config{})
	fsys := eggsfs.New(w.Client())
	must(t, fsys.Mkdir("dir", 0o755), fsys.Symlink("dir", "link"))
	deep := strings.Repeat("/d", depth)
	before := w.Count(wire.MethodShardQuery)
	must(t, fsys.MkdirAll("link"+deep, 0o755))
	if queries := w.Count(wire.MethodShardQuery) - before; queries > 5*depth {
		t.Errorf("%d queries for %d directories", queries, depth)
	}
	_, err := fsys.ReadDir("dir" + deep)
	must(t, err)
}
