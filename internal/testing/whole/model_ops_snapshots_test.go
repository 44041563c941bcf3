package whole

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
)

// Named snapshots. Each equals the model's copy for as long as it is listed, and retains exactly the versions that it
// shows. Only the old versions of files with hard links may also stay for other snapshots.
func init() {
	features = append(features, feature{
		operations: []operation{
			{name: "snapshot", weight: 2, do: (*model).snapshotAnyDirectory},
			{name: "snapshot-moved", do: (*model).snapshotMovedDirectory},
			{name: "snapshot-write-behind", do: (*model).snapshotPendingChanges},
			{name: "snapshot-failover", by: operator, cost: 2, do: (*model).snapshotDuringFailover},
			{name: "hold-snapshot", do: (*model).toggleSnapshotHold},
			{name: "remove-snapshot", do: (*model).removeAnySnapshot},
		},
		check:   func(m *model) { m.checkSnapshots(m.touched == nil) },
		release: (*model).outliveAllFiles,
	})
}

// maxSnapshots bounds the time that the checks of a step take. A further snapshot replaces one.
const maxSnapshots = 4

// snapshot is the model's copy of a tree.
type snapshot struct {
	client.NamedSnapshot
	attrs description
	data  map[string][]byte // of its files, by path
}

func isRetained(v version) bool { return len(v.snapshots) > 0 }

// snapshotName returns a name that no snapshot has. It may be that of a removed one.
func (m *model) snapshotName() string {
	if len(m.snapshots) == maxSnapshots {
		m.dropSnapshot(m.someSnapshot())
	}
	for i := 0; ; i++ {
		if name := fmt.Sprint("s", i); m.snapshots[name].Name == "" {
			return name
		}
	}
}

func (m *model) someSnapshot() snapshot {
	return m.snapshots[pick(m, slices.Sorted(maps.Keys(m.snapshots)))]
}

// snapshotAnyDirectory creates a snapshot of the root or of one of modelDirs. That of a volume may be its tenant's.
func (m *model) snapshotAnyDirectory() {
	dir, name := pick(m, slices.Concat(modelDirs, []string{"/"})), m.snapshotName()
	m.touched = []string{}
	create := func() { m.makeSnapshot(cmp.Or(m.dirs[dir], eggs.Root), name, dir, dir) }
	if m.volumeOf(dir) != 0 && m.rng.IntN(2) == 0 {
		m.asTenant(path.Base(dir), create)
	} else {
		create()
	}
}

// makeSnapshot creates a snapshot that has the model's files below dir. Its paths lack the prefix above.
func (m *model) makeSnapshot(root eggs.InodeID, name, dir, above string) {
	m.note("%s of %s", name, dir)
	s, err := m.client.MakeSnapshot(m.ctx, root, name, client.SnapshotOptions{})
	m.must(err)
	m.copyTree(s, dir, above)
}

// copyTree adds a snapshot that has just been created. Names and contents are the model's, and attributes those of the
// live tree.
func (m *model) copyTree(s client.NamedSnapshot, dir, above string) {
	attrs, err := describe(m.ctx, m.client, s.Root)
	m.must(err)
	data := map[string][]byte{}
	for p, a := range attrs {
		if strings.HasPrefix(p, "/"+jobTree+"/") && !a.ID.IsDir() {
			data[p], err = readFile(m.ctx, m.client, a.ID)
			m.must(err)
		}
	}
	for _, v := range m.all(func(v version) bool { return v.current && v.within(dir) }) {
		p, file := path.Join("/", strings.TrimPrefix(v.path, above)), v
		if m.retain(v.id, s.Name); v.counted {
			file = m.newestIn(v.anchor)
			m.retain(file.id, s.Name)
		}
		a := attrs[p]
		if a.ID != file.id {
			m.failf("%s is %v, and should be %v", p, a.ID, file.id)
		}
		if most := len(m.countedBy(v.anchor)); v.counted && most > int(a.Links) { // the collector has dropped a link
			shown, err := m.client.InSnapshot(s).Stat(m.ctx, a.ID)
			if m.must(err); shown.Links > a.Links && int(shown.Links) <= most {
				a.Links, a.Ctime = shown.Links, shown.Ctime
			}
		}
		attrs[p], data[p] = a, v.data
	}
	m.snapshots[s.Name] = snapshot{s, attrs, data}
	m.checkSnapshot(m.snapshots[s.Name], true)
}

