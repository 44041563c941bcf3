package fuse

import (
	"errors"
	"slices"
	"sync"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/internal/model/acl"
)

// pastNames has the answers that an older kernel was given for names in snapshots and past times, until it forgets
// their nodes. keepName repeats them.
//
// The daemon checks permissions in these lookups, and a program that opens a node with O_PATH never gets the deferred
// error. So an answer is repeated only for users who were entitled to it.
type pastNames struct {
	mu     sync.Mutex
	byName map[kernelName]*pastAnswer
	byNode map[uint64][]kernelName // may include names that have another node by now
}

type kernelName struct {
	parent uint64 // node
	name   string
}

type pastAnswer struct {
	node, ino uint64
	mode      uint32
	public    bool           // it was valid for every user
	users     []gofuse.Owner // who got it otherwise
}

// isPast reports whether a node is of a snapshot or a past time.
func (f *fileSystem) isPast(node uint64) bool { return f.inSnapshot(node) || f.config.At != 0 }

// notePastName records the answer to a lookup. The node is 0 if the kernel drops the name.
func (f *fileSystem) notePastName(in *gofuse.InHeader, name string, out *gofuse.EntryOut) {
	inPast := f.isPast(in.NodeId)
	mayBePast := inPast || name == snapshotDirName
	if !mayBePast || !f.kernel.dropsFailedNames() {
		return
	}
	t, at := &f.answers.pastNames, kernelName{in.NodeId, name}
	t.mu.Lock()
	defer t.mu.Unlock()
	if out.NodeId == 0 || !f.isPast(out.NodeId) {
		delete(t.byName, at)
		return
	}
	a := t.byName[at]
	if a == nil || a.node != out.NodeId {
		a = &pastAnswer{node: out.NodeId, ino: out.Ino, mode: out.Mode}
		t.byName[at] = a
		if !slices.Contains(t.byNode[a.node], at) {
			t.byNode[a.node] = append(t.byNode[a.node], at)
		}
	}
	a.public = !inPast || out.EntryTimeout() > 0 // the kernel's cache serves every user
	if !a.public && !slices.Contains(a.users, in.Owner) {
		a.users = append(a.users, in.Owner)
	}
}

// repeatPastName returns the last answer for a name whose lookup has failed with err, or the zero value. It counts as a
// lookup.
func (f *fileSystem) repeatPastName(in *gofuse.InHeader, name string, err error) pastAnswer {
	t := &f.answers.pastNames
	t.mu.Lock()
	defer t.mu.Unlock()
	a := t.byName[kernelName{in.NodeId, name}]
	if a == nil || errors.As(err, new(acl.Denial)) {
		return pastAnswer{}
	}
	entitled := a.public || in.Uid == 0 || slices.Contains(a.users, in.Owner)
	if !entitled || !f.addLookups(a.node, 1) {
		return pastAnswer{}
	}
	return *a
}

// forgetPastNames follows a FORGET, and drops the node's names if that was its last.
func (f *fileSystem) forgetPastNames(node uint64) {
	if !f.isPast(node) {
		return
	}
	t := &f.answers.pastNames
	t.mu.Lock()
	defer t.mu.Unlock()
	if f.addLookups(node, 0) {
		return
	}
	for _, at := range t.byNode[node] {
		if a := t.byName[at]; a != nil && a.node == node {
			delete(t.byName, at)
		}
	}
	delete(t.byNode, node)
}

// addLookups counts further lookups of a node, and reports false if the kernel has forgotten it.
func (f *fileSystem) addLookups(node, lookups uint64) bool {
	if f.inSnapshot(node) {
		return f.snapshots.addLookups(node, lookups)
	}
	return f.vfs.AddLookups(f.inode(node), lookups)
}
