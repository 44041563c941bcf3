//go:build grow

package jepsen

import (
	"context"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/promtool"
)

const (
	writerPause = 5 * time.Millisecond // between two operations of a pausedWriter
	quietTime   = 100 * time.Millisecond
)

// pausedWriter repeats one operation on a mount, in a directory of its own.
type pausedWriter struct {
	name, dir string
	do        func(path string) error
	count     int

	quiet, during []time.Duration // the latencies of the operations before a make, and of those that overlap one
	longest       []time.Duration // of each make
}

// startWriters mounts with and without write-behind, and returns a writer of files and one of directories for each.
func (c *tenantCluster) startWriters() (all []*pausedWriter, unmount func()) {
	var closers []func()
	for _, kind := range []string{"default", "write-behind"} {
		m, err := c.Mount(fmt.Sprint("--write-behind=", kind != "default"))
		require.NoError(c.t, err)
		closers = append(closers, m.Close)
		for _, w := range []*pausedWriter{
			{name: "create", do: func(path string) error { return os.WriteFile(path, []byte(path), 0o644) }},
			{name: "mkdir", do: func(path string) error { return os.Mkdir(path, 0o755) }},
		} {
			w.name += ", " + kind
			w.dir = m.Dir + "/" + w.name
			require.NoError(c.t, os.Mkdir(w.dir, 0o755))
			all = append(all, w)
		}
	}
	return all, func() {
		for _, f := range closers {
			f()
		}
	}
}

func (w *pausedWriter) step() error {
	w.count++
	return w.do(fmt.Sprint(w.dir, "/", w.count))
}

// run works until ctx is done. A make begins at the given time.
func (w *pausedWriter) run(ctx context.Context, makeBegins time.Time) error {
	var longest time.Duration
	for ; ctx.Err() == nil; time.Sleep(writerPause) {
		begun := time.Now()
		if err := w.step(); err != nil {
			return err
		}
		if d := time.Since(begun); begun.Add(d).Before(makeBegins) {
			w.quiet = append(w.quiet, d)
		} else {
			w.during, longest = append(w.during, d), max(longest, d)
		}
	}
	w.longest = append(w.longest, longest)
	return nil
}

// snapshotBeside creates a snapshot of the root while the writers work, and returns how long that took.
func (c *tenantCluster) snapshotBeside(writers []*pausedWriter, name string) time.Duration {
	ctx, stop := context.WithCancel(c.t.Context())
	defer stop()
	var group errgroup.Group
	begins := time.Now()
	if len(writers) > 0 {
		begins = begins.Add(quietTime)
	}
	for _, w := range writers {
		group.Go(func() error { return w.run(ctx, begins) })
	}
	time.Sleep(time.Until(begins))
	_, err := c.operator.MakeSnapshot(ctx, eggs.Root, name, client.SnapshotOptions{})
	took := time.Since(begins)
	stop()
	require.NoError(c.t, err)
	require.NoError(c.t, group.Wait())
	return took
}

// percentile returns the p-th percentile, rounded for printing.
func percentile(all []time.Duration, p int) time.Duration {
	if len(all) == 0 {
		return 0
	}
	slices.Sort(all)
	return all[(len(all)*p+99)/100-1].Round(100 * time.Microsecond)
}

// work returns the CPU seconds, the requests and the commits of all nodes so far.
func (c *tenantCluster) work() [3]float64 {
	pages := map[string]string{}
	for _, n := range c.Nodes() {
		pages[n.Name()] = n.HTTP
	}
	s, err := promtool.Get(pages)
	require.NoError(c.t, err)
	return [3]float64{c.cpu(), s.Sum("eggsfs_request_seconds_count"), s.Sum("eggsfs_commit_seconds_count")}
}

// makeSnapshots creates snapshots in one cluster, and makes the same changes in both. Each snapshot pins its own epoch,
// and retains a replaced file. It logs how long writers wait during the first ones.
func makeSnapshots(t *testing.T, plain, kept *tenantCluster, count, measured int) {
	writers, unmount := kept.startWriters()
	var makes []time.Duration
	for i := range count {
		if name := fmt.Sprint("s", i); i < measured {
			took := kept.snapshotBeside(writers, name)
			makes = append(makes, took)
			time.Sleep(min(9*took, 2*time.Second)) // the coordinator's rest must not count as a part of the next make
		} else {
			kept.snapshotBeside(nil, name)
		}
		for _, c := range []*tenantCluster{plain, kept} {
			require.NoError(t, put(t.Context(), c.operator, c.dirs[i%len(c.dirs)], "file"))
		}
	}
	unmount()
	t.Logf("make beside %d writers: p50 %s, p99 %s, of %d", len(writers), percentile(makes, 50), percentile(makes, 99),
		len(makes))
	replayers, unmount := plain.startWriters()
	defer unmount()
	var group errgroup.Group
	for i, w := range writers {
		t.Logf("%-21s p99 %s during make (%d operations; target: under 250ms), %s before; longest of a make: p50 %s, "+
			"at most %s", w.name+":", percentile(w.during, 99), len(w.during), percentile(w.quiet, 99),
			percentile(w.longest, 50), percentile(w.longest, 100))
		group.Go(func() (err error) {
			for err == nil && replayers[i].count < w.count {
				err = replayers[i].step()
			}
			return err
		})
	}
	require.NoError(t, group.Wait())
}

// TestMeasureSnapshots compares a cluster of SNAPSHOTS (100) named snapshots with one that has the same tree and none.
// During the first MAKES (30) it measures the pause of writers on mounts. Then both clusters are idle in the same
// IDLE_SECONDS (30), and take ROUNDS (15) turns at creating files.
func TestMeasureSnapshots(t *testing.T) {
	count := setting(t, "SNAPSHOTS", 100)
	plain, kept := startTenantCluster(t, tenantWriters, false), startTenantCluster(t, tenantWriters, false)
	for _, c := range []*tenantCluster{plain, kept} {
		run(t, c.Cluster, "policy", "set", "/", "snapshot=0")
	}
	makeSnapshots(t, plain, kept, count, setting(t, "MAKES", 30))
	time.Sleep(12 * time.Second) // the accounting reads the shards that have changed

	idle := time.Duration(setting(t, "IDLE_SECONDS", 30)) * time.Second
	plainBefore, keptBefore := plain.work(), kept.work()
	time.Sleep(idle)
	plainAfter, keptAfter := plain.work(), kept.work()
	for i, what := range []string{"CPU seconds", "requests", "commits"} {
		without, with := plainAfter[i]-plainBefore[i], keptAfter[i]-keptBefore[i]
		ratio := 1.0 // idle nodes may commit nothing
		if with != without {
			ratio = with / without
		}
		t.Logf("%s of three idle nodes in %s: %.4g with %d snapshots, %.4g without: ratio %.2f (target: at most 1.10)",
			what, idle, with, count, without, ratio)
	}

	without, with, ratio := compareCreateRates(t, plain, kept)
	t.Logf("creates per second by %d clients: %.0f with %d snapshots, %.0f without: ratio %.2f (medians of the rounds; "+
		"target: at least 0.90)", len(plain.writers), with, count, without, ratio)
}
