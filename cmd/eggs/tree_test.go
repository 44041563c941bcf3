package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// localTree writes files with odd names, permissions and times, and returns how describe shows them.
func localTree(t *testing.T, dir string) string {
	old := time.Date(2001, 2, 3, 4, 5, 6, 789, time.UTC)
	for name, size := range map[string]int{
		"a b": 0, "new\nline": 10, "\xff": 1, "-rf": 2, "*": 3, strings.Repeat("x", 255): 4, "d/e/big": 3 << 20, "d/ro/f": 1,
	} {
		name = filepath.Join(dir, name)
		require.NoError(t, errors.Join(os.MkdirAll(filepath.Dir(name), 0o755),
			os.WriteFile(name, make([]byte, size), 0o640), os.Chtimes(name, old, old)))
	}
	require.NoError(t, errors.Join(os.Mkdir(dir+"/empty", 0o700), os.Symlink("nowhere", dir+"/link"),
		os.Symlink("d", dir+"/dirlink"), os.Chmod(dir+"/empty", 0o777|fs.ModeSticky), os.Chmod(dir+"/d/ro", 0o555),
		os.Chtimes(dir+"/d", old, old)))
	t.Cleanup(func() { os.Chmod(dir+"/d/ro", 0o755) })
	return describe(t, dir)
}

// describe returns all about a local tree that a copy keeps.
func describe(t *testing.T, dir string) string {
	var b strings.Builder
	require.NoError(t, filepath.WalkDir(dir, func(p string, _ fs.DirEntry, _ error) error {
		st, err := os.Lstat(p)
		if err != nil {
			return err
		}
		link, _ := os.Readlink(p)
		size := st.Size()
		if st.IsDir() {
			size = 0
		}
		fmt.Fprintf(&b, "%q %v %d %v %s\n", strings.TrimPrefix(p, dir), st.Mode(), size, st.ModTime().UTC(), link)
		return nil
	}))
	return b.String()
}

// TestCopyTree: a tree that goes in and comes out again is what it was, and a second copy leaves all as it is.
func TestCopyTree(t *testing.T) {
	c := memcluster.New(t, memcluster.Config{}).Client()
	fsys, o, dir := eggsfs.New(c), &options{quiet: true}, t.TempDir()
	src := dir + "/src"
	want := localTree(t, src)
	put := func(to string, from ...string) error { return o.putAll(t.Context(), c, from, to, false) }
	get := func(to string, from ...string) error { return o.getAll(t.Context(), fsys, c, from, to, true) }
	for range 2 {
		require.NoError(t, errors.Join(put("/", src), put("/new/", src+"/."), get(dir+"/out", "/src/.")))
		if got := describe(t, dir+"/out"); got != want {
			t.Fatalf("it came back as\n%s\nwant\n%s", got, want)
		}
	}
	ids := func() (all []client.Attr) {
		for _, p := range []string{"/src/d/e/big", "/new/d/e/big", "/src/link"} {
			a, err := c.Walk(t.Context(), p)
			require.NoError(t, err)
			all = append(all, a)
		}
		return all
	}
	before := ids()
	require.NoError(t, errors.Join(os.Chmod(src+"/d/e/big", 0o600), put("/new", src+"/."), put("/", src)))
	for i, a := range ids() {
		if a.ID != before[i].ID {
			t.Errorf("%v was copied again", a)
		}
		if i < 2 && a.Mode != 0o600 {
			t.Errorf("its permissions are %o", a.Mode)
		}
	}
	require.NoError(t, put("/new", src)) // into it, as cp has it
	if _, err := c.Walk(t.Context(), "/new/src/d/e/big"); err != nil {
		t.Error(err)
	}
}

