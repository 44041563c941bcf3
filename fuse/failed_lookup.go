package fuse

import (
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"eggsfs/internal/mount/nodes"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
)

// When the lookup of a cached name fails, older kernels drop the name, and with it the mounts on it and below it in all
// namespaces. So that lookup is answered with the node that the kernel has, without valid attributes. The thread's next
// request for the node, usually the GETATTR of its permission check, gets the error.

// failureMemory is how long the error waits for that request. It follows at once, or never if a mount covers the node.
const failureMemory = 10 * time.Second

// failedLookups are the errors that their threads have not got yet.
type failedLookups struct {
	any    atomic.Bool // byNode is not empty
	mu     sync.Mutex
	byNode map[uint64]map[uint32]*failedLookup // then by thread
}

type failedLookup struct {
	status gofuse.Status
	count  int // more than 1 only for thread 0, which stands for all of other pid namespaces
	expiry *time.Timer
}

// keepName answers a lookup that has failed with err, and reports false if the kernel should get the error now.
func (f *fileSystem) keepName(in *gofuse.InHeader, name string, err error, out *gofuse.EntryOut) bool {
	st := statusOf(err)
	gone := st == gofuse.ENOENT || st == gofuse.Status(syscall.ESTALE)
	if gone || st == gofuse.EINTR || !f.kernel.dropsFailedNames() {
		return false
	}
	e := f.repeatLookup(in, name, err)
	if e.NodeId == 0 {
		return false
	}
	f.failedLookups.add(e.NodeId, in.Pid, st) // first, so that no other request makes the attributes valid again
	// The kernel follows a symlink without another request. After the invalidation it ignores the reply's attributes.
	if e.Mode == syscall.S_IFLNK || !f.server.InodeNotify(e.NodeId, -1, 0).Ok() {
		f.failedLookups.take(e.NodeId, in.Pid)
		f.Forget(e.NodeId, 1)
		return false
	}
	*out = e
	return true
}

// repeatLookup returns the node and the type that the kernel has for a name, or node 0. It counts as a lookup.
func (f *fileSystem) repeatLookup(in *gofuse.InHeader, name string, err error) gofuse.EntryOut {
	e := gofuse.EntryOut{Generation: 1, Nlink: 1}
	a := f.repeatPastName(in, name, err)
	if a.node != 0 || f.isPast(in.NodeId) {
		e.NodeId, e.Ino, e.Mode = a.node, a.ino, a.mode&syscall.S_IFMT
		return e
	}
	id, fileType := f.vfs.RepeatLookup(f.inode(in.NodeId), name)
	e.NodeId, e.Ino, e.Mode = f.node(id), nodes.Ino(id), fileType
	e.Generation = f.vfs.Generation(id)
	return e
}

func (t *failedLookups) add(node uint64, thread uint32, st gofuse.Status) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := &failedLookup{status: st, count: 1}
	if earlier := t.byNode[node][thread]; earlier != nil {
		t.remove(node, thread)
		if thread == 0 {
			l.count += earlier.count
		}
	}
	l.expiry = time.AfterFunc(failureMemory, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.byNode[node][thread] == l {
			t.remove(node, thread)
		}
	})
	if t.byNode[node] == nil {
		t.byNode[node] = map[uint32]*failedLookup{}
	}
	t.byNode[node][thread] = l
	t.any.Store(true)
}

// remove deletes an error that exists. mu is held.
func (t *failedLookups) remove(node uint64, thread uint32) {
	t.byNode[node][thread].expiry.Stop()
	delete(t.byNode[node], thread)
	if len(t.byNode[node]) == 0 {
		delete(t.byNode, node)
	}
	t.any.Store(len(t.byNode) > 0)
}

// take returns the error of the lookup that has led a thread to a node, or OK.
func (t *failedLookups) take(node uint64, thread uint32) gofuse.Status {
	if !t.any.Load() {
		return gofuse.OK
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.byNode[node][thread]
	if l == nil {
		return gofuse.OK
	}
	l.count--
	if l.count == 0 {
		t.remove(node, thread)
	}
	return l.status
}

// has reports whether a thread has yet to get an error for a node. The kernel must not cache its attributes then.
func (t *failedLookups) has(node uint64) bool {
	if !t.any.Load() {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byNode[node] != nil
}

// clear follows a successful lookup of a node.
func (t *failedLookups) clear(node uint64) {
	if !t.any.Load() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for thread := range t.byNode[node] {
		t.remove(node, thread)
	}
}