func (m *model) retain(id versionID, name string) {
	v := m.versions[id]
	v.snapshots = append(slices.Clip(v.snapshots), name)
	m.versions[id] = v
}

// snapshotMovedDirectory creates a snapshot of a directory that contains one of modelDirs only for that moment, and is
// then removed.
func (m *model) snapshotMovedDirectory() {
	dir, name := pick(m, modelDirs), m.snapshotName()
	if m.touched = []string{}; m.volumeOf(dir) != 0 {
		return
	}
	parent, err := m.client.Mkdir(m.ctx, eggs.Root, "parent", client.CreateOptions{Mode: 0o750})
	m.must(err)
	base := path.Base(dir)
	m.must(m.client.Rename(m.ctx, eggs.Root, base, parent.ID, base, true))
	m.makeSnapshot(parent.ID, name, dir, "")
	m.must(m.client.Rename(m.ctx, parent.ID, base, eggs.Root, base, true))
	m.must(m.client.Rmdir(m.ctx, eggs.Root, "parent"))
}

// snapshotPendingChanges creates a snapshot while another client has acknowledged changes that are not committed.
func (m *model) snapshotPendingChanges() {
	dir, name := pick(m, modelDirs), m.snapshotName()
	if m.touched = []string{}; m.disturbed { // a fault may make a change fail after it was acknowledged
		return
	}
	operator := m.client
	writer, _, err := m.ClientWith(m.ctx, client.Config{
		KeyFile: m.key(), Timeout: 2 * time.Minute, Lease: true, WriteBehind: true,
	})
	m.must(err)
	m.client = writer
	for range 4 {
		m.publish(dir+"/"+pick(m, modelNames), version{}, 0, m.content()[:pick(m, []int{1, 100})])
	}
	m.client = operator
	m.note("%d changes are pending", writer.Pending())
	m.makeSnapshot(m.dirs[dir], name, dir, dir)
	m.must(writer.Close())
}

// snapshotDuringFailover kills one node or all while a snapshot is being created.
func (m *model) snapshotDuringFailover() {
	dir, name, killed := pick(m, modelDirs), m.snapshotName(), m.Servers
	if m.rng.IntN(4) > 0 {
		killed = []*Server{pick(m, m.Servers)}
	}
	delay := time.Duration(m.rng.Int64N(int64(10 * time.Millisecond)))
	m.note("%s of %s; %v killed after %v", name, dir, killed, delay)
	var s client.NamedSnapshot
	done := make(chan error)
	go func() {
		var err error
		s, err = m.client.MakeSnapshot(m.ctx, m.dirs[dir], name, client.SnapshotOptions{})
		done <- err
	}()
	time.Sleep(delay)
	m.must(m.Kill(killed))
	m.must(m.Ready())
	m.must(<-done)
	m.copyTree(s, dir, dir)
}

func (m *model) toggleSnapshotHold() {
	if m.touched = []string{}; len(m.snapshots) > 0 {
		s := m.someSnapshot()
		m.holdSnapshot(s, !s.Held)
	}
}

func (m *model) holdSnapshot(s snapshot, held bool) {
	m.note("%s is held: %t", s.Name, held)
	m.must(m.client.HoldSnapshot(m.ctx, s.NamedSnapshot, held))
	s.Held = held
	m.snapshots[s.Name] = s
}

// removeAnySnapshot removes a snapshot unless it is held. The tenant tries first, and can remove only its own.
func (m *model) removeAnySnapshot() {
	if m.touched = []string{}; len(m.snapshots) == 0 {
		return
	}
	s := m.someSnapshot()
	if m.volumeOf(modelVolume) == 0 {
		m.removeSnapshot(s)
		return
	}
	m.asTenant(path.Base(modelVolume), func() {
		if m.checkSnapshots(false); s.Key != "" {
			m.removeSnapshot(s)
		} else {
			m.refused(m.client.RemoveSnapshot(m.ctx, s.NamedSnapshot), eggs.Permission, eggs.NotExist)
		}
	})
	if s.Key == "" {
		m.removeSnapshot(s)
	}
}

