package fsck_test

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/fsck"
	"eggsfs/internal/node"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/wait"
)

// join starts one more node, with the data folder given.
func (w *world) join(data string) *node.Node {
	w.Helper()
	cfg := w.config()
	cfg.Data, cfg.BlockServices, cfg.KeyFile = data, -1, filepath.Join(w.data, "cluster.key")
	for _, n := range w.c.Routes().Nodes {
		cfg.Join = append(cfg.Join, n.Address)
	}
	n, err := node.Start(cfg)
	w.must(err)
	w.Cleanup(n.Close)
	return n
}

// spread waits until each of n nodes has a replica of each group.
func (w *world) spread(n int) {
	w.Helper()
	wait.NoError(w, fmt.Sprint(n, " replicas of each group"), func() error {
		s, err := w.c.ClusterStatus(w.ctx)
		if err != nil { // nodes that create hundreds of replicas on a busy machine answer late
			return err
		}
		voters := 0
		for _, st := range s.Nodes {
			for _, g := range st.Groups {
				voters += len(g.Voters)
			}
		}
		if voters != n*n*eggs.Groups {
			return fmt.Errorf("the nodes report %d voters", voters)
		}
		return nil
	})
}

// TestReplicas: replicas with the same log must have the same state, or a change of leader would change files. While
// clients write, all replicas are compared and none differs. A replica that was changed without raft is reported
// with its node. A node that is down makes the check incomplete. The status has the finding, also after a
// restart; it used to stay healthy.
func TestReplicas(t *testing.T) {
	needs.Time(t)
	w := start(t)
	file := w.file(w.mkdir(eggs.Root, "d"), "x", 60_000)
	w.join(t.TempDir())
	data := t.TempDir()
	third := w.join(data)
	w.spread(3)

	ctx, cancel := context.WithCancel(w.ctx)
	var load sync.WaitGroup
	for i := range 8 {
		dir := w.mkdir(eggs.Root, fmt.Sprint("busy", i))
		load.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				if f, err := w.c.Create(ctx, dir, fmt.Sprint(i, n%10), client.CreateOptions{Mode: 0o644}); err == nil {
					f.Close(ctx)
				}
			}
		})
	}
	for range 3 {
		if r := w.check(false); r.Found() > 0 || strings.Contains(fmt.Sprint(r.Unchecked), "compared") {
			t.Errorf("while clients write: %v %q", faults(r), r.Unchecked)
		}
	}
	cancel()
	load.Wait()

	var id string
	for _, n := range w.c.Routes().Nodes {
		if n.Address == third.Addr() {
			id = eggs.NodeID(n.Id).String()
		}
	}
	third.Close()
	if r := w.check(false); r.Found() > 0 || !strings.Contains(fmt.Sprint(r.Unchecked), "the replicas of node "+id) {
		t.Errorf("a node is down: %v %q", faults(r), r.Unchecked)
	}
	if n := (&world{TB: t, data: data}).damageSpans(file); n != 1 {
		t.Fatalf("%d spans", n)
	}
	third = w.join(data)
	w.spread(3)
	r, err := fsck.RunAndRecord(w.ctx, fsck.Config{Client: w.c}, false)
	w.must(err)
	third.Close()
	if got := w.join(data).NodeStatus().Check; len(got.GetFindings()) == 0 {
		t.Errorf("after a restart the record is %v", got)
	}
	st, err := w.c.ClusterStatus(w.ctx)
	w.must(err)
	got := fmt.Sprint(st.Problems)
	if strings.Count(got, "replicas-differ") != 1 || !strings.Contains(got, id[:8]+" differ") {
		t.Errorf("the problems are %s", got)
	}
	for _, f := range r.Faults {
		if f.Invariant == 32 && f.Count == 1 && strings.HasSuffix(f.Examples[0], " at node "+id) {
			return
		}
	}
	for _, f := range r.Faults {
		t.Log(f.Examples)
	}
	t.Errorf("a replica of node %s was changed: %v %q", id, faults(r), r.Unchecked)
}