// TestCopyContinuesAfterErrors: what can't be copied is reported and skipped, the rest is copied, and nothing is
// replaced by another kind.
func TestCopyContinuesAfterErrors(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c, dir := w.Client(), t.TempDir()
	key, src := keyFile(t, w), filepath.Join(dir, "src")
	fsys := eggsfs.New(c)
	require.NoError(t, errors.Join(
		os.MkdirAll(src+"/dir", 0o755), os.WriteFile(src+"/dir/f", nil, 0o644),
		os.WriteFile(src+"/file", []byte("new"), 0o644), os.WriteFile(src+"/g", nil, 0o644), os.Symlink("x", src+"/l"),
		unix.Mkfifo(src+"/pipe", 0o600),
		fsys.MkdirAll("src/file", 0o755), fsys.WriteFile("src/dir", nil, 0o644), fsys.MkdirAll("src/l", 0o755),
		fsys.Symlink("dir", "src/g"),
	))
	run := func(line string) (int, string) {
		args := strings.Fields(strings.ReplaceAll(line, "LOCAL", dir))
		code, out := runCommand(t, append(args, "--cluster", w.Nodes[0].Addr, "--key-file", key))
		return code, strings.ReplaceAll(out, dir, "LOCAL")
	}
	code, out := run("put -r LOCAL/src /")
	for _, want := range []string{
		"eggs: /src/file: is a directory\n", "eggs: /src/dir: not a directory\n", "eggs: /src/l: is a directory\n",
		"LOCAL/src/pipe: left out, since it is a socket, pipe or device\n",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("it does not say %s", want)
		}
	}
	if a, err := c.Walk(t.Context(), "/src/g"); code != exitPartly || err != nil || a.Symlink != "" {
		t.Errorf("exit code %d, %v, %v; it said\n%s", code, a, err, out)
	}
	require.NoError(t, errors.Join(os.MkdirAll(dir+"/out/src/dir", 0o755), os.Symlink(dir, dir+"/out/src/file")))
	code, out = run("get -r /src /no LOCAL/out")
	if st, err := os.Lstat(dir + "/out/src/g"); code != exitPartly || err != nil || !st.Mode().IsRegular() {
		t.Errorf("exit code %d, %v; it said\n%s", code, err, out)
	}
	for _, want := range []string{
		"eggs: mkdir LOCAL/out/src/file: file exists\n", "eggs: get LOCAL/out/src/dir: is a directory\n",
		"eggs: /no: does not exist\n",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("it does not say %s", want)
		}
	}
	if code, out := run("put -r LOCAL/src /src/dir"); code != exitFailure || out != "eggs: /src/dir: not a directory\n" {
		t.Errorf("a copy of nothing has exit code %d; it said\n%s", code, out)
	}
	for line, want := range map[string]string{
		"put -r LOCAL/src/dir //":     "",
		"put LOCAL/src /x":            "eggs: LOCAL/src: is a directory: give -r to copy it\n",
		"put LOCAL/key LOCAL /x":      "eggs: LOCAL: is a directory: give -r to copy it\n",
		"put LOCAL/key - /x":          "eggs: put: standard input can only be copied alone, without -r\nTry 'eggs help put'.\n",
		"put LOCAL/key LOCAL/key /no": "eggs: /no: does not exist\n",
		"get /src LOCAL/x":            "eggs: /src: is a directory: give -r to copy it\n",
		"get /src /src/g LOCAL":       "eggs: /src: is a directory: give -r to copy it\n",
	} {
		if _, out := run(line); out != want {
			t.Errorf("eggs %s says\n%s\nwant\n%s", line, out, want)
		}
	}
}

// TestInterruptedCopy: a copy that is interrupted leaves whole files only, and the next one adds the others.
func TestInterruptedCopy(t *testing.T) {
	c, o, src := memcluster.New(t, memcluster.Config{}).Client(), &options{quiet: true}, t.TempDir()
	for i := range 200 {
		require.NoError(t, os.WriteFile(filepath.Join(src, fmt.Sprint(i)), make([]byte, 20<<10), 0o644))
	}
	require.NoError(t, eggsfs.New(c).Mkdir("d", 0o755))
	dir, err := c.Walk(t.Context(), "/d")
	require.NoError(t, err)
	there := func() int {
		items, err := readItems(t.Context(), c, dir.ID, true)
		require.NoError(t, err)
		for _, i := range items {
			if i.Size != 20<<10 {
				t.Fatalf("half a file: %v", i)
			}
		}
		return len(items)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- o.putAll(ctx, c, []string{src + "/."}, "/d", false) }()
	for there() == 0 && len(done) == 0 { // each call waits for the cluster's answer
	}
	cancel()
	if err := <-done; err != nil && !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	there()
	if err := o.putAll(t.Context(), c, []string{src + "/."}, "/d", false); err != nil || there() != 200 {
		t.Errorf("the next copy: %v; %d files", err, there())
	}
}

