package gc_test

import (
	"slices"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// play makes thin versions from a full minute on: c has content, e is empty, and a space waits for a minute.
func (x *changes) play(script string) {
	x.t.Helper()
	time.Sleep(time.Minute - time.Duration(x.groupTime())%time.Minute + time.Second)
	for _, step := range script {
		if step == ' ' {
			time.Sleep(time.Minute)
			continue
		}
		w, err := x.c.Create(bg, x.dir, x.name, client.CreateOptions{Mode: 0o644})
		require.NoError(x.t, err)
		if step == 'c' {
			_, err = w.Write([]byte("content"))
			require.NoError(x.t, err)
		}
		if n := len(x.all); n > 0 {
			w.(client.FileWriter).Succeed(client.Succession{First: x.all[0].id, Follows: x.all[n-1].id})
		}
		_, err = w.Close(bg)
		require.NoError(x.t, err)
		x.all = append(x.all, changed{id: w.ID()})
	}
}

// Thinning used to erase the last content of a file that was emptied by accident. Versions must predict the result.
func TestThinKeepsContentBeforeEmpty(t *testing.T) {
	needs.Time(t)
	for script, want := range map[string][]int{
		"ccce":     {0, 2, 3},
		"ccceee":   {0, 2, 5},
		"ccce c":   {0, 2, 3, 4},
		"cccec":    {0, 4},
		"ceee":     {0, 3},
		"ccececee": {0, 5, 7},
		"cce ecce": {0, 1, 2, 5, 6},
	} {
		t.Run(script, func(t *testing.T) {
			inBubble(t, memcluster.Policy(time.Hour, 0), func(t *testing.T, _ *memcluster.World, c *client.Client) {
				x := &changes{t: t, c: c, dir: eggs.Root, name: "f"}
				x.play(script)
				versions, err := c.Versions(bg, x.dir, x.name)
				require.NoError(t, err)
				for i, v := range versions {
					if stays := v.To == 0 || v.Until > v.To+eggs.Time(eggs.ThinAfter); stays != slices.Contains(want, i) {
						t.Errorf("version %d is said to stay: %t", i, stays)
					}
				}
				for range 2 {
					time.Sleep(eggs.ThinAfter + time.Minute)
					collectAll(t, newCollector(c))
					x.wantLeft(want)
				}
			})
		})
	}
}

// The content and the empty version that stays may be on different pages of a long name.
func TestThinKeepsContentAcrossPages(t *testing.T) {
	inBubble(t, memcluster.Policy(time.Hour, 0), func(t *testing.T, _ *memcluster.World, c *client.Client) {
		(&changes{t: t, c: c, dir: eggs.Root, name: "f"}).replace(1100, false)
		x := &changes{t: t, c: c, dir: eggs.Root, name: "f"}
		x.play("cccceeeeeee")
		time.Sleep(eggs.ThinAfter + time.Minute)
		_, err := newCollector(&watcher{Operator: short{c}, saw: func(q *wire.ShardQuery) {
			if l := q.GetListSnapshots(); l.GetSince() != 0 {
				l.Limit = 3
			}
		}}).CollectDir(bg, x.dir)
		require.NoError(t, err)
		left := slices.DeleteFunc(x.left(), func(id eggs.InodeID) bool {
			return !slices.ContainsFunc(x.all, func(v changed) bool { return v.id == id })
		})
		if want := []eggs.InodeID{x.all[0].id, x.all[3].id, x.all[10].id}; !slices.Equal(left, want) {
			t.Errorf("%v are left, want %v", left, want)
		}
	})
}

// Early thinning used to erase that content after 15 seconds.
func TestEarlyThinningKeepsContentBeforeEmpty(t *testing.T) {
	inBubble(t, memcluster.Policy(time.Hour, 0), func(t *testing.T, _ *memcluster.World, c *client.Client) {
		x := &changes{t: t, c: c, dir: eggs.Root, name: "f"}
		g := gc.NewCollector(gc.Config{
			Client: sized{c, 0, 30 << 20},
			Leads:  func(s eggs.ShardID) bool { return s == x.dir.Shard() },
		})
		var wg sync.WaitGroup
		wg.Go(func() { g.Run(t.Context()) })
		t.Cleanup(wg.Wait)
		x.play("cccee")
		time.Sleep(44 * time.Second)
		x.wantLeft([]int{0, 2, 4})
	})
}
