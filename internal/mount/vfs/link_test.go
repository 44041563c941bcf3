package vfs

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/peers"
	"eggsfs/internal/mount/nodes"
	"eggsfs/internal/mount/procfs"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

// racingClient has something happen once at a step: before "Unlink", "SetFileLocks" or "Anchor", or after "Anchored"
// or "Linked". After the last two, the call returns the error of that.
type racingClient struct {
	*client.Client
	steps map[string]func() error
}

func (c racingClient) reach(step string) error {
	do := c.steps[step]
	if delete(c.steps, step); do == nil {
		return nil
	}
	return do()
}

func (c racingClient) Unlink(ctx context.Context, dir eggs.InodeID, name string, target eggs.InodeID) error {
	_ = c.reach("Unlink")
	return c.Client.Unlink(ctx, dir, name, target)
}

func (c racingClient) SetFileLocks(
	ctx context.Context, dir eggs.InodeID, name string, kind client.LockKind, l client.FileLocks,
) (*client.LockConflict, error) {
	_ = c.reach("SetFileLocks")
	return c.Client.SetFileLocks(ctx, dir, name, kind, l)
}

func (c racingClient) Anchor(ctx context.Context, dir eggs.InodeID, name string, a *client.Attr) (eggs.InodeID, error) {
	_ = c.reach("Anchor")
	anchor, err := c.Client.Anchor(ctx, dir, name, a)
	if err == nil {
		err = c.reach("Anchored")
	}
	return anchor, err
}

func (c racingClient) LinkFound(
	ctx context.Context, fromDir eggs.InodeID, from string, a *client.Attr, dir eggs.InodeID, name string,
) (client.Attr, error) {
	_ = c.reach("Anchor")
	now, err := c.Client.LinkFound(ctx, fromDir, from, a, dir, name)
	if err == nil {
		err = c.reach("Linked")
	}
	return now, err
}

func (m *lockMount) at(step string, do func()) {
	m.setBackend(racingClient{m.api, map[string]func() error{step: func() error { do(); return nil }}})
}

func (m *lockMount) node(name string) eggs.InodeID {
	m.t.Helper()
	e, err := m.Lookup(m.ctx, Caller{}, eggs.Root, name)
	m.ok(err)
	return e.ID
}

func (m *lockMount) link(from, to string) error {
	m.t.Helper()
	_, err := m.Link(Caller{}, m.node(from), eggs.Root, to)
	return err
}

// move renames a file by link(2) and unlink(2).
func (m *lockMount) move(from, to string) {
	m.t.Helper()
	m.ok(m.link(from, to))
	m.ok(m.Unlink(Caller{}, eggs.Root, from))
}

// moveByCommand is move by "eggs ln" and "eggs rm". They recall no write lease, so open files have to find out.
func (m *lockMount) moveByCommand(from, to string) {
	m.t.Helper()
	_, err := m.api.Link(m.ctx, eggs.Root, from, eggs.Root, to)
	m.ok(err)
	m.ok(m.api.Unlink(m.ctx, eggs.Root, from, 0))
}

var linkAndUnlink = []func(m *lockMount, from, to string){(*lockMount).move, (*lockMount).moveByCommand}

// overwrite opens a file that has content with O_TRUNC.
func (m *lockMount) overwrite(name string) *Handle {
	m.t.Helper()
	const flags = unix.O_RDWR | unix.O_TRUNC
	time.Sleep(nodes.ConcurrentTime)
	if h, err := m.Open(m.ctx, Caller{}, m.node(name), flags); err == nil {
		return h
	}
	return m.open(name, flags)
}

// overwriteAround opens a write-once file that has content with O_TRUNC, and has something happen between the two OPENs
// of that open(2). The overwrite takes its lease in the second one.
func (m *testFS) overwriteAround(name string, between func()) *Handle {
	m.t.Helper()
	e, err := m.Lookup(m.ctx, Caller{}, eggs.Root, name)
	m.ok(err)
	_, err = m.Open(m.ctx, Caller{}, e.ID, toCopy)
	m.fails("the first OPEN", err, eggs.Stale)
	between()
	return m.open(name, toCopy)
}

