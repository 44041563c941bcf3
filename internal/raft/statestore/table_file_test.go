package statestore

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"eggsfs/internal/testing/require"
)

// callCounter counts the writes to a file, and notes how many bytes it had at its last sync.
type callCounter struct {
	vfs.File
	writes, size, synced int
}

func (c *callCounter) Write(b []byte) (int, error) {
	c.writes, c.size = c.writes+1, c.size+len(b)
	return len(b), nil
}

func (c *callCounter) Sync() error                { c.synced = c.size; return nil }
func (c *callCounter) SyncData() error            { return c.Sync() }
func (c *callCounter) SyncTo(int64) (bool, error) { return true, c.Sync() }

// TestTableFile: a table's blocks are written in few calls, and each kind of sync covers all of them.
func TestTableFile(t *testing.T) {
	const blocks, block = 1000, 4000
	for name, sync := range map[string]func(tableFile) error{
		"Sync": tableFile.Sync, "SyncData": tableFile.SyncData,
		"SyncTo": func(f tableFile) error { _, err := f.SyncTo(1); return err },
	} {
		var work background
		c := &callCounter{}
		f := newTableFile(c, &work)
		for range blocks {
			_, err := f.Write(make([]byte, block))
			require.NoError(t, err)
		}
		require.NoError(t, sync(f))
		if c.writes != 16 || c.synced != blocks*block || work.wrote.Load() != blocks*block {
			t.Errorf("%s: %d writes, %d bytes synced, %d counted", name, c.writes, c.synced, work.wrote.Load())
		}
	}
}
