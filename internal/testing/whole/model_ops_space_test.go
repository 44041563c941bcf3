package whole

import (
	"errors"
	"path"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/space"
	"eggsfs/internal/maintenance/treewalk"
)

// `eggs du --retained` and `eggs volume separate`. The seeds of `make check` were chosen for other operations.
func init() {
	features = append(features, feature{operations: []operation{
		{name: "du-retained", by: operator, weight: 2, notIn: focusedSeeds, do: (*model).countAndPurge},
		{name: "separate", by: operator, notIn: focusedSeeds, do: (*model).separateVolumes},
	}})
}

// countAndPurge checks that DELETED is what `eggs gc --now` then removes.
func (m *model) countAndPurge() {
	dir := pick(m, modelDirs)
	m.awaitDrops(anyVersion)
	before := m.pastSizes()
	counter := space.Counter{Client: m.client, Past: true}
	r, err := counter.Count(m.ctx, space.Target{Dir: eggs.Root, Name: path.Base(dir)})
	m.must(err)
	m.purge(dir)
	var removed space.Tally
	after := m.pastSizes()
	for id, size := range before {
		if _, stays := after[id]; !stays {
			removed.Add(space.Tally{Files: 1, Bytes: size})
		}
	}
	m.note("counted %+v", r.Sums)
	if removed != r.Deleted {
		m.failf("%+v were counted as deleted in %s, and the purge has removed %+v", r.Deleted, dir, removed)
	}
}

// pastSizes returns the size of each deleted or replaced file of the model's directories.
func (m *model) pastSizes() map[versionID]int64 {
	sizes := map[versionID]int64{}
	w := treewalk.Walker{Client: m.client, Snapshots: true, Visit: func(e treewalk.Entry) error {
		if e.Snapshot && !e.ID.IsDir() {
			sizes[e.ID] = e.Attr.Size
		}
		return nil
	}}
	for _, dir := range modelDirs {
		m.must(w.Below(m.ctx, m.dirs[dir], dir))
	}
	m.must(w.Unnamed(m.ctx))
	return sizes
}

// separateVolumes must change no file, which the checks after the step verify.
func (m *model) separateVolumes() {
	m.touched = []string{}
	volumes, err := m.client.Volumes(m.ctx)
	m.must(err)
	for _, v := range volumes {
		moved, err := space.Separate(m.ctx, m.client, v.ID)
		m.must(err)
		m.note("%s: %+v", v.Path, moved.Tally)
		left, err := space.FindStranded(m.ctx, m.client, v.ID)
		m.must(err)
		if left.Files > 0 {
			m.failf("%s is separated, and still stores %+v for copies elsewhere", v.Path, left.Tally)
		}
	}
}

// checkSnapshotSize checks that the total of `eggs snapshot list --size` includes what a snapshot retains. The model
// does not know the snapshots of mirrors and stores, so it has no upper bound.
func (m *model) checkSnapshotSize(s snapshot) {
	all, err := m.client.NamedSnapshots(m.ctx, s.Root)
	m.must(err)
	sums, err := space.Exclusive(m.ctx, m.client, [][]client.NamedSnapshot{all})
	if errors.Is(err, client.ErrSnapshotRemoved) { // one has expired meanwhile
		return
	}
	m.must(err)
	retained := m.all(func(v version) bool {
		return !isCurrent(v) && v.anchor == 0 && slices.Contains(v.snapshots, s.Name)
	})
	if sums[0].Files < int64(len(retained)) {
		m.failf("%s retains %d old versions, but all snapshots of its directory only %+v", s.Name, len(retained), sums[0])
	}
}
