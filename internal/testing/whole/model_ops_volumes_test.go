package whole

import (
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/keys"
	"eggsfs/internal/model/auth"
)

// Volumes and confined keys. In a run with the operation "tenant", modelVolume is a volume, so the operations of all
// other features work in one, and across its boundary.
func init() {
	features = append(features, feature{
		operations: []operation{
			{name: "tenant", weight: 3, do: (*model).workAsTenant},
			{name: "short-lived-volume", do: (*model).shortLivedVolume},
		},
		check:   (*model).checkVolumes,
		release: (*model).removeModelVolume,
	})
}

const modelVolume = "/c"

// volumeOf returns the volume of one of modelDirs, or 0.
func (m *model) volumeOf(dir string) eggs.InodeID {
	if dir != modelVolume || !m.enables("tenant") {
		return 0
	}
	return m.dirs[dir]
}

// makeVolume makes a volume in the root, and a key of the same name.
func (m *model) makeVolume(name string) eggs.InodeID {
	a, err := m.client.MakeVolume(m.ctx, eggs.Root, name, client.CreateOptions{Mode: 0o755}, nil)
	m.must(err)
	_, err = keys.MakeForVolume(m.ctx, m.client, a.ID, auth.Client.String(), name, m.tenantKey(name))
	m.must(err)
	return a.ID
}

func (m *model) tenantKey(volume string) string { return filepath.Join(m.dir, volume+".key") }

// removeVolume empties and removes what makeVolume has made.
func (m *model) removeVolume(name string, id eggs.InodeID) {
	m.must(m.client.RemoveAll(m.ctx, id))
	m.refused(m.client.Rmdir(m.ctx, eggs.Root, name), eggs.Permission)
	m.refused(m.client.RemoveVolume(m.ctx, eggs.Root, name), eggs.Conflict)
	m.must(keys.Revoke(m.ctx, m.client, name))
	m.must(m.client.RemoveVolume(m.ctx, eggs.Root, name))
}

func (m *model) removeModelVolume() {
	if id := m.volumeOf(modelVolume); id != 0 {
		m.removeVolume(path.Base(modelVolume), id)
	}
}

// asTenant runs f with a client of a volume's key in place of the operator's.
func (m *model) asTenant(volume string, f func()) {
	operator := m.client
	defer func() { m.client = operator }()
	var err error
	m.client, _, err = m.ClientWith(m.ctx, client.Config{KeyFile: m.tenantKey(volume), Timeout: 2 * time.Minute})
	m.must(err)
	f()
	m.must(m.client.Close())
}

func (m *model) refused(err error, want ...eggs.Kind) {
	m.t.Helper()
	if err == nil || !slices.Contains(want, eggs.KindOf(err)) {
		m.failf("got %v, want one of %v", err, want)
	}
}

// crossesVolumes reports whether a move or a link of a version had to be refused, and checks that it was.
func (m *model) crossesVolumes(err error, v version, to string) bool {
	m.t.Helper()
	if m.volumeOf(path.Dir(v.path)) == m.volumeOf(path.Dir(to)) {
		return false
	}
	if !(v.held && errors.Is(err, eggs.Permission)) && !(m.at(to).id != 0 && errors.Is(err, eggs.Exist)) {
		m.refused(err, eggs.CrossDir)
	}
	m.note("refused: %v", err)
	return true
}

// workAsTenant changes the volume with its confined key, for which the other files don't exist. Its files may share the
// spans of those.
func (m *model) workAsTenant() {
	inside := func(v version) bool { return v.current && v.within(modelVolume) }
	m.touched = []string{}
	m.asTenant(path.Base(modelVolume), func() {
		to := modelVolume + "/" + pick(m, modelNames)
		if v, ok := m.someVersion(func(v version) bool { return v.current && !inside(v) }); ok {
			dir, name := m.split(v.path)
			_, err := m.client.Open(m.ctx, v.id)
			m.refused(err, eggs.NotExist)
			m.refused(m.client.Rename(m.ctx, dir, name, m.client.Root(), path.Base(to), false), eggs.NotExist)
			m.refused(m.client.Unlink(m.ctx, dir, name, 0), eggs.NotExist)
		}
		v, ok := m.someVersion(inside)
		if ok {
			m.checkContent(v)
		}
		switch n := m.rng.IntN(3); {
		case !ok || n == 0:
			m.publish(to, version{}, 0, m.content())
		case n == 1:
			m.publish(to, v, len(v.data), nil)
		default:
			m.removeVersion(v)
		}
	})
}

// shortLivedVolume makes a volume, and removes it with deleted files in it. checkNothingLeaks finds what is left of it.
// The files are inline, since the model does not follow their blocks.
func (m *model) shortLivedVolume() {
	name := fmt.Sprintf("v%x", m.rng.Uint32())
	m.touched = []string{}
	id := m.makeVolume(name)
	m.asTenant(name, func() {
		sub, err := m.client.Mkdir(m.ctx, id, "sub", client.CreateOptions{Mode: 0o755})
		m.must(err)
		_, err = m.upload(sub.ID, "file", version{}, 0, []byte("x"))
		m.must(err)
		_, err = m.client.Link(m.ctx, sub.ID, "file", id, "link")
		m.must(err)
	})
	m.refused(m.client.Rename(m.ctx, id, "sub", eggs.Root, "sub", false), eggs.CrossDir)
	m.removeVolume(name, id)
}

// checkVolumes compares the volume of each version with that of its directory.
func (m *model) checkVolumes() {
	for _, v := range m.all(hasPath) {
		a, err := m.client.Stat(m.ctx, v.id)
		if m.must(err); a.Volume != m.volumeOf(path.Dir(v.path)) {
			m.failf("%s (%v) is in volume %v", v.path, v.id, a.Volume)
		}
	}
}
