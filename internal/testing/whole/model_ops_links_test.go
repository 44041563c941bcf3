package whole

import (
	"errors"
	"fmt"
	"math"
	"path"
	"reflect"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/wire"
)

// Hard links. The operations of other features rename, replace, remove, copy and restore them like any file.
func init() {
	features = append(features, feature{
		operations: []operation{
			{name: "link", weight: 4, do: (*model).hardLink},
			{name: "write-link", weight: 2, do: (*model).writeThroughLink},
			{name: "remove-link-lazily", do: (*model).removeLinkLazily},
		},
		check: (*model).checkLinks,
	})
}

func isLink(v version) bool { return v.current && v.counted }

// inAnchor returns the versions of a file with hard links, oldest first.
func (t tree) inAnchor(anchor eggs.InodeID) []version {
	return t.all(func(v version) bool { return v.anchor == anchor && !hasPath(v) })
}

func (t tree) newestIn(anchor eggs.InodeID) version {
	all := t.inAnchor(anchor)
	return all[len(all)-1]
}

// countedBy returns the links whose stubs an anchor may count.
func (t tree) countedBy(anchor eggs.InodeID) []version {
	return t.all(func(v version) bool { return v.anchor == anchor && v.counted })
}

// anchors returns those that have a version.
func (t tree) anchors() (all []eggs.InodeID) {
	for _, v := range t.all(anyVersion) {
		if !hasPath(v) && !slices.Contains(all, v.anchor) {
			all = append(all, v.anchor)
		}
	}
	return all
}

// namesOf returns the names to which a version belongs. Those of a linked file are its links, or if it has none, the
// removed ones.
func (t tree) namesOf(v version) []version {
	if hasPath(v) && !v.counted {
		return []version{v}
	}
	if names := t.countedBy(v.anchor); len(names) > 0 {
		return names
	}
	return t.all(func(x version) bool { return x.anchor == v.anchor && hasPath(x) })
}

// reaches reports whether a walk of a path finds a version.
func (t tree) reaches(p string, v version) bool {
	return v.within(p) || !hasPath(v) && slices.ContainsFunc(t.namesOf(v), func(n version) bool { return n.within(p) })
}

// fileOf returns the id under which the content of a version is read.
func (m *model) fileOf(v version) eggs.InodeID {
	if !v.counted {
		return v.id
	}
	a, err := m.client.Stat(m.ctx, v.id)
	m.must(err)
	return a.ID
}

func (m *model) lookup(p string) client.Entry {
	dir, name := m.split(p)
	e, err := m.client.Lookup(m.ctx, dir, name)
	m.must(err)
	return e
}

func (m *model) hardLink() {
	v, ok := m.someVersion(isCurrent)
	if !ok {
		return
	}
	to := m.somePath()
	for i := 0; i < 3 && m.at(to).id != 0; i++ {
		to = m.somePath()
	}
	m.note("%s to %s", v.path, to)
	m.touched = []string{}
	fromDir, from := m.split(v.path)
	toDir, name := m.split(to)
	_, err := m.client.Link(m.ctx, fromDir, from, toDir, name)
	if m.crossesVolumes(err, v, to) {
		return
	}
	if errors.Is(err, eggs.Quota) && v.held && !m.admitted(err, to, v.weight()) { // either cause may refuse it
		return
	}
	if taken := m.at(to).id != 0; taken || v.held {
		if taken && !errors.Is(err, eggs.Exist) || !taken && !errors.Is(err, eggs.Permission) {
			m.failf("a link of %s (legal hold: %t) as %s (taken: %t) returned %v", v.path, v.held, to, taken, err)
		}
		return
	}
	if e := m.lookup(v.path); e.Anchor != 0 && !v.counted { // also if a quota has refused the second name
		m.versions[v.id] = version{
			id: v.id, data: v.data, family: v.family, aclUser: v.aclUser, anchor: e.Anchor, restored: v.restored,
			snapshots: v.snapshots,
		}
		v.id, v.anchor, v.counted, v.lagging = e.Target, e.Anchor, true, false
		m.link(v, v.path)
	}
	if m.admitted(err, to, v.weight()) {
		v.id, v.snapshots = m.lookup(to).Target, nil
		m.link(v, to)
	}
}

