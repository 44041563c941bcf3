package raftlog

import (
	"bytes"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// heldLog has a group 0 that applies everything, and other groups that have stopped with unapplied entries.
type heldLog struct {
	*Log
	t       *testing.T
	stopped int // groups
	entries int // of each
	size    int // of an entry
	durable [eggs.Groups]uint64
}

func (l *heldLog) entry(group int, index uint64) *raft.Log {
	return &raft.Log{Index: index, Term: 1, Data: bytes.Repeat([]byte{byte(group + int(index))}, l.size)}
}

func (l *heldLog) stopGroups() {
	for g := 1; g <= l.stopped; g++ {
		for i := range uint64(l.entries) {
			require.NoError(l.t, l.Group(eggs.GroupID(g)).StoreLog(l.entry(g, i+1)))
		}
		l.durable[g] = 1
	}
}

func (l *heldLog) write(entries int) {
	batch := make([]*raft.Log, entries)
	for i := range batch {
		l.durable[0]++
		batch[i] = l.entry(0, l.durable[0])
	}
	require.NoError(l.t, l.Group(0).StoreLogs(batch))
}

func (l *heldLog) truncate(tail int64) (freed int64) {
	freed, err := l.Truncate(tail, &l.durable)
	require.NoError(l.t, err)
	return freed
}

// check fails unless a log has all entries of the stopped groups.
func (l *heldLog) check(in *Log) {
	l.t.Helper()
	for g := 1; g <= l.stopped; g++ {
		for i := range uint64(l.entries) {
			var got raft.Log
			if err := in.Group(eggs.GroupID(g)).GetLog(i+1, &got); err != nil || !bytes.Equal(got.Data, l.entry(g, i+1).Data) {
				l.t.Fatalf("entry %d of group %d: %v", i+1, g, err)
			}
		}
	}
}

// A group with more than 64 unapplied entries, or 256 KiB of them, kept the log from ever being truncated.
func TestStoppedGroupDoesNotHoldLog(t *testing.T) {
	log := openTestLog(t, filepath.Join(t.TempDir(), "raft.log"), Options{NoSync: true})
	defer log.Close()
	l := &heldLog{Log: log, t: t, stopped: 2, entries: 300, size: 64 << 10}
	l.stopGroups()
	held, largest := l.Bytes(), int64(0)
	for range seed.Sample(t, 160, 1024) { // MiB
		l.write(16)
		if largest = max(largest, l.Bytes()); l.Bytes() > DefaultLimit && l.durable[0]%128 == 0 {
			l.truncate(DefaultTail)
		}
	}
	if largest > 2*held+DefaultLimit {
		t.Errorf("the log had %d MiB, of which stopped groups need %d", largest>>20, held>>20)
	}
	l.check(log)
}

// Stopped groups that need more than the log's limit must not push each other out of the tail forever.
func TestIdleLogIsNotRewritten(t *testing.T) {
	log := openTestLog(t, filepath.Join(t.TempDir(), "raft.log"), Options{NoSync: true})
	defer log.Close()
	l := &heldLog{Log: log, t: t, stopped: 8, entries: 200, size: 2 << 10}
	l.stopGroups()
	l.write(4000)
	if l.truncate(256<<10) == 0 {
		t.Error("nothing was freed")
	}
	before := l.Stats().Commits
	for range 5 {
		l.truncate(256 << 10)
	}
	if n := l.Stats().Commits - before; n > 1 {
		t.Errorf("%d more commits", n)
	}
	l.check(log)
}

// A rewritten entry voids its group's later ones. So a power loss at any step must find all of them old, or all new.
func TestPowerFailsWhileHeldEntriesMove(t *testing.T) {
	needs.Time(t)
	dir := t.TempDir()
	path, mem := filepath.Join(dir, "raft.log"), vfs.NewCrashableMem()
	require.NoError(t, mem.MkdirAll(dir, 0o700))
	syncTo(t, mem, dir)
	var mu sync.Mutex // the log file does not change while an image is taken
	var images []image
	watching, chance := false, seed.Rand(t, 0)
	take := func() {
		mu.Lock()
		defer mu.Unlock()
		if watching {
			clone := mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: len(images) % 3 * 50, RNG: chance})
			images = append(images, image{bolt: usedPages(t, path), mem: clone})
		}
	}
	o := Options{NoSync: true, segment: 8 << 20, fs: stepFS{mem, take}}
	o.move = func(f func() error) error {
		mu.Lock()
		defer mu.Unlock()
		return f()
	}
	l := &heldLog{Log: openTestLog(t, path, o), t: t, stopped: 2, entries: 80, size: batchBytes / 64} // a frame each
	l.stopGroups()
	for range 6 {
		l.write(64)
	}
	l.moveEverything()
	mu.Lock()
	watching = true
	mu.Unlock()
	freed := l.truncate(64 << 10)
	take()
	mu.Lock()
	watching = false
	mu.Unlock()
	l.Close()
	if freed == 0 || len(images) < 4 {
		t.Fatalf("%d bytes were freed, in %d steps", freed, len(images))
	}
	for _, m := range images {
		require.NoError(t, os.WriteFile(path, m.bolt, 0o600))
		after := openTestLog(t, path, Options{NoSync: true, segment: 8 << 20, fs: m.mem, MustExist: true})
		l.check(after)
		if last, _ := after.Group(0).LastIndex(); last != l.durable[0] {
			t.Errorf("the running group ends at %d, not %d", last, l.durable[0])
		}
		after.Close()
	}
}
