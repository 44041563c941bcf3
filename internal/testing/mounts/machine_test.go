package mounts

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/procfs"
	"eggsfs/internal/mount/vfs"
)

// machine is a mount under a kernel that serves concurrent processes. It has the caches and locks of Linux that decide
// which requests a mount gets, and which of them overlap.
type machine struct {
	host        string
	client      *client.Client
	fs          *vfs.FS
	writeBehind bool
	onRequest   atomic.Pointer[func()] // called before each request

	// scenario.mu guards these.
	cutSince time.Time // zero while it is connected
	doomed   bool      // this round's fault kills it, or cuts it off until it may be evicted
	overdue  bool      // that has happened
	locksIn  []string  // the directories in which it has asked for a lock in this round

	renames rwsem // held by a rename between directories

	mu       sync.Mutex
	proc     kernel // only its descriptors are used
	dentries map[dentry]*cachedName
	inodes   map[eggs.InodeID]*inode
}

type dentry struct {
	dir  eggs.InodeID
	name string
}

type cachedName struct {
	node    eggs.InodeID
	expires time.Time
}

// inode is the kernel's. machine.mu guards its values.
type inode struct {
	names    rwsem // i_rwsem: held across changes of a directory's names or a file's content
	pageLock rwsem // held across READ and WRITE
	page     *string
	size     int64
	changes  uint64 // the kernel ignores a size that was asked for before a change
	lookups  uint64
	removed  bool // by this mount's rmdir(2)
}

// rwsem is a reader/writer lock whose waiters let a bubble's clock advance.
type rwsem struct{ *semaphore.Weighted }

func newRWSem() rwsem { return rwsem{semaphore.NewWeighted(math.MaxInt32)} }

func (s rwsem) acquire(n int64) (unlock func()) {
	_ = s.Acquire(context.Background(), n) // it fails only with its context
	return func() { s.Release(n) }
}

func (s rwsem) lock() (unlock func())  { return s.acquire(math.MaxInt32) }
func (s rwsem) rlock() (unlock func()) { return s.acquire(1) }

func (m *machine) killed() bool { return m.fs.Context().Err() != nil }

// update runs f with an inode, under mu. f may be nil.
func (m *machine) update(node eggs.InodeID, f func(*inode)) *inode {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.inodes[node]
	if n == nil {
		n = &inode{names: newRWSem(), pageLock: newRWSem()}
		m.inodes[node] = n
	}
	if f != nil {
		f(n)
	}
	return n
}

func (m *machine) inode(node eggs.InodeID) *inode { return m.update(node, nil) }

func (m *machine) cached(at dentry) (name *cachedName, valid bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	name = m.dentries[at]
	return name, name != nil && time.Now().Before(name.expires)
}

// remember caches the answer to a lookup. A directory has one name, so it loses the one that it had.
func (m *machine) remember(at dentry, e vfs.Entry) {
	m.update(e.ID, func(n *inode) {
		if n.lookups++; n.lookups == 1 {
			n.size = e.Size
		}
		if e.ID.IsDir() {
			maps.DeleteFunc(m.dentries, func(_ dentry, c *cachedName) bool { return c.node == e.ID })
		}
		m.dentries[at] = &cachedName{e.ID, time.Now().Add(e.NameTimeout)}
	})
}

// move follows a rename, or a removal if to is the zero value.
func (m *machine) move(from, to dentry) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if delete(m.dentries, to); m.dentries[from] != nil && to != (dentry{}) {
		m.dentries[to] = m.dentries[from]
	}
	delete(m.dentries, from)
}

// shrinkCaches evicts all names and inodes. No process is running.
func (m *machine) shrinkCaches() {
	m.mu.Lock()
	inodes := m.inodes
	m.dentries, m.inodes = map[dentry]*cachedName{}, map[eggs.InodeID]*inode{}
	m.mu.Unlock()
	for _, node := range slices.Sorted(maps.Keys(inodes)) {
		if n := inodes[node].lookups; n > 0 {
			m.fs.Forget(node, n)
		}
	}
}

// InvalidatePages waits for the requests that have locked the page.
func (m *machine) InvalidatePages(node eggs.InodeID) {
	defer m.inode(node).pageLock.lock()()
	m.update(node, func(n *inode) { n.page, n.changes = nil, n.changes+1 })
}

// InvalidateRange keeps the page if the range lies beyond it. Any invalidation voids the size of a pending GETATTR.
func (m *machine) InvalidateRange(node eggs.InodeID, off, _ int64) {
	m.update(node, func(n *inode) { n.changes++ })
	if off < pageSize {
		m.InvalidatePages(node)
	}
}

// InvalidateTimes does nothing: no times are cached.
func (*machine) InvalidateTimes(eggs.InodeID) {}

// InvalidateName does nothing: no names of files are cached.
func (*machine) InvalidateName(eggs.InodeID, string) {}

func (m *machine) StorePage(node eggs.InodeID, off int64, p []byte) {
	defer m.inode(node).pageLock.lock()()
	m.update(node, func(n *inode) { n.size = max(n.size, off+int64(len(p))) })
}

// procDir is a machine's /proc.
type procDir struct {
	*kernel
	mu *sync.Mutex
}

func (p procDir) Gone(pid uint32) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.kernel.Gone(pid)
}

func (p procDir) Inspect(c procfs.Close) procfs.CloseInfo {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.kernel.Inspect(c)
}