// writeThroughLink overwrites or appends to a file with hard links, as a mount does.
func (m *model) writeThroughLink() {
	v, ok := m.someVersion(isLink)
	keep, more := m.rng.IntN(2)*len(v.data), m.content()
	data := slices.Concat(v.data[:keep], more)
	if !ok || size(m.all(anyVersion))+int64(len(data)) > maxContent {
		return
	}
	m.note("%s keeps %d bytes and gets %d", v.path, keep, len(more))
	m.touched = []string{}
	dir, name := m.split(v.path)
	if !m.admitted(m.client.ResizeLink(m.ctx, dir, name, v.anchor, int64(len(data))), v.path, int64(len(data))) {
		return
	}
	if m.rng.IntN(8) == 0 {
		m.note("the writer dies")
		m.awaitUsage()
		return
	}
	time.Sleep(client.PolicyKeep) // the client then checks against the present usage
	m.noteDrops()
	id, err := m.upload(v.anchor, eggs.AnchorName, v, keep, more)
	if m.lacksSpace(err) || !m.admittedAtAllLinks(err, v.anchor, int64(len(data))-v.weight()) {
		m.awaitUsage()
		return
	}
	m.versions[id] = version{id: id, data: data, family: v.family, aclUser: v.aclUser, anchor: v.anchor}
	m.order = append(m.order, id)
	for _, l := range m.countedBy(v.anchor) {
		a, err := m.client.Stat(m.ctx, l.id)
		if m.must(err); l.current || a.Size == int64(len(data)) { // else the collector froze it during the upload
			l.data = data
			m.versions[l.id] = l
			delete(m.seen, l.id)
		}
	}
}

// linkDirs returns the directories of an anchor's current links.
func (t tree) linkDirs(anchor eggs.InodeID) (dirs []string) {
	for _, l := range t.all(func(v version) bool { return v.anchor == anchor && isLink(v) }) {
		dirs = append(dirs, path.Dir(l.path))
	}
	return dirs
}

// admittedAtAllLinks reports whether the upload of a linked file's next version has succeeded. It must fail if, and only
// if, its growth exceeds the quota above any of its names.
func (m *model) admittedAtAllLinks(err error, anchor eggs.InodeID, growth int64) bool {
	exceeds := growth > 0 && slices.ContainsFunc(m.linkDirs(anchor), func(dir string) bool {
		return m.quotas[dir] > 0 && m.usage(dir)+growth > m.quotas[dir]
	})
	if exceeds {
		m.refused(err, eggs.Quota)
		return false
	}
	m.must(err)
	return true
}

// awaitUsage waits until a link no longer counts with the size of a version that was not published.
func (m *model) awaitUsage() {
	m.await("the links count with the sizes of their files", func() error {
		for _, dir := range modelDirs {
			a, err := m.client.Stat(m.ctx, m.dirs[dir])
			if err != nil || a.Usage.Bytes != m.usage(dir) {
				return fmt.Errorf("%s counts %d bytes, and has %d: %v", dir, a.Usage.Bytes, m.usage(dir), err)
			}
		}
		return nil
	})
}

// noteRetention adds the directories of each anchor's links to those that retain its old versions.
func (m *model) noteRetention() {
	for _, anchor := range m.anchors() {
		versions := m.inAnchor(anchor)
		for _, v := range versions[:len(versions)-1] {
			v.keptBy = slices.Concat(v.keptBy, m.linkDirs(anchor))
			slices.Sort(v.keptBy)
			v.keptBy = slices.Compact(v.keptBy)
			m.versions[v.id] = v
		}
	}
}

