package raftlog

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// The file of a log that was long once kept its size forever. A start rewrites it, with all that counts.
func TestLogFileShrinks(t *testing.T) {
	path := filepath.Join(t.TempDir(), "raft.log")
	o := Options{NoSync: true, moveStart: 1}
	l := openTestLog(t, path, o)
	const entries, left = 400, 10
	for n := range uint64(entries) {
		require.NoError(t, storeNumbered(l, n+1, 8000))
	}
	wait.Until(t, "all is in the file", func() bool { return size(t, path) > entries*8000 })
	var durable [eggs.Groups]uint64
	durable[2] = entries - left
	_, err := l.Truncate(1, &durable)
	require.NoError(t, err)
	wait.Until(t, "what does not count is gone", func() bool { return l.Stats().Removals > 0 })
	l.Close()
	before := size(t, path)
	o.MustExist, o.shrinkFrom = true, 1<<40
	l = openTestLog(t, path, o)
	l.Close()
	if now := size(t, path); now < before {
		t.Fatalf("a file that is not large was rewritten: %d bytes, %d before", now, before)
	}
	require.NoError(t, os.WriteFile(path+".small", []byte("of a start that was killed"), 0o600))
	for range 2 {
		o.shrinkFrom = 1
		l = openTestLog(t, path, o)
		for n := uint64(entries - left); n <= entries; n++ {
			var e raft.Log
			if err := l.Group(2).GetLog(n, &e); err != nil || e.Term != n || binary.BigEndian.Uint64(e.Data) != n {
				t.Fatal(n, err, e.Term)
			}
		}
		l.Close()
	}
	if now := size(t, path); now > before/4 {
		t.Fatalf("%d bytes, %d before", now, before)
	}
}

func size(t *testing.T, path string) int64 {
	t.Helper()
	i, err := os.Stat(path)
	require.NoError(t, err)
	return i.Size()
}
