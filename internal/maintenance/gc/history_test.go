package gc_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestUnchangedHistoryIsNotRead: the daily visit of a directory read all its past names. Now it does so only after the
// directory or its policy has changed, and then it still finds what is due.
func TestUnchangedHistoryIsNotRead(t *testing.T) {
	inBubble(t, memcluster.Policy(0, 1), func(t *testing.T, w *memcluster.World, c *client.Client) {
		const names = 20
		dir := memcluster.Mkdir(t, c, eggs.Root, "d")
		for i := range names {
			memcluster.Put(t, c, dir, fmt.Sprint("f", i), 1)
			require.NoError(t, c.Unlink(bg, dir, fmt.Sprint("f", i), 0))
		}
		var scans atomic.Int32
		o := &watcher{Operator: w.Client(), saw: func(q *wire.ShardQuery) {
			if q.GetListSnapshots().GetAfter() != 0 {
				scans.Add(1)
			}
		}}
		visit := func(when string, scanned bool, left int) {
			t.Helper()
			scans.Store(0)
			w.Advance(25 * time.Hour)
			_, err := gc.NewCollector(gc.Config{Client: o}).CollectAll(bg)
			require.NoError(t, err)
			if past, _ := versions(t, c, dir); past != left || scanned != (scans.Load() > 0) {
				t.Errorf("%s: %d versions are left after %d further pages", when, past, scans.Load())
			}
		}
		collectAll(t, newCollector(c))
		visit("nothing has changed", false, names)
		memcluster.Put(t, c, dir, "f0", 1)
		visit("a name has a newer version", true, names-1)
		visit("nothing has changed again", false, names-1)
		require.NoError(t, c.SetPolicy(bg, eggs.Root, memcluster.Policy(0, 0), 0))
		time.Sleep(client.PolicyKeep)
		visit("the inherited policy keeps nothing", true, 0)
	})
}