// TestCopyEndsEarly: a copy ends early only if the remaining files would fail too.
func TestCopyEndsEarly(t *testing.T) {
	silent := eggs.E("", eggs.Unavailable, "")
	for say, x := range map[string]struct {
		errs []error
		ends bool
	}{
		"some files":      {[]error{eggs.NotExist, fs.ErrPermission, eggs.Corrupt}, false},
		"a full disk":     {[]error{fmt.Errorf("write: %w", syscall.ENOSPC)}, true},
		"a full cluster":  {[]error{eggs.NoSpace}, true},
		"a dead cluster":  {slices.Repeat([]error{silent}, maxUnreachable), true},
		"some dead nodes": {slices.Repeat(append(slices.Repeat([]error{silent}, maxUnreachable-1), nil), 3), false},
	} {
		ctx, f := failuresIn(t.Context())
		f.out = io.Discard
		for _, err := range x.errs {
			f.add(ctx, err)
		}
		if ends := f.ended(ctx); ends != x.ends || exitCode(f.end(ctx, 1, nil)) == exitOK {
			t.Errorf("%s: the copy ends: %v", say, ends)
		}
	}
}

// TestSameTime: a file on a memory stick, whose FAT keeps even seconds, was copied again each time.
func TestSameTime(t *testing.T) {
	when := time.Date(2026, 12, 21, 15, 4, 7, 123456789, time.UTC)
	for local, want := range map[time.Time]bool{
		when: true, when.Add(-89): true, when.Add(-123456789): true, when.Add(-1123456789): true,
		when.Add(1): false, when.Add(-1): false, when.Add(time.Second): false, when.Add(-2123456789): false,
	} {
		if got := sameTime(local, when); got != want {
			t.Errorf("%v is the time %v: %v", local, when, got)
		}
	}
}

// TestCp: a copy within the file system is what its source is, and takes no blocks.
func TestCp(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c, o, dir := w.Client(), &options{quiet: true}, t.TempDir()
	want := localTree(t, dir+"/src")
	require.NoError(t, o.putAll(t.Context(), c, []string{dir + "/src"}, "/", false))
	memcluster.Put(t, c, eggs.Root, "large", 1<<20)
	cp := func(recursive, noReplace bool, a ...string) error {
		return o.cloneAll(t.Context(), c, a[:len(a)-1], a[len(a)-1], recursive, noReplace)
	}
	require.NoError(t, cp(true, false, "/src", "/new"))
	require.NoError(t, o.getAll(t.Context(), eggsfs.New(c), c, []string{"/new/."}, dir+"/out", true))
	if got := describe(t, dir+"/out"); got != want {
		t.Errorf("it came back as\n%s\nwant\n%s", got, want)
	}
	blocks := w.Blocks()
	require.NoError(t, cp(true, false, "/src/.", "/new"))
	require.NoError(t, errors.Join(cp(false, true, "/large", "/new"), eggsfs.New(c).Copy("new/large", "again")))
	if a, err := c.Walk(t.Context(), "/again"); err != nil || a.Size != 1<<20 || w.Blocks() != blocks {
		t.Errorf("the copy of the copy: %+v, %v; %d new blocks", a, err, w.Blocks()-blocks)
	}
	for name, err := range map[string]error{
		"without -r": cp(false, false, "/src", "/x"), "into itself": cp(true, false, "/src", "/src"),
		"onto itself": cp(false, false, "/large", "/"), "-n": cp(false, true, "/large", "/new"),
		"several to a file": cp(false, false, "/large", "/again", "/large"),
	} {
		if err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

func TestLsShowsSpecialFiles(t *testing.T) {
	a := client.Attr{Mode: 0o640, Special: eggs.Special{Type: eggs.TypeFIFO}}
	if got := modeString(itemOf("pipe", a)); got != "prw-r-----" {
		t.Errorf("the mode of a FIFO is %s", got)
	}
}
