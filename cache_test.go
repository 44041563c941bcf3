package eggsfs_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"time"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/usage"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/wire"
)

// withCache runs f with a file system that has a warm cache of a/b, and another client's file system.
func withCache(t *testing.T, f func(t *testing.T, w *memcluster.World, cached, other *eggsfs.FS)) {
	bubble.Run(t, func(t *testing.T) {
		w := memcluster.New(t, memcluster.Config{Network: memnet.New(1).Host("127.0.0.1")})
		cached, other := eggsfs.New(w.ClientWith(asOpened)), eggsfs.New(w.Client())
		must(t, other.MkdirAll("a/b/c", 0o755), other.WriteFile("a/b/f", []byte("old"), 0o644))
		for range 20 {
			_, err := cached.Stat("a/b/f")
			must(t, err)
		}
		f(t, w, cached, other)
	})
}

// TestCacheSavesQueries: each call walked from the root, with up to two queries for each name.
func TestCacheSavesQueries(t *testing.T) {
	withCache(t, func(t *testing.T, w *memcluster.World, cached, other *eggsfs.FS) {
		const files = 40
		before := w.Count(wire.MethodShardQuery)
		for i := range files {
			name := fmt.Sprint("a/b/", i)
			must(t, cached.MkdirAll("a/b", 0o755), cached.WriteFile(name, []byte(name), 0o644))
			data, err := cached.ReadFile(name)
			if err != nil || string(data) != name {
				t.Fatalf("%s: %q, %v", name, data, err)
			}
		}
		if queries := w.Count(wire.MethodShardQuery) - before; queries > files+5 {
			t.Errorf("%d queries to write and read %d files", queries, files)
		}
		must(t, other.WriteFile("a/b/f", []byte("new"), 0o644))
		if data, err := cached.ReadFile("a/b/f"); err != nil || string(data) != "new" {
			t.Errorf("after another client's write: %q, %v", data, err)
		}
	})
}

// TestUsageIsNotCached: a subdirectory reports its usage without a recall, so the cache would hide that for good.
func TestUsageIsNotCached(t *testing.T) {
	ways := map[string]func(*eggsfs.FS) (fs.FileInfo, error){
		"Stat":  func(f *eggsfs.FS) (fs.FileInfo, error) { return f.Stat("a") },
		"Lstat": func(f *eggsfs.FS) (fs.FileInfo, error) { return f.Lstat("a") },
		"Open": func(f *eggsfs.FS) (fs.FileInfo, error) {
			d, err := f.Open("a")
			if err != nil {
				return nil, err
			}
			defer d.Close()
			return d.Stat()
		},
		"ReadDir": func(f *eggsfs.FS) (fs.FileInfo, error) {
			all, err := f.ReadDir(".")
			if err != nil {
				return nil, err
			}
			return all[0].Info()
		},
	}
	withCache(t, func(t *testing.T, w *memcluster.World, cached, other *eggsfs.FS) {
		must(t, other.WriteFile("a/b/c/large", make([]byte, 1000), 0o644))
		reporter := usage.NewReporter(usage.Config{Client: w.Client()})
		for range 4 {
			_, err := reporter.Round(t.Context())
			must(t, err)
			time.Sleep(time.Minute)
		}
		for name, stat := range ways {
			info, err := stat(cached)
			must(t, err)
			if got := info.Sys().(*client.Attr).Usage; got.Bytes != 1003 || got.Files != 2 {
				t.Errorf("%s: the usage is %+v", name, got)
			}
		}
	})
}

// TestEvalSymlinksIsLinear: it walked from the root again for each name, so its queries were quadratic in the depth.
func TestEvalSymlinksIsLinear(t *testing.T) {
	const depth = 40
	w := memcluster.New(t, memcluster.Config{})
	fsys := eggsfs.New(w.Client())
	down, up := strings.Repeat("d/", depth), strings.Repeat("../", depth-1)
	must(t, fsys.MkdirAll(down+"e", 0o755), fsys.Symlink(up+"d", down+"link"))
	before := w.Count(wire.MethodShardQuery)
	if name, err := fsys.EvalSymlinks(down + "link/d"); err != nil || name != "d/d/d" {
		t.Errorf("got %q, %v", name, err)
	}
	if queries := w.Count(wire.MethodShardQuery) - before; queries > 3*depth {
		t.Errorf("%d queries for %d directories", queries, depth)
	}
}

// TestContextEndsCachedCalls: a program that polls for a file relies on its context to end the wait.
func TestContextEndsCachedCalls(t *testing.T) {
	withCache(t, func(t *testing.T, w *memcluster.World, cached, other *eggsfs.FS) {
		for name, fsys := range map[string]*eggsfs.FS{"without the cache": other, "with the cache": cached} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			var err error
			for range 600 {
				if _, err = fsys.WithContext(ctx).Stat("a/b/done"); !errors.Is(err, fs.ErrNotExist) {
					break
				}
				time.Sleep(20 * time.Millisecond)
			}
			cancel()
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%s: 11 s after the deadline Stat says: %v", name, err)
			}
			if _, err := fsys.WithContext(ctx).ReadDir("a/b"); err == nil {
				t.Errorf("%s: ReadDir succeeds after the deadline", name)
			}
			if _, err := fsys.WithContext(ctx).ReadFile("a/b/f"); err == nil {
				t.Errorf("%s: ReadFile succeeds after the deadline", name)
			}
		}
	})
}

// TestSysIsACopy: a program that changes the attributes that it was given must not change the cache.
func TestSysIsACopy(t *testing.T) {
	withCache(t, func(t *testing.T, w *memcluster.World, cached, _ *eggsfs.FS) {
		c := w.Client()
		dir := memcluster.Mkdir(t, c, eggs.Root, "new")
		must(t, c.SetXattr(t.Context(), memcluster.Put(t, c, dir, "f", 0), "user.k", []byte("v"), false, false))
		for range 3 {
			info, err := cached.Stat("new/f")
			must(t, err)
			xattrs := info.Sys().(*client.Attr).Xattrs
			if string(xattrs["user.k"]) != "v" {
				t.Fatalf("the attributes are %q", xattrs)
			}
			xattrs["user.k"][0] = 'x'
			delete(xattrs, "user.k")
		}
	})
}
