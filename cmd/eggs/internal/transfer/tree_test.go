package transfer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// results collects the errors of a copy, and never gives up.
type results struct {
	mu  sync.Mutex
	err error
}

func (r *results) Add(_ context.Context, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.err = errors.Join(r.err, err)
}

func (*results) Ended(ctx context.Context) bool { return ctx.Err() != nil }

type noProgress struct{}

func (noProgress) Want(_, _ int64) {}
func (noProgress) Counted()        {}
func (noProgress) Add(_, _ int64)  {}
func (noProgress) Skip(int64)      {}

// runCopy returns all errors of a copy.
func runCopy(t *testing.T, run func(context.Context, Reporter) []error) error {
	var r results
	missing := run(t.Context(), Reporter{
		Failures: &r, Progress: noProgress{}, LeftOut: func(p string) { t.Errorf("%s is left out", p) },
		Skipped: func(string) {}, Verified: func(Verification) {},
	})
	return errors.Join(append(missing, r.err)...)
}

func putAll(t *testing.T, c *client.Client, to string, from ...string) error {
	put, err := NewPut(t.Context(), c, from, to, false)
	if err != nil {
		return err
	}
	return runCopy(t, put.Run)
}

func getAll(t *testing.T, c *client.Client, to string, from ...string) error {
	get, err := NewGet(eggsfs.New(c), c, from, to, true)
	if err != nil {
		return err
	}
	return runCopy(t, get.Run)
}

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
	t.Cleanup(func() { // also of its copy
		os.Chmod(dir+"/d/ro", 0o755)
		os.Chmod(dir+"/../out/d/ro", 0o755)
	})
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
	dir := t.TempDir()
	src := dir + "/src"
	want := localTree(t, src)
	put := func(to string, from ...string) error { return putAll(t, c, to, from...) }
	get := func(to string, from ...string) error { return getAll(t, c, to, from...) }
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
	c, dir := w.Client(), t.TempDir()
	want := localTree(t, dir+"/src")
	require.NoError(t, putAll(t, c, "/", dir+"/src"))
	memcluster.Put(t, c, eggs.Root, "large", 1<<20)
	cp := func(recursive, noReplace bool, a ...string) error {
		return runCopy(t, NewClone(c, a[:len(a)-1], a[len(a)-1], recursive, noReplace).Run)
	}
	require.NoError(t, cp(true, false, "/src", "/new"))
	require.NoError(t, getAll(t, c, dir+"/out", "/new/."))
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
