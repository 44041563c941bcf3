package fsck_test

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/maintenance/fsck"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/model/safety"
	"eggsfs/internal/node"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/testbackup"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// backup returns the file that it wrote.
func (w *world) backup() string {
	began := time.Now()
	out, err := os.Create(filepath.Join(w.TempDir(), "backup"))
	w.must(err)
	total, err := testbackup.Write(w.ctx, w.c, out, nil)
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
	needs.Time(t)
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
	worker := repair.NewWorker(w.c, repair.WorkerConfig{Rate: -1})
	repair.NewScheduler(w.c, repair.AllShards{}, worker, repair.SchedulerConfig{}).Once(w.ctx, nil) // the node does the same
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

// rewrite gives the files of a directory another parity, and erases their old blocks.
func (w *world) rewrite(dir eggs.InodeID, path string, d, p uint32) {
	w.Helper()
	span := &wire.SpanPolicy{Classes: []*wire.SpanClass{{MaxSize: eggs.MaxSpan, D: d, P: p}}}
	w.must(w.c.SetPolicy(w.ctx, dir, &wire.Policies{Span: span}, 0))
	r := repair.NewRewriter(repair.NewWorker(w.c, repair.WorkerConfig{Rate: -1}), repair.RewriteConfig{
		Client: w.c, Failed: func(_ string, _ bool, err error) { w.Error(err) },
	})
	if w.must(r.Run(w.ctx, path)); r.Stats().Spans == 0 {
		w.Fatal("nothing was rewritten")
	}
	w.collect()
}

// checkContent reads a file that w.file has written.
func (w *world) checkContent(file eggs.InodeID, size int) {
	w.Helper()
	r, err := w.c.Open(w.ctx, file)
	w.must(err)
	defer r.Close()
	got, err := io.ReadAll(io.NewSectionReader(r, 0, r.Size()))
	w.must(err)
	want := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(size)}).Read(want)
	if !bytes.Equal(got, want) {
		w.Errorf("file %v has other bytes", file)
	}
}

// TestRestoreFindsMovedBlocks: a move gives a block a new id, so a restore lost every file of which more blocks had
// moved since the backup than its parity makes up for, and fsck offered to erase them as leaked. The small file's
// blocks are in segments, and the large one's in files.
func TestRestoreFindsMovedBlocks(t *testing.T) {
	needs.Time(t)
	w := start(t)
	dir := w.mkdir(eggs.Root, "d")
	files := map[eggs.InodeID]int{w.file(dir, "small", 300_000): 300_000, w.file(dir, "large", 3_000_000): 3_000_000}
	safe := w.backup()
	drain := func() {
		for file := range files {
			for _, d := range w.disksOf(file)[:3] {
				w.drain(d, file)
			}
		}
	}
	for _, c := range []struct {
		what string
		move func()
	}{
		{"drains", drain},
		{"a rewrite and then drains", func() { w.rewrite(dir, "/d", 3, 2); drain() }},
	} {
		c.move()
		w.restored(safe)
		for file, size := range files {
			w.checkContent(file, size)
		}
		if r := w.check(false); r.Found() > 0 {
			t.Errorf("after %s: %v", c.what, faults(r))
		}
	}
}

// TestRestoreReportsErasedFiles: the status was healthy after a restore, although the blocks of a file were gone.
func TestRestoreReportsErasedFiles(t *testing.T) {
	needs.Time(t)
	w := start(t)
	dir := w.mkdir(eggs.Root, "d")
	w.must(w.c.SetPolicy(w.ctx, dir, &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}, 0))
	w.file(dir, "x", 300_000)
	safe := w.backup()
	w.must(w.c.Unlink(w.ctx, dir, "x", 0))
	w.collect()
	w.restored(safe)
	wait.NoError(t, "the file is counted as lost", func() error {
		st, err := w.c.ClusterStatus(w.ctx)
		w.must(err)
		if st.Health == client.Healthy {
			t.Fatal("the status is healthy")
		}
		if st.Safety.GetLost().GetFiles() != 1 {
			return fmt.Errorf("%v", st.Safety)
		}
		return nil
	})
	r := w.check(false)
	if last := r.Faults[len(r.Faults)-1]; last.What != "content lost" || !strings.Contains(fmt.Sprint(last.Examples), ": /d/x") {
		t.Errorf("%v %q", faults(r), last.Examples)
	}
}

// TestRestoreIsHeld: a restored cluster pauses what erases blocks, until the operator confirms the restore. fsck
// advised to erase the blocks that a newer backup may need.
func TestRestoreIsHeld(t *testing.T) {
	needs.Time(t)
	w := start(t)
	safe := w.backup()
	w.file(eggs.Root, "later", 60_000)
	w.restored(safe)
	expectRepairAdvice := func(want bool) {
		t.Helper()
		r, err := fsck.RunAndRecord(w.ctx, fsck.Config{Client: w.c}, false)
		w.must(err)
		st, err := w.c.ClusterStatus(w.ctx)
		w.must(err)
		if len(r.Faults) != 1 {
			t.Fatalf("the faults are %v", faults(r))
		}
		for _, text := range []string{r.Faults[0].Advice, fmt.Sprint(st.Notes)} {
			if strings.Contains(text, "--repair") != want {
				t.Errorf("the advice is %q", text)
			}
		}
	}
	expectRepairAdvice(false)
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
	expectRepairAdvice(true)
}
