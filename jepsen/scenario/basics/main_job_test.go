package basics

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"

	gofs "github.com/hanwen/go-fuse/v2/fs"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
)

// TestMainJob: three real nodes store a tree, and return it after one of them is killed. It is the one test of the real
// programs in make test, so it needs neither root nor another program.
func TestMainJob(t *testing.T) {
	source := filepath.Join(t.TempDir(), "tree")
	require.NoError(t, os.CopyFS(source, sampleTree()))
	compare := func(t *testing.T, copied string) {
		if got, want := checksums(t, copied), checksums(t, source); !slices.Equal(got, want) {
			t.Errorf("the copy differs:\n got %q\nwant %q", got, want)
		}
	}
	c := scenario.StartBelow(t, t.TempDir(), cluster.Config{
		Bin: scenario.Binaries(), Nodes: 3,
		Args: []string{"--reserve", "1MiB"},
	})

	mountErr := tryMount(t)
	if mountErr == nil {
		scenario.Run(t, c, "mkdir", "/tree") // the root directory belongs to root
		require.NoError(t, os.CopyFS(scenario.Mount(t, c)+"/tree", os.DirFS(source)))
	} else {
		scenario.Run(t, c, "put", "-r", source, "/")
	}
	scenario.FullAgain(t, c, wait.Limit)
	c.Nodes()[0].Kill()

	t.Run("command", func(t *testing.T) {
		target := t.TempDir()
		scenario.Run(t, c, "get", "-r", "/tree", target)
		compare(t, target+"/tree")
	})
	t.Run("mount", func(t *testing.T) {
		if mountErr != nil {
			t.Log(mountErr)
			t.Skip("needs permission to mount: the main job was tested with eggs put and eggs get only")
		}
		compare(t, scenario.Mount(t, c)+"/tree") // a new mount has nothing cached
	})
}

// tryMount reports why this user may not mount. It uses an empty file system, so that no fault of eggsfuse can turn
// the test off.
func tryMount(t *testing.T) error {
	options := &gofs.Options{DirectMount: needs.Privileged(t)}
	server, err := gofs.Mount(t.TempDir(), &gofs.Inode{}, options)
	if err == nil {
		require.NoError(t, server.Unmount())
	}
	return err
}

// sampleTree has a symbolic link, and files that are empty, inline, replicated and erasure-coded.
func sampleTree() fs.FS {
	tree := fstest.MapFS{"link": {Mode: fs.ModeSymlink, Data: []byte("d0/sub/f1")}}
	random := rand.NewChaCha8([32]byte{})
	for dir := range 4 {
		for file, size := range []int{0, 1, 4000, 110_000, 1 << 20, dir * 3_000_001} {
			data := make([]byte, size)
			_, _ = random.Read(data) // it never fails
			tree[fmt.Sprintf("d%d/sub/f%d", dir, file)] = &fstest.MapFile{Data: data}
		}
	}
	return tree
}

// checksums describes each entry of a tree by its path, its type and the checksum of its content.
func checksums(t *testing.T, dir string) (entries []string) {
	t.Helper()
	tree := os.DirFS(dir)
	require.NoError(t, fs.WalkDir(tree, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		var data []byte
		if !entry.IsDir() {
			data, err = fs.ReadFile(tree, path)
		}
		entries = append(entries, fmt.Sprintf("%s %v %x", path, entry.Type(), sha256.Sum256(data)))
		return err
	}))
	return entries
}
