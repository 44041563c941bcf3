//go:build grow

package jepsen

import (
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/cluster"
)

// fillRandom writes files of random bytes below a directory, 200 in each subdirectory.
func fillRandom(t *testing.T, c *cluster.Cluster, dir string, files int, size int64) {
	const perDir = 200
	tree := eggsfs.New(library(t, c))
	var group errgroup.Group
	group.SetLimit(int(max(2, min(32, (64<<20)/size))))
	for i := range files {
		sub := fmt.Sprintf("%s/dir%d", dir, i/perDir)
		if i%perDir == 0 {
			require.NoError(t, tree.Mkdir(sub, 0o755))
		}
		group.Go(func() error {
			w, err := tree.Create(fmt.Sprintf("%s/file%d", sub, i))
			if err != nil {
				return err
			}
			defer w.Abort()
			if _, err := io.CopyN(w, rand.Reader, size); err != nil {
				return err
			}
			return w.Close()
		})
	}
	require.NoError(t, group.Wait())
}

// TestMeasureMirror compares the first round of a mirror with `rclone copy` between mounts of the same two clusters of
// NODES (3) nodes: for LARGE (8) files of LARGE_MIB (128), and for SMALL (2,000) files of 110 KB. It fails if the mirror
// is slower than rclone with its defaults, or exceeds its memory limit.
func TestMeasureMirror(t *testing.T) {
	nodes := setting(t, "NODES", 3)
	source, replica := start(t, nodes), start(t, nodes)
	t.Run("large", func(t *testing.T) {
		measureMirror(t, source, replica, "large", setting(t, "LARGE", 8), int64(setting(t, "LARGE_MIB", 128))<<20)
	})
	t.Run("small", func(t *testing.T) { measureMirror(t, source, replica, "small", setting(t, "SMALL", 2000), 110_000) })
}

func measureMirror(t *testing.T, source, replica *cluster.Cluster, name string, files int, size int64) {
	const limitMiB = 512
	volume, key := "/"+name, filepath.Join(t.TempDir(), "source.key")
	run(t, source, "volume", "make", volume)
	run(t, source, "key", "make", "--role", "client", "--volume", volume, name, "-o", key)
	fillRandom(t, source, name, files, size)
	run(t, replica, "volume", "make", volume)
	run(t, replica, "mirror", "follow", volume, strings.Join(source.Addrs(), ",")+"/")
	rate := func(took time.Duration) string {
		s := took.Seconds()
		return fmt.Sprintf("%.2f s, %.0f MB/s, %.0f files/s", s, float64(files)*float64(size)/1e6/s, float64(files)/s)
	}

	round := fmt.Sprintf("mirror run %s --source-key-file %s --once", volume, key)
	sh(t, "sync -f %s", os.TempDir()) // no copy pays for the writes before it
	first := measureEggs(t, replica, round)
	t.Logf("first round of %d files of %d bytes: %s, %d MiB", files, size, rate(first.took), first.peakMiB)
	if first.peakMiB > limitMiB {
		t.Errorf("the mirror exceeds %d MiB", limitMiB)
	}
	t.Logf("round without changes: %.2f s", measureEggs(t, replica, round).took.Seconds())

	for i, flags := range []string{"", " --transfers 32"} {
		from, err := source.Mount("--cross-volumes") // new mounts have nothing in their caches
		require.NoError(t, err)
		to, err := replica.Mount("--cross-volumes")
		require.NoError(t, err)
		sh(t, "sync -f %s", os.TempDir())
		began := time.Now()
		sh(t, "rclone --config /dev/null copy%s %s %s-rclone%d", flags, from.Dir+volume, to.Dir+volume, i)
		took := time.Since(began)
		ratio := took.Seconds() / first.took.Seconds()
		t.Logf("rclone copy%s: %s; the mirror is %.2f times as fast", flags, rate(took), ratio)
		if i == 0 {
			if ratio < 1 {
				t.Error("the mirror is slower than rclone")
			}
			sh(t, "diff -r %s %s", from.Dir+volume, to.Dir+volume) // the mirror has copied everything
		}
		from.Close()
		to.Close()
	}
}
