package gc_test

import (
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

func keepFor(d time.Duration) *wire.Policies {
	return &wire.Policies{Snapshot: &wire.SnapshotPolicy{KeepForNs: int64(d)}}
}

// TestVolumeKeepsByOwnPolicy: the snapshot policy above a volume has no effect in it, also after it is removed.
func TestVolumeKeepsByOwnPolicy(t *testing.T) {
	needs.Time(t)
	inBubble(t, memcluster.Policy(time.Hour, 0), func(t *testing.T, w *memcluster.World, c *client.Client) {
		volume := memcluster.MakeVolume(t, c, eggs.Root, "v", nil)
		memcluster.Put(t, c, memcluster.Mkdir(t, c, volume, "d"), "f", sharedSize)
		blocks := w.Blocks()
		require.NoError(t, c.SetPolicy(bg, eggs.Root, keepFor(0), 0))
		memcluster.Empty(t, c, volume)
		require.NoError(t, c.RemoveVolume(bg, eggs.Root, "v"))
		if collectAll(t, newCollector(c)); w.Blocks() != blocks {
			t.Fatalf("%d of %d blocks are kept", w.Blocks(), blocks)
		}
		time.Sleep(2 * time.Hour)
		collectAll(t, newCollector(c))
		w.NothingLeft(c)
	})
}

// TestAnchorOutlivesVolume: an anchor inherits from directories of its volume, and no name keeps those for it. An
// anchor that retained for longer than the root was never collected, since its policies could not be read.
func TestAnchorOutlivesVolume(t *testing.T) {
	needs.Time(t)
	inBubble(t, memcluster.Policy(0, 0), func(t *testing.T, w *memcluster.World, c *client.Client) {
		volume := memcluster.MakeVolume(t, c, eggs.Root, "v", nil)
		memcluster.Put(t, c, volume, "x", sharedSize)
		file, err := c.Link(bg, volume, "x", volume, "y")
		require.NoError(t, err)
		require.NoError(t, c.SetPolicy(bg, file.Anchor, keepFor(time.Hour), 0))
		memcluster.Put(t, c, file.Anchor, eggs.AnchorName, sharedSize) // the tag retains the first version
		memcluster.Empty(t, c, volume)
		require.NoError(t, c.RemoveVolume(bg, eggs.Root, "v"))
		collectAll(t, newCollector(c))
		if _, err := c.Stat(bg, volume); eggs.KindOf(err) != eggs.NotExist || w.Blocks() == 0 {
			t.Fatalf("the root: %v; %d blocks are kept", err, w.Blocks())
		}
		time.Sleep(2 * time.Hour)
		collectAll(t, newCollector(c))
		w.NothingLeft(c)
	})
}

// TestCopyOutlivesVolume: a removed volume keeps the spans that a copy elsewhere shares, and goes with that copy.
func TestCopyOutlivesVolume(t *testing.T) {
	inBubble(t, memcluster.Policy(0, 0), func(t *testing.T, w *memcluster.World, c *client.Client) {
		volume := memcluster.MakeVolume(t, c, eggs.Root, "v", nil)
		source := &client.Attr{ID: memcluster.Put(t, c, volume, "f", sharedSize), Size: sharedSize}
		blocks := w.Blocks()
		copied, err := c.CreateCopy(bg, source, eggs.Root, "copy", client.CreateOptions{})
		require.NoError(t, err)
		_, err = copied.Close(bg)
		require.NoError(t, err)
		memcluster.Empty(t, c, volume)
		require.NoError(t, c.RemoveVolume(bg, eggs.Root, "v"))
		if collectAll(t, newCollector(c)); w.Blocks() != blocks {
			t.Fatalf("%d of %d blocks are kept", w.Blocks(), blocks)
		}
		memcluster.Check(t, c)
		memcluster.Empty(t, c, eggs.Root)
		collectAll(t, newCollector(c))
		w.NothingLeft(c)
	})
}
