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

// TestNewFileMeetsAnotherUsers: user 2 holds a new file open, while user 1 publishes one of that name on another mount.
// User 2 could then read and change a private file, or replace it in spite of the sticky bit.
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
					m.withoutLeases()
					m.procs = inGroup{}
					_, err := m.other.SetAttr(m.ctx, eggs.Root, client.SetAttr{Mode: &c.dirMode})
					m.ok(err)
					user := Caller{PID: 1, UID: 2, GID: 2}
					_, h, err := m.Create(m.ctx, user, eggs.Root, "f", unix.O_RDWR|unix.O_APPEND, 0o666)
					m.ok(err)
					w, err := m.other.Create(m.ctx, eggs.Root, "f", client.CreateOptions{Mode: c.mode, UID: 1, GID: c.gid})
					m.ok(err)
					_, err = w.Write([]byte("theirs"))
					m.ok(err)
					_, err = w.Close(m.ctx)
					m.ok(err)
					m.ok(h.Write(user, []byte("mine"), 0, unix.O_APPEND, false))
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

// putAs publishes a private file of a user from another machine.
func (m *testFS) putAs(uid uint32, name, content string) {
	m.t.Helper()
	w, err := m.other.Create(m.ctx, eggs.Root, name, client.CreateOptions{Mode: 0o600, UID: uid, GID: uid})
	m.ok(err)
	_, err = w.Write([]byte(content))
	m.ok(err)
	_, err = w.Close(m.ctx)
	m.ok(err)
}

// TestStickyBitWithLinksAndRenames: a new file that takes its name from another one, instead of merging with it, obeys
// the sticky bit too. It may replace its own user's file, even one with hard links.
func TestStickyBitWithLinksAndRenames(t *testing.T) {
	for _, changeable := range []bool{false, true} {
		for _, owner := range []uint32{1, 2} {
			for _, how := range []string{"link", "rename"} {
				t.Run(fmt.Sprint(changeable, "/", owner, "/", how), func(t *testing.T) {
					runInCluster(t, client.Options{}, filesTag(changeable), func(m *testFS) {
						m.withoutLeases()
						_, err := m.other.SetAttr(m.ctx, eggs.Root, client.SetAttr{Mode: new(uint32(0o1777))})
						m.ok(err)
						user, name := Caller{PID: 1, UID: 2, GID: 2}, map[string]string{"link": "f", "rename": "tmp"}[how]
						_, h, err := m.Create(m.ctx, user, eggs.Root, name, unix.O_WRONLY, 0o644)
						m.ok(err)
						m.ok(h.Write(user, []byte("mine"), 0, 0, false))
						if how == "rename" {
							m.ok(m.Rename(m.ctx, user, eggs.Root, "tmp", eggs.Root, "f", 0))
						}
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

// TestAdoptionChecksAllUsers: another user has the new file open too, and must not come to read a private one.
func TestAdoptionChecksAllUsers(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.withoutLeases()
		creator := Caller{PID: 1, UID: 1, GID: 1}
		e, h, err := m.Create(m.ctx, creator, eggs.Root, "f", unix.O_RDWR, 0o644)
		m.ok(err)
		guest, err := m.Open(m.ctx, Caller{PID: 2, UID: 3, GID: 3}, e.ID, unix.O_RDONLY)
		m.ok(err)
		m.putAs(1, "f", "private")
		m.fails("fsync", h.Fsync(), eggs.Permission)
		guest.Release()
		h.Release()
	})
}
