package vfs

import (
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
)

// A linked file gets the policy of its next name when a new file replaces the oldest. If it is being written, it
// becomes changeable at the mount's next open, so fsync(2) publishes it.
// The model of package mounts lacked this rule.
func TestOpenFileFollowsPolicyOfNextName(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		once := memcluster.Mkdir(m.t, m.other, eggs.Root, "once")
		m.ok(m.other.SetPolicy(m.ctx, once, filesTag(false), 0))
		memcluster.Put(m.t, m.other, once, "oldest", 0)
		_, err := m.other.Link(m.ctx, once, "oldest", eggs.Root, "next")
		m.ok(err)
		writer := m.openIn(once, "oldest", unix.O_RDWR|unix.O_TRUNC)
		m.writeAt(writer, 0, "new")
		memcluster.Put(m.t, m.other, once, "oldest", 5)
		appender := m.openIn(eggs.Root, "next", toAppend)
		m.ok(writer.Fsync())
		m.published("next", "new")
		m.append(appender, " and more")
		m.closeFile(appender)
		m.closeFile(writer)
		m.published("next", "new and more")
	})
}
