//go:build grow

package growth

import (
	"context"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
	"eggsfs/wire"
)

func retireAfter(t *testing.T, c *cluster.Cluster, d time.Duration) {
	t.Helper()
	scenario.Fact(t, scenario.Library(t, c),
		&wire.CdcRequest{Op: &wire.CdcRequest_PutCluster{PutCluster: &wire.PutCluster{
			RetireAfterNs: int64(d),
		}}})
}

// TestRepairResumes: nodes are killed in turn during a throttled repair. Others resume it until every file has full
// redundancy. No partial work of the killed nodes is left over.
func TestRepairResumes(t *testing.T) {
	c := scenario.Start(t, 3, "--gc-interval", "2s", "--repair-rate", "1MiB")
	o := scenario.Library(t, c)
	mnt := scenario.Mount(t, c)
	src := t.TempDir()
	scenario.Sh(t,
		`for i in $(seq 60); do head -c 4000000 /dev/urandom >%[1]s/f$i; done; cp -a %[1]s/. %[2]s/`, src, mnt)
	retireAfter(t, c, 3*time.Second)
	var disks []eggs.DiskID
	for _, name := range []string{"01", "02"} {
		d, folder := scenario.ADisk(t, o, c.Node(2), name)
		disks = append(disks, d)
		scenario.Sh(t, "find %s -mindepth 1 -delete", folder)
	}
	left := func() (n uint64) {
		all, err := repair.LeftOn(context.Background(), o, disks)
		require.NoError(t, err)
		for _, x := range all {
			n += x.Blocks
		}
		return n
	}
	before := left()
	for began := time.Now(); left() == before; time.Sleep(100 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			t.Fatal("repair does not begin")
		}
	}
	for i := range 2 {
		t.Logf("node %d is killed with %d of %d blocks left", i+1, left(), before)
		if left() == 0 {
			t.Error("repair was done before it could be interrupted")
		}
		c.Node(i).Kill()
		time.Sleep(time.Second)
		require.NoError(t, c.Node(i).Start())
		require.NoError(t, c.Node(i).WaitReady(t.Context()))
	}
	scenario.FullAgain(t, c, 3*time.Minute)
	scenario.Sh(t, "diff -r %s %s", src, mnt)
	scenario.Run(t, c, "check")
	time.Sleep(5 * time.Minute) // the scratch files of killed repairers expire meanwhile
	scenario.NothingIsLeft(t, c, mnt)
}

// readsFor reads a file repeatedly, bypassing the page cache, until stop. It returns MiB/s.
func readsFor(t *testing.T, path string, stop func() bool) (mib float64) {
	t.Helper()
	buf := make([]byte, 1<<20)
	began := time.Now()
	n := 0
	for !stop() {
		f, err := os.Open(path)
		require.NoError(t, err)
		for {
			k, err := f.Read(buf)
			n += k
			if err != nil || stop() {
				break
			}
		}
		require.NoError(t, unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED))
		f.Close()
	}
	return float64(n) / (1 << 20) / time.Since(began).Seconds()
}

// TestMeasureRepair prints the unthrottled rates of copying and rebuilding blocks, and how much a reader slows down,
// both unthrottled and at the default rate.
func TestMeasureRepair(t *testing.T) {
	for _, x := range []struct {
		rate string
		wipe bool
	}{{"0", false}, {"0", true}, {"64MiB", true}} {
		c := scenario.Start(t, 3, "--gc-interval", "10m", "--repair-rate", x.rate)
		o := scenario.Library(t, c)
		mnt := scenario.Mount(t, c)
		scenario.Sh(t, `for i in $(seq 20); do head -c 50000000 /dev/urandom >%[1]s/f$i; done
			head -c 200000000 /dev/urandom >%[1]s/read`, mnt)
		file := filepath.Join(mnt, "read")
		limit := time.Now().Add(8 * time.Second)
		alone := readsFor(t, file, func() bool { return time.Now().After(limit) })
		size := int64(0)
		var disks []eggs.DiskID
		for _, name := range []string{"01", "02", "03", "04", "05", "06"} {
			d, folder := scenario.ADisk(t, o, c.Node(2), name)
			disks = append(disks, d)
			size += bytesBelow(t, folder)
			if x.wipe {
				scenario.Sh(t, "find %s -mindepth 1 -delete", folder)
			}
		}
		for _, d := range disks {
			scenario.Fact(t, o, &wire.CdcRequest{Op: &wire.CdcRequest_PutDisk{PutDisk: &wire.PutDisk{
				Disk: &wire.DiskFact{Id: uint64(d), Retired: true, Why: "a measurement"}, Mask: 4,
			}}})
		}
		began := time.Now()
		took := time.Duration(0)
		var done atomic.Bool
		go func() {
			defer done.Store(true)
			for took < 2*time.Minute { // count linked files only: the collector erases the old blocks later
				_, err := c.Eggs(context.Background(), "explain", "-r", "--exit-code", "/")
				if took = time.Since(began); err == nil {
					return
				}
				time.Sleep(100 * time.Millisecond)
			}
		}()
		during := readsFor(t, file, done.Load)
		if took > 2*time.Minute {
			t.Error("repair was not done in time")
		}
		t.Logf("rate %s, rebuilt %v: %d MiB repaired in %s: %.0f MiB/s; a reader has %.0f MiB/s alone, %.0f during it: %.2f",
			x.rate, x.wipe, size>>20, took.Round(100*time.Millisecond), float64(size>>20)/took.Seconds(),
			alone, during, during/alone)
		scenario.NothingIsLeft(t, c, mnt)
		c.Close()
	}
}
