package space_test

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/space"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/testtree"
	"eggsfs/wire"
)

const mib = 1 << 20

func copyFile(ctx context.Context, t *testing.T, c *client.Client, id, dir eggs.InodeID, name string, exact bool) eggs.InodeID {
	t.Helper()
	o := client.CreateOptions{Copy: client.CopyOptions{Exact: exact, Budget: client.NewCopyBudget()}}
	source, err := c.Stat(ctx, id)
	require.NoError(t, err)
	w, err := c.CreateCopy(ctx, &source, dir, name, o)
	require.NoError(t, err)
	_, err = w.Close(ctx)
	require.NoError(t, err)
	return w.ID()
}

// clone copies a volume as the CSI driver does.
func clone(t *testing.T, c *client.Client, volume eggs.InodeID) eggs.InodeID {
	to := memcluster.MakeVolume(t, c, eggs.Root, "clone", nil)
	changes, err := treesync.Diff(t.Context(), treesync.Tree{View: c, Root: to}, treesync.Tree{View: c, Root: volume},
		treesync.DiffOptions{})
	require.NoError(t, err)
	defer changes.Close()
	require.NoError(t, treesync.Apply(t.Context(), changes, treesync.Destination{Client: c, Dir: to},
		treesync.ApplyOptions{Source: c, Content: treesync.SharedSpans{Client: c}, FlattenVolumes: true, Clone: true}))
	return to
}

// wantStored checks what the shards charge a volume, in whole MiB.
func wantStored(t *testing.T, c *client.Client, volume eggs.InodeID, want uint64) {
	t.Helper()
	var sum uint64
	for shard := range uint32(eggs.Shards) {
		list := &wire.ShardQuery_ListStored{ListStored: &wire.ListStored{}}
		ans, err := c.Query(t.Context(), &wire.ShardQuery{Shard: shard, Query: list})
		require.NoError(t, err)
		for i, v := range ans.GetListStored().GetVolumes() {
			if v == uint64(volume) {
				sum += ans.GetListStored().Bytes[i]
			}
		}
	}
	if sum/mib != want {
		t.Errorf("the volume stores %d bytes, want %d MiB", sum, want)
	}
}

// TestCopyOutOfLimitedVolume: the copies shared the blocks of the volume, which stayed full after it was emptied.
func TestCopyOutOfLimitedVolume(t *testing.T) {
	w, c := newCluster(t)
	ctx := t.Context()
	volume := memcluster.MakeVolume(t, c, eggs.Root, "v", &wire.Policies{Stored: &wire.StoredPolicy{MaxBytes: 9 * mib}})
	file := memcluster.Put(t, c, volume, "f", 2*mib)
	data, blocks := testtree.Read(t, c, file), w.Blocks()
	copyFile(ctx, t, c, file, volume, "inside", false)
	linked, err := c.Link(ctx, volume, "f", volume, "link")
	require.NoError(t, err)
	copyFile(ctx, t, c, file, linked.Anchor, eggs.AnchorName, false)
	claim := clone(t, c, volume)
	if w.Blocks() != blocks {
		t.Errorf("copies within the volume and a clone have made %d blocks of %d", w.Blocks(), blocks)
	}
	moved := copyFile(ctx, t, c, file, eggs.Root, "moved", false)
	memcluster.Empty(t, c, volume)
	memcluster.Empty(t, c, claim)
	purge(t, c, space.Target{})
	_, err = gc.NewCollector(gc.Config{Client: c}).CollectAll(ctx)
	require.NoError(t, err)
	wantStored(t, c, volume, 0)
	if !bytes.Equal(testtree.Read(t, c, moved), data) {
		t.Error("the copy has other content")
	}
}

// TestSeparate: a charge moves only if the volume has no use for the spans, and gives no access to their holder.
func TestSeparate(t *testing.T) {
	w, c := newCluster(t)
	ctx := t.Context()
	from, to := memcluster.MakeVolume(t, c, eggs.Root, "from", nil), memcluster.MakeVolume(t, c, eggs.Root, "to", nil)
	var holder, copied eggs.InodeID
	var data []byte
	for i, dirs := range [][]eggs.InodeID{{eggs.Root, from}, {to, eggs.Root}, {to}} {
		holder = memcluster.Put(t, c, from, "f", (2+i)*mib)
		data = testtree.Read(t, c, holder)
		for _, dir := range dirs {
			copied = copyFile(ctx, t, c, holder, dir, fmt.Sprint(i), false)
		}
	}
	require.NoError(t, c.Unlink(ctx, from, "f", 0))
	purge(t, c, inRoot("from"))
	if all, err := space.Nameless(ctx, c); err != nil || all != (space.Tally{Files: 3, Bytes: 9 * mib}) {
		t.Errorf("nameless: %+v, %v", all, err)
	}
	if s, err := space.FindStranded(ctx, c, from); err != nil || s.Bytes != 7*mib || len(s.Users) != 3 {
		t.Errorf("stranded: %+v, %v", s, err)
	}
	wantStored(t, c, from, 9)
	for _, want := range []int64{7 * mib, 0} {
		if s, err := space.Separate(ctx, c, from); err != nil || s.Bytes != want {
			t.Errorf("separated %+v, want %d bytes: %v", s, want, err)
		}
	}
	wantStored(t, c, from, 2)
	wantStored(t, c, to, 4)
	memcluster.Check(t, c)

	tenant := w.ConfinedClient(to, client.Options{})
	if _, err := tenant.Stat(ctx, holder); eggs.KindOf(err) != eggs.NotExist {
		t.Errorf("a key of the charged volume asks for the holder: %v", err)
	}
	if !bytes.Equal(testtree.Read(t, tenant, copied), data) {
		t.Error("the copy has other content")
	}
	memcluster.Empty(t, c, to)
	purge(t, c, inRoot("to"))
	_, err := gc.NewCollector(gc.Config{Client: c}).CollectAll(ctx)
	require.NoError(t, err)
	wantStored(t, c, to, 0)
}

// TestSeparateMany needs several pages and several requests for one shard.
func TestSeparateMany(t *testing.T) {
	needs.Time(t)
	_, c := newCluster(t)
	ctx := t.Context()
	volume := memcluster.MakeVolume(t, c, eggs.Root, "v", nil)
	for range 105 {
		file := memcluster.Put(t, c, volume, "f", 300<<10)
		for range 10 {
			copyFile(ctx, t, c, file, eggs.Root, "copy", true)
		}
	}
	memcluster.Empty(t, c, volume)
	purge(t, c, inRoot("v"))
	if s, err := space.Separate(ctx, c, volume); err != nil || s.Files != 105 || len(s.Users) != 1050 {
		t.Errorf("%d files with %d copies are separated: %v", s.Files, len(s.Users), err)
	}
	wantStored(t, c, volume, 0)
}
