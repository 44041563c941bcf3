//go:build grow

package jepsen

import (
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
	"eggsfs/wire"
)

// tenantWriters is how many of the trees have a client that creates files.
const tenantWriters = 8

// tenantCluster has many trees with a quota and some files. They are volumes, or plain directories.
type tenantCluster struct {
	*cluster.Cluster
	t        *testing.T
	volumes  bool
	operator *client.Client
	writers  []*client.Client // each with a client key, which is confined if the trees are volumes
	dirs     []eggs.InodeID   // of each writer
	created  atomic.Int64
}

func startTenantCluster(t *testing.T, trees int, volumes bool) *tenantCluster {
	c := &tenantCluster{Cluster: start(t, 3), t: t, volumes: volumes}
	c.operator = library(t, c.Cluster)
	roots, dirs := make([]eggs.InodeID, trees), make([]eggs.InodeID, trees)
	var group errgroup.Group
	group.SetLimit(32)
	for i := range trees {
		group.Go(func() (err error) {
			roots[i], dirs[i], err = c.makeTree(fmt.Sprint("tenant", i))
			return err
		})
	}
	require.NoError(t, group.Wait())
	for i := range min(trees, tenantWriters) {
		name := fmt.Sprint("key", i)
		file := filepath.Join(t.TempDir(), name)
		var err error
		if volumes {
			_, err = c.operator.MakeVolumeKey(t.Context(), roots[i], "client", name, file)
		} else {
			_, err = c.operator.MakeKey(t.Context(), "client", name, file)
		}
		require.NoError(t, err)
		w, err := client.Open(t.Context(), client.Config{Addrs: c.Addrs(), KeyFile: file, Timeout: wait.Limit})
		require.NoError(t, err)
		t.Cleanup(func() { w.Close() })
		c.writers, c.dirs = append(c.writers, w), append(c.dirs, dirs[i])
	}
	return c
}

// makeTree makes a root with a file, and a subdirectory with another.
func (c *tenantCluster) makeTree(name string) (root, dir eggs.InodeID, err error) {
	ctx, o := c.t.Context(), client.CreateOptions{Mode: 0o755}
	limits := &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: 1 << 40, MaxFiles: 1 << 30}}
	var a client.Attr
	if c.volumes {
		limits.Stored = &wire.StoredPolicy{MaxBytes: 1 << 40}
		a, err = c.operator.MakeVolume(ctx, eggs.Root, name, o, limits)
	} else if a, err = c.operator.Mkdir(ctx, eggs.Root, name, o); err == nil {
		err = c.operator.SetPolicy(ctx, a.ID, limits, 0)
	}
	if err != nil {
		return 0, 0, err
	}
	sub, err := c.operator.Mkdir(ctx, a.ID, "d", o)
	if err == nil {
		err = put(ctx, c.operator, a.ID, "file")
	}
	if err == nil {
		err = put(ctx, c.operator, sub.ID, "file")
	}
	return a.ID, sub.ID, err
}

// cpu returns the CPU time of all nodes, in seconds.
func (c *tenantCluster) cpu() (sum float64) {
	for _, n := range c.Nodes() {
		sum += cpuSeconds(c.t, n)
	}
	return sum
}

// createRate has all writers create files for some time, and returns the files per second.
func (c *tenantCluster) createRate(d time.Duration) float64 {
	begun, before := time.Now(), c.created.Load()
	var group errgroup.Group
	for i, w := range c.writers {
		group.Go(func() (err error) {
			for err == nil && time.Since(begun) < d {
				err = put(c.t.Context(), w, c.dirs[i], fmt.Sprint(c.created.Add(1)))
			}
			return err
		})
	}
	require.NoError(c.t, group.Wait())
	return float64(c.created.Load()-before) / time.Since(begun).Seconds()
}

// TestMeasureVolumes compares a cluster of VOLUMES (1,000) volumes with one that has the same trees as directories.
// Both run at once, so they are idle in the same IDLE_SECONDS (40), and take ROUNDS (15) turns at creating files.
func TestMeasureVolumes(t *testing.T) {
	trees := setting(t, "VOLUMES", 1000)
	plain, volumes := startTenantCluster(t, trees, false), startTenantCluster(t, trees, true)
	wait.Until(t, "the stored bytes of all volumes are known", func() bool {
		time.Sleep(time.Second)
		all, err := volumes.operator.Volumes(t.Context())
		require.NoError(t, err)
		const inodes = 4 << 10
		known := 0
		for _, v := range all {
			if v.Stored > inodes {
				known++
			}
		}
		return known == trees
	})
	time.Sleep(12 * time.Second) // the next round of the accounting reads the shards that this one has changed

	idle := time.Duration(setting(t, "IDLE_SECONDS", 40)) * time.Second
	without, with := plain.cpu(), volumes.cpu()
	time.Sleep(idle)
	without, with = plain.cpu()-without, volumes.cpu()-with
	t.Logf("idle CPU time of three nodes: %.1f %% of a core with %d volumes, %.1f %% without: ratio %.2f",
		100*with/idle.Seconds(), trees, 100*without/idle.Seconds(), with/without)

	without, with, ratio := compareCreateRates(t, plain, volumes)
	t.Logf("creates per second by %d clients: %.0f with %d volumes, %.0f without: ratio %.2f (medians of the rounds)",
		len(plain.writers), with, trees, without, ratio)
}

// compareCreateRates has two clusters take ROUNDS (15) turns at creating files. It returns the medians of their rates,
// and of the ratios of b's to a's.
func compareCreateRates(t *testing.T, a, b *tenantCluster) (rateA, rateB, ratio float64) {
	var rates [2][]float64
	var ratios []float64
	for round := range setting(t, "ROUNDS", 15) {
		for turn := range 2 {
			i := (round + turn) % 2 // neither is always the first
			rates[i] = append(rates[i], []*tenantCluster{a, b}[i].createRate(700*time.Millisecond))
		}
		ratios = append(ratios, rates[1][round]/rates[0][round])
	}
	return median(rates[0]), median(rates[1]), median(ratios)
}
