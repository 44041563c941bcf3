package vfs

import (
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/spool"
	"eggsfs/wire"
)

// loseFile closes a file under write-behind whose blocks the disks refuse.
func (m *testFS) loseFile() {
	dir, err := m.Mkdir(Caller{}, eggs.Root, "copies", 0o755)
	m.ok(err)
	failDisks := func(err error) {
		for _, d := range m.world.Disks() {
			d.Fail(err)
		}
	}
	failDisks(eggs.E("test", eggs.NoSpace, ""))
	w, err := m.client.Create(m.ctx, dir.ID, "copy", client.CreateOptions{})
	m.ok(err)
	_, err = w.Write([]byte(strings.Repeat("x", 20_000)))
	m.ok(err)
	_, err = w.Close(m.ctx)
	m.ok(err)
	time.Sleep(time.Hour)
	failDisks(nil)
}

// TestUnlockKeepsBanOnRemovals: an unlock meets the loss of a file, but removals fail until fsync(2) has reported it.
func TestUnlockKeepsBanOnRemovals(t *testing.T) {
	runInCluster(t, client.Options{WriteBehind: true}, &wire.Policies{}, func(m *testFS) {
		m.putElsewhere("original", "content")
		m.loseFile()
		lost, err := m.locks.sendWriteBehind()
		m.ok(err)
		m.fails("unlock", lost, eggs.IO)
		m.fails("unlink", m.client.Unlink(m.ctx, eggs.Root, "original", 0), eggs.IO)
		m.fails("sync", m.Sync(), eggs.IO)
		m.ok(m.client.Unlink(m.ctx, eggs.Root, "original", 0))
		m.ok(m.Sync())
	})
}

// TestFsyncReportsLossOnce: the fsync(2) that cannot replace a version after the loss of another file reports that
// loss. The next one publishes, also a stream.
func TestFsyncReportsLossOnce(t *testing.T) {
	for _, content := range []string{"new", strings.Repeat("x", 2*spool.MinMemory)} {
		changeable := &wire.Policies{Files: &wire.FilesPolicy{Changeable: true}}
		runInCluster(t, client.Options{WriteBehind: true}, changeable, func(m *testFS) {
			m.putElsewhere("f", "old")
			m.loseFile()
			h := m.open("f", unix.O_WRONLY|unix.O_TRUNC)
			defer h.Release()
			m.ok(h.Write(Caller{}, []byte(content), 0, h.flags, false))
			m.fails("fsync", h.Fsync(), eggs.IO)
			m.ok(h.Fsync())
			m.has("f", content)
		})
	}
}
