package vfs

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"eggsfs/client"
	"eggsfs/eggs"
)

// inodeTable has one record for each node that is open or has changed, and finds open files by their names.
type inodeTable struct {
	mu           sync.RWMutex
	byNode       map[eggs.InodeID]*inode
	files        map[dentry][]*file   // names.go
	openNames    map[dentry]*openName // open_names.go
	pendingOpens map[pendingKey]*pendingOpen
	open         map[*file]struct{}
	unpublished  int // how many of open have something to publish
}

// inode is the record of a node. A node without one is its own and only version, and its cached pages are valid.
type inode struct {
	id      eggs.InodeID
	file    *file        // while it is open for writing, or is changeable and open
	handles int          // of readers, too
	name    *openName    // while there are handles
	version eggs.InodeID // the newest one that this mount has seen; 0: the file has not changed
	lookups uint64       // that the kernel has not forgotten, without those from before the record was created
	pages   pageCache    // not guarded by the table's mutex
}

func newInodeTable() *inodeTable {
	return &inodeTable{
		byNode: map[eggs.InodeID]*inode{}, files: map[dentry][]*file{}, openNames: map[dentry]*openName{},
		pendingOpens: map[pendingKey]*pendingOpen{}, open: map[*file]struct{}{},
	}
}

// nodeOf is the node of a file: its first version.
func nodeOf(a *client.Attr) eggs.InodeID {
	if a.First != 0 {
		return a.First
	}
	return a.ID
}

// record returns the record of a node, and creates it if necessary. mu is held.
func (t *inodeTable) record(node eggs.InodeID) *inode {
	n := t.byNode[node]
	if n == nil {
		n = &inode{id: node}
		t.byNode[node] = n
	}
	return n
}

// prune deletes a record that has nothing to remember. mu is held.
func (t *inodeTable) prune(n *inode) {
	if n.file == nil && n.handles == 0 && n.version == 0 && n.pages.valid() && t.byNode[n.id] == n {
		delete(t.byNode, n.id)
	}
}

// get returns the record of a node, or nil.
func (t *inodeTable) get(node eggs.InodeID) *inode {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.byNode[node]
}

// file returns the open file of a node, or nil.
func (t *inodeTable) file(node eggs.InodeID) *file {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.fileLocked(node)
}

func (t *inodeTable) fileLocked(node eggs.InodeID) *file {
	if n := t.byNode[node]; n != nil {
		return n.file
	}
	return nil
}

// retain counts one more handle in the open file of a node, if there is one.
func (t *inodeTable) retain(node eggs.InodeID) *file {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.fileLocked(node)
	if f != nil {
		f.handles++
	}
	return f
}

// insert makes f the open file of its node. mu is held.
func (t *inodeTable) insert(f *file) {
	f.inode = t.record(f.node)
	f.inode.file, t.open[f] = f, struct{}{}
	f.inode.pages.sizeIgnored.Store(false)
	if f.id != 0 { // the kernel has opened a node that it looked up before
		f.inode.lookups = max(f.inode.lookups, 1)
	}
	if f.state.unpublished() {
		t.unpublished++
	}
	if f.linked {
		t.files[f.at] = append(t.files[f.at], f)
	}
}

// remove ends an open file, and reports false if it still has a handle or has ended already. Its io is held.
func (t *inodeTable) remove(f *file) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if f.handles > 0 || f.ended {
		return false
	}
	f.mode().onEnd()
	f.ended = true
	t.setState(f, clean)
	if f.linked { // linked stays set, so that a listing that began earlier shows the file
		t.removeDentry(f)
	}
	delete(t.open, f)
	f.inode.file = nil
	t.prune(f.inode)
	return true
}

// count returns the number of open files.
func (t *inodeTable) count() int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return len(t.open)
}

// all lists the open files.
func (t *inodeTable) all() []*file {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Collect(maps.Keys(t.open))
}

// versionOf returns the version that a node without an open file shows.
func (t *inodeTable) versionOf(node eggs.InodeID) eggs.InodeID {
	id, _ := t.knownVersion(node)
	return id
}

// knownVersion is versionOf, and also reports whether the file is known to have changed.
func (t *inodeTable) knownVersion(node eggs.InodeID) (id eggs.InodeID, changed bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if n := t.byNode[node]; n != nil && n.version != 0 {
		return n.version, true
	}
	return node, false
}

// setVersion records the version that the kernel is about to be told of, in the answers to that many lookups. It
// reports whether the version is new, and the node is open only for reading as a write-once file.
func (t *inodeTable) setVersion(node, id eggs.InodeID, lookups uint64) (staleReaders bool) {
	if node == id && t.get(node) == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	n := t.record(node)
	defer t.prune(n)
	n.lookups += lookups
	if cmp.Or(n.version, node) == id {
		return false
	}
	n.version = id
	if n.file == nil || n.file.id != id {
		n.pages.stale.Store(true)
	}
	return n.file == nil && n.handles > 0
}

// countLookup counts the answer to a lookup that found an open file.
func (t *inodeTable) countLookup(node eggs.InodeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := t.byNode[node]; n != nil {
		n.lookups++
	}
}

// forget subtracts lookups. After the last one the kernel has neither the node nor its pages.
func (t *inodeTable) forget(node eggs.InodeID, lookups uint64) {
	n := t.get(node)
	if n == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	n.lookups -= min(lookups, n.lookups)
	if n.lookups == 0 && n.file == nil && n.handles == 0 && t.byNode[node] == n {
		delete(t.byNode, node)
	}
}
