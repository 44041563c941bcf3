// Package pagecache tracks what the kernel has cached of a file, and decides when it has to drop that. No other package
// of a mount's semantics invalidates or stores pages. It knows no cluster, name or content.
//
// Callers report facts, such as Node.ContentChanged, and end each request with Node.Settle. A method that drops or
// writes back pages waits for the requests that use them, so the caller must hold no lock that these need.
package pagecache

import (
	"context"
	"log/slog"
	"sync/atomic"

	"eggsfs/eggs"
)

// Kernel controls the kernel's pages. All methods ignore a node that the kernel has forgotten.
type Kernel interface {
	// InvalidatePages writes back a node's dirty pages and drops all of them. It waits for reads and writes of them.
	// It also drops the node's cached attributes. A LateWriter does not wait for writeback that had begun before.
	InvalidatePages(node eggs.InodeID)
	// InvalidateRange is InvalidatePages for the pages that have n bytes from off on.
	InvalidateRange(node eggs.InodeID, off, n int64)
	// StorePage puts bytes into the page cache, and extends the size that the kernel has cached to their end.
	StorePage(node eggs.InodeID, off int64, p []byte)
}

// Cache is the page cache of a mount. Set its fields before the first request.
type Cache struct {
	Kernel     Kernel
	LateWriter LateWriter      // nil: the kernel is none
	Context    context.Context // ends all waits
	Log        *slog.Logger
	Waits      Waits
}

// Drop has the kernel write back and drop all pages of a node.
func (c *Cache) Drop(node eggs.InodeID) { c.Kernel.InvalidatePages(node) }

// Node is what the kernel has cached of one inode. Its methods are safe for concurrent use.
type Node struct {
	cache *Cache
	id    eggs.InodeID

	turn     chan struct{} // full while the kernel drops pages; unlike a mutex, it lets a test's clock advance
	stale    atomic.Bool   // some pages may be of another version
	suspect  atomic.Bool   // some may be, but only of changes that took no lease: reads and writes do not drop them
	dropping atomic.Bool   // set with turn, before stale is cleared
	leased   atomic.Bool   // see KeepLeased
	refills  refills
	tail     tail
	size     sizeState
	growth   atomic.Pointer[Range] // see HideGrowth

	mappable    atomic.Bool           // a handle is open for reading and writing
	wroteBack   atomic.Bool           // the kernel has written back pages of a mapping
	unawaited   atomic.Pointer[error] // why a call could not wait for such pages
	truncations atomic.Int32          // in progress
}

// NewNode returns the state of a node whose pages are valid.
func (c *Cache) NewNode(id eggs.InodeID) *Node {
	return &Node{cache: c, id: id, turn: make(chan struct{}, 1)}
}

// Request is a kind of request, or of background work.
type Request uint8

// The kinds. Publish is a close, fsync, link or poll. Lock includes an unlock.
const (
	Open Request = iota
	Stat
	Publish
	Lock
	LeaseLoss
	Read
	Write
	Truncate
	Rename
	Release
)

// rules say how a request ends. One that does not wait drops the pages in the background.
var rules = [...]struct{ waits, dropsSuspect bool }{
	Open: {true, true}, Stat: {true, true}, Publish: {true, true}, Lock: {true, true}, LeaseLoss: {true, true},
	Read:     {waits: true}, // its GETATTR, which has locked no page
	Write:    {},            // the kernel holds the last page until it has the answer
	Truncate: {},            // the kernel writes no dirty page back until it has the answer
	Rename:   {},            // the kernel holds the inode's lock
	Release:  {},            // the caller holds the file's lock
}

// Settle ends a request: it makes the kernel drop the pages if they are not the file's content.
func (n *Node) Settle(r Request) {
	switch rule, stale := rules[r], n.stale.Load(); {
	case rule.waits && (rule.dropsSuspect || stale || n.dropping.Load()):
		n.dropStale()
	case stale:
		go n.dropStale()
	}
}

func (n *Node) dropStale() {
	n.turn <- struct{}{} // a second caller has to wait for the first one's invalidation
	defer func() { <-n.turn }()
	n.dropping.Store(true)
	defer n.dropping.Store(false)
	suspect := n.suspect.Swap(false)
	if n.stale.Swap(false) || suspect {
		defer n.refills.beginDrop(All)()
		n.cache.Drop(n.id)
		n.size.drops.Add(1)
		n.size.ignored.Store(true)
	}
}

func (n *Node) store(off int64, p []byte) {
	defer n.Filling()()
	n.cache.Kernel.StorePage(n.id, off, p)
}

// Valid reports whether the pages are neither stale nor being dropped.
func (n *Node) Valid() bool { return !n.stale.Load() && !n.suspect.Load() && !n.dropping.Load() }

// Stale reports whether the next Settle of any kind drops the pages.
func (n *Node) Stale() bool { return n.stale.Load() }

// Outdated says that the pages may differ from the content: they are of another version, have the bytes of a failed
// write, or lack a lease.
func (n *Node) Outdated() { n.stale.Store(true) }

// ContentChanged follows a change of the content by another mount's version.
func (n *Node) ContentChanged(oldSize, newSize int64) {
	if n.leased.Load() {
		n.suspect.Store(true)
	} else {
		n.Outdated()
	}
	n.size.update(func(s *sizeChange) {
		*s = sizeChange{grown: s.grown || newSize > oldSize, shrunk: s.shrunk || newSize < oldSize}
	})
}

// KeepLeased says that until end is called, ContentChanged concerns no bytes that the lease covers.
func (n *Node) KeepLeased() (end func()) {
	n.leased.Store(n.Mappable())
	return func() { n.leased.Store(false) }
}

// SetMappable says whether a handle is open for reading and writing.
func (n *Node) SetMappable(is bool) { n.mappable.Store(is) }

// Mappable reports whether the kernel may have dirty pages.
func (n *Node) Mappable() bool { return n.mappable.Load() }

// Opened forgets the mappings and sizes of the node's earlier open file.
func (n *Node) Opened() {
	n.wroteBack.Store(false)
	n.unawaited.Store(nil)
	n.size.ignored.Store(false)
	n.size.update(func(s *sizeChange) { *s = sizeChange{} })
}

// Closed follows the last handle of a changeable file. exists: the node can be opened again. lost: changes were.
func (n *Node) Closed(exists, lost bool) {
	if n.suspect.Swap(false) || lost || !exists {
		n.stale.Store(exists)
	}
}
