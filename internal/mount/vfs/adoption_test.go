package vfs

import (
	"fmt"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// inGroup is a process in the supplementary group 9.
type inGroup struct{ blind }

func (inGroup) Groups(_, _ uint32) ([]uint32, bool) { return []uint32{9}, true }

// TestNewFileMeetsAnotherUsers: user 2 holds a new file open, while user 1 puts one of that name through a gateway.
// User 2 could then read and change a private file, or replace it in spite of the sticky bit. The put would displace a
// file with a lease, so the changeable file's mount is evicted, and the write-once file gets its name by a rename.
func TestNewFileMeetsAnotherUsers(t *testing.T) {
	for _, c := range []struct {
		changeable         bool
		dirMode, mode, gid uint32
		want               string // "theirs": the close is refused
	}{
		{true, 0o1777, 0o600, 1, "theirs"},
		{true, 0o777, 0o644, 1, "theirs"},
		{true, 0o1777, 0o660, 9, "theirsmine"},
		{false, 0o1777, 0o644, 9, "theirs"},
		{false, 0o1777, 0o660, 9, "mine"},
		{false, 0o777, 0o600, 1, "mine"},
	} {
		for _, behind := range []bool{false, true} {
			name := fmt.Sprintf("changeable=%t/dir=%o/file=%o/behind=%t", c.changeable, c.dirMode, c.mode, behind)
			t.Run(name, func(t *testing.T) {
				p := &wire.Policies{Files: &wire.FilesPolicy{Changeable: c.changeable}}
				runOnNodes(t, memcluster.Config{Nodes: 1, Disks: 1}, client.Options{WriteBehind: behind}, p, func(m *testFS) {
					m.procs = inGroup{}
					_, err := m.other.SetAttr(m.ctx, eggs.Root, client.SetAttr{Mode: &c.dirMode})
					m.ok(err)
					user := Caller{PID: 1, UID: 2, GID: 2}
					h := m.createUnleased(user, toAppend, !c.changeable)
					m.putWith("f", "theirs", client.CreateOptions{Mode: c.mode, UID: 1, GID: c.gid})
					err = h.Flush(user, 0)
					h.Release()
					if c.want == "theirs" {
						m.fails("close", err, eggs.Permission)
						m.has("f", "theirs", "mine")
					} else {
						m.ok(err)
						m.has("f", c.want)
					}
				})
			})
		}
	}
}

// createUnleased creates a file with the content "mine", whose name "f" no lease protects. Either the file is renamed
// there, or the mount is evicted.
func (m *testFS) createUnleased(user Caller, flags uint32, renames bool) *Handle {
	m.t.Helper()
	name := "f"
	if renames {
		name = "tmp"
	}
	_, h, err := m.Create(m.ctx, user, eggs.Root, name, flags, 0o644)
	m.ok(err)
	m.ok(h.Write(user, []byte("mine"), 0, flags, false))
	if renames {
		m.ok(m.Rename(m.ctx, user, eggs.Root, name, eggs.Root, "f", 0))
	} else {
		m.evictAndTell()
	}
	return h
}

// putAs is putElsewhere for a private file of a user.
func (m *testFS) putAs(uid uint32, name, content string) {
	m.t.Helper()
	m.putWith(name, content, client.CreateOptions{Mode: 0o600, UID: uid, GID: uid})
}

// TestStickyBitWithLinksAndRenames: a new file that takes its name from another one, instead of merging with it, obeys
// the sticky bit too. It may replace its own user's file, even one with hard links.
func TestStickyBitWithLinksAndRenames(t *testing.T) {
	for _, changeable := range []bool{false, true} {
		for _, owner := range []uint32{1, 2} {
			for _, how := range []string{"link", "rename"} {
				t.Run(fmt.Sprint(changeable, "/", owner, "/", how), func(t *testing.T) {
					runInCluster(t, client.Options{}, filesTag(changeable), func(m *testFS) {
						_, err := m.other.SetAttr(m.ctx, eggs.Root, client.SetAttr{Mode: new(uint32(0o1777))})
						m.ok(err)
						user := Caller{PID: 1, UID: 2, GID: 2}
						h := m.createUnleased(user, unix.O_WRONLY, how == "rename" || !changeable)
						m.putAs(owner, "f", "theirs")
						if how == "link" {
							_, err = m.other.Link(m.ctx, eggs.Root, "f", eggs.Root, "g")
							m.ok(err)
						}
						err = h.Flush(user, 0)
						h.Release()
						if owner == user.UID {
							m.ok(err)
							m.published("f", "mine")
							return
						}
						m.fails("close", err, eggs.Permission)
						if a, err := m.other.Walk(m.ctx, "/f"); err != nil || a.UID != owner || a.Size != 6 {
							t.Errorf("the name has %+v, %v", a, err)
						}
					})
				})
			}
		}
	}
}

// TestAdoptionChecksAllUsers: another user has an evicted mount's new file open too, and must not come to read a
// private one.
func TestAdoptionChecksAllUsers(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		creator := Caller{PID: 1, UID: 1, GID: 1}
		e, h, err := m.Create(m.ctx, creator, eggs.Root, "f", unix.O_WRONLY, 0o644)
		m.ok(err)
		guest, err := m.Open(m.ctx, Caller{PID: 2, UID: 3, GID: 3}, e.ID, unix.O_RDONLY)
		m.ok(err)
		m.evictAndTell()
		m.putAs(1, "f", "private")
		m.fails("fsync", h.Fsync(), eggs.Permission)
		guest.Release()
		h.Release()
	})
}
