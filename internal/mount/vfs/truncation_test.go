package vfs

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

var draftText = strings.Repeat("a line\n", 1000)

// leaveStored sets a limit stored that leaves so many bytes, and returns another mount.
func (m *testFS) leaveStored(free int) *testFS {
	m.t.Helper()
	time.Sleep(time.Minute) // for write-behind
	retained := m.retainedBytes()
	root, err := m.other.Stat(m.ctx, eggs.Root)
	m.ok(err)
	limit := &wire.StoredPolicy{MaxBytes: uint64(int(root.Usage.Bytes) + retained + free)}
	m.ok(m.other.SetPolicy(m.ctx, eggs.Root, &wire.Policies{Stored: limit}, 0))
	time.Sleep(time.Minute)
	return m.second()
}

// TestTruncationNeedsSpaceForRewrite: near the limit stored, a save truncated its file, and its write was then refused.
func TestTruncationNeedsSpaceForRewrite(t *testing.T) {
	needs.Time(t)
	for _, changeable := range []bool{false, true} {
		for _, kind := range []string{"plain", "linked", "write-behind"} {
			t.Run(fmt.Sprint(kind, ",changeable=", changeable), func(t *testing.T) {
				p := memcluster.Policy(24*time.Hour, 0)
				p.Files = filesTag(changeable).Files
				runInCluster(t, client.Options{WriteBehind: kind == "write-behind"}, p, func(m *testFS) {
					m.put("f", 0, 0, draftText)
					if kind == "linked" {
						_, err := m.other.Link(m.ctx, eggs.Root, "f", eggs.Root, "g")
						m.ok(err)
					}
					m = m.leaveStored(len(draftText) - 1)
					e, err := m.Lookup(m.ctx, Caller{}, eggs.Root, "f")
					m.ok(err)
					_, err = m.openFound(dentry{eggs.Root, "f"}, e, unix.O_WRONLY|unix.O_TRUNC)
					m.fails("open(2) with O_TRUNC", err, eggs.Quota)
					m.fails("truncate(2)", m.truncate(requester{}, nil, e.ID, 0), eggs.Quota)
					h := m.open("f", unix.O_RDWR)
					m.fails("ftruncate(2)", m.truncate(requester{h: h}, h.file, h.node, 0), eggs.Quota)
					m.closeFile(h)

					m = m.leaveStored(len(draftText))
					m.published("f", draftText)
					m.put("f", unix.O_TRUNC, 0, draftText[1:])
					m = m.leaveStored(0)
					m.published("f", draftText[1:])
					m.ok(m.Unlink(Caller{}, eggs.Root, "f"))
				})
			})
		}
	}
}

// TestTruncationsThatNeedNoSpace: a program can still discard its own bytes, complete a change, and reset a journal.
func TestTruncationsThatNeedNoSpace(t *testing.T) {
	runWaiting(t, true, func(m *testFS) {
		for _, name := range []string{"db", "db-journal", "db-wal", "db-shm", "copy", "log"} {
			m.put(name, 0, 0, draftText)
		}
		m = m.leaveStored(100)
		for _, name := range []string{"db-journal", "db-wal", "db-shm"} {
			h := m.open(name, unix.O_RDWR)
			m.truncateTo(h, 0)
			m.closeFile(h)
		}

		h := m.open("new", unix.O_RDWR)
		m.writeAt(h, 0, draftText[:90])
		m.truncateTo(h, 0)
		m.closeFile(h)

		h = m.open("db", unix.O_RDWR)
		m.fails("without a lock", m.truncate(requester{h: h}, h.file, h.node, 7), eggs.Quota)
		m.tryLock(h, byteLock(1, 0, 9, true), nil)
		m.truncateTo(h, 7)
		m.closeFile(h)

		h = m.open("copy", unix.O_RDWR) // as scp(1) replaces a file
		m.writeAt(h, 0, "short")
		m.truncateTo(h, 5)
		m.closeFile(h)
		m.published("copy", "short")

		h = m.open("log", unix.O_RDWR)
		m.writeAt(h, len(draftText), "end")
		m.fails("after a write", m.truncate(requester{h: h}, h.file, h.node, 0), eggs.Quota)
		m.closeFile(h)
		m.published("log", draftText+"end")
	})
}