// noteExpired forgets the versions in anchors that the collectors have freed while a directory retained nothing. None
// may be gone that another directory retains.
func (m *model) noteExpired(dir string) {
	for _, anchor := range m.anchors() {
		left, err := m.client.AllVersions(m.ctx, anchor, eggs.AnchorName)
		if !errors.Is(err, eggs.NotExist) {
			m.must(err)
		}
		for _, v := range m.inAnchor(anchor) {
			if slices.ContainsFunc(left, func(x client.Version) bool { return x.Target == v.id }) {
				continue
			}
			if isRetained(v) || slices.ContainsFunc(v.keptBy, func(by string) bool { return by != dir }) {
				m.failf("version %v of anchor %v is retained by %v and %v, and has expired", v.id, anchor, v.keptBy, v.snapshots)
			}
			delete(m.versions, v.id)
		}
	}
}

// checkLinkPolicies checks that an anchor knows its links. With one it has the policies of that directory, and with
// several no shorter retention.
func (m *model) checkLinkPolicies(anchor eggs.InodeID) {
	known, err := treewalk.Links(m.ctx, m.client, anchor)
	m.must(err)
	for _, l := range m.all(func(v version) bool { return v.anchor == anchor && isLink(v) }) {
		dir, name := m.split(l.path)
		if !slices.ContainsFunc(known.Links, func(k *wire.Link) bool { return k.Dir == uint64(dir) && k.Name == name }) {
			m.failf("anchor %v does not know its link %s: %v", anchor, l.path, known.Links)
		}
		has, err := m.client.FreshPolicies(m.ctx, anchor)
		m.must(err)
		in, err := m.client.FreshPolicies(m.ctx, dir)
		m.must(err)
		laxer := has.Snapshot.KeepFor < in.Snapshot.KeepFor
		if laxer || len(m.countedBy(anchor)) == 1 && !reflect.DeepEqual(has, in) {
			m.failf("%s has the policies %+v, and its directory %+v", l.path, has, in)
		}
	}
}

// removeLinkLazily removes a link as a client does that then dies, and leaves DropLink to the collector.
func (m *model) removeLinkLazily() {
	v, ok := m.someVersion(isLink)
	if !ok {
		return
	}
	m.note("%s", v.path)
	m.touched = []string{}
	dir, name := m.split(v.path)
	send := func(session uint64, verb *wire.Verb) *wire.Result {
		reply, err := m.client.Fenced().Do(m.ctx, &wire.ShardRequest{
			Shard: uint32(dir.Shard()), Session: session, Sequence: 1, Lowest: 1, Verbs: []*wire.Verb{verb},
		})
		m.must(err)
		m.must(reply.Error.AsError())
		return reply.Results[0]
	}
	opened := send(0, &wire.Verb{Verb: &wire.Verb_OpenSession{OpenSession: &wire.OpenSession{}}})
	send(opened.GetSessionOpened().GetSession(),
		&wire.Verb{Verb: &wire.Verb_Unlink{Unlink: &wire.Unlink{Dir: uint64(dir), Name: name}}})
	v.current, v.lagging = false, true
	m.versions[v.id] = v
}

// noteDrops notes which removed links are frozen by now. Only those that were removed lazily may not be.
func (m *model) noteDrops() {
	for _, v := range m.all(func(v version) bool { return v.counted && !v.current }) {
		if v.counted = m.fileOf(v) != v.id; v.counted && !v.lagging {
			m.failf("the link %s (%v) has ended, and is still counted", v.path, v.id)
		}
		m.versions[v.id] = v
	}
}

// awaitDrops waits until the nodes' collectors have dropped the removed links that a filter accepts.
func (m *model) awaitDrops(accept func(version) bool) {
	m.await("the removed links are dropped", func() error {
		m.noteDrops()
		if left := m.all(func(v version) bool { return v.counted && !v.current && accept(v) }); len(left) > 0 {
			return errors.New(left[0].path + " is still counted")
		}
		return nil
	})
}

