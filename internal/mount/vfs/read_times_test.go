package vfs

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/atime"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

const (
	longAgo = eggs.Time(1e9)
	// untilRecorded is more than a read waits in the queue.
	untilRecorded = 12 * time.Second
)

func (m *testFS) storedAttr(name string) *client.Attr {
	m.t.Helper()
	a, err := m.other.Walk(m.t.Context(), "/"+name)
	m.ok(err)
	return &a
}

// backdate gives a file an old access time.
func (m *testFS) backdate(name string) {
	_, err := m.other.SetAttr(m.t.Context(), m.storedAttr(name).ID, client.SetAttr{Atime: new(longAgo)})
	m.ok(err)
}

func (m *testFS) putOld(name string) {
	m.putElsewhere(name, "old")
	m.backdate(name)
}

// wantRead checks, in the cluster and on the mount, whether a backdated file counts as read.
func (m *testFS) wantRead(name string, want bool) {
	m.t.Helper()
	time.Sleep(untilRecorded)
	e, err := m.Lookup(m.Context(), Caller{}, eggs.Root, name)
	m.ok(err)
	if stored := m.storedAttr(name).Atime; (stored != longAgo) != want || e.Atime != stored {
		m.t.Errorf("%s has the access time %v, and on the mount %v; want read = %t", name, stored, e.Atime, want)
	}
}

func TestReadTimesByFlags(t *testing.T) {
	test := func(m *testFS) {
		for flags, read := range map[uint32]bool{
			unix.O_RDONLY: true, unix.O_RDWR: true, unix.O_WRONLY: false, unix.O_NOATIME: false,
		} {
			name := fmt.Sprint("flags", flags)
			m.putOld(name)
			h := m.open(name, flags)
			if flags == unix.O_NOATIME {
				m.readsThrough(h, "old")
			}
			m.closeFile(h)
			m.wantRead(name, read)
		}
		config := m.config
		config.NoAtime = true
		quiet := m.mount(m.t, config)
		m.putOld("f")
		h := quiet.open("f", unix.O_RDONLY)
		quiet.readsThrough(h, "old")
		quiet.closeFile(h)
		m.wantRead("f", false)
	}
	runChangeable(t, test)
	runInCluster(t, client.Options{}, &wire.Policies{}, test)
}

// A read must reach the newest version, whether that is published before or after the read is recorded.
func TestReadTimesOfNewVersions(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		ctx, writer := m.t.Context(), m.second()
		far := eggs.Root
		for i := 0; far.Shard() == eggs.Root.Shard(); i++ {
			far = memcluster.Mkdir(m.t, m.other, eggs.Root, fmt.Sprint("far", i))
		}
		for kind, prepare := range map[string]func(string){
			"plain": m.putOld,
			"linked": func(name string) {
				m.putOld(name)
				_, err := m.other.Link(ctx, eggs.Root, name, far, name)
				m.ok(err)
			},
			"moved": func(name string) {
				memcluster.Put(m.t, m.other, far, name, 3)
				m.ok(m.other.Rename(ctx, far, name, eggs.Root, name, false))
				m.backdate(name)
			},
		} {
			for _, recordedFirst := range []bool{false, true} {
				name := fmt.Sprint(kind, recordedFirst)
				prepare(name)
				reader := m.open(name, unix.O_RDONLY)
				m.closeFile(reader)
				h := writer.open(name, unix.O_WRONLY)
				writer.writeAt(h, 0, "n")
				if recordedFirst {
					writer.wantRead(name, true)
				}
				writer.closeFile(h)
				writer.appendLine(name, "more")
				m.wantRead(name, true)
			}
		}
	})
}

// cp -p sets the access time of a file that it overwrites, and tar --atime-preserve that of one that it has read.
func TestReadTimesYieldToSetTimes(t *testing.T) {
	test := func(m *testFS) {
		for _, wait := range []time.Duration{0, untilRecorded} {
			for _, flags := range []uint32{unix.O_RDONLY, unix.O_WRONLY | unix.O_TRUNC} {
				name := fmt.Sprint(wait, flags)
				m.putOld(name)
				reader := m.open(name, unix.O_RDONLY)
				m.closeFile(reader)
				time.Sleep(wait)
				h, err := m.Open(m.Context(), Caller{}, reader.node, flags)
				if eggs.KindOf(err) == eggs.Stale { // the kernel tries again
					h = m.open(name, flags)
				}
				if h.mayWrite() {
					m.writeAt(h, 0, "new")
				}
				_, err = m.SetAttr(Caller{}, h.node, h, nil, client.SetAttr{Atime: new(longAgo)})
				m.ok(err)
				m.closeFile(h)
				m.wantRead(name, false)
			}
		}
	}
	runChangeable(t, test)
	runInCluster(t, client.Options{}, &wire.Policies{}, test)
}

// expiringKernel notes whether the pages of one node were dropped.
type expiringKernel struct {
	noKernel
	node    eggs.InodeID
	dropped atomic.Bool
}

func (k *expiringKernel) InvalidatePages(node eggs.InodeID) {
	if node == k.node {
		k.dropped.Store(true)
	}
}

// The kernel tells the mount nothing about the use of open files and of cached symlinks.
func TestReadTimesOfLastingUse(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		link, err := m.other.Symlink(m.t.Context(), eggs.Root, "link", "mapped", client.CreateOptions{})
		m.ok(err)
		config, kernel := m.config, &expiringKernel{node: link.ID}
		config.Kernel = kernel
		m = m.mount(m.t, config)
		m.NoteReadlink(link.ID, link.Atime)
		for name, flags := range map[string]uint32{"mapped": unix.O_RDONLY, "log": unix.O_WRONLY, "closed": 0} {
			m.putElsewhere(name, "x")
			if h := m.open(name, flags); name == "closed" {
				m.closeFile(h)
			} else {
				defer m.closeFile(h)
			}
			time.Sleep(untilRecorded)
			m.backdate(name)
		}
		time.Sleep(2 * atime.Recheck)
		m.wantRead("mapped", true)
		m.wantRead("log", true)
		m.wantRead("closed", false)
		if !kernel.dropped.Load() {
			m.t.Error("the kernel still has the symlink's target")
		}
	})
}

func TestReadTimesAfterOutage(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.putOld("f")
		m.closeFile(m.open("f", unix.O_RDONLY))
		m.partition(true)
		time.Sleep(2 * time.Minute)
		m.partition(false)
		time.Sleep(time.Minute)
		m.wantRead("f", true)
	})
}
