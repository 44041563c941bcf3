//go:build grow

package growth

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
)

// setting reads a number from the environment.
func setting(t *testing.T, name string, otherwise int) int {
	t.Helper()
	s := os.Getenv(name)
	if s == "" {
		return otherwise
	}
	n, err := strconv.Atoi(s)
	require.NoError(t, err)
	return n
}

// bytesBelow returns how many bytes of blocks are below a folder.
func bytesBelow(t *testing.T, folder string) (size int64) {
	t.Helper()
	for _, b := range scenario.BlocksBelow(t, folder) {
		size += b.Size
	}
	return size
}

// blockBytes returns how many bytes of blocks are on each disk of a cluster.
func blockBytes(t *testing.T, c *cluster.Cluster) (disks []int64) {
	t.Helper()
	for _, n := range c.Nodes() {
		folders, err := os.ReadDir(filepath.Join(n.Data, "blocks"))
		require.NoError(t, err)
		for _, f := range folders {
			disks = append(disks, bytesBelow(t, filepath.Join(n.Data, "blocks", f.Name())))
		}
	}
	return disks
}

// TestMeasureFill writes FILL_MIB (20 GiB) in four streams through the library to three nodes with ten disks each. No
// disk may be more than 10 % away from the mean.
func TestMeasureFill(t *testing.T) {
	const streams, file = 4, 256 // MiB per file
	const block = 8.1 * (1 << 20)
	total := setting(t, "FILL_MIB", 20<<10)
	c := scenario.Start(t, 3, "--reserve", "1 MiB")
	l := scenario.Library(t, c)
	data := make([]byte, 1<<20)
	for i := range data {
		data[i] = byte(i * i >> 7)
	}
	var next atomic.Int64
	var wg sync.WaitGroup
	for range streams {
		wg.Go(func() {
			for {
				at := int(next.Add(file)) - file
				if at >= total {
					return
				}
				w, err := l.Create(context.Background(), eggs.Root, fmt.Sprint("f", at),
					client.CreateOptions{Mode: 0o644})
				for i := 0; err == nil && i < min(file, total-at); i++ {
					_, err = w.Write(data)
				}
				if err == nil {
					_, err = w.Close(context.Background())
				}
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	disks := blockBytes(t, c)
	sum := int64(0)
	for _, d := range disks {
		sum += d
	}
	mean := float64(sum) / float64(len(disks))
	least, most := float64(slices.Min(disks))/mean, float64(slices.Max(disks))/mean
	t.Logf("%d MiB written, %d MiB on %d disks; the emptiest has %.3f of the mean, the fullest %.3f",
		total, sum>>20, len(disks), least, most)
	if slack := 0.1 + block/mean; least < 1-slack || most > 1+slack {
		t.Errorf("the fill differs by more than 10 %% and a block: %d", disks)
	}
	scenario.NothingIsLeft(t, c, scenario.Mount(t, c))
}
