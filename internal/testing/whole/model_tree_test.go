package whole

import (
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/setid"
	"eggsfs/wire"
)

// The model has few names, so that operations meet on them.
var (
	modelDirs  = []string{"/a", "/b", "/c"}
	modelNames = []string{"x", "y", "z"}
)

// modelGroupDir has the set-group-id bit.
const modelGroupDir = "/a"

// modelPolicy keeps every version for longer than a run.
var modelPolicy = &wire.SnapshotPolicy{KeepForNs: int64(30 * 24 * time.Hour)}

// maxContent bounds the bytes of all versions, so that the disks have space for any layout of them.
const maxContent = 8 << 20

type versionID = eggs.InodeID

// version is a file: one that has its name now, or one that the snapshot policy retains. It may also be a hard link,
// whose id is its stub, or a version in the anchor of such links, which has no path and is not current.
type version struct {
	id      versionID
	path    string
	current bool
	data    []byte    // changes only while it is counted
	held    bool      // by a legal hold
	family  versionID // the file from which it was copied, through any number of copies, or itself
	aclUser uint32    // whom its ACL names; 0: it has none

	anchor  eggs.InodeID
	counted bool // it is a link whose stub is not known to be frozen
	lagging bool // a client has removed it without DropLink
	// keptBy has the directories whose policies retain an old version in an anchor; never changed in place.
	keptBy []string

	restored restoredLink

	snapshots []string // the names of those that show it; never changed in place
}

// restoredLink is a removed link that has become an independent file. Its anchor still counts it.
type restoredLink struct {
	id     versionID // a copy of the version has another
	anchor eggs.InodeID
}

// weight returns the bytes with which a current version counts in its directory.
func (v version) weight() int64 { return int64(len(v.data)) }

// tree is what the metadata must say. A backup saves it, and a restore brings it back.
type tree struct {
	dirs     map[string]eggs.InodeID
	versions map[versionID]version
	order    []versionID       // by creation, since ids differ between runs of a seed
	quotas   map[string]int64  // bytes, by directory
	aclUsers map[string]uint32 // whom the default ACL names, by directory

	snapshots map[string]snapshot // by name
}

func (t tree) clone() tree {
	return tree{
		t.dirs, maps.Clone(t.versions), slices.Clone(t.order), maps.Clone(t.quotas), maps.Clone(t.aclUsers),
		maps.Clone(t.snapshots),
	}
}

// all returns the versions that a filter accepts.
func (t tree) all(accept func(version) bool) (some []version) {
	for _, id := range t.order {
		if v, ok := t.versions[id]; ok && accept(v) {
			some = append(some, v)
		}
	}
	return some
}

func anyVersion(version) bool  { return true }
func isCurrent(v version) bool { return v.current }
func isPast(v version) bool    { return !v.current && v.path != "" }
func hasPath(v version) bool   { return v.path != "" }

// isProtected reports whether a version survives a purge.
func isProtected(v version) bool { return v.held || isRetained(v) }

// within reports whether a version is at or below a path.
func (v version) within(p string) bool {
	return p == "/" || v.path == p || strings.HasPrefix(v.path, p+"/")
}

// at returns the version that has a name now. It has id 0 if there is none.
func (t tree) at(p string) version {
	for _, v := range t.versions {
		if v.current && v.path == p {
			return v
		}
	}
	return version{}
}

// unlink frees a name. Its version is retained.
func (t *tree) unlink(p string) {
	if v := t.at(p); v.id != 0 {
		v.current = false
		t.versions[v.id] = v
	}
}

// link gives a version a name.
func (t *tree) link(v version, p string) {
	t.unlink(p)
	if _, known := t.versions[v.id]; !known {
		t.order = append(t.order, v.id)
	}
	v.path, v.current = p, true
	t.versions[v.id] = v
}

func size(some []version) (bytes int64) {
	for _, v := range some {
		bytes += int64(len(v.data))
	}
	return bytes
}

// split returns the directory and the name of a file's path.
func (t tree) split(p string) (eggs.InodeID, string) { return t.dirs[path.Dir(p)], path.Base(p) }

func (m *model) somePath() string { return pick(m, modelDirs) + "/" + pick(m, modelNames) }

// someVersion returns one that a filter accepts, if there is any.
func (m *model) someVersion(accept func(version) bool) (version, bool) {
	some := m.all(accept)
	if len(some) == 0 {
		return version{}, false
	}
	return pick(m, some), true
}

// setUpTree makes the directories and the first files. Every version is retained until an operation destroys it.
func (m *model) setUpTree() {
	m.tree = tree{
		dirs: map[string]eggs.InodeID{}, versions: map[versionID]version{}, quotas: map[string]int64{},
		aclUsers: map[string]uint32{}, snapshots: map[string]snapshot{},
	}
	m.must(m.client.SetPolicy(m.ctx, eggs.Root, &wire.Policies{
		Snapshot: modelPolicy,
		Versions: &wire.VersionsPolicy{Deletable: true},
		Files:    &wire.FilesPolicy{Changeable: true},
	}, 0))
	if m.enables("homes") {
		m.setHomes(true)
	}
	for _, dir := range modelDirs {
		if dir == modelVolume && m.enables("tenant") {
			m.dirs[dir] = m.makeVolume(path.Base(dir))
			continue
		}
		o := client.CreateOptions{Mode: 0o755}
		if dir == modelGroupDir {
			o.Mode, o.GID = setid.Group|0o755, 77
		}
		a, err := m.client.Mkdir(m.ctx, eggs.Root, path.Base(dir), o)
		m.must(err)
		m.dirs[dir] = a.ID
	}
	m.makeJobTree()
	m.startJob()
	for range 5 {
		m.write()
	}
}
