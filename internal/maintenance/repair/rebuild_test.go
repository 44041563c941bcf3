package repair_test

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// TestRetiredDisk: what was on a disk that is permanently lost is rebuilt from parity on others, of other nodes;
// nothing leaks, though the old blocks can't be erased; and what was deleted meanwhile can be collected without it.
func TestRetiredDisk(t *testing.T) {
	needs.Time(t)
	w, c := newLargeWorld(t)
	files := putFiles(t, c, 12, 5000, 40_000)
	_, _ = putBytes(t, c, "deleted", 300_000)
	dead := w.Disks()[1]
	if on(t, c, files.ids, dead.ID) == 0 {
		t.Fatal("nothing is on the disk")
	}
	require.NoError(t, c.Unlink(bg, eggs.Root, "deleted", 0))
	dead.Lose()
	dead.Fail(eggs.E("test", eggs.IO, "gone"))
	w.SetDisk(bg, c, dead.ID, "retired")
	st, err := newCommand(c).once(nil)
	require.NoError(t, err)
	if st.Rebuilt == 0 || st.Rebuilt != st.Blocks {
		t.Errorf("%+v: all must be rebuilt", st)
	}
	if n := on(t, c, files.ids, dead.ID); n != 0 {
		t.Errorf("%d blocks of files are still on the disk", n)
	}
	spread(t, w, c, files.ids)
	collected(t, c)
	left, err := repair.LeftOn(bg, c, []eggs.DiskID{dead.ID})
	require.NoError(t, err)
	if left[dead.ID] != (repair.Left{}) {
		t.Errorf("left on the disk: %+v", left)
	}
	files.verify(t, c)
	noLeaks(t, w, c)
}

// TestDrain: a disk that is drained is copied from, not rebuilt, and ends empty.
func TestDrain(t *testing.T) {
	w, c := newLargeWorld(t)
	files := putFiles(t, c, 8, 5000, 60_000)
	d := w.Disks()[0]
	w.SetDisk(bg, c, d.ID, "draining")
	st, err := newCommand(c).once([]eggs.DiskID{d.ID})
	require.NoError(t, err)
	if st.Blocks == 0 || st.Rebuilt != 0 {
		t.Errorf("%+v: all must be copied", st)
	}
	collected(t, c)
	if n := d.Len(); n != 0 {
		t.Errorf("the disk still has %d blocks", n)
	}
	spread(t, w, c, files.ids)
	files.verify(t, c)
}

// TestLateWriter: a block that comes to a draining disk after nothing was found there is moved
// within seconds, or the node could not be removed for minutes though its drain had ended.
func TestLateWriter(t *testing.T) { bubble.Run(t, testLateWriter) }

func testLateWriter(t *testing.T) {
	cfg := memcluster.Config{Nodes: 4, Disks: 4, Network: memnet.New(1).Host("127.0.0.1")}
	w, c := memcluster.NewWithPolicy(t, cfg, memcluster.Policy(0, 0))
	d := w.Disks()[0]
	w.SetDisk(bg, c, d.ID, "draining")
	m := newLocal(c, repair.AllShards{}, repair.SchedulerConfig{Interval: 20 * time.Millisecond})
	err := m.Once(bg, nil) // there is nothing
	require.NoError(t, err)
	w.SetDisk(bg, c, d.ID, "") // as a shard sees it that has not heard yet
	var ids []eggs.InodeID
	for i := 0; on(t, c, ids, d.ID) == 0; i++ {
		id, _ := putBytes(t, c, fmt.Sprint("f", i), 200_000)
		ids = append(ids, id)
	}
	w.SetDisk(bg, c, d.ID, "draining")
	background(t, m.Run)
	wait.Until(t, "the disk is emptied", func() bool { return on(t, c, ids, d.ID) == 0 })
}

// TestLeastRedundancyFirst: a file that has lost two blocks of a span is repaired before
// those that have lost one.
func TestLeastRedundancyFirst(t *testing.T) {
	w, c := newLargeWorld(t)
	disks := w.Disks()
	for i := range 10 {
		putBytes(t, c, fmt.Sprint("one", i), 9000) // 3 copies: fewer disks than the large one
	}
	large, _ := putBytes(t, c, "two", 60_000)
	small, _ := putBytes(t, c, "one", 9000)
	var both []eggs.DiskID
	for _, d := range disks {
		if len(both) < 2 && on(t, c, []eggs.InodeID{large}, d.ID) > 0 &&
			(len(both) == 0) == (on(t, c, []eggs.InodeID{small}, d.ID) > 0) {
			both = append(both, d.ID)
		}
	}
	if len(both) != 2 {
		t.Fatal("the disks were chosen otherwise than this test thinks")
	}
	for _, d := range both {
		w.Disk(d).Fail(eggs.E("test", eggs.IO, "gone"))
		w.SetDisk(bg, c, d, "retired")
	}
	var log strings.Builder
	logger := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	worker := repair.NewWorker(c, repair.WorkerConfig{Rate: -1, Logger: logger})
	m := repair.NewScheduler(c, repair.AllShards{}, worker, repair.SchedulerConfig{Parallel: 1})
	err := m.Once(bg, nil)
	require.NoError(t, err)
	files := regexp.MustCompile(`file=\S+`).FindAllString(log.String(), -1)
	if len(files) < 5 || files[0] != "file="+large.String() {
		t.Errorf("%s was to be the first of %v", large, files)
	}
}

