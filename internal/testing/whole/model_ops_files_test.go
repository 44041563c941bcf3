package whole

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"path"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/wire"
)

// Writing, copying, renaming and removing files, and their retained versions.
func init() {
	features = append(features, feature{operations: []operation{
		{name: "write", do: (*model).write},
		{name: "append", do: (*model).append},
		{name: "truncate", do: (*model).truncate},
		{name: "copy", weight: 3, do: (*model).copy},
		{name: "rename", do: (*model).rename},
		{name: "remove", do: (*model).remove},
		{name: "undelete", do: (*model).undelete},
		{name: "gc-now", weight: 2, do: (*model).collectNow},
		{name: "keep-nothing", cost: 1, do: (*model).keepNothing},
		{name: "attributes", weight: 2, do: (*model).changeAttributes},
	}})
}

// content returns random bytes for a file: inline, small, or with erasure coding.
func (m *model) content() []byte {
	n := pick(m, []int{100, 20_000, 100_000, 100_000, 200_000, 200_000, 400_000})
	data := make([]byte, n+m.rng.IntN(n))
	var key [32]byte
	for i := range key {
		key[i] = byte(m.rng.Uint32())
	}
	_, _ = rand.NewChaCha8(key).Read(data) // it never fails
	return data
}

// publish gives a name a new version: the first keep bytes of a source, which may share its spans, and then more.
func (m *model) publish(p string, source version, keep int, more []byte) {
	data := slices.Concat(source.data[:keep], more)
	if size(m.all(anyVersion))+int64(len(data)) > maxContent {
		return
	}
	m.note("%s gets %d bytes of %q and %d new ones", p, keep, source.path, len(more))
	m.touched = []string{}
	dir, name := m.split(p)
	id, err := m.upload(dir, name, source, keep, more)
	if !m.lacksSpace(err) && m.admitted(err, p, int64(len(data))) {
		user := cmp.Or(source.aclUser, m.aclUsers[path.Dir(p)])
		m.link(version{id: id, data: data, family: cmp.Or(source.family, id), aclUser: user}, p)
		m.checkGroup(p, id)
	}
}

// checkGroup checks the group of a new file. changeAttributes may have changed that of its directory.
func (m *model) checkGroup(p string, id versionID) {
	attrs, err := m.client.StatMany(m.ctx, []eggs.InodeID{id, m.dirs[path.Dir(p)]})
	m.must(err)
	want := uint32(0)
	if path.Dir(p) == modelGroupDir {
		want = attrs[1].GID
	}
	if attrs[0].GID != want {
		m.failf("%s has the group %d, and should have %d", p, attrs[0].GID, want)
	}
}

func (m *model) upload(dir eggs.InodeID, name string, source version, keep int, more []byte) (versionID, error) {
	var w client.Writer
	var err error
	if o := (client.CreateOptions{Mode: 0o644}); keep == 0 {
		w, err = m.client.Create(m.ctx, dir, name, o)
	} else {
		w, err = m.client.CreateCopy(m.ctx, &client.Attr{ID: m.fileOf(source), Size: int64(keep)}, dir, name, o)
	}
	if err != nil {
		return 0, err
	}
	defer w.Abort()
	m.copyACL(source, w)
	if _, err = w.Write(more); err == nil && len(more)%3 == 0 { // as fsync(2) does
		err = w.(client.FileWriter).Save(m.ctx)
	}
	if err == nil {
		_, err = w.Close(m.ctx)
	}
	return w.ID(), err
}

// lacksSpace reports whether a write has failed as the present fault allows.
func (m *model) lacksSpace(err error) bool {
	lacks := m.noWrites && errors.Is(err, eggs.NoSpace)
	if lacks {
		m.note("refused: %v", err)
	}
	return lacks
}

func (m *model) write() { m.publish(m.somePath(), version{}, 0, m.content()) }

func (m *model) append() {
	if v, ok := m.someVersion(isCurrent); ok {
		m.publish(v.path, v, len(v.data), m.content())
	}
}

func (m *model) truncate() {
	if v, ok := m.someVersion(isCurrent); ok {
		m.publish(v.path, v, m.rng.IntN(len(v.data)+1), nil)
	}
}

func (m *model) copy() {
	if v, ok := m.someVersion(isCurrent); ok {
		m.publish(m.somePath(), v, len(v.data), nil)
	}
}

func (m *model) rename() {
	v, ok := m.someVersion(isCurrent)
	to := m.somePath()
	if !ok || to == v.path {
		return
	}
	m.note("%s to %s", v.path, to)
	m.touched = []string{}
	fromDir, from := m.split(v.path)
	toDir, name := m.split(to)
	before := m.storedAttr(m.fileOf(v))
	err := m.client.Rename(m.ctx, fromDir, from, toDir, name, false)
	added := v.weight()
	if path.Dir(to) == path.Dir(v.path) {
		added = 0
	}
	switch {
	case m.crossesVolumes(err, v, to):
	case v.held && err == nil:
		m.failf("%s has a legal hold, and was renamed", v.path)
	case v.held && errors.Is(err, eggs.Permission):
	case m.admitted(err, to, added):
		after := m.storedAttr(m.fileOf(v))
		if after.Ctime <= before.Ctime || accessChanged(after) != accessChanged(before) {
			m.failf("the rename of %s must advance only the ctime: %v became %v", v.path, before, after)
		}
		m.link(v, to)
	}
}

