package repair_test

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// newUnbalancedWorld is nodes of four disks of which only the first two could be written
// when its files were made.
func newUnbalancedWorld(t *testing.T, nodes int) (*memcluster.World, *client.Client, fileSet) {
	t.Helper()
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{Nodes: nodes, Disks: 4}, memcluster.Policy(0, 0))
	openNodes(w, c, 2)
	return w, c, putFiles(t, c, 6, 9000, 60_000)
}

// openNodes has the first n nodes take blocks, and the others not.
func openNodes(w *memcluster.World, c client.Operator, n int) {
	for _, d := range w.Disks() {
		state := "draining"
		if slices.Contains(w.Nodes[:n], d.Node) {
			state = ""
		}
		w.SetDisk(bg, c, d.ID, state)
	}
}

// unbalanced counts the spans with too many blocks in a failure domain.
func unbalanced(t testing.TB, w *memcluster.World, c client.Operator, ids []eggs.InodeID) (n int) {
	t.Helper()
	p := repair.NewPlacement(w.Routes())
	for _, s := range spansOf(t, c, ids...) {
		if p.Unbalanced(s) {
			n++
		}
	}
	return n
}

// TestSpread: what was written while a node was away has a share of blocks on it after its return, with as few moves as
// that needs; a second pass finds nothing to do.
func TestSpread(t *testing.T) {
	w, c, files := newUnbalancedWorld(t, 3)
	if n := unbalanced(t, w, c, files.ids); n != 0 {
		t.Fatalf("%d spans are unbalanced though two nodes are all there is", n)
	}
	m := newCommand(c)
	st, err := m.spreadAll()
	require.NoError(t, err)
	if st.Blocks != 0 {
		t.Errorf("%+v: moved though there was nowhere to go", st)
	}
	openNodes(w, c, 3)
	n := unbalanced(t, w, c, files.ids)
	if n == 0 {
		t.Fatal("nothing is unbalanced")
	}
	st, err = m.spreadAll()
	require.NoError(t, err)
	if int(st.Spread) != n || st.Rebuilt != 0 || st.Failed != 0 || st.Blocks > 2*st.Spread {
		t.Errorf("%+v of %d unbalanced spans", st, n)
	}
	spread(t, w, c, files.ids)
	again, err := m.spreadAll()
	require.NoError(t, err)
	if again != st {
		t.Errorf("%+v, and once more %+v", st, again)
	}
	collected(t, c)
	files.verify(t, c)
	noLeaks(t, w, c)
}

// TestSpreadNotInAnOutage: blocks of a node that is unreachable are not rebuilt elsewhere because it has too many of
// them: it may come back.
func TestSpreadNotInAnOutage(t *testing.T) {
	w, c, files := newUnbalancedWorld(t, 4)
	openNodes(w, c, 4)
	for _, n := range w.Nodes[:2] {
		n.Declare(false)
	}
	w.Publish()
	if unbalanced(t, w, c, files.ids) == 0 {
		t.Fatal("nothing is unbalanced")
	}
	st, err := newCommand(c).spreadAll()
	require.NoError(t, err)
	if st.Blocks != 0 {
		t.Errorf("%+v: blocks of nodes that are away were moved", st)
	}
}

// TestSpreadByTwo: two that spread the same spans at the same time, as when leadership moves,
// end with them spread, not moved to and fro, and nothing leaked.
func TestSpreadByTwo(t *testing.T) {
	needs.Time(t)
	w, c, files := newUnbalancedWorld(t, 3)
	openNodes(w, c, 3)
	var wg sync.WaitGroup
	for range 3 {
		wg.Go(func() {
			if _, err := newCommand(w.Client()).spreadAll(); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	spread(t, w, c, files.ids)
	st, err := newCommand(c).spreadAll()
	require.NoError(t, err)
	if st.Blocks != 0 {
		t.Errorf("%+v: there was something left to move", st)
	}
	collected(t, c)
	files.verify(t, c)
	noLeaks(t, w, c)
}

// TestRunSpreads: a repairer that runs notices by itself that a node is back, spreads what is
// unbalanced in the shards that it leads, and says so.
func TestRunSpreads(t *testing.T) {
	w, c, files := newUnbalancedWorld(t, 3)
	var reported atomic.Bool
	m := newLocal(c, repair.AllShards{}, repair.SchedulerConfig{
		Interval: 20 * time.Millisecond, GrowthDelay: 100 * time.Millisecond,
		Event: func(_, text string) {
			if strings.Contains(text, "spread ") {
				reported.Store(true)
			}
		},
	})
	background(t, m.Run)
	openNodes(w, c, 3)
	wait.Until(t, "an event says that spans were spread", reported.Load)
	// The disks return one by one, so the first event may be of a pass that had only some of them.
	wait.Until(t, "no span is unbalanced", func() bool { return unbalanced(t, w, c, files.ids) == 0 })
	spread(t, w, c, files.ids)
	files.verify(t, c)
}
