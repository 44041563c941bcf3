package vfs

import (
	"slices"

	"eggsfs/eggs"
)

// Several programs of one mount may overwrite a write-once file at once, each through an open file of its own. These
// files are siblings, and the last close among them wins. Their leases never conflict, so they tell each other of the
// versions that they send.

const (
	// maxSiblingVersions is how many of its siblings' versions a file remembers. It needs those that are being sent at
	// once, and the last one.
	maxSiblingVersions = 1024
	// maxSiblingRaces is after how many lost races a file replaces a sibling's version without a condition.
	maxSiblingRaces = 3
)

// ownVersions are the versions that a write-once file and its siblings have sent while it was open.
type ownVersions struct {
	sent    []eggs.InodeID
	sending eggs.InodeID // the file's own version until it is published, or 0
}

func (v *ownVersions) add(id eggs.InodeID) {
	v.sent = append(v.sent[max(0, len(v.sent)+1-maxSiblingVersions):], id)
}

// publishedByThisMount reports whether a version is one of the file's ownVersions.
func (f *file) publishedByThisMount(version eggs.InodeID) bool {
	f.fs.inodes.mu.RLock()
	defer f.fs.inodes.mu.RUnlock()
	return slices.Contains(f.own.sent, version)
}

// noteSending precedes the link of a version of a write-once file. io is held.
func (f *file) noteSending(version eggs.InodeID) {
	t := f.fs.inodes
	t.mu.Lock()
	f.own.sending = version // for the files that are opened from now on
	t.mu.Unlock()
	siblings := t.filesAt(f.info().at)
	if f.lease.State().File != 0 { // each open file notices another client's rename by itself
		siblings = t.where(func(x *file) bool { return x.at == f.at || x.lease.Exists() })
	}
	siblings = slices.DeleteFunc(siblings, func(x *file) bool { return !f.isSibling(x) })
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, x := range siblings {
		x.own.add(version)
	}
}

// isSibling reports whether two open files replace the same version or, where no lease tells that, have the same name.
func (f *file) isSibling(x *file) bool {
	mine, theirs := f.lease.State(), x.lease.State()
	bothNew := mine.File == 0 && theirs.File == 0
	if mine.Grants == 0 || theirs.Grants == 0 || bothNew {
		return f.info().at == x.info().at
	}
	return mine.File == theirs.File || x.publishedByThisMount(mine.File) || f.publishedByThisMount(theirs.File)
}
