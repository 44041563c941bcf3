package whole

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/keys"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/wire"
)

// Clones and deletions of whole volumes, with the steps of the CSI controller (cmd/eggscsi/controller).
func init() {
	features = append(features, feature{operations: []operation{
		{name: "clone-volumes", by: operator, weight: 2, cost: 2, do: (*model).cloneAndDeleteVolumes},
	}})
}

// cloneRetention is the snapshot policy of the clones.
const cloneRetention = 5 * time.Second

// clonedVolume is a volume in the root, with a key of the same name.
type clonedVolume struct {
	name string
	id   eggs.InodeID
}

// cloneAndDeleteVolumes makes a chain of three clones from a snapshot of the model. The first is deleted while the third
// is filled, and while the collector, repair and rewrite work on the spans that all share. In the end the nodes' own
// collectors must free all three.
func (m *model) cloneAndDeleteVolumes() {
	dir := pick(m, append([]string{modelVolume}, modelDirs...))
	name := m.snapshotName()
	m.makeSnapshot(m.dirs[dir], name, dir, dir)
	first, second, third := m.newClone(), m.newClone(), m.newClone()
	m.fillInterrupted(first, m.snapshots[name])

	own := m.content()
	m.asTenant(first.name, func() {
		_, err := m.upload(first.id, "own", version{}, 0, own)
		m.must(err)
		_, err = m.client.Link(m.ctx, first.id, "own", first.id, "link")
		m.must(err)
	})
	data := maps.Clone(m.snapshots[name].data)
	data["/own"], data["/link"] = own, own
	ofFirst := m.snapshotOfClone(first, data)
	m.fillInterrupted(second, ofFirst)
	m.must(m.client.RemoveSnapshot(m.ctx, ofFirst.NamedSnapshot))
	ofSecond := m.snapshotOfClone(second, data)
	blocks := m.blocksOf(ofFirst.attrs["/own"].ID)

	m.setLayout(first, pick(m, layouts))
	m.setLayout(second, pick(m, layouts))
	time.Sleep(client.PolicyKeep)
	if m.rng.IntN(2) == 0 {
		m.loseSegments()
	}
	m.concurrently(
		func() error { return m.deleteClone(first) },
		func() error { return m.fillClone(m.ctx, third, ofSecond) },
		func() error { return m.rewriteClone(first) },
		func() error { return m.rewriteClone(second) },
		func() error {
			_, err := gc.NewCollector(gc.Config{Client: m.client}).CollectAll(m.ctx)
			return err
		},
	)
	m.must(m.client.RemoveSnapshot(m.ctx, ofSecond.NamedSnapshot))
	time.Sleep(cloneRetention + 2*gcInterval)
	m.settle()
	m.checkRestored(second.id, ofSecond)
	m.checkRestored(third.id, ofSecond)

	ofThird, err := describe(m.ctx, m.client, third.id)
	m.must(err)
	blocks = slices.Concat(blocks, m.blocksOf(ofSecond.attrs["/own"].ID), m.blocksOf(ofThird["/own"].ID))
	m.concurrently(func() error { return m.deleteClone(second) }, func() error { return m.deleteClone(third) })
	m.awaitFreed(blocks, ofFirst.attrs, ofSecond.attrs, ofThird)
}

func (m *model) newClone() clonedVolume {
	name := fmt.Sprintf("clone%x", m.rng.Uint32())
	v := clonedVolume{name, m.makeVolume(name)}
	policy := &wire.SnapshotPolicy{KeepForNs: int64(cloneRetention)}
	m.must(m.client.SetPolicy(m.ctx, v.id, &wire.Policies{Snapshot: policy}, 0))
	return v
}

func (m *model) setLayout(v clonedVolume, k *wire.SpanClass) {
	m.note("%s gets %v", v.name, k)
	classes := []*wire.SpanClass{{MaxSize: eggs.MaxSpan, D: k.D, P: k.P}}
	m.must(m.client.SetPolicy(m.ctx, v.id, &wire.Policies{Span: &wire.SpanPolicy{Classes: classes}}, 0))
}