func (m *lockMount) rewrite(name, s string) {
	m.t.Helper()
	h := m.overwrite(name)
	m.write(h, s)
	m.close(h)
}

// findsLockAtAnchor checks that another mount's flock(2) of a link also holds for names in other directories.
func (m *lockMount) findsLockAtAnchor(name string) {
	m.t.Helper()
	e, err := m.api.Lookup(m.ctx, eggs.Root, name)
	m.ok(err)
	held, err := m.api.TestLock(m.ctx, e.Anchor, eggs.AnchorName, client.Flock, wholeFile)
	if m.ok(err); held == nil {
		m.t.Errorf("%s is not locked at its anchor", name)
	}
}

// runLinks runs a test under both policies. The file "a" has the content "old".
func runLinks(t *testing.T, test func(m, other *lockMount)) {
	for _, changeable := range []bool{false, true} {
		t.Run(fmt.Sprint("changeable=", changeable), func(t *testing.T) { runLinksIn(t, changeable, test) })
	}
}

func runLinksIn(t *testing.T, changeable bool, test func(m, other *lockMount)) {
	runMounts(t, changeable, func(other, m *lockMount) {
		m.put("a", "old")
		test(m, other)
	})
}

// TestLinkAndUnlinkOfOpenFile: another client links a file and removes its first name while this mount writes it.
func TestLinkAndUnlinkOfOpenFile(t *testing.T) {
	for _, move := range linkAndUnlink {
		runLinks(t, func(m, other *lockMount) {
			h := m.overwrite("a")
			m.write(h, "new")
			move(other, "a", "b")
			m.close(h)
			other.has("b", "new")
		})
	}
}

// TestLinkAndUnlinkDuringOpen: the same happens before an overwrite has its lease, so that no recall tells it.
func TestLinkAndUnlinkDuringOpen(t *testing.T) {
	runLinksIn(t, false, func(m, other *lockMount) {
		h := m.overwriteAround("a", func() { other.move("a", "b") })
		m.write(h, "new")
		m.close(h)
		other.has("b", "new")
	})
}

// TestFirstLinkDuringOverwrite: the publish of a write-once file must not replace just one name.
func TestFirstLinkDuringOverwrite(t *testing.T) {
	runLinksIn(t, false, func(m, other *lockMount) {
		h := m.overwrite("a")
		m.write(h, "new")
		h.file.writer = &raceAtClose{h.file.writer, func() { other.ok(other.link("a", "b")) }}
		m.close(h)
		other.has("a", "new")
		other.has("b", "new")
	})
}

// TestFirstLinkBeforeUnlink: this mount removes what it takes for a file's only name. The open file was taken for
// deleted, so that its locks excluded nobody.
func TestFirstLinkBeforeUnlink(t *testing.T) {
	runLinks(t, func(m, other *lockMount) {
		reader, writer := m.open("a", unix.O_RDONLY), m.overwrite("a")
		m.at("Unlink", func() { other.ok(other.link("a", "b")) })
		m.ok(m.Unlink(Caller{}, eggs.Root, "a"))
		m.tryLock(reader, flock(1, true), nil)
		other.findsLockAtAnchor("b")
		m.write(writer, "new")
		m.close(writer)
		other.has("b", "new")
	})
}

// TestLockWonAfterFirstLink: the lock arrives at the name after that has become a link.
func TestLockWonAfterFirstLink(t *testing.T) {
	runLinks(t, func(m, other *lockMount) {
		h := m.open("a", unix.O_RDONLY)
		m.at("SetFileLocks", func() { other.ok(other.link("a", "b")) })
		m.tryLock(h, flock(1, true), nil)
		other.findsLockAtAnchor("b")
	})
}

