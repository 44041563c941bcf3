package fsck_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backup"
	"eggsfs/internal/clusterfacts"
	"eggsfs/internal/node"
	"eggsfs/internal/repair"
	"eggsfs/internal/safety"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// backup returns the file that it wrote.
func (w *world) backup() string {
	began := time.Now()
	out, err := os.Create(filepath.Join(w.TempDir(), "backup"))
	w.must(err)
	total, err := backup.Write(w.ctx, w.c, out, nil)
	w.must(err)
	st, err := out.Stat()
	w.must(err)
	w.must(out.Close())
	w.Logf("backup: %d records, %d MiB in a file of %d MiB, in %s", total.Pairs, total.Bytes>>20, st.Size()>>20,
		time.Since(began).Round(100*time.Millisecond))
	return out.Name()
}

// restored loses all but the blocks and makes the node of a backup.
func (w *world) restored(backup string) {
	w.stop()
	for _, name := range []string{"node.json", "raft.log", "raft.log.journal", "state"} {
		w.must(os.RemoveAll(filepath.Join(w.data, name)))
	}
	began := time.Now()
	r, err := node.Restore(w.config(), backup, node.RestoreOptions{})
	w.must(err)
	if len(r.Faults) > 0 {
		w.Errorf("the backup breaks rules: %v", r.Faults)
	}
	w.Logf("restore: %d records in %s", r.Pairs, time.Since(began).Round(100*time.Millisecond))
	began = time.Now()
	w.open()
	w.Logf("the node is ready after %s", time.Since(began).Round(100*time.Millisecond))
}

// TestRestoreTwice: a backup may be needed a second time, when the cluster that was made of it has run for a while. Its
// ids must not come again: disks refuse blocks that they once erased, and mounts still have the pages of files.
func TestRestoreTwice(t *testing.T) {
	w := start(t)
	dir := w.mkdir(eggs.Root, "d")
	w.must(w.c.SetPolicy(w.ctx, dir, &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}, 0))
	safe := w.backup()
	seen := map[eggs.InodeID]bool{}
	for life := range 2 {
		w.restored(safe)
		ids := []eggs.InodeID{w.mkdir(dir, "sub")}
		for i := range 5 {
			ids = append(ids, w.file(dir, fmt.Sprint("x", i), 60_000))
		}
		for _, id := range ids {
			if seen[id] {
				t.Errorf("restore %d: the %v %v was there before", life+1, id.Kind(), id)
			}
			seen[id] = true
		}
		for i := range 5 {
			w.must(w.c.Unlink(w.ctx, dir, fmt.Sprint("x", i), 0))
		}
		w.collect()
	}
	if r := w.check(false); r.Found() > 0 {
		t.Errorf("after the second restore: %v", faults(r))
	}
}

// drain empties a disk, and uses it again.
func (w *world) drain(disk uint64, file eggs.InodeID) {
	w.Helper()
	put := func(draining bool) {
		_, err := w.c.CDC(w.ctx, &wire.CdcRequest{Op: &wire.CdcRequest_PutDisk{PutDisk: &wire.PutDisk{
			Disk: &wire.DiskFact{Id: disk, Draining: draining}, Mask: 2,
		}}})
		w.must(err)
	}
	put(true)
	repair.NewMigrator(repair.MigratorConfig{Client: w.c, Rate: -1}).Once(w.ctx, nil) // the node does the same
	wait.Until(w, "the disk is emptied", func() bool { return !slices.Contains(w.disksOf(file), disk) })
	w.collect() // the blocks that were moved
	put(false)
}

// disksOf are the disks with blocks of a file of one span.
func (w *world) disksOf(file eggs.InodeID) (disks []uint64) {
	w.Helper()
	spans, _, err := w.c.BlockSpans(w.ctx, file, 0)
	w.must(err)
	for _, b := range spans[0].Blocks {
		disks = append(disks, b.Disk)
	}
	return disks
}

// TestRestoreAfterDrain is what docs/runbook/restore.md says of blocks that were moved since the backup: they are
// missing where it has them, and rebuilt as long as parity makes up for them; beyond that the content is lost.
func TestRestoreAfterDrain(t *testing.T) {
	w := start(t)
	file := w.file(w.mkdir(eggs.Root, "d"), "x", 1_000_000) // 4+2
	disks := w.disksOf(file)
	safe := w.backup()
	w.drain(disks[0], file)
	w.restored(safe)
	r := w.check(true)
	if got := fmt.Sprint(faults(r)); strings.Contains(got, "lost") || !strings.Contains(got, "missing") ||
		r.Repaired() != r.Found() {
		t.Errorf("one disk was drained: %v, %d repaired", got, r.Repaired())
	}
	for _, d := range disks[1:3] {
		w.drain(d, file)
	}
	w.restored(safe)
	r = w.check(false)
	if last := r.Faults[len(r.Faults)-1]; last.What != "content lost" || !strings.Contains(fmt.Sprint(last.Examples), ": /d/x") {
		t.Errorf("three disks were drained: %v %q", faults(r), last.Examples)
	}
}

// TestRestoreIsHeld: a restored cluster pauses what erases blocks, until the operator confirms the restore.
func TestRestoreIsHeld(t *testing.T) {
	w := start(t)
	w.restored(w.backup())
	heldFor := func() time.Duration {
		facts, err := clusterfacts.Fetch(w.ctx, w.c)
		w.must(err)
		now := eggs.TimeOf(time.Now())
		return time.Duration(max(safety.HeldUntil(facts, now), now) - now).Round(24 * time.Hour)
	}
	if got := heldFor(); got != 7*24*time.Hour {
		t.Errorf("held for %v after the restore", got)
	}
	_, err := w.c.CDC(w.ctx, &wire.CdcRequest{Op: &wire.CdcRequest_PutCluster{
		PutCluster: &wire.PutCluster{RetireAfterNs: -1},
	}})
	w.must(err)
	if got := heldFor(); got != 0 {
		t.Errorf("held for %v after retire-after=never", got)
	}
}
