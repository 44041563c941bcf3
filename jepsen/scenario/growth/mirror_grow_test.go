//go:build grow

package growth

import (
	"crypto/rand"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"eggsfs"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
)

// fillRandom writes files of random bytes below a directory, 200 in each subdirectory.
func fillRandom(t *testing.T, c *cluster.Cluster, dir string, files int, size int64) {
	const perDir = 200
	tree := eggsfs.New(scenario.Library(t, c))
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

// TestMeasureMirror: the first round of a mirror between two clusters of NODES (3) nodes copies everything within its
// memory limit: LARGE (8) files of LARGE_MIB (128), and SMALL (2,000) files of 110 KB.
func TestMeasureMirror(t *testing.T) {
	nodes := setting(t, "NODES", 3)
	source, replica := scenario.Start(t, nodes), scenario.Start(t, nodes)
	t.Run("large", func(t *testing.T) {
		measureMirror(t, source, replica, "large", setting(t, "LARGE", 8), int64(setting(t, "LARGE_MIB", 128))<<20)
	})
	t.Run("small", func(t *testing.T) { measureMirror(t, source, replica, "small", setting(t, "SMALL", 2000), 110_000) })
}

func measureMirror(t *testing.T, source, replica *cluster.Cluster, name string, files int, size int64) {
	const limitMiB = 512
	volume, key := "/"+name, filepath.Join(t.TempDir(), "source.key")
	scenario.Run(t, source, "volume", "make", volume)
	scenario.Run(t, source, "key", "make", "--role", "client", "--volume", volume, name, "-o", key)
	fillRandom(t, source, name, files, size)
	scenario.Run(t, replica, "volume", "make", volume)
	scenario.Run(t, replica, "mirror", "follow", volume, strings.Join(source.Addrs(), ",")+"/")

	_, peakMiB := measureEggs(t, replica, fmt.Sprintf("mirror run %s --source-key-file %s --once", volume, key))
	if peakMiB > limitMiB {
		t.Errorf("the mirror has taken %d MiB, more than %d", peakMiB, limitMiB)
	}
	from, err := source.Mount("--cross-volumes")
	require.NoError(t, err)
	defer from.Close()
	to, err := replica.Mount("--cross-volumes")
	require.NoError(t, err)
	defer to.Close()
	scenario.Sh(t, "diff -r %s %s", from.Dir+volume, to.Dir+volume)
}
