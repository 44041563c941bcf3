package gc_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// sized reports the free space of a disk of 100 bytes, and how many bytes of its own each file has.
type sized struct {
	client.Operator
	free, own uint64
}

func (s sized) Routes() *wire.Routes {
	return &wire.Routes{Protocol: wire.MaxVersion, Disks: []*wire.RouteDisk{{Node: 1, Capacity: 100, Free: s.free}}}
}

func (s sized) Query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	ans, err := s.Operator.Query(ctx, q)
	if x := ans.GetGetExtents(); x != nil {
		x.Extents = []*wire.Extent{{Holder: q.GetGetExtents().File, Size: s.own}, {Holder: 1, Size: 1 << 30}}
	}
	return ans, err
}

// TestEarlyThinning: the versions of one file filled the disks, since all of them stayed for ten minutes. The file has
// versions 0 to 4 at first, of which a named snapshot has version 2, and versions 5 and 6 half a minute later.
func TestEarlyThinning(t *testing.T) {
	all := []int{0, 1, 2, 3, 4, 5, 6}
	for name, test := range map[string]struct {
		free, own   uint64
		removed     bool
		soon, later []int // the versions that are left 14 s and 44 s after the last one
	}{
		"space is short":                 {0, 30 << 20, false, []int{0, 2, 4, 5, 6}, []int{0, 2, 6}},
		"a mount finds the file removed": {0, 30 << 20, true, []int{0, 2, 4, 5, 6}, []int{0, 2, 4, 5, 6}},
		"there is space":                 {50, 30 << 20, false, all, all},
		"the versions are small":         {0, 1 << 20, false, all, all},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, memcluster.Policy(time.Hour, 0), func(t *testing.T, _ *memcluster.World, c *client.Client) {
				x := &changes{t: t, c: c, dir: eggs.Root, name: "db"}
				g := gc.NewCollector(gc.Config{
					Client: sized{c, test.free, test.own},
					Leads:  func(s eggs.ShardID) bool { return s == x.dir.Shard() },
				})
				var wg sync.WaitGroup
				wg.Go(func() { g.Run(t.Context()) })
				t.Cleanup(wg.Wait)
				time.Sleep(time.Minute - time.Duration(x.groupTime())%time.Minute + time.Second)
				x.replace(3, true)
				s, err := c.MakeSnapshot(bg, x.dir, "s", client.SnapshotOptions{})
				require.NoError(t, err)
				x.replace(2, true)
				time.Sleep(30 * time.Second)
				x.replace(2, true)
				if test.removed {
					x.remove()
				}
				time.Sleep(14 * time.Second)
				x.wantLeft(test.soon)
				time.Sleep(30 * time.Second)
				x.wantLeft(test.later)
				if e, err := c.InSnapshot(s).Lookup(bg, x.dir, x.name); err != nil || e.Target != x.all[2].id {
					t.Errorf("the snapshot has %v, %v; want %v", e.Target, err, x.all[2].id)
				}
			})
		})
	}
}

// wantLeft checks which versions have not been destroyed, by their indexes.
func (x *changes) wantLeft(want []int) {
	x.t.Helper()
	var got []int
	for i, v := range x.all {
		if _, err := x.c.Stat(bg, v.id); eggs.KindOf(err) != eggs.NotExist {
			got = append(got, i)
		}
	}
	if !slices.Equal(got, want) {
		x.t.Errorf("versions %v are left, want %v", got, want)
	}
}