// TestLockWonAfterLinkAndReplacement: the open file became the one that had got its name. So it was not locked at its
// anchor, and a link(2) by its other name linked the wrong file.
func TestLockWonAfterLinkAndReplacement(t *testing.T) {
	for _, move := range linkAndUnlink {
		runLinks(t, func(m, other *lockMount) {
			h := m.open("a", unix.O_RDWR)
			m.at("SetFileLocks", func() {
				move(other, "a", "b")
				other.put("a", "unrelated")
			})
			m.tryLock(h, flock(1, true), nil)
			other.findsLockAtAnchor("b")
			m.reads(h, "old")
			m.ok(m.link("b", "c"))
			other.has("c", "old")
		})
	}
}

// TestLinkOfRenamedOpenFile: a lock has made the open file the one that has its old name. The inode is still that of
// the renamed file.
func TestLinkOfRenamedOpenFile(t *testing.T) {
	runLinksIn(t, false, func(m, other *lockMount) {
		h := m.open("a", unix.O_RDWR)
		other.ok(other.Rename(m.ctx, Caller{}, eggs.Root, "a", eggs.Root, "b", 0))
		other.put("a", "unrelated")
		m.tryLock(h, flock(1, true), nil)
		m.ok(m.link("b", "c"))
		other.has("c", "old")
	})
}

// TestLinkOfOpenFileWithoutItsName: linkat(2) of a descriptor needs only that the file has some name.
func TestLinkOfOpenFileWithoutItsName(t *testing.T) {
	runLinks(t, func(m, other *lockMount) {
		node := m.node("a")
		m.open("a", unix.O_RDONLY)
		other.ok(other.link("a", "b"))
		other.ok(other.Unlink(Caller{}, eggs.Root, "a"))
		_, err := m.Link(Caller{}, node, eggs.Root, "c")
		m.ok(err)
		other.has("c", "old")
	})
}

// TestCountOfUnlinkedOverwrite: fstat(2) counts the link that another mount has made during the overwrite.
func TestCountOfUnlinkedOverwrite(t *testing.T) {
	runLinks(t, func(m, other *lockMount) {
		h := m.overwrite("a")
		m.write(h, "new")
		other.ok(other.link("a", "b"))
		m.ok(m.Unlink(Caller{}, eggs.Root, "a"))
		if a, err := m.GetAttr(m.ctx, h.node, false); err != nil || a.Unlinked || a.Links != 1 {
			m.t.Errorf("the file has %d links and is unlinked %v, %v; want one link", a.Links, a.Unlinked, err)
		}
	})
}

// TestLinkBeyondQuota: the refused link leaves its source an ordinary file.
func TestLinkBeyondQuota(t *testing.T) {
	runLinksIn(t, false, func(m, _ *lockMount) {
		dir, err := m.api.Mkdir(m.ctx, eggs.Root, "full", client.CreateOptions{Mode: 0o755})
		m.ok(err)
		m.ok(m.api.SetPolicy(m.ctx, dir.ID, &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: 2}}, 0))
		if _, err := m.Link(Caller{}, m.node("a"), dir.ID, "b"); eggs.KindOf(err) != eggs.Quota {
			m.t.Errorf("the link returned %v, want Kind Quota", err)
		}
		if e, err := m.api.Lookup(m.ctx, eggs.Root, "a"); err != nil || e.Anchor != 0 {
			m.t.Errorf("the source has the anchor %v, %v; want none", e.Anchor, err)
		}
	})
}

// resizingClient records the names of ResizeLink.
type resizingClient struct {
	*client.Client
	names *[]string
}

func (c resizingClient) ResizeLink(ctx context.Context, dir eggs.InodeID, name string, a eggs.InodeID, n int64) error {
	*c.names = append(*c.names, name)
	return c.Client.ResizeLink(ctx, dir, name, a, n)
}

