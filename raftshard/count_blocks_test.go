package raftshard

import (
	"encoding/binary"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// lookupCounter is a Tx with only Get and Set, which counts its lookups.
type lookupCounter struct {
	statestore.Tx
	values  map[string][]byte
	lookups int
}

func (c *lookupCounter) Set(key, value []byte) { c.values[string(key)] = value }

func (c *lookupCounter) Get(key []byte) ([]byte, bool) {
	c.lookups++
	v, ok := c.values[string(key)]
	return v, ok
}

// The first blocks of a file that the entry constructed cost no lookup, unless a disk repeats. Later ones add to them.
func TestCountBlocksOfNewFile(t *testing.T) {
	const file = eggs.InodeID(7)
	tx := &lookupCounter{values: map[string][]byte{}}
	a := &apply{tx: tx, constructed: file}
	a.countBlocks(file, []*wire.Block{{Disk: 1}, {Disk: 2}, {Disk: 3}, {Disk: 1}}, true)
	if tx.lookups != 1 {
		t.Errorf("%d lookups, want 1", tx.lookups)
	}
	a.countBlocks(file, []*wire.Block{{Disk: 2}}, true)
	for disk, want := range map[uint64]uint32{1: 2, 2: 2, 3: 1} {
		if got := binary.BigEndian.Uint32(tx.values[string(key2(tableDisk, disk, file))]); got != want {
			t.Errorf("disk %d: %d blocks, want %d", disk, got, want)
		}
	}
}
