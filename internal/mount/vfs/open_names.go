package vfs

import (
	"cmp"
	"slices"
	"sync/atomic"

	"eggsfs/eggs"
	"eggsfs/internal/mount/claim"
	"eggsfs/internal/mount/closing"
	"eggsfs/internal/mount/nodes"
)

// openName is a file as programs know it: whatever version has a name. It follows renames, and ends when the last inode
// that was opened by that name is closed. It serves two purposes: fstat(2) shows no links once this mount has removed
// the name, and all versions that are open by one name share their locks.
type openName struct {
	at    dentry
	via   dentry // while at is in an anchor: the name by which it was opened first
	nodes int
	gone  bool  // the name was removed, or given to another file
	first *file // the file that was opened first; nil: a write-once one, for reading

	openers []uint32 // processes that opened it, the newest last

	merged atomic.Pointer[openName] // the one that has taken its handles over: see mergeName

	fileLocks // not guarded by inodeTable.mu
}

// isOther reports whether f is known to be another file than the one that was opened by the name. Changeable files keep
// their first version, so that it shows when another mount has removed one and a new one has its name. mu is held.
func (n *openName) isOther(f *file) bool {
	old := n.first
	return old != nil && f != nil && old.isChangeable() && f.isChangeable() && old.first != 0 && old.first != f.first
}

// addHandle counts a handle of a node. named: at is its name, as far as that is known.
func (t *inodeTable) addHandle(h *Handle, node eggs.InodeID, at dentry, named bool) {
	pid := h.fs.procs.ProcessOf(h.opener) // the thread may have exited when a lock asks for it
	t.mu.Lock()
	defer t.mu.Unlock()
	n := t.record(node)
	t.known.update(node, func(n *knownNode) { n.opened = true })
	if n.handles++; n.handles == 1 {
		n.name = t.chooseName(n, at, named)
		n.name.nodes++
	}
	if !h.mayWrite() {
		n.readers++
	}
	if h.file == nil {
		n.name.wasRead.Store(true)
	}
	if h.file != nil && h.file.hasName() { // a reader's name comes from its last lookup, and may be stale
		t.setMissingName(n.name, at)
	}
	h.inode, h.opened = n, n.name
	if via := h.fs.viaOf(at); via != at {
		h.via, n.name.via = via, cmp.Or(n.name.via, via)
		if h.publishes && h.file.at == at {
			h.file.via = via
		}
	}
	if at.inAnchor() {
		h.home = at
	}
	n.name.addOpener(h, pid)
}

// chooseName returns what a node's first handle opens it as. mu is held.
func (t *inodeTable) chooseName(n *inode, at dentry, named bool) *openName {
	for _, node := range nodes.Twins(n.id) { // another mount may have renamed the file since one was opened
		if twin := t.byNode[node]; twin != nil && twin.name != nil {
			return twin.name
		}
	}
	if old := t.openNames[at]; named && old != nil && !old.isOther(n.file) {
		return old
	}
	name := &openName{at: at, first: n.file}
	if named {
		t.openNames[at] = name
	}
	return name
}

// name returns what the handle's file is open as. It does not change while the caller has the turn of that.
func (h *Handle) name() *openName {
	n := h.opened
	for n != nil && n.merged.Load() != nil {
		n = n.merged.Load()
	}
	return n
}

// setMissingName gives a file that was opened without a name its current one, unless another version is open by it: the
// two would not share their locks. It reports whether the file has a name now. mu is held.
func (t *inodeTable) setMissingName(n *openName, at dentry) bool {
	if n.at == (dentry{}) && t.openNames[at] == nil {
		n.at, t.openNames[at] = at, n
	}
	return n.at != (dentry{})
}

// ensureName is setMissingName for a caller that does not hold mu.
func (t *inodeTable) ensureName(n *openName, at dentry) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.setMissingName(n, at)
}

// execFlag is the kernel's FMODE_EXEC: the flag of an OPEN by execve(2).
const execFlag = 0x20

// addOpener remembers the process that opens a handle, unless it executes the file. mu is held.
func (n *openName) addOpener(h *Handle, pid uint32) {
	if h.flags&execFlag == 0 {
		n.openers = closing.WithProcess(h.fs.procs, n.openers, pid)
	}
}

// openersOf returns the processes that opened a name, which may be nil.
func (t *inodeTable) openersOf(n *openName) []uint32 {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if n == nil {
		return nil
	}
	return slices.Clone(n.openers)
}

// openAt returns what is open under a name, or nil.
func (t *inodeTable) openAt(at dentry) *openName {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.openNames[at]
}

// openIn lists the files that are open by a name in a directory.
func (t *inodeTable) openIn(dir eggs.InodeID) (list []*openName) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for at, n := range t.openNames {
		if at.dir == dir || at.inAnchor() && n.via.dir == dir {
			list = append(list, n)
		}
	}
	return list
}

// nameOf returns the last name of an open file, and whether this mount has removed it.
func (t *inodeTable) nameOf(n *openName) (at dentry, gone bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return n.at, n.gone
}

// removeHandle returns the node's overwrite if no handle is left, or nil. The caller closes it.
func (t *inodeTable) removeHandle(h *Handle) (overwrite *lazyReader) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := h.inode
	if n.handles--; n.handles > 0 {
		return nil
	}
	if n.overwrite != nil {
		overwrite, n.overwrite = n.overwrite, nil
		n.pages.Outdated()
	}
	if n.name.nodes--; n.name.nodes == 0 && t.openNames[n.name.at] == n.name {
		delete(t.openNames, n.name.at)
	}
	n.name = nil
	t.prune(n)
	return overwrite
}

// moveOpenName follows a rename. With an empty name in to, from was removed. mu is held.
func (t *inodeTable) moveOpenName(from, to dentry) {
	if from == to {
		return
	}
	if n := t.openNames[to]; n != nil {
		n.gone = true
		delete(t.openNames, to)
	}
	n := t.openNames[from]
	if n == nil {
		return
	}
	delete(t.openNames, from)
	if to.name == "" {
		n.gone = true
	} else {
		n.at, t.openNames[to] = to, n
	}
}

// relink follows another mount's rename of an open file. Another file may be open under its old name by now.
func (t *inodeTable) relink(f *file, to dentry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.move(f, to)
	f.claim.Become(claim.Named)
	if n := f.inode.name; to.inAnchor() {
		t.anchorNameLocked(n, to)
	} else if n != nil {
		if t.openNames[n.at] == n {
			delete(t.openNames, n.at)
		}
		n.at, n.gone, t.openNames[to] = to, false, n
	}
}

// namesOf returns the names of a handle's file: its via and its home, or one name, or none.
func (t *inodeTable) namesOf(h *Handle) []dentry {
	t.mu.RLock()
	defer t.mu.RUnlock()
	names := []dentry{h.name().at}
	if h.name().at.inAnchor() {
		names = []dentry{cmp.Or(h.via, h.name().via), h.name().at}
	}
	return slices.DeleteFunc(names, func(at dentry) bool { return at == dentry{} })
}

// openName returns what a node was opened as, or nil if it is not open.
func (t *inodeTable) openName(node eggs.InodeID) *openName { return t.get(node).name }

// isUnlinked reports whether a node is open and known to have no name.
func (t *inodeTable) isUnlinked(node eggs.InodeID) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	n := t.byNode[node]
	if n != nil && n.file != nil {
		return !n.file.claim.Now().Exists()
	}
	return n != nil && n.name != nil && n.name.gone
}
