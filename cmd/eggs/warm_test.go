package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/fuse"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// TestWarm: files come into the cache of their mount, and a user reads in a few words why they do not.
func TestWarm(t *testing.T) {
	needs.Mount(t)
	var hook memcluster.Hook
	world, dir, cache := memcluster.New(t, memcluster.Config{}), t.TempDir(), t.TempDir()
	mount := func(c fuse.Config) *fuse.Mounted {
		c.Client, c.Mountpoint = hook.Wrap(world.ClientWith(client.Options{Lease: true})), dir
		m, err := fuse.Mount(c)
		require.NoError(t, err)
		return m
	}
	m := mount(fuse.Config{CacheDir: cache, CacheSize: 1 << 20})
	defer func() { m.Unmount() }()
	for name, size := range map[string]int{"a/b/one": 300_000, "a/two": 200_000, "a/tiny": 100, "large": 900_000} {
		name = filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
		require.NoError(t, os.WriteFile(name, make([]byte, size), 0o644))
	}
	require.NoError(t, os.Symlink("a", filepath.Join(dir, "link")))
	warm := func(want string, code int, paths ...string) {
		t.Helper()
		args := []string{"warm"}
		for _, p := range paths {
			args = append(args, filepath.Join(dir, p))
		}
		got, out := runCommand(t, args)
		if out = strings.ReplaceAll(out, dir, "DIR"); got != code || out != want {
			t.Errorf("eggs warm %q: exit code %d, want %d; it printed\n%s\nwant\n%s", paths, got, code, out, want)
		}
	}
	warm("488 KiB in the cache\n", cli.ExitOK, "link")
	hook.Fail("Open", "", eggs.IO)
	warm("488 KiB in the cache\n", cli.ExitOK, "a/b", "a/two")
	hook.Set(nil)
	warm("eggs: 1.3 MiB are to be warmed, and the cache has 1.0 MiB: eggsfuse's flag --cache-size sets that\n",
		cli.ExitFailure, "")
	warm("0 B in the cache\n", cli.ExitOK, "a/tiny")
	require.NoError(t, m.Unmount())
	m = mount(fuse.Config{})
	warm("eggs: DIR/a/two: its mount has no cache: eggsfuse's flag --cache-dir gives it one; its log says why not\n",
		cli.ExitFailure, "a/two")
}
