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