// TestTwoSchedulers: several at the same shards, as when leadership moves, with a collector and a reader that holds old
// addresses, do no harm.
func TestTwoSchedulers(t *testing.T) {
	needs.Time(t)
	w, c := newLargeWorld(t)
	files := putFiles(t, c, 16, 5000, 20_000)
	old, err := c.Open(bg, files.ids[15])
	require.NoError(t, err)
	defer old.Close()
	for i, d := range w.Disks()[:3] {
		w.SetDisk(bg, c, d.ID, []string{"draining", "retired", "draining"}[i])
	}
	var wg sync.WaitGroup
	for range 3 {
		wg.Go(func() {
			if err := newCommand(w.Client()).Once(bg, nil); err != nil {
				t.Error(err)
			}
			if _, err := gc.NewCollector(gc.Config{Client: c}).CollectAll(bg); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	collected(t, c)
	for _, d := range w.Disks()[:3] {
		if n := on(t, c, files.ids, d.ID) + d.Len(); n != 0 {
			t.Errorf("%d blocks are still on disk %s", n, d.ID)
		}
	}
	got := make([]byte, len(files.data[15]))
	if _, err := old.ReadAt(got, 0); err != nil && err != io.EOF || !bytes.Equal(got, files.data[15]) {
		t.Errorf("a reader with old addresses: %v", err)
	}
	files.verify(t, c)
	noLeaks(t, w, c)
}

// TestBadBlock: a block that was reported is looked at and rebuilt if it is bad, along with
// others of its span that prove bad then; one that is good stays where it is.
func TestBadBlock(t *testing.T) {
	w, c := newLargeWorld(t)
	id, data := putBytes(t, c, "f", 64<<10)
	s := spansOf(t, c, id)[0]
	w.Disk(eggs.DiskID(s.Blocks[0].Disk)).Corrupt(false)
	w.Disk(eggs.DiskID(s.Blocks[2].Disk)).Lose()
	bad := func(i int) *wire.BadBlock {
		return &wire.BadBlock{File: uint64(id), Offset: 0, Disk: s.Blocks[i].Disk, Block: s.Blocks[i].Block}
	}
	m := newCommand(c)
	m.Report(bad(1)) // is good
	m.Report(bad(2))
	st, err := m.once(nil)
	require.NoError(t, err)
	if st.Blocks == 0 || st.Lost != 0 {
		t.Errorf("%+v", st)
	}
	after := spansOf(t, c, id)
	if after[0].Blocks[1].Block != s.Blocks[1].Block || after[0].Blocks[2].Block == s.Blocks[2].Block {
		t.Error("the wrong block was replaced")
	}
	m.Report(bad(0))
	err = m.Once(bg, nil)
	require.NoError(t, err)
	collected(t, c)
	after = spansOf(t, c, id)
	for _, b := range after[0].Blocks {
		require.NoError(t, c.CheckBlock(bg, b))
	}
	reads(t, c, id, data)
}

// TestTooFewBlocks: a span with fewer than D good blocks is left alone and reported; what can be saved is.
func TestTooFewBlocks(t *testing.T) {
	w, c := newLargeWorld(t)
	id, _ := putBytes(t, c, "lost", 64<<10) // 4+2
	spans := spansOf(t, c, id)
	for _, b := range spans[0].Blocks[:3] {
		w.Disk(eggs.DiskID(b.Disk)).Lose()
		w.SetDisk(bg, c, eggs.DiskID(b.Disk), "retired")
	}
	small, data := putBytes(t, c, "small", 9000)
	reported := 0
	m := newLocal(c, repair.AllShards{}, repair.SchedulerConfig{Event: func(string, string) { reported++ }})
	st, err := m.once(nil)
	if err == nil || st.Lost == 0 || reported != 1 {
		t.Errorf("%+v %v, told %d times", st, err, reported)
	}
	memcluster.Check(t, c)
	reads(t, c, small, data)
}