// TestExchangeOfOpenLink: the open file is still charged to the name through which it is written.
func TestExchangeOfOpenLink(t *testing.T) {
	runLinksIn(t, true, func(m, other *lockMount) {
		m.ok(m.link("a", "b"))
		m.put("c", "x")
		var resized []string
		m.setBackend(resizingClient{m.api, &resized})
		h := m.open("b", unix.O_RDWR)
		m.ok(m.Rename(m.ctx, Caller{}, eggs.Root, "b", eggs.Root, "c", unix.RENAME_EXCHANGE))
		m.write(h, "longer")
		m.close(h)
		if root, err := other.api.Stat(m.ctx, eggs.Root); err != nil || root.Usage.Bytes != 6+1+6 {
			m.t.Errorf("the directory counts %d bytes, %v; want 13", root.Usage.Bytes, err)
		}
		if len(resized) != 1 || resized[0] != "c" {
			m.t.Errorf("the publish has resized %q, want c", resized)
		}
	})
}

// TestLocksMoveBeforeSecondName: also a lock that is taken during the link(2), which stayed at the first name.
func TestLocksMoveBeforeSecondName(t *testing.T) {
	runLinksIn(t, false, func(m, other *lockMount) {
		m.setBackend(racingClient{m.api, map[string]func() error{
			"Anchor": func() error { m.tryLock(m.open("a", unix.O_RDONLY), flock(1, true), nil); return nil },
			"Linked": func() error { other.findsLockAtAnchor("b"); return nil },
		}})
		m.ok(m.link("a", "b"))
	})
}

// TestIndeterminateAnchor: the linker's locks stay at the first name. Another mount gave the file a second one, and
// locked it by that.
func TestIndeterminateAnchor(t *testing.T) {
	runLinks(t, func(m, other *lockMount) {
		m.tryLock(m.open("a", unix.O_RDONLY), flock(1, true), nil)
		m.setBackend(racingClient{m.api, map[string]func() error{"Anchored": func() error { return eggs.Indeterminate }}})
		m.fails("link", m.link("a", "b"), eggs.Indeterminate)
		other.fails("another mount's link", other.link("a", "b"), eggs.Busy)
		m.Poll()
		other.ok(other.link("a", "b"))
		other.tryLock(other.open("b", unix.O_RDONLY), flock(2, true), syscall.EAGAIN)
	})
}

// TestVersionsOfLinkShareLocks: one version was opened before the link, and the next one by the other name. The first
// could not be locked.
func TestVersionsOfLinkShareLocks(t *testing.T) {
	runLinksIn(t, false, func(m, other *lockMount) {
		early := m.open("a", unix.O_RDONLY)
		other.move("a", "b")
		other.rewrite("b", "new")
		late := m.open("b", unix.O_RDONLY)
		m.tryLock(late, byteLock(1, 0, 0, false), nil)
		if _, found, err := early.TestLock(nil, byteLock(2, 0, 0, true)); !found || err != nil {
			m.t.Errorf("F_GETLK: %t, %v; want the lock of the other version", found, err)
		}
		m.tryLock(late, flock(1, true), nil)
		m.tryLock(early, flock(2, true), syscall.EAGAIN)
		late.Release()
		m.tryLock(early, flock(2, true), nil)
		other.tryLock(other.open("b", unix.O_RDONLY), flock(3, true), syscall.EAGAIN)
		early.Release()
		m.noLocksLeft()
	})
}

// TestLockAfterNameBecameOtherLink: a lookup of the name took the open file to the anchor of an unrelated one. It was
// locked there, and its next overwrite changed that file.
func TestLockAfterNameBecameOtherLink(t *testing.T) {
	runLinksIn(t, false, func(m, other *lockMount) {
		h := m.open("a", unix.O_RDWR)
		other.put("x", "unrelated")
		other.ok(other.Unlink(Caller{}, eggs.Root, "a"))
		other.ok(other.link("x", "a"))
		m.node("a")
		m.tryLock(h, flock(1, true), nil)
		_, err := m.SetAttr(Caller{}, h.node, h, new(uint64), client.SetAttr{})
		m.ok(err)
		m.write(h, "new")
		m.close(h)
		other.has("x", "unrelated")
		other.has("a", "unrelated")
	})
}

