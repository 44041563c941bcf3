package vfs

import (
	"context"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// collected is a backend in which one file no longer exists, although a lookup has just returned it.
type collected struct {
	Backend
	id eggs.InodeID
}

func (c collected) Stat(ctx context.Context, id eggs.InodeID) (client.Attr, error) {
	if id == c.id {
		return client.Attr{}, eggs.NotExist
	}
	return c.Backend.Stat(ctx, id)
}

func (c collected) SetAttr(ctx context.Context, id eggs.InodeID, s client.SetAttr) (client.Attr, error) {
	if id == c.id {
		return client.Attr{}, eggs.NotExist
	}
	return c.Backend.SetAttr(ctx, id, s)
}

type collectedXattrs struct{ Backend }

func (collectedXattrs) ChangeXattr(context.Context, eggs.InodeID, *wire.SetXattr) error {
	return eggs.NotExist
}

// runCollected runs a test on an empty write-once file "lock" that is collected after its lookup.
func runCollected(t *testing.T, test func(m *testFS, node eggs.InodeID)) {
	runChangeable(t, func(m *testFS) {
		m.ok(m.backend.SetPolicy(m.ctx, eggs.Root, &wire.Policies{Files: &wire.FilesPolicy{}}, 0))
		h := m.open("lock", unix.O_RDWR|unix.O_TRUNC)
		m.ok(h.Flush(Caller{}, 0))
		h.Release()
		e, err := m.Lookup(m.ctx, Caller{}, eggs.Root, "lock")
		m.ok(err)
		m.setBackend(collectedXattrs{collected{m.backend, e.ID}})
		test(m, e.ID)
	})
}

// A lock file that another mount replaces in the middle of open(O_CREAT|O_TRUNC) must be opened at the kernel's second
// try. The call failed with ENOENT.
func TestTruncatingOpenOfCollectedFile(t *testing.T) {
	runCollected(t, func(m *testFS, node eggs.InodeID) {
		if _, err := m.Open(m.ctx, Caller{}, node, unix.O_RDWR|unix.O_TRUNC); eggs.KindOf(err) != eggs.Stale {
			m.t.Fatalf("first OPEN: %v, want Stale", err)
		}
		h := m.open("lock", unix.O_RDWR|unix.O_TRUNC)
		defer h.Release()
		m.append(h, "pid")
		m.ok(h.Flush(Caller{}, 0))
		m.published("lock", "pid")
	})
}

// Each request about a collected file makes the kernel resolve the path again.
func TestCollectedFileIsStale(t *testing.T) {
	runCollected(t, func(m *testFS, node eggs.InodeID) {
		_, stat := m.Stat(m.ctx, node)
		_, getattr := m.GetAttr(m.ctx, node, false)
		_, chown := m.SetAttr(Caller{}, node, nil, nil, client.SetAttr{UID: new(uint32(5))})
		_, touch := m.SetAttr(Caller{}, node, nil, nil, client.SetAttr{MtimeNow: true})
		for call, err := range map[string]error{
			"readlink, getxattr": stat, "stat": getattr, "utimensat": touch, "chown": chown,
			"setxattr": m.SetXattr(node, "user.a", nil, false, false), "removexattr": m.RemoveXattr(node, "user.a"),
		} {
			if eggs.KindOf(err) != eggs.Stale {
				m.t.Errorf("%s: %v, want Stale", call, err)
			}
		}
	})
}

// That holds also while a program has the file open, as is usual for a lock file. A writer can still write it.
func TestCollectedWhileOpen(t *testing.T) {
	for _, flags := range []uint32{unix.O_RDONLY, unix.O_RDWR} {
		runCollected(t, func(m *testFS, node eggs.InodeID) {
			gone := m.client
			m.setBackend(m.backend)
			h := m.open("lock", flags)
			defer h.Release()
			m.setBackend(gone)
			_, touch := m.SetAttr(Caller{}, node, nil, nil, client.SetAttr{MtimeNow: true})
			setxattr := m.SetXattr(node, "user.a", nil, false, false)
			if eggs.KindOf(touch) != eggs.Stale || eggs.KindOf(setxattr) != eggs.Stale {
				m.t.Errorf("utimensat: %v, setxattr: %v; want Stale", touch, setxattr)
			}
			if flags == unix.O_RDWR {
				_, err := m.GetAttr(m.ctx, node, false)
				m.ok(err)
				m.append(h, "pid")
				m.ok(h.Flush(Caller{}, 0))
				m.published("lock", "pid")
			}
		})
	}
}
