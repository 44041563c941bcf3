package repair_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/repair"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/wait"
)

// newUnbalancedWorld is nodes of four disks of which only the first two could be written
// when its files were made.
func newUnbalancedWorld(t *testing.T, nodes int) (*memcluster.World, *client.Client, []eggs.InodeID, [][]byte) {
	t.Helper()
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{Nodes: nodes, Disks: 4}, memcluster.Policy(0, 0))
	openNodes(w, c, 2)
	var ids []eggs.InodeID
	var want [][]byte
	for i := range 6 {
		id, data := putBytes(t, c, fmt.Sprint("f", i), 9000+60_000*i)
		ids, want = append(ids, id), append(want, data)
	}
	return w, c, ids, want
}

// openNodes has the first n nodes take blocks, and the others not.
func openNodes(w *memcluster.World, c client.Operator, n int) {
	for i, node := range w.Nodes {
		for _, d := range w.Disks() {
			switch {
			case d.Node != node:
			case i < n:
				w.SetDisk(bg, c, d.ID, "")
			default:
				w.SetDisk(bg, c, d.ID, "draining")
			}
		}
	}
}

// unbalanced counts the spans with too many blocks in a failure domain.
func unbalanced(t testing.TB, w *memcluster.World, c client.Operator, ids []eggs.InodeID) (n int) {
	t.Helper()
	p := repair.NewPlacement(w.Routes())
	for _, id := range ids {
		spans, _, err := c.BlockSpans(bg, id, 0)
		must(t, err)
		for _, s := range spans {
			if p.Unbalanced(s) {
				n++
			}
		}
	}
	return n
}

// TestSpread: what was written while a node was away has a share of blocks on it after its return,
// with as few moves as that needs; a second look finds nothing to do.
func TestSpread(t *testing.T) {
	w, c, ids, want := newUnbalancedWorld(t, 3)
	if n := unbalanced(t, w, c, ids); n != 0 {
		t.Fatalf("%d spans are unbalanced though two nodes are all there is", n)
	}
	m := repair.NewMigrator(repair.MigratorConfig{Client: c, Rate: -1})
	st, err := m.Balance(bg)
	must(t, err)
	if st.Blocks != 0 {
		t.Errorf("%+v: moved though there was nowhere to go", st)
	}
	openNodes(w, c, 3)
	n := unbalanced(t, w, c, ids)
	if n == 0 {
		t.Fatal("nothing is unbalanced")
	}
	st, err = m.Balance(bg)
	must(t, err)
	if int(st.Balanced) != n || st.Rebuilt != 0 || st.Failed != 0 || st.Blocks > 2*st.Balanced {
		t.Errorf("%+v of %d unbalanced spans", st, n)
	}
	spread(t, w, c, ids)
	again, err := m.Balance(bg)
	must(t, err)
	if again != st {
		t.Errorf("%+v, and once more %+v", st, again)
	}
	collected(t, c)
	for i, id := range ids {
		reads(t, c, id, want[i])
	}
	memcluster.Empty(t, c, eggs.Root)
	collected(t, c)
	w.NothingLeft(c)
}

// TestSpreadNotInAnOutage: blocks of a node that is out of reach are not made anew
// elsewhere because it has too many of them: it may come back.
func TestSpreadNotInAnOutage(t *testing.T) {
	w, c, ids, _ := newUnbalancedWorld(t, 4)
	openNodes(w, c, 4)
	for _, n := range w.Nodes[:2] {
		n.Declare(false)
	}
	w.Publish()
	if unbalanced(t, w, c, ids) == 0 {
		t.Fatal("nothing is unbalanced")
	}
	m := repair.NewMigrator(repair.MigratorConfig{Client: c, Rate: -1})
	st, err := m.Balance(bg)
	must(t, err)
	if st.Blocks != 0 {
		t.Errorf("%+v: blocks of nodes that are away were moved", st)
	}
}

// TestSpreadByTwo: two that spread the same spans at the same time, as when leadership moves,
// end with them spread, not moved to and fro, and nothing leaked.
func TestSpreadByTwo(t *testing.T) {
	w, c, ids, want := newUnbalancedWorld(t, 3)
	openNodes(w, c, 3)
	var wg sync.WaitGroup
	for range 3 {
		wg.Go(func() {
			m := repair.NewMigrator(repair.MigratorConfig{Client: w.Client(), Rate: -1})
			if _, err := m.Balance(bg); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	spread(t, w, c, ids)
	st, err := repair.NewMigrator(repair.MigratorConfig{Client: c, Rate: -1}).Balance(bg)
	must(t, err)
	if st.Blocks != 0 {
		t.Errorf("%+v: there was something left to move", st)
	}
	collected(t, c)
	for i, id := range ids {
		reads(t, c, id, want[i])
	}
	memcluster.Empty(t, c, eggs.Root)
	collected(t, c)
	w.NothingLeft(c)
}

// TestRunSpreads: a repairer that runs notices by itself that a node is back, spreads what is
// unbalanced in the shards that it leads, and says so.
func TestRunSpreads(t *testing.T) {
	w, c, ids, want := newUnbalancedWorld(t, 3)
	var mu sync.Mutex
	var events []string
	m := repair.NewMigrator(repair.MigratorConfig{
		Client: c, Rate: -1, Interval: 20 * time.Millisecond, GrowthDelay: 100 * time.Millisecond,
		Event: func(_, text string) {
			mu.Lock()
			defer mu.Unlock()
			events = append(events, text)
		},
	})
	ctx, cancel := context.WithCancel(bg)
	var wg sync.WaitGroup
	wg.Go(func() { m.Run(ctx) })
	defer wg.Wait()
	defer cancel()
	told := func() string {
		mu.Lock()
		defer mu.Unlock()
		return strings.Join(events, "\n")
	}
	openNodes(w, c, 3)
	wait.Until(t, "an event says that spans were spread", func() bool { return strings.Contains(told(), "spread ") })
	spread(t, w, c, ids)
	for i, id := range ids {
		reads(t, c, id, want[i])
	}
}
