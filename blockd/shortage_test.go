package blockd

import (
	"bytes"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// usedRig returns a stopped server whose disk has block 1 and a tombstone for block 2.
func usedRig(t *testing.T, fault func(op, name string) error) (*rig, eggs.DiskID) {
	r := newRig(t, 1, func(c *Config) { c.Disks[0].fault = fault })
	p, d := r.dial(), r.disk(0).id
	require.NoError(t, p.put(d, 1, pattern(1, pageSize)))
	require.NoError(t, p.put(d, 2, pattern(2, pageSize)))
	require.NoError(t, p.erase(d, 2, 0))
	r.config.Disks[0].Want = d
	r.stop()
	return r, d
}

// wantInService checks that the disk of usedRig reads, writes and erases, and remembers that after a restart.
func wantInService(t *testing.T, r *rig, d eggs.DiskID) {
	t.Helper()
	if st := r.measured()[0]; !st.Writable || st.Error != "" {
		t.Fatal(st)
	}
	p := r.dial()
	require.NoError(t, p.put(d, 3, pattern(3, pageSize)))
	require.NoError(t, p.erase(d, 4, 0))
	r.restart()
	for _, id := range []eggs.BlockID{1, 3} {
		got, _, err := r.dial().get(d, id, pageSize, 0, pageSize)
		require.NoError(t, err)
		if !bytes.Equal(got, pattern(id, pageSize)) {
			t.Fatalf("block %d has other bytes", id)
		}
	}
	for _, id := range []eggs.BlockID{2, 4} {
		wantKind(t, r.dial().put(d, id, pattern(id, pageSize)), eggs.Stale)
	}
}

// Copy-on-write file systems need space even to overwrite or shrink a file. A disk that starts full is read, and is
// written again without a restart once it has space.
func TestStartOnFullDisk(t *testing.T) {
	for _, op := range []string{"write", "truncate", "sync"} {
		t.Run(op, func(t *testing.T) {
			var f faults
			r, d := usedRig(t, f.check)
			f.set(op, journalName, unix.ENOSPC)
			r.start()
			_, _, err := r.dial().get(d, 1, pageSize, 0, pageSize)
			require.NoError(t, err)
			wantKind(t, r.dial().erase(d, 4, 0), eggs.NoSpace)
			f.set("", "", nil)
			wantInService(t, r, d)
		})
	}
}

// shortage makes calls fail for lack of space or descriptors, from one call on until it ends.
type shortage struct {
	t     *testing.T
	errno unix.Errno
	ops   []string
	from  int64 // the first call that fails
	on    atomic.Bool
	calls atomic.Int64
}

func (s *shortage) check(op, name string) error {
	if !s.on.Load() || !slices.Contains(s.ops, op) {
		return nil
	}
	n := s.calls.Add(1)
	if n == s.from {
		s.t.Logf("calls fail from %s %s on", op, name)
	}
	if n < s.from {
		return nil
	}
	return s.errno
}

// during runs f with the shortage.
func (s *shortage) during(f func()) {
	s.on.Store(true)
	defer s.on.Store(false)
	f()
}

// eachShortage runs a test for each call that it makes during a shortage.
func eachShortage(t *testing.T, test func(*testing.T, *shortage)) {
	for errno, ops := range map[unix.Errno][]string{
		unix.ENOSPC: {"write", "truncate", "sync", "rename", "remove", "punch"},
		unix.EMFILE: {"open"},
	} {
		for from := range int64(100) { // the limit ends the loop if -run selects no subtest
			s := &shortage{errno: errno, ops: ops, from: from + 1}
			t.Run(fmt.Sprint(unix.ErrnoName(errno), s.from), func(t *testing.T) {
				s.t = t
				test(t, s)
			})
			if s.t != nil && s.calls.Load() < s.from {
				break
			}
		}
	}
}

// Wherever in a start a shortage begins, the disk is in service after the shortage and the node's next attempt.
func TestShortageDuringStart(t *testing.T) {
	needs.Time(t)
	eachShortage(t, func(t *testing.T, s *shortage) {
		r, d := usedRig(t, s.check)
		if s.during(r.start); s.calls.Load() == 0 {
			t.Fatal("no call could have failed")
		}
		if len(r.server.Unopened()) > 0 {
			_, err := r.server.Attach(r.config.Disks[0])
			require.NoError(t, err)
		}
		r.disk(0).segments.Wait()
		wait.Until(t, "the block is counted", func() bool { return r.status(0).Blocks == 1 })
		wantInService(t, r, d)
	})
}

// The same for a rewrite of the journal. After its rename, an erasure that was appended to the open file would be
// proved, and forgotten at the next start.
func TestShortageDuringJournalRewrite(t *testing.T) {
	needs.Time(t)
	eachShortage(t, func(t *testing.T, s *shortage) {
		r, d := usedRig(t, s.check)
		r.start()
		p, j := r.dial(), r.disk(0).journal
		require.NoError(t, p.put(d, 5, pattern(5, pageSize)))
		for range 8 {
			require.NoError(t, p.erase(d, 2, 0))
		}
		forceRewrite(j)
		s.during(func() {
			for range 2 {
				if err := p.erase(d, 5, 0); err != nil && !disk.IsShortage(err) {
					t.Fatal(err)
				}
			}
		})
		j.writing.Lock()
		count := j.count
		j.writing.Unlock()
		if s.calls.Load() < s.from && count > 8 {
			t.Fatal("the journal was not rewritten")
		}
		require.NoError(t, p.erase(d, 5, 0))
		wantInService(t, r, d)
		wantKind(t, r.dial().put(d, 5, pattern(5, pageSize)), eggs.Stale)
	})
}

// forceRewrite has the journal rewritten from eight records on.
func forceRewrite(j *journal) {
	j.writing.Lock()
	defer j.writing.Unlock()
	j.rewrite, j.least = 8, 8
}

// A process that was killed, or an attempt to open that failed, leaves unlinks that are not durable. A rewrite must
// sync their directories before it forgets the records.
func TestRewriteSyncsEarlierUnlinks(t *testing.T) {
	const id = eggs.BlockID(5)
	var synced atomic.Bool
	r := newRig(t, 1, inFiles, func(c *Config) {
		c.Disks[0].fault = func(op, name string) error {
			if op == "sync" && name == dirOf(id.Shard()) {
				synced.Store(true)
			}
			return nil
		}
	})
	d := r.disk(0).id
	require.NoError(t, r.dial().put(d, id, pattern(id, pageSize)))
	require.NoError(t, r.dial().erase(d, id, 0))
	r.restart()
	synced.Store(false)
	forceRewrite(r.disk(0).journal)
	for range 8 {
		require.NoError(t, r.dial().erase(d, id+1, 0))
	}
	if !synced.Load() {
		t.Fatal("the directory of the erased block was not synced")
	}
}
