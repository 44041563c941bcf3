package repair_test

import (
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestRetainedFiles: files that only a snapshot retains are moved off a disk and rewritten like any others: one in a
// removed directory, one before a hidden marker, and a part whose spans a deleted file holds.
func TestRetainedFiles(t *testing.T) {
	w, c := newLargeWorld(t)
	require.NoError(t, c.SetPolicy(bg, eggs.Root, &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}, 0))
	sub := memcluster.Mkdir(t, c, eggs.Root, "sub")
	part := memcluster.Put(t, c, eggs.Root, "part", 1<<16)
	ids := []eggs.InodeID{part, memcluster.Put(t, c, sub, "f", 1<<16), memcluster.Put(t, c, eggs.Root, "f", 1<<16)}
	_, err := c.MakeSnapshot(bg, eggs.Root, "s", client.SnapshotOptions{})
	require.NoError(t, err)
	memcluster.Put(t, c, eggs.Root, "f", 10)
	root := uint64(eggs.Root)
	_, err = c.Shard(bg, eggs.Root.Shard(), &wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{}}},
		&wire.Verb{Verb: &wire.Verb_JoinFile{JoinFile: &wire.JoinFile{Dir: root, Name: "part", Target: uint64(part)}}},
		&wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: &wire.LinkFile{Dir: root, Name: "joined"}}})
	require.NoError(t, err)
	memcluster.Empty(t, c, eggs.Root)
	collected(t, c)

	setParity(t, c, eggs.Root, 7, 3)
	if _, failed := rewrite(t, repair.RewriteConfig{Client: c}, "/"); len(failed) > 0 {
		t.Errorf("the rewrite has failed: %v", failed)
	}
	wantParity(t, c, "7+3", ids...)
	disk := eggs.DiskID(spansOf(t, c, part)[0].Blocks[0].Disk)
	w.SetDisk(bg, c, disk, "draining")
	_, err = newCommand(c).once([]eggs.DiskID{disk})
	require.NoError(t, err)
	if n := on(t, c, ids, disk); n > 0 {
		t.Errorf("%d blocks are left on the disk", n)
	}
	collected(t, c)
	for _, id := range ids {
		reads(t, c, id, make([]byte, 1<<16))
	}
	memcluster.Check(t, w.Client())
}
