// Package nodes decides which inode the kernel gets for a file. It knows no cluster and no content.
//
// A node is the id by which the kernel knows an inode, which has one size and one page cache. It is usually the id of
// the file's first version. A writer must not share the node of a finished write-once file with its readers. So its
// first OPEN is answered ESTALE, and the kernel's second lookup finds a private node:
//
//	draft  for O_TRUNC: the id of the next version, which keeps the node and its pages when it is published
//	twin   otherwise: another node with the file's inode number
//
// The kernel repeats a call only once, so every ESTALE that asks for a retry is recorded here (retry.go).
package nodes

import (
	"cmp"
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/lru"
)

// A twin has a number from 1 to 3 in two bits that no file's id reaches.
const (
	firstTwin eggs.InodeID = 1 << 59
	lastTwin               = 3 * firstTwin
)

// Base returns the id that a node stands for.
func Base(node eggs.InodeID) eggs.InodeID {
	if node.Kind() == eggs.KindFile {
		return node &^ lastTwin
	}
	return node
}

// IsTwin reports whether a node is a twin.
func IsTwin(node eggs.InodeID) bool { return Base(node) != node }

// Twins returns the base of a file's node, and its twins.
func Twins(node eggs.InodeID) [4]eggs.InodeID {
	id := Base(node)
	return [...]eggs.InodeID{id, id | firstTwin, id | 2*firstTwin, id | lastTwin}
}

// Ino returns the inode number of a node.
func Ino(node eggs.InodeID) uint64 { return Base(node).Ino() }

// Use is what a node is open for.
type Use uint8

// The uses of a node.
const (
	Unused   Use = iota
	Taken        // by readers, or by a file that has lost its name
	Waiting      // it is a draft before its OPEN
	Writable     // it has no unpublished changes
	Written
	Overwritten // a twin whose writers have published another file
)

// Table has the nodes that are not their file's first version, and the retries of system calls.
type Table struct {
	// Stable says that callers keep nodes as handles, and repeat no lookup. So each request is a last try, and a file's
	// only node is its first version. It is set before the first request.
	Stable bool

	use func(node eggs.InodeID) Use

	mu        sync.Mutex
	assigned  map[eggs.InodeID]eggs.InodeID // by first version
	retries   lru.Expiring[uint32, Retry]   // by thread
	anonymous lru.Expiring[Name, *anonymousOpen]
}

// New returns an empty table. Twin, UnusedTwin, MayCache and MayBeLast call use.
func New(use func(node eggs.InodeID) Use) *Table {
	t := &Table{use: use, assigned: map[eggs.InodeID]eggs.InodeID{}}
	t.retries.Keep, t.anonymous.Keep = RetryTimeout, RetryTimeout
	return t
}

// Of returns the node that a lookup of a file gets, given its first version.
func (t *Table) Of(first eggs.InodeID) eggs.InodeID {
	t.mu.Lock()
	defer t.mu.Unlock()
	return cmp.Or(t.assigned[first], first)
}

// Assign changes the result of Of.
func (t *Table) Assign(first, node eggs.InodeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.assigned[first] = node
	if node == first {
		delete(t.assigned, first)
	}
}

// Twin returns the node for a caller that may write a finished file: that of its other writers, or one without readers.
// joins: the caller may see their unpublished changes.
func (t *Table) Twin(first eggs.InodeID, joins bool) eggs.InodeID {
	free := first | lastTwin
	for n := lastTwin; n > 0; n -= firstTwin {
		switch use := t.use(first | n); {
		case use == Writable, use == Written && joins:
			return first | n
		case use == Unused:
			free = first | n
		}
	}
	return free
}

// UnusedTwin returns another twin with the inode number of a node, or 0 if all are in use.
func (t *Table) UnusedTwin(node eggs.InodeID) eggs.InodeID {
	twins := Twins(node)
	for _, twin := range twins[1:] {
		if twin != node && t.use(twin) == Unused {
			return twin
		}
	}
	return 0
}

// MayCache reports whether a reader of a finished file may use the pages and the size of a node. It may not if a writer
// has the node or is about to get it. The last twin is for writers that find the others taken.
func (t *Table) MayCache(node eggs.InodeID) bool {
	use := t.use(node)
	return use != Waiting && (!IsTwin(node) || use < Writable && node&lastTwin != lastTwin)
}
