package blockd

import (
	"bytes"
	"slices"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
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

// Whichever call of a start finds no space or no descriptor, the disk is in service after the node's next attempt.
func TestShortageAtEveryCallOfStart(t *testing.T) {
	for errno, ops := range map[unix.Errno][]string{
		unix.ENOSPC: {"write", "truncate", "sync", "rename", "remove", "punch"},
		unix.EMFILE: {"open"},
	} {
		t.Run(errno.Error(), func(t *testing.T) {
			for call := int64(1); ; call++ {
				var left atomic.Int64
				r, d := usedRig(t, func(op, name string) error {
					if slices.Contains(ops, op) && left.Add(-1) == 0 {
						t.Logf("call %d fails: %s %s", call, op, name)
						return errno
					}
					return nil
				})
				left.Store(call)
				r.start()
				if left.Swap(0) > 0 {
					if call == 1 {
						t.Fatal("no call has failed")
					}
					return
				}
				if len(r.server.Unopened()) > 0 {
					_, err := r.server.Attach(r.config.Disks[0])
					require.NoError(t, err)
				}
				wantInService(t, r, d)
			}
		})
	}
}
