package gc_test

import (
	"slices"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// backUp records a backup of the present state.
func (x *changes) backUp(node uint64, finished bool) {
	now := int64(x.groupTime())
	steps := []*wire.PutBackup{{Node: node, Times: slices.Repeat([]*wire.BackupTime{{First: now, Last: now}}, eggs.Shards)}}
	if finished {
		steps = append(steps, &wire.PutBackup{Node: node, Finished: true})
	}
	for _, step := range steps {
		_, err := x.c.CDC(bg, &wire.CdcRequest{Op: &wire.CdcRequest_PutBackup{PutBackup: step}})
		require.NoError(x.t, err)
	}
}

// A restore gave EIO for files that were being changed: their versions had been thinned out after ten minutes.
func TestThinningSparesBackups(t *testing.T) {
	needs.Time(t)
	for _, retained := range []int{1, 1100} { // the second name is thinned page by page
		inBubble(t, memcluster.Policy(100*time.Hour, 0), func(t *testing.T, w *memcluster.World, c *client.Client) {
			x, g := &changes{t: t, c: c, dir: eggs.Root, name: "db"}, newCollector(c)
			x.replace(retained, false)
			var named []eggs.InodeID
			for i, step := range []struct {
				node     uint64
				finished bool
				spared   []int // steps
			}{
				{0, true, []int{0}},
				{1, true, []int{0, 1}},
				{1, true, []int{0, 1, 2}},
				{1, false, []int{0, 1, 2, 3}},
				{1, false, []int{0, 1, 2, 4}},
				{1, true, []int{0, 2, 5}},
			} {
				x.replace(3, true)
				x.backUp(step.node, step.finished)
				named = append(named, x.last().id)
				x.replace(3, true)
				time.Sleep(time.Hour)
				collectAll(t, g)
				want := x.stay(x.groupTime())
				for _, n := range step.spared {
					want = append(want, named[n])
				}
				slices.Sort(want)
				if got := x.left(); !slices.Equal(got, want) {
					t.Fatalf("step %d: %v are left, want %v", i, got[retained:], want[retained:])
				}
			}
			w.Advance(100 * time.Hour)
			for range 2 {
				_, err := g.CollectDir(bg, x.dir)
				require.NoError(t, err)
			}
			if got := x.left(); len(got) != 1 {
				t.Errorf("%d versions are left after the retention period, want 1", len(got))
			}
		})
	}
}

// However many nodes make backups or fail to, the record stays bounded and keeps finished ones.
func TestRecordedBackupsAreBounded(t *testing.T) {
	inBubble(t, memcluster.Policy(0, 0), func(t *testing.T, _ *memcluster.World, c *client.Client) {
		x := &changes{t: t, c: c, dir: eggs.Root}
		var ends []int64
		for node := range uint64(60) {
			x.backUp(node, node < 30)
			ends = append(ends, int64(x.groupTime()))
		}
		ans, err := c.QueryCDC(bg, &wire.CdcQuery{Query: &wire.CdcQuery_ListBackups{ListBackups: &wire.ListBackups{}}})
		require.NoError(t, err)
		var nodes []int
		for _, b := range ans.Backups {
			node, _ := slices.BinarySearch(ends, b.First)
			nodes = append(nodes, node)
		}
		if want := []int{0, 23, 24, 25, 26, 27, 28, 29, 53, 54, 55, 56, 57, 58, 59}; !slices.Equal(nodes, want) {
			t.Errorf("the backups of nodes %v are recorded, want %v", nodes, want)
		}
	})
}

// KEPT UNTIL showed the end of the retention period for versions that went after ten minutes.
func TestVersionsLastAsListed(t *testing.T) {
	inBubble(t, memcluster.Policy(100*time.Hour, 3), func(t *testing.T, w *memcluster.World, c *client.Client) {
		x := &changes{t: t, c: c, dir: eggs.Root, name: "db"}
		for i := range 20 {
			x.replace(2, i%7 != 0)
			w.Advance(25 * time.Second)
		}
		listed, err := c.Versions(bg, x.dir, x.name)
		require.NoError(t, err)
		w.Advance(eggs.ThinAfter)
		collectAll(t, newCollector(c))
		left, now := x.left(), x.groupTime()
		for i, v := range listed[:len(listed)-1] {
			if promised := v.Until > now || v.Last; promised != slices.Contains(left, v.Target) {
				t.Errorf("version %d: listed as retained: %t, and retained: %t", i, promised, !promised)
			}
		}
	})
}