// storedAttr returns the attributes of an inode as its shard gives them.
func (m *model) storedAttr(id eggs.InodeID) *wire.Attr {
	answer, err := m.client.Query(m.ctx, &wire.ShardQuery{
		Shard: uint32(id.Shard()), Query: &wire.ShardQuery_Stat{Stat: &wire.Stat{Ids: []uint64{uint64(id)}, EarlierAccess: true}},
	})
	m.must(err)
	return answer.GetStat().Attrs[0]
}

// accessChanged returns the time before which mounts hide an inode from other users.
func accessChanged(a *wire.Attr) int64 { return cmp.Or(a.AccessChanged, a.Ctime) }

func (m *model) remove() {
	if v, ok := m.someVersion(isCurrent); ok {
		m.removeVersion(v)
	}
}

func (m *model) removeVersion(v version) {
	m.note("%s", v.path)
	m.touched = []string{}
	dir, name := m.split(v.path)
	m.must(m.client.Unlink(m.ctx, dir, name, 0))
	m.unlink(v.path)
}

func (m *model) undelete() {
	v, ok := m.someVersion(isPast)
	if !ok {
		return
	}
	m.note("%s (%v)", v.path, v.id)
	m.touched = []string{}
	dir, name := m.split(v.path)
	versions, err := m.client.AllVersions(m.ctx, dir, name)
	m.must(err)
	i := slices.IndexFunc(versions, func(x client.Version) bool { return x.Target == v.id && x.Owned })
	if m.admitted(m.client.Undelete(m.ctx, dir, versions[i], name, true), v.path, int64(len(v.data))) {
		if v.anchor != 0 {
			v.restored = restoredLink{v.id, v.anchor}
		}
		v.anchor, v.counted = 0, false // a removed link comes back as an independent file
		m.link(v, v.path)
	}
}

// changeAttributes changes the mode, the owner, the mtime or an extended attribute of a file or a directory. Of the mode
// it changes only the sticky bit, since checkACLs knows the others.
func (m *model) changeAttributes() {
	id, n := m.dirs[pick(m, modelDirs)], m.rng.Uint32N(1000)
	if v, ok := m.someVersion(isCurrent); ok && m.rng.IntN(4) > 0 {
		id = m.fileOf(v)
	}
	m.note("%v", id)
	m.touched = []string{}
	a, err := m.client.Stat(m.ctx, id)
	m.must(err)
	before := m.storedAttr(id)
	changes := []client.SetAttr{{Mode: new(a.Mode ^ 0o1000)}, {UID: &n, GID: &n}, {Mtime: new(eggs.Time(n + 1))}}
	switch i := m.rng.IntN(len(changes) + 2); {
	case i < len(changes):
		_, err = m.client.SetAttr(m.ctx, id, changes[i])
	case a.Xattrs["user.n"] != nil && n%2 == 0:
		err = m.client.RemoveXattr(m.ctx, id, "user.n")
	default:
		err = m.client.SetXattr(m.ctx, id, "user.n", []byte{byte(n)}, false, false)
	}
	m.must(err)
	after := m.storedAttr(id)
	chowned := after.Uid != before.Uid || after.Gid != before.Gid
	if (accessChanged(after) > accessChanged(before)) != chowned {
		m.failf("only a new owner must hide the past: %v became %v", before, after)
	}
	if n := len(after.EarlierAccess); chowned && (n == 0 || after.EarlierAccess[n-1].Uid != before.Uid) {
		m.failf("the last owner is forgotten: %v became %v", before, after)
	}
}

// collectNow is `eggs gc --now` of a directory.
func (m *model) collectNow() { m.purge(pick(m, modelDirs)) }

// keepNothing gives a directory the policy snapshot=0 for a while. A purge then frees what the collectors have left, so
// that the result does not depend on their timing.
func (m *model) keepNothing() {
	dir := pick(m, modelDirs)
	m.awaitDrops(anyVersion)
	if slices.ContainsFunc(m.all(isPast), func(v version) bool { return v.within(dir) && v.anchor != 0 }) {
		m.purge(dir) // it finds anchors by their removed links
	}
	m.must(m.client.SetPolicy(m.ctx, m.dirs[dir], &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}, 0))
	time.Sleep(client.PolicyKeep + 2*gcInterval)
	m.purge(dir)
	m.must(m.client.SetPolicy(m.ctx, m.dirs[dir], &wire.Policies{Snapshot: modelPolicy}, 0))
	time.Sleep(client.PolicyKeep + gcInterval)
	m.noteExpired(dir)
}

func (m *model) purge(dir string) {
	m.note("%s", dir)
	m.touched = []string{}
	m.awaitDrops(func(v version) bool { return !v.within(dir) })
	report, err := gc.NewCollector(gc.Config{Client: m.client}).CollectNow(m.ctx, eggs.Root, path.Base(dir))
	held := m.all(func(v version) bool { return isProtected(v) && !v.current && v.within(dir) })
	switch {
	case m.disturbed && report.Failed > 0 && err != nil: // it says that blocks are not erased yet
	case len(held) == 0 && report.Retained && len(m.snapshots) > 0: // a former name of a file, or a version in an anchor
		m.refused(err, eggs.Permission)
	case len(held) == 0:
		m.must(err)
	case !errors.Is(err, eggs.Permission):
		m.failf("%s (%v) has a legal hold or is retained, and the collection returned %v", held[0].path, held[0].id, err)
	}
	m.purgeAnchors(dir)
	for _, v := range m.all(isPast) {
		if v.within(dir) && !isProtected(v) {
			delete(m.versions, v.id)
		}
	}
}
