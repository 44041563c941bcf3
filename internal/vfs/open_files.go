package vfs

import (
	"sync"

	"eggsfs/eggs"
)

// openFiles knows by which names files are open. That serves two purposes: fstat(2) of a file whose name this mount
// removed shows no links, as programs expect that watch for it; and all versions of a file that are open by one name
// have the same locks.
type openFiles struct {
	mu       sync.RWMutex
	byNode   map[eggs.InodeID]*openInode
	byDentry map[dentry]*openName
}

// openInode is an inode with open handles.
type openInode struct {
	id   eggs.InodeID
	refs int
	name *openName
}

// openName is a file as programs know it: what has a name, whichever version of it. It follows a rename, and ends when
// the last inode that was opened by it is closed.
type openName struct {
	at    dentry
	nodes int
	gone  bool          // the name was removed, or given to another file
	locks [2]lockRanges // by lockKind; under locks.mu
}

func newOpenFiles() *openFiles {
	return &openFiles{byNode: map[eggs.InodeID]*openInode{}, byDentry: map[dentry]*openName{}}
}

// add counts a handle of a file. named: at is its name, as far as that is known.
func (o *openFiles) add(id eggs.InodeID, at dentry, named bool) *openInode {
	o.mu.Lock()
	defer o.mu.Unlock()
	n := o.byNode[id]
	if n == nil {
		n = &openInode{id: id}
		if named {
			n.name = o.byDentry[at]
		}
		if n.name == nil {
			n.name = &openName{at: at}
		}
		if named {
			o.byDentry[at] = n.name
		}
		n.name.nodes++
		o.byNode[id] = n
	}
	n.refs++
	return n
}

func (o *openFiles) remove(n *openInode) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if n.refs--; n.refs > 0 {
		return
	}
	delete(o.byNode, n.id)
	if n.name.nodes--; n.name.nodes == 0 && o.byDentry[n.name.at] == n.name {
		delete(o.byDentry, n.name.at)
	}
}

// moved follows a rename. With an empty name in to, from was removed.
func (o *openFiles) moved(from, to dentry) {
	if from == to {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if n := o.byDentry[to]; n != nil {
		n.gone = true
		delete(o.byDentry, to)
	}
	n := o.byDentry[from]
	if n == nil {
		return
	}
	delete(o.byDentry, from)
	if to.name == "" {
		n.gone = true
	} else {
		n.at = to
		o.byDentry[to] = n
	}
}

// movedNode follows another mount's rename of an open file. Another file may be open under its old name by now.
func (o *openFiles) movedNode(id eggs.InodeID, to dentry) {
	o.mu.Lock()
	defer o.mu.Unlock()
	n := o.byNode[id]
	if n == nil {
		return
	}
	if o.byDentry[n.name.at] == n.name {
		delete(o.byDentry, n.name.at)
	}
	n.name.at, n.name.gone, o.byDentry[to] = to, false, n.name
}

// nameOf returns the last name of an open file.
func (o *openFiles) nameOf(n *openInode) dentry {
	o.mu.RLock()
	defer o.mu.RUnlock()
	return n.name.at
}

// exchanged follows an exchange of two names.
func (o *openFiles) exchanged(a, b dentry) {
	o.mu.Lock()
	defer o.mu.Unlock()
	x, y := o.byDentry[a], o.byDentry[b]
	delete(o.byDentry, a)
	delete(o.byDentry, b)
	if x != nil {
		x.at, o.byDentry[b] = b, x
	}
	if y != nil {
		y.at, o.byDentry[a] = a, y
	}
}

// named returns what an open inode was opened as, or nil.
func (o *openFiles) named(id eggs.InodeID) *openName {
	o.mu.RLock()
	defer o.mu.RUnlock()
	if n := o.byNode[id]; n != nil {
		return n.name
	}
	return nil
}

func (o *openFiles) isGone(id eggs.InodeID) bool {
	o.mu.RLock()
	defer o.mu.RUnlock()
	n := o.byNode[id]
	return n != nil && n.name.gone
}