// purgeAnchors forgets the versions in anchors that `eggs gc --now` of a directory frees: the old ones of each file
// that has a link there, and no current, retained or restored one elsewhere.
func (m *model) purgeAnchors(dir string) {
	for _, anchor := range m.anchors() {
		links := m.all(func(v version) bool { return v.anchor == anchor && hasPath(v) })
		if !slices.ContainsFunc(links, func(v version) bool { return v.within(dir) }) ||
			slices.ContainsFunc(links, func(v version) bool { return !v.within(dir) || isPast(v) && isProtected(v) }) {
			continue
		}
		if restored := m.all(func(v version) bool { return v.restored == restoredLink{v.id, anchor} }); len(restored) > 0 {
			stays := func(v version) bool { return v.current || isProtected(v) || hasPath(v) && !v.within(dir) }
			// Those that this collection frees may go before or after it looks at the anchor.
			versions, err := m.client.AllVersions(m.ctx, anchor, eggs.AnchorName)
			oldest := m.inAnchor(anchor)[0].id
			if slices.ContainsFunc(restored, stays) || err == nil && len(versions) > 0 && versions[0].Target == oldest {
				continue
			}
		}
		freed := m.inAnchor(anchor)
		if slices.ContainsFunc(links, isCurrent) {
			freed = freed[:len(freed)-1]
		}
		for _, v := range freed {
			if !isRetained(v) && !m.staysForSnapshots(v) {
				delete(m.versions, v.id)
			}
		}
	}
}

// staysForSnapshots reports whether a purge has left a version in an anchor while there are snapshots. An anchor does
// not know which of them have one of its names.
func (m *model) staysForSnapshots(v version) bool {
	if len(m.snapshots) == 0 {
		return false
	}
	versions, err := m.client.AllVersions(m.ctx, v.anchor, eggs.AnchorName)
	if !errors.Is(err, eggs.NotExist) {
		m.must(err)
	}
	return slices.ContainsFunc(versions, func(x client.Version) bool { return x.Target == v.id })
}

// destroyInAnchor removes an old version of a file with hard links, as the collector does. No snapshot shows it.
func (m *model) destroyInAnchor(v version) {
	versions, err := m.client.AllVersions(m.ctx, v.anchor, eggs.AnchorName)
	m.must(err)
	i := slices.IndexFunc(versions, func(x client.Version) bool { return x.Target == v.id })
	_, err = m.client.Shard(m.ctx, v.anchor.Shard(), &wire.Verb{Verb: &wire.Verb_RemoveSnapshotEdge{
		RemoveSnapshotEdge: &wire.RemoveSnapshotEdge{
			Dir: uint64(v.anchor), Name: eggs.AnchorName, Time: int64(versions[i].From), Target: uint64(v.id), Owned: true,
			Clearance: &wire.Clearance{Epoch: math.MaxUint64},
		},
	}})
	m.must(err)
	delete(m.versions, v.id)
}

// checkLinks compares the versions in each anchor, and what each of its names shows, with the model.
func (m *model) checkLinks() {
	m.noteDrops()
	m.noteRetention()
	for _, anchor := range m.anchors() {
		m.checkLinkPolicies(anchor)
		versions, err := m.client.AllVersions(m.ctx, anchor, eggs.AnchorName)
		m.must(err)
		want := m.inAnchor(anchor)
		if !slices.EqualFunc(versions, want, func(got client.Version, v version) bool { return got.Target == v.id }) {
			m.failf("anchor %v has the versions %+v, and should have %d", anchor, versions, len(want))
		}
	}
	for _, v := range m.all(isLink) {
		most := len(m.countedBy(v.anchor)) // the collector may drop links at any time
		e := m.lookup(v.path)
		m.noteDrops()
		least, file := len(m.countedBy(v.anchor)), m.newestIn(v.anchor).id
		if n := int(e.Attr.Links); n < least || n > most || e.Attr.ID != file {
			m.failf("%s shows %v with %d links, and should show %v with %d to %d", v.path, e.Attr.ID, n, file, least, most)
		}
	}
}
