package raftlog

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// TestLogOfAnotherPageSize: a log opens under a kernel whose page size differs from that of the kernel that created it.
// An arm64 node did not start after its system had changed between pages of 64 and 4 KiB.
func TestLogOfAnotherPageSize(t *testing.T) {
	for _, size := range []int{4 << 10, 64 << 10} {
		path := filepath.Join(t.TempDir(), "raft.log")
		ms, _ := smallLog(t, path)
		o := boltOptions()
		o.NoSync, o.PageSize = true, size
		from, err := bbolt.Open(path, 0o600, boltOptions())
		require.NoError(t, err)
		to, err := bbolt.Open(path+".copy", 0o600, o)
		require.NoError(t, err)
		require.NoError(t, errors.Join(bbolt.Compact(to, from, 0), to.Close(), from.Close()))
		require.NoError(t, os.Rename(path+".copy", path))

		r := seed.Rand(t, 1)
		for range 2 { // the second time with what the first has written
			l := openTestLog(t, path, Options{NoSync: true, segment: smallSegment})
			for i, m := range ms {
				m.check(t, l.Group(eggs.GroupID(i)), 1)
				m.step(t, r, l.Group(eggs.GroupID(i)))
			}
			l.moveEverything()
			l.Close()
		}
	}
}