// TestNewFileMeetsLink: another mount gives a linked file the name of a new changeable one, whose mount was evicted. A
// copy overwrote that file under all its names.
func TestNewFileMeetsLink(t *testing.T) {
	runLinksIn(t, true, func(m, other *lockMount) {
		copied, log := m.open("copy", unix.O_WRONLY|unix.O_TRUNC), m.open("log", toAppend)
		_, err := peers.Evict(m.ctx, other.api, m.api.ID(), eggs.Root)
		m.ok(err)
		time.Sleep(2 * wire.HeartbeatInterval)
		other.ok(other.link("a", "copy"))
		other.ok(other.link("a", "log"))
		m.Poll()
		m.write(copied, "new")
		m.close(copied)
		m.append(log, " line")
		m.close(log)
		other.has("copy", "new")
		other.has("a", "old line")
	})
}

// TestOTruncOfReplacedLink: the name is replaced between the two OPENs of an open(2), which failed with ESTALE.
func TestOTruncOfReplacedLink(t *testing.T) {
	runLinksIn(t, false, func(m, other *lockMount) {
		other.ok(other.link("a", "b"))
		h := m.overwriteAround("a", func() {
			other.put("x", "unrelated")
			other.ok(other.Rename(m.ctx, Caller{}, eggs.Root, "x", eggs.Root, "a", 0))
		})
		m.write(h, "new")
		m.close(h)
		other.has("a", "unrelated")
		other.has("b", "new")
	})
}

// TestChmodAfterLinkAndUnlink: the change missed the newer version, since the name was gone.
func TestChmodAfterLinkAndUnlink(t *testing.T) {
	runLinksIn(t, true, func(m, other *lockMount) {
		node := m.node("a")
		other.move("a", "b")
		other.put("b", "new")
		_, err := m.SetAttr(Caller{}, node, nil, nil, client.SetAttr{Mode: new(uint32(0o600))})
		m.ok(err)
		if e, err := other.api.Lookup(m.ctx, eggs.Root, "b"); err != nil || e.Attr.Mode != 0o600 {
			m.t.Errorf("b is %+v, %v; want the mode 600", e.Attr, err)
		}
	})
}

// TestChmodAfterOverwriteOfLink: another mount publishes a version between the lookup and the change.
func TestChmodAfterOverwriteOfLink(t *testing.T) {
	runLinks(t, func(m, other *lockMount) {
		m.ok(m.link("a", "b"))
		node := m.node("a")
		other.rewrite("b", "new")
		_, err := m.SetAttr(Caller{}, node, nil, nil, client.SetAttr{Mode: new(uint32(0o600))})
		m.ok(err)
		m.ok(m.SetXattr(node, "user.x", []byte("y"), false, false))
		e, err := other.api.Lookup(m.ctx, eggs.Root, "b")
		if err != nil || e.Attr.Mode != 0o600 || string(e.Attr.Xattrs["user.x"]) != "y" {
			m.t.Errorf("b is %+v, %v; want the mode 600 and the attribute", e.Attr, err)
		}
	})
}

// TestEvictedLockBesideLink: the shard fences the directory of the lock, but the file is published in its anchor.
func TestEvictedLockBesideLink(t *testing.T) {
	runLinksIn(t, true, func(m, other *lockMount) {
		m.ok(m.link("a", "b"))
		m.put("lock", "")
		h := m.open("a", unix.O_RDWR)
		m.tryLock(m.open("lock", unix.O_RDWR), flock(1, true), nil)
		m.write(h, "one")
		m.ok(h.Fsync()) // the next version has the same size, so that the directory gets no request
		m.write(h, "two")
		m.cut(true)
		time.Sleep(wire.RegistrationOverdue + time.Second)
		other.ok(other.open("lock", unix.O_RDWR).Lock(nil, flock(2, true), true))
		m.cut(false)
		time.Sleep(10 * time.Second) // for a heartbeat
		m.fails("fsync", h.Fsync(), eggs.Evicted)
		other.has("b", "one")
	})
}

// crashing reports each close as that of a killed writer.
type crashing struct{ *lockProcesses }

