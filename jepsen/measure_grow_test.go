//go:build grow

package jepsen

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
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/cluster"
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
	for _, b := range blocksBelow(t, folder) {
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
	c := start(t, 3, "--reserve", "1 MiB")
	l := library(t, c)
	data := make([]byte, 1<<20)
	for i := range data {
		data[i] = byte(i * i >> 7)
	}
	var next atomic.Int64
	var wg sync.WaitGroup
	began := time.Now()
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
	took := time.Since(began)
	disks := blockBytes(t, c)
	sum := int64(0)
	for _, d := range disks {
		sum += d
	}
	mean := float64(sum) / float64(len(disks))
	least, most := float64(slices.Min(disks))/mean, float64(slices.Max(disks))/mean
	t.Logf("%d MiB written in %s (%.0f MiB/s), %d MiB on %d disks; the emptiest has %.3f of the mean, the fullest %.3f",
		total, took.Round(time.Second), float64(total)/took.Seconds(), sum>>20, len(disks), least, most)
	if slack := 0.1 + block/mean; least < 1-slack || most > 1+slack {
		t.Errorf("the fill differs by more than 10 %% and a block: %d", disks)
	}
	nothingIsLeft(t, c, mount(t, c))
}

// TestMeasureMove measures how long it takes to move all replicas off one of four nodes and back, in an empty cluster
// and with FILES (1,000,000) files of 100 bytes.
func TestMeasureMove(t *testing.T) {
	files := setting(t, "FILES", 1_000_000)
	c := start(t, 3, "--reserve", "1 MiB")
	four := grow(t, c)
	waitEven(t, c, 4)
	l := library(t, c)
	move := func(what string) {
		replicas := 0
		for _, n := range listNodes(t, c) {
			if n.Address == four.Addr {
				replicas = n.Replicas
			}
		}
		began := time.Now()
		run(t, c, "node", "drain", "--no-wait", four.Addr)
		waitReplicas(t, c, four.Addr, 0)
		left := time.Since(began)
		began = time.Now()
		run(t, c, "node", "drain", "--undo", four.Addr)
		waitEven(t, c, 4)
		t.Logf("%s: %d replicas left a node in %s, and others moved to it in %s", what, replicas,
			left.Round(100*time.Millisecond), time.Since(began).Round(100*time.Millisecond))
	}
	move("no files")

	const writers = 128
	var dirs []eggs.InodeID
	for i := range 1024 { // several in each of the shards
		a, err := l.Mkdir(context.Background(), eggs.Root, fmt.Sprint("d", i), client.CreateOptions{Mode: 0o755})
		require.NoError(t, err)
		dirs = append(dirs, a.ID)
	}
	var next atomic.Int64
	var wg sync.WaitGroup
	began := time.Now()
	for range writers {
		wg.Go(func() {
			for i := int(next.Add(1)); i <= files; i = int(next.Add(1)) {
				if err := put(context.Background(), l, dirs[i%len(dirs)], fmt.Sprintf("%0100d", i)); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	t.Logf("%d files made in %s", files, time.Since(began).Round(100*time.Millisecond))
	move(fmt.Sprint(files, " files"))
	nothingIsLeft(t, c, mount(t, c))
}