func (m *model) removeSnapshot(s snapshot) {
	m.note("%s is removed; held: %t", s.Name, s.Held)
	m.checkSnapshotSize(s)
	err := m.client.RemoveSnapshot(m.ctx, s.NamedSnapshot)
	if s.Held {
		m.refused(err, eggs.Permission)
		return
	}
	m.must(err)
	m.forgetSnapshot(s.Name)
}

// forgetSnapshot removes a snapshot from the model.
func (m *model) forgetSnapshot(name string) {
	delete(m.snapshots, name)
	for _, v := range m.all(isRetained) {
		v.snapshots = slices.DeleteFunc(slices.Clone(v.snapshots), func(other string) bool { return other == name })
		m.versions[v.id] = v
	}
}

// dropSnapshot removes a snapshot, also if it is held.
func (m *model) dropSnapshot(s snapshot) {
	if s.Held {
		m.holdSnapshot(s, false)
	}
	m.removeSnapshot(m.snapshots[s.Name])
}

// dropSnapshotsOf removes the snapshots that retain some versions.
func (m *model) dropSnapshotsOf(some []version) {
	for _, v := range some {
		for isRetained(m.versions[v.id]) {
			m.dropSnapshot(m.snapshots[m.versions[v.id].snapshots[0]])
		}
	}
}

// checkSnapshots compares the snapshots that the client can see with the model.
func (m *model) checkSnapshots(readAll bool) {
	listed, err := m.client.NamedSnapshots(m.ctx)
	m.must(err)
	got, want := map[string]client.NamedSnapshot{}, map[string]client.NamedSnapshot{}
	for _, s := range listed {
		got[s.Name] = s
	}
	for name, s := range m.snapshots {
		if root := m.client.Root(); root == eggs.Root || root == s.Volume {
			want[name] = s.NamedSnapshot
		}
	}
	if len(listed) != len(want) || !maps.Equal(got, want) {
		m.failf("the snapshots are %+v, and should be %+v", listed, want)
	}
	for _, s := range listed {
		m.checkSnapshot(m.snapshots[s.Name], readAll)
	}
}

// checkSnapshot compares a snapshot with the model's copy. Without readAll it leaves the contents to checkFiles, which
// reads the retained versions when their blocks change.
func (m *model) checkSnapshot(s snapshot, readAll bool) {
	view := m.client.InSnapshot(s.NamedSnapshot)
	got, err := describe(m.ctx, view, s.Root)
	if err == nil {
		err = got.equals(s.attrs)
	}
	if err != nil {
		m.failf("snapshot %s: %v", s.Name, err)
	}
	for p, a := range got {
		if a.ID.IsDir() || !readAll {
			continue
		}
		found, err := view.Walk(m.ctx, p)
		m.must(err)
		if data, err := readFile(m.ctx, view, found.ID); err != nil || !bytes.Equal(data, s.data[p]) {
			m.failf("snapshot %s: %s (%v) does not read back: %d of %d bytes, %v",
				s.Name, p, found.ID, len(data), len(s.data[p]), err)
		}
	}
}

// outliveAllFiles removes and purges all files, and then removes the snapshots one by one. The others stay the same.
func (m *model) outliveAllFiles() {
	if len(m.snapshots) == 0 {
		return
	}
	for _, dir := range modelDirs {
		m.must(m.client.RemoveAll(m.ctx, m.dirs[dir]))
	}
	for round := 0; len(m.snapshots) > 0; round++ {
		if round < 2 { // a purge of all shards takes long
			past := m.listPast()
			report, err := gc.NewCollector(gc.Config{Client: m.client}).CollectNow(m.ctx, 0, "")
			if !report.Retained || !errors.Is(err, eggs.Permission) {
				m.must(err)
			}
			m.checkSnapshots(true)
			m.checkCompleteOrRefused(past)
		}
		m.dropSnapshot(m.someSnapshot())
	}
}
