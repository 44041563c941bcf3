package vfs

import (
	"sync"

	"eggsfs/client"
	"eggsfs/eggs"
)

// versions knows which version the kernel means by the node of a changeable file that has changed. All versions have
// the first one's node. What is not here is its own and only version.
type versions struct {
	mu     sync.RWMutex
	byNode map[eggs.InodeID]*nodeVersion
}

type nodeVersion struct {
	id      eggs.InodeID // the newest that this mount has seen
	pages   eggs.InodeID // the one that the kernel's pages are of, when nobody has the file open; 0: none
	lookups uint64       // that the kernel has not forgotten
}

// nodeOf is the node of a file: its first version.
func nodeOf(a *client.Attr) eggs.InodeID {
	if a.First != 0 {
		return a.First
	}
	return a.ID
}

// of returns the version behind a node.
func (v *versions) of(node eggs.InodeID) eggs.InodeID {
	id, _ := v.known(node)
	return id
}

// known returns the version behind a node, and whether its file is known to have changed.
func (v *versions) known(node eggs.InodeID) (id eggs.InodeID, changed bool) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	if n := v.byNode[node]; n != nil {
		return n.id, true
	}
	return node, false
}

// note notes the version that the answers to so many look-ups name, and reports whether it is another one than before.
func (v *versions) note(node, id eggs.InodeID, lookups uint64) (other bool) {
	if _, changed := v.known(node); !changed && node == id {
		return false
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	n := v.add(node)
	if other = n.id != id; other {
		n.id, n.pages = id, 0
	}
	n.lookups += lookups
	return other
}

// set notes the version of a file that has no draft from now on, and whether the kernel's pages are that version's.
func (v *versions) set(node, id eggs.InodeID, pages bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.byNode[node] == nil && node == id && pages {
		return
	}
	n := v.add(node)
	n.id, n.pages = id, 0
	if pages {
		n.pages = id
	}
}

// add returns the entry of a node, which may be new. mu is held.
func (v *versions) add(node eggs.InodeID) *nodeVersion {
	n := v.byNode[node]
	if n == nil {
		if v.byNode == nil {
			v.byNode = map[eggs.InodeID]*nodeVersion{}
		}
		n = &nodeVersion{}
		v.byNode[node] = n
	}
	return n
}

// havePages reports whether the kernel's pages of a node that nobody has open are those of a version.
func (v *versions) havePages(node, id eggs.InodeID) bool {
	v.mu.RLock()
	defer v.mu.RUnlock()
	if n := v.byNode[node]; n != nil {
		return n.pages == id
	}
	return node == id
}

func (v *versions) forget(node eggs.InodeID, lookups uint64) {
	v.mu.RLock()
	n := v.byNode[node]
	v.mu.RUnlock()
	if n == nil {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if n.lookups -= min(lookups, n.lookups); n.lookups == 0 && v.byNode[node] == n {
		delete(v.byNode, node)
	}
}