func (crashing) Inspect(procfs.Close) procfs.CloseInfo { return procfs.CloseInfo{By: procfs.ByCrashed} }

// TestLinkOfTornFile: link(2) would publish what a killed writer has left.
func TestLinkOfTornFile(t *testing.T) {
	runLinksIn(t, false, func(m, other *lockMount) {
		m.procs = crashing{m.processes}
		h := m.open("torn", unix.O_WRONLY)
		m.write(h, "half")
		m.ok(h.Flush(Caller{}, 1))
		if err := m.link("torn", "b"); err != ErrNoLink {
			m.t.Errorf("link: %v, want %v", err, ErrNoLink)
		}
		for _, name := range []string{"torn", "b"} {
			_, err := other.api.Lookup(m.ctx, eggs.Root, name)
			m.fails(name, err, eggs.NotExist)
		}
	})
}

// TestOverwriteLosesRace: another mount publishes an earlier replacement between the lookup and the publish of an
// overwrite. A stream kept the condition of its first try, and was refused.
func TestOverwriteLosesRace(t *testing.T) {
	for _, size := range []int{3, 2 << 20} {
		runLinksIn(t, false, func(m, other *lockMount) {
			theirs := other.overwrite("a")
			other.write(theirs, "theirs")
			h := m.overwrite("a")
			m.write(h, strings.Repeat("m", size))
			h.file.writer = &raceAtClose{h.file.writer, func() {
				other.close(theirs)
				other.ok(other.Sync())
			}}
			m.close(h)
			other.has("a", strings.Repeat("m", min(size, 100)))
		})
	}
}

// abortWatcher calls a function before its writer is aborted.
type abortWatcher struct {
	Writer
	before func()
}

func (w *abortWatcher) Abort() {
	w.before()
	w.Writer.Abort()
}

// TestSyncedOverwriteLosesRace: what fsync(2) had saved was discarded before the second try to publish it.
func TestSyncedOverwriteLosesRace(t *testing.T) {
	runLinksIn(t, false, func(m, other *lockMount) {
		h := m.overwrite("a")
		m.write(h, "new")
		m.saveAsReader(h)
		saved := &abortWatcher{h.file.writer, func() { other.has("b", "new") }}
		h.file.writer = &raceAtClose{saved, func() { other.ok(other.link("a", "b")) }}
		m.close(h)
		other.has("a", "new")
	})
}

// interruptedClient calls f before and after its lookups and its requests about links.
type interruptedClient struct {
	*client.Client
	f func()
}

func (c interruptedClient) Lookup(ctx context.Context, dir eggs.InodeID, name string) (client.Entry, error) {
	c.f()
	defer c.f()
	return c.Client.Lookup(ctx, dir, name)
}

func (c interruptedClient) ResizeLink(ctx context.Context, dir eggs.InodeID, name string, a eggs.InodeID, n int64) error {
	c.f()
	defer c.f()
	return c.Client.ResizeLink(ctx, dir, name, a, n)
}

// TestLinkWhileLastNameIsRemoved: another mount removes the last name of a file at each step of its overwrite and link.
func TestLinkWhileLastNameIsRemoved(t *testing.T) {
	needs.Time(t)
	for step, reached := 0, true; reached; step++ {
		reached = false
		runLinks(t, func(m, other *lockMount) {
			other.ok(other.link("a", "b"))
			other.ok(other.Unlink(Caller{}, eggs.Root, "b"))
			h := m.overwrite("a")
			m.write(h, "new")
			calls := 0
			m.setBackend(interruptedClient{m.api, func() {
				if calls++; calls == step+1 {
					reached = true
					other.ok(other.Unlink(Caller{}, eggs.Root, "a"))
				}
			}})
			switch _, err := m.Link(Caller{}, h.node, eggs.Root, "c"); {
			case err == nil:
				other.has("c", "new")
			case eggs.KindOf(err) != eggs.NotExist && eggs.KindOf(err) != eggs.Stale:
				m.t.Errorf("at step %d: %v", step, err)
			}
		})
	}
}
