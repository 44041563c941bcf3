package blockd

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// TestScrubbedDisk: the scrubber sees the blocks of each shard, in segments and in files. Damage that it finds raises
// no alarm here, since the block may belong to no file.
func TestScrubbedDisk(t *testing.T) {
	r := newRig(t, 1)
	p, d := r.dial(), scrubbed{r.disk(0), r.server}
	want := map[eggs.ShardID][]eggs.BlockID{1: nil}
	for shard, blocks := range map[eggs.ShardID]uint64{0: 1, 2: 18, 255: 1} {
		for n := range blocks {
			id, size := eggs.MakeBlockID(shard, n+1), pageSize
			if n == 1 {
				size = directBytes
			}
			require.NoError(t, p.put(d.s.id, id, pattern(id, size)))
			want[shard] = append(want[shard], id)
		}
	}
	verify := func(id eggs.BlockID) error {
		size, _, err := d.Stat(id)
		if err != nil {
			return err
		}
		return d.Verify(id, size)
	}
	for shard, ids := range want {
		if got, err := d.List(shard); err != nil || !slices.Equal(got, ids) {
			t.Errorf("shard %d: %v, %v", shard, got, err)
		}
		for _, id := range ids {
			require.NoError(t, verify(id))
		}
	}
	large := want[2][1]
	for _, size := range []int64{directBytes / 2, 0} {
		require.NoError(t, os.Truncate(r.file(0, large), size))
		wantKind(t, verify(large), eggs.Corrupt)
	}
	require.NoError(t, os.Remove(r.file(0, large)))
	wantKind(t, verify(large), eggs.NotExist)
	_, err := d.List(2)
	require.NoError(t, err)
	if st := r.status(0); st.Blocks != 19 || st.Error != "" || r.server.Stats()[0].Corrupt != 0 {
		t.Errorf("%v, %+v", st, r.server.Stats()[0])
	}
}

// TestScrubOfDyingDisk: blocks that the scrub can't read count against their disk, which then gets no new ones. A
// directory that can't be read is damage too.
func TestScrubOfDyingDisk(t *testing.T) {
	var f faults
	r := newRig(t, 1, inFiles, func(c *Config) { c.Disks[0].fault = f.check })
	p, d := r.dial(), scrubbed{r.disk(0), r.server}
	for id := eggs.BlockID(1); id <= maxUnreadable; id++ {
		require.NoError(t, p.put(d.s.id, id<<8, pattern(id, pageSize)))
	}
	f.set("open", dirOf(0), unix.EBADMSG)
	_, err := d.List(0)
	wantKind(t, err, eggs.Corrupt)
	for id := eggs.BlockID(1); id <= maxUnreadable; id++ {
		if st := r.status(0); !st.Writable {
			t.Fatal(id, st)
		}
		wantKind(t, d.Verify(id<<8, pageSize), eggs.Corrupt)
	}
	if st, n := r.status(0), r.server.Stats()[0]; st.Writable || n.Unreadable != maxUnreadable {
		t.Fatal(st, n)
	}
}

// TestStartListsChangedDirectories: a start lists only the directories that have changed since the counts were saved.
func TestStartListsChangedDirectories(t *testing.T) {
	var listed atomic.Int32
	r := newRig(t, 1, inFiles, func(c *Config) {
		c.Scrub = ScrubConfig{Enabled: true, Start: make(chan struct{})} // it never scrubs
		c.Disks[0].countsFrom = 1
		c.Disks[0].fault = func(op, name string) error {
			if op == "open" && strings.HasPrefix(name, blocksName+"/") && len(name) == len(dirOf(0)) {
				listed.Add(1)
			}
			return nil
		}
	})
	p, root := r.dial(), r.config.Disks[0].Path
	for n := range uint64(6) {
		id := eggs.MakeBlockID(eggs.ShardID(n%3), n+1)
		require.NoError(t, p.put(r.disk(0).id, id, pattern(id, pageSize)))
		require.NoError(t, os.Chtimes(filepath.Join(root, dirOf(id.Shard())), time.Time{}, time.Unix(1e9, 0)))
	}
	restart := func(change func(), blocks uint64, lists int32) {
		t.Helper()
		r.stop()
		change()
		listed.Store(0)
		r.start()
		wait.Until(t, "the blocks are counted", func() bool {
			l := &r.disk(0).shards[2]
			l.Lock()
			defer l.Unlock()
			return l.counted
		})
		if got := r.status(0).Blocks; got != blocks || listed.Load() != lists {
			t.Errorf("%d blocks after %d listings, want %d after %d", got, listed.Load(), blocks, lists)
		}
	}
	restart(func() {}, 6, 0)
	restart(func() { require.NoError(t, os.Remove(r.file(0, eggs.MakeBlockID(1, 2)))) }, 5, 1)
	restart(func() { require.NoError(t, os.Truncate(filepath.Join(root, countsName), 100)) }, 5, 3)
}
