package vfs

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/nodes"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// dirWith creates a directory with policies, in another shard than the previous one.
func (m *lockMount) dirWith(name string, p *wire.Policies) eggs.InodeID {
	m.t.Helper()
	dir := memcluster.Mkdir(m.t, m.api, eggs.Root, name)
	memcluster.Apart(m.t, m.api, dir)
	m.node(name) // the mount then knows its path
	m.ok(m.api.SetPolicy(m.ctx, dir, p, 0))
	return dir
}

func (m *lockMount) linkAt(from, to dentry) {
	m.t.Helper()
	e, err := m.Lookup(m.ctx, Caller{}, from.dir, from.name)
	m.ok(err)
	_, err = m.Link(Caller{}, e.ID, to.dir, to.name)
	m.ok(err)
}

// writeFile writes to an existing file. It returns the error of open(2) or write(2), and requires that close(2) succeeds
// otherwise: shells ignore its result.
func (m *lockMount) writeFile(at dentry, flags uint32, size int) error {
	m.t.Helper()
	time.Sleep(nodes.ConcurrentTime)
	e, err := m.Lookup(m.ctx, Caller{}, at.dir, at.name)
	m.ok(err)
	h, err := m.openFound(at, e, flags)
	if err != nil {
		return err
	}
	if err := h.Write(Caller{}, make([]byte, size), 0, flags, false); err != nil {
		_ = h.Flush(Caller{}, 1)
		h.Release()
		return err
	}
	m.close(h)
	return nil
}

func (m *lockMount) counts(dir eggs.InodeID, want int64) {
	m.t.Helper()
	ans, err := m.api.Query(m.ctx, &wire.ShardQuery{
		Shard: uint32(dir.Shard()), Query: &wire.ShardQuery_Stat{Stat: &wire.Stat{Ids: []uint64{uint64(dir)}}},
	})
	m.ok(err)
	if got := ans.GetStat().GetAttrs()[0].Usage.GetBytes(); int64(got) != want {
		m.t.Errorf("the directory counts %d bytes, want %d", got, want)
	}
}

func filesTag(changeable bool) *wire.Policies {
	return &wire.Policies{Files: &wire.FilesPolicy{Changeable: changeable}}
}

// TestOneLinkFollowsDirectory: a file that had been linked kept the policies of that moment, also with one name left.
// Neither a new policy of its directory nor a move reached it.
func TestOneLinkFollowsDirectory(t *testing.T) {
	runMounts(t, false, func(other, m *lockMount) {
		first, second := m.dirWith("first", filesTag(false)), m.dirWith("second", filesTag(false))
		tmp, f, moved := dentry{first, "tmp"}, dentry{first, "f"}, dentry{second, "f"}
		memcluster.Put(m.t, m.api, first, "tmp", 3)
		m.linkAt(tmp, f)
		m.ok(m.Unlink(Caller{}, first, "tmp"))
		m.fails("a change in place", m.writeFile(f, unix.O_RDWR, 1), eggs.ReadOnly)
		if want := "eggs policy set /first files=changeable"; !strings.Contains(m.logged.String(), want) {
			m.t.Errorf("the log lacks %q:\n%s", want, m.logged)
		}

		m.ok(other.api.SetPolicy(m.ctx, first, filesTag(true), 0))
		m.ok(m.writeFile(f, unix.O_RDWR, 1))

		m.ok(m.api.Rename(m.ctx, first, "f", second, "f", false))
		m.fails("a change after the move", m.writeFile(moved, unix.O_RDWR, 1), eggs.ReadOnly)
		m.ok(m.Rename(m.ctx, Caller{}, second, "f", first, "f", 0))
		m.ok(m.writeFile(f, unix.O_RDWR, 1))
		m.ok(other.api.Rename(m.ctx, first, "f", second, "f", false))
		m.fails("a change after another client's move", m.writeFile(moved, unix.O_RDWR, 1), eggs.ReadOnly)
	})
}

// TestOldestLinkDecides: a further name in a changeable directory leaves a file write-once. The logged remedy works, and
// ends with that name.
func TestOldestLinkDecides(t *testing.T) {
	runMounts(t, false, func(_, m *lockMount) {
		open, closed := dentry{m.dirWith("open", filesTag(true)), "f"}, dentry{m.dirWith("closed", filesTag(false)), "f"}
		memcluster.Put(m.t, m.api, closed.dir, "f", 3)
		m.linkAt(closed, open)
		m.fails("a change in place", m.writeFile(open, unix.O_RDWR, 1), eggs.ReadOnly)
		if want := "eggs policy set /open/f files=changeable"; !strings.Contains(m.logged.String(), want) {
			m.t.Errorf("the log lacks %q:\n%s", want, m.logged)
		}
		e, err := m.api.Lookup(m.ctx, open.dir, "f")
		m.ok(err)
		m.ok(m.api.SetPolicy(m.ctx, e.Anchor, filesTag(true), 0))
		m.ok(m.writeFile(closed, unix.O_RDWR, 1))

		m.ok(m.Unlink(Caller{}, open.dir, "f"))
		m.fails("a change through the last name", m.writeFile(closed, unix.O_RDWR, 1), eggs.ReadOnly)
	})
}

// TestLinksCountInQuota: a write counted only under the name through which it went, and the removal of that name took
// the charge along. So a loop of link, write and unlink stored any amount. No usage reporter runs here.
func TestLinksCountInQuota(t *testing.T) {
	const size, fit = 1000, 4
	for _, outside := range []bool{false, true} {
		runMounts(t, false, func(_, m *lockMount) {
			limited := m.dirWith("limited", &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: fit*size + size/2}})
			tmp := dentry{limited, "tmp"}
			if outside {
				tmp.dir = eggs.Root
			}
			for i := range fit + 1 {
				memcluster.Put(m.t, m.api, tmp.dir, tmp.name, 0)
				m.linkAt(tmp, dentry{limited, fmt.Sprint("f", i)})
				if err := m.writeFile(tmp, unix.O_WRONLY|unix.O_TRUNC, size); i < fit {
					m.ok(err)
				} else {
					m.fails("the write beyond the quota", err, eggs.Quota)
				}
				m.ok(m.Unlink(Caller{}, tmp.dir, tmp.name))
				m.counts(limited, int64(min(i+1, fit))*size)
				time.Sleep(client.PolicyKeep)
			}
		})
	}
}

// TestLinkIntoQuotaWhileOpen: a file gets a name below a quota after its writer has learned the quotas of its other
// names. This mount's own link makes write(2) fail. That of another one is found by the publish at the latest.
func TestLinkIntoQuotaWhileOpen(t *testing.T) {
	for _, own := range []bool{true, false} {
		runLinksIn(t, true, func(m, other *lockMount) {
			limited := m.dirWith("limited", &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: 100}})
			m.ok(m.link("a", "b"))
			h := m.open("a", unix.O_RDWR)
			defer h.Release()
			m.write(h, "new")
			linker := other
			if own {
				linker = m
			}
			linker.linkAt(dentry{eggs.Root, "a"}, dentry{limited, "c"})
			err := h.Write(Caller{}, make([]byte, 1000), 0, unix.O_RDWR, false)
			if err == nil && !own {
				err = h.Flush(Caller{}, 1)
			}
			m.fails("the write beyond the quota", err, eggs.Quota)
			m.counts(limited, 3)
		})
	}
}
