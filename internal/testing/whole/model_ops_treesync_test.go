package whole

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/treesync"
)

// `eggs snapshot diff` and `eggs snapshot restore`.
func init() {
	features = append(features, feature{operations: []operation{
		{name: "diff-snapshot", do: (*model).diffSnapshot},
		{name: "restore-snapshot", by: operator, cost: 1, do: (*model).restoreSnapshots},
	}})
}

func (m *model) treeOf(s snapshot) treesync.Tree {
	return treesync.Tree{View: m.client.InSnapshot(s.NamedSnapshot), Root: s.Root}
}

// restorable formats the attributes that a diff compares and a restore sets, except for link counts.
func restorable(a client.Attr) string {
	if a.ID.IsDir() {
		a.Size, a.Mtime = 0, 0
	}
	return fmt.Sprintf("mode=%o owner=%d:%d size=%d mtime=%d xattrs=%q", a.Mode, a.UID, a.GID, a.Size, a.Mtime, a.Xattrs)
}

// diffSnapshot compares a snapshot with another of the same directory, or with the live tree.
func (m *model) diffSnapshot() {
	if m.touched = []string{}; len(m.snapshots) == 0 {
		return
	}
	from, to := m.someSnapshot(), m.someSnapshot()
	newer := m.treeOf(to)
	if from.Root != to.Root || from.Name == to.Name {
		if from.Root != eggs.Root && !slices.Contains(slices.Collect(maps.Values(m.dirs)), from.Root) {
			return // it is removed
		}
		m.awaitDrops(anyVersion)
		attrs, err := describe(m.ctx, m.client, from.Root)
		m.must(err)
		to, newer = snapshot{attrs: attrs}, treesync.Tree{View: m.client, Root: from.Root}
	}
	m.note("from %s to %q", from.Name, to.Name)
	changes, err := treesync.Diff(m.ctx, m.treeOf(from), newer, treesync.DiffOptions{})
	m.must(err)
	defer changes.Close()
	got := map[string][2]eggs.InodeID{}
	for c, err := range changes.All() {
		if m.must(err); c.Kind == treesync.Renamed && from.attrs["/"+c.OldPath].ID != c.New.ID {
			m.failf("%q was not renamed from %q", c.Path, c.OldPath)
		}
		got["/"+c.Path] = [2]eggs.InodeID{c.Old.ID, c.New.ID}
	}
	if want := changesBetween(from.attrs, to.attrs); !maps.Equal(got, want) {
		m.failf("the diff has %v, and should have %v", got, want)
	}
}

// changesBetween returns the old and the new inode of each path that has changed.
func changesBetween(from, to description) map[string][2]eggs.InodeID {
	changed := map[string][2]eggs.InodeID{}
	for _, d := range []description{from, to} {
		for p := range d {
			a, b := from[p], to[p]
			if a.ID != b.ID || restorable(a) != restorable(b) || !a.ID.IsDir() && max(a.Links, 1) != max(b.Links, 1) {
				changed[p] = [2]eggs.InodeID{a.ID, b.ID}
			}
		}
	}
	return changed
}

// restoreSnapshots restores a snapshot into a new directory, and another one over it. It then purges that directory,
// whose files share the spans of retained ones.
func (m *model) restoreSnapshots() {
	if len(m.snapshots) == 0 {
		return
	}
	const name = "restored"
	dir, err := m.client.Mkdir(m.ctx, eggs.Root, name, client.CreateOptions{Mode: 0o755})
	m.must(err)
	for range 2 {
		s := m.someSnapshot()
		m.note("%s", s.Name)
		changes, err := treesync.Diff(m.ctx, treesync.Tree{View: m.client, Root: dir.ID}, m.treeOf(s), treesync.DiffOptions{})
		m.must(err)
		m.must(treesync.Apply(m.ctx, changes, treesync.Destination{Client: m.client, Dir: dir.ID}, treesync.ApplyOptions{
			Source: m.client, Content: treesync.SharedSpans{Client: m.client}, FlattenVolumes: true,
		}))
		changes.Close()
		m.checkRestored(dir.ID, s)
	}
	m.must(m.client.RemoveAll(m.ctx, dir.ID))
	m.must(m.client.Rmdir(m.ctx, eggs.Root, name))
	_, err = gc.NewCollector(gc.Config{Client: m.client}).CollectNow(m.ctx, eggs.Root, name)
	m.must(err)
}

// checkRestored compares a tree with a snapshot: names, attributes, contents, and which names are links of one file.
func (m *model) checkRestored(dir eggs.InodeID, s snapshot) {
	got, err := describe(m.ctx, m.client, dir)
	m.must(err)
	if got, want := slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(s.attrs)); !slices.Equal(got, want) {
		m.failf("the restored %s has %q, and should have %q", s.Name, got, want)
	}
	for p, a := range got {
		if got, want := restorable(a), restorable(s.attrs[p]); got != want {
			m.failf("the restored %s of %s has %s, and should have %s", p, s.Name, got, want)
		}
		if a.ID.IsDir() {
			continue
		}
		if data, err := readFile(m.ctx, m.client, a.ID); err != nil || !bytes.Equal(data, s.data[p]) {
			m.failf("the restored %s of %s does not read back: %v", p, s.Name, err)
		}
		for other, b := range got {
			if linked := s.attrs[p].ID == s.attrs[other].ID; linked != (a.ID == b.ID) {
				m.failf("the restored %s and %s of %s should be links of one file: %t", p, other, s.Name, linked)
			}
		}
	}
}
