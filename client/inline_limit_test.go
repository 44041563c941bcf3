package client_test

import (
	"fmt"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
)

// Small files filled the data directories, and then nothing could be written although the disks were empty.
func TestSmallFilesAvoidLowShard(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	w.SetLowSpace(eggs.Root.Shard())
	c := w.Client()
	check := func(dir eggs.InodeID, size int, inBlocks bool) {
		t.Helper()
		before := w.Blocks()
		if memcluster.Put(t, c, dir, fmt.Sprint(size), size); w.Blocks() > before != inBlocks {
			t.Errorf("a file of %d bytes has %d blocks", size, w.Blocks()-before)
		}
	}
	check(eggs.Root, 256, false)
	check(eggs.Root, 257, true)
	memcluster.Apart(t, c, eggs.Root)
	check(memcluster.Mkdir(t, c, eggs.Root, "d"), 4000, false)
	w.SetFull(c, true)
	c = w.Client() // with the new cluster map
	check(eggs.Root, 4000, false)
}
