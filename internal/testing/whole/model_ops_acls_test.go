package whole

import (
	"bytes"

	"eggsfs/client"
	"eggsfs/internal/model/acl"
)

// POSIX ACLs. New files inherit them. Copies, new versions, links, undelete and restore keep them.
func init() {
	features = append(features, feature{
		operations: []operation{
			{name: "acl", weight: 2, do: (*model).setACL},
			{name: "default-acl", do: (*model).setDefaultACL},
		},
		check: (*model).checkACLs,
	})
}

// aclFor returns the ACL of mode 0644 that lets a user read, and not the owning group. For the user 0 it is none.
func aclFor(user uint32) []byte {
	if user == 0 {
		return nil
	}
	return acl.ACL{
		{Tag: acl.Owner}, {Tag: acl.User, Rights: 4, ID: user}, {Tag: acl.OwningGroup}, {Tag: acl.Mask}, {Tag: acl.Other},
	}.Chmod(0o644).Encode()
}

// setACL gives a file another ACL. That of a file with hard links changes under all its names, so none may be awaiting
// the collector, which freezes it at any time.
func (m *model) setACL() {
	v, ok := m.someVersion(isCurrent)
	if !ok {
		return
	}
	changed := []version{v}
	if v.counted {
		m.awaitDrops(func(l version) bool { return l.anchor == v.anchor })
		changed = append(m.countedBy(v.anchor), m.newestIn(v.anchor))
	}
	user := 1 + m.rng.Uint32N(1000)
	m.note("%s for user %d", v.path, user)
	m.touched = []string{}
	m.must(m.client.SetXattr(m.ctx, m.fileOf(v), client.AccessACL, aclFor(user), false, false))
	for _, v := range changed {
		v.aclUser = user
		m.versions[v.id] = v
	}
}

func (m *model) setDefaultACL() {
	dir, user := pick(m, modelDirs), m.rng.Uint32N(4)
	m.note("%s for user %d", dir, user)
	m.touched = []string{}
	m.must(m.client.SetXattr(m.ctx, m.dirs[dir], client.DefaultACL, aclFor(user), false, false))
	m.aclUsers[dir] = user
}

// copyACL gives a new file the ACL of its source, if that has one, as `cp -a` does.
func (m *model) copyACL(source version, w client.Writer) {
	if source.aclUser != 0 {
		a, err := m.client.Stat(m.ctx, source.id)
		m.must(err)
		w.SetXattrs(map[string][]byte{client.AccessACL: a.Xattrs[client.AccessACL]})
	}
}

func (m *model) checkACLs() {
	for _, v := range m.all(anyVersion) {
		a, err := m.client.Stat(m.ctx, v.id)
		if m.must(err); a.Mode&0o777 != 0o644 || !bytes.Equal(a.Xattrs[client.AccessACL], aclFor(v.aclUser)) {
			m.failf("%s (%v) has mode %o and %x, and should have the ACL for user %d",
				v.path, v.id, a.Mode, a.Xattrs, v.aclUser)
		}
	}
	for _, dir := range modelDirs {
		a, err := m.client.Stat(m.ctx, m.dirs[dir])
		if m.must(err); !bytes.Equal(a.Xattrs[client.DefaultACL], aclFor(m.aclUsers[dir])) {
			m.failf("%s has %x, and should have the default ACL for user %d", dir, a.Xattrs, m.aclUsers[dir])
		}
	}
}