// snapshotOfClone creates a snapshot that is not one of the model's, of a volume with these contents.
func (m *model) snapshotOfClone(v clonedVolume, data map[string][]byte) snapshot {
	s, err := m.client.MakeSnapshot(m.ctx, v.id, v.name, client.SnapshotOptions{})
	m.must(err)
	attrs, err := describe(m.ctx, m.client, v.id)
	m.must(err)
	return snapshot{s, attrs, data}
}

func (m *model) fillClone(ctx context.Context, v clonedVolume, s snapshot) error {
	changes, err := treesync.Diff(ctx, treesync.Tree{View: m.client, Root: v.id}, m.treeOf(s), treesync.DiffOptions{})
	if err != nil {
		return err
	}
	defer changes.Close()
	return treesync.Apply(ctx, changes, treesync.Destination{Client: m.client, Dir: v.id}, treesync.ApplyOptions{
		Source: m.client, Content: treesync.SharedSpans{Client: m.client}, FlattenVolumes: true, Clone: true,
	})
}

// fillInterrupted fills a volume in two attempts, of which the first may end early.
func (m *model) fillInterrupted(v clonedVolume, s snapshot) {
	ctx, cancel := context.WithTimeout(m.ctx, time.Duration(m.rng.Int64N(int64(20*time.Millisecond))))
	defer cancel()
	m.note("%s from %s: %v", v.name, s.Name, m.fillClone(ctx, v, s))
	time.Sleep(time.Second)                                                       // for the requests that are under way
	m.must(m.client.Unfinished(m.ctx, v.id, func(u client.UnfinishedFile) error { // it would expire only after 2 h
		m.note("%s is unfinished", u.Path)
		return m.client.Discard(m.ctx, u.ID)
	}))
	m.must(m.fillClone(m.ctx, v, s))
	m.checkRestored(v.id, s)
}

func (m *model) deleteClone(v clonedVolume) error {
	if err := keys.Revoke(m.ctx, m.client, v.name); err != nil {
		return err
	}
	if err := m.client.RemoveAll(m.ctx, v.id); err != nil {
		return err
	}
	return m.client.RemoveVolume(m.ctx, eggs.Root, v.name)
}

// rewriteClone may fail for single files, since others with a different policy share their spans.
func (m *model) rewriteClone(v clonedVolume) error {
	err := repair.NewRewriter(repair.NewWorker(m.client, repair.WorkerConfig{Rate: -1}), repair.RewriteConfig{
		Client: m.client, Failed: func(p string, _ bool, err error) { m.note("rewrite of %s: %v", p, err) },
	}).Run(m.ctx, "/"+v.name)
	if errors.Is(err, eggs.NotExist) {
		return nil
	}
	return err
}

// concurrently starts each task after a random delay, and waits for all.
func (m *model) concurrently(tasks ...func() error) {
	var g errgroup.Group
	for _, task := range tasks {
		delay := time.Duration(m.rng.Int64N(int64(10 * time.Millisecond)))
		g.Go(func() error { time.Sleep(delay); return task() })
	}
	m.must(g.Wait())
}

func (m *model) blocksOf(file eggs.InodeID) (all []*wire.Certificate) {
	for _, s := range m.spansOf(version{id: file}) {
		all = append(all, s.Blocks...)
	}
	return all
}

// awaitFreed waits until some blocks, and the files of some trees, are gone.
func (m *model) awaitFreed(blocks []*wire.Certificate, trees ...description) {
	m.await("the nodes have freed the deleted volumes", func() error {
		for _, tree := range trees {
			for p, a := range tree {
				if _, err := m.client.Stat(m.ctx, a.ID); !a.ID.IsDir() && !errors.Is(err, eggs.NotExist) {
					return fmt.Errorf("%s (%v) is left: %v", p, a.ID, err)
				}
			}
		}
		for _, b := range blocks {
			if err := m.client.CheckBlock(m.ctx, b); !errors.Is(err, eggs.NotExist) {
				return fmt.Errorf("block %x is left: %v", b.Block, err)
			}
		}
		return nil
	})
}
