package vfs

import (
	"context"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/mount/claim"
	"eggsfs/internal/mount/nodes"
)

// dentry is a name in a directory.
type dentry struct {
	dir  eggs.InodeID
	name string
}

func (at dentry) key() nodes.Name { return nodes.Name{Dir: at.dir, Name: at.name} }

// visibility says who finds an open file by its name, instead of what has that name in the cluster.
type visibility uint8

const (
	toNobody  visibility = iota
	toWriters            // and their descendants
	toAll
)

// unlink removes an open file's name, so that it will not be published. mu is held.
func (t *inodeTable) unlink(f *file, how claim.Standing) {
	t.removeDentry(f)
	f.claim.Become(how)
}

// unlink is inodeTable.unlink for a caller that does not hold mu.
func (f *file) unlink(how claim.Standing) {
	f.fs.inodes.mu.Lock()
	defer f.fs.inodes.mu.Unlock()
	f.fs.inodes.unlink(f, how)
}

func (t *inodeTable) removeDentry(f *file) {
	list := slices.DeleteFunc(t.files[f.at], func(x *file) bool { return x == f })
	if len(list) == 0 {
		delete(t.files, f.at)
	} else {
		t.files[f.at] = list
	}
}

func (t *inodeTable) move(f *file, to dentry) {
	t.removeDentry(f)
	f.at, f.via = to, f.shownName()
	t.files[to] = append(t.files[to], f)
}

// supersede tells the other open files of a name that f was published under it. mu is held.
func (t *inodeTable) supersede(f *file) {
	isRenamed := f.claim.Now().Intent == claim.Rename // so the others were opened after the rename
	for _, x := range slices.Clone(t.files[f.at]) {
		switch {
		case x == f:
		case x.lease.Exists() && !f.isChangeable() && !slices.Contains(x.own.sent, f.id): // it is no sibling
		case x.state.unpublished():
			x.claim.FoundTaken()
		case x.isChangeable(), x.rules.synced.Load(), isRenamed, f.base.ID != 0 && x.hasVersion(&f.base):
			// Its next change finds out what has the name.
		default:
			t.unlink(x, claim.Unlinked)
		}
	}
}

// filesAt lists the open files of a name.
func (t *inodeTable) filesAt(at dentry) []*file {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Clone(t.files[at])
}

// lookupUnpublished answers a lookup that finds the thread's draft or an open file instead of the cluster's entry.
// Otherwise the entry's ID is 0.
func (fs *FS) lookupUnpublished(ctx context.Context, at dentry, pid uint32) (Entry, error) {
	if s := fs.inodes.standIn(fs.nodes.Peek(pid, at.key()).Draft); s.draft != nil {
		fs.names.count(s.attr.ID, FileType(s.attr.ID, nil), dentry{}, fs.viaOf(s.at))
		return Entry{Attr: fs.attr(&s.attr, tick)}, nil
	}
	for f, _ := fs.visible(at, pid); f != nil; f, _ = fs.visible(at, pid) {
		if f.verifyName(ctx, at) {
			return fs.lookupOpen(ctx, f)
		}
	}
	return Entry{}, nil
}

// visible returns the unpublished file that a process finds under a name, and whether the name has a published file,
// too.
func (fs *FS) visible(at dentry, pid uint32) (f *file, replaces bool) {
	for _, f := range slices.Backward(fs.inodes.filesAt(at)) {
		s := f.info()
		named := s.at == at && s.Standing == claim.Named
		if named && (s.visibility == toAll || s.visibility == toWriters && f.visibleTo(pid)) {
			return f, s.Taken
		}
	}
	return nil, false
}

// isListed reports whether a listing needs the file: its name may have no entry in the cluster. That includes a
// changeable file that was renamed over another one, which another mount may remove. inodeTable.mu is held.
func (f *file) isListed() bool {
	isNew := f.state.unpublished() && !f.claim.Now().Taken
	return f.standing() == claim.Named && (isNew || f.visibility() == toAll)
}

// newIn lists the unpublished files with new names in a directory.
func (t *inodeTable) newIn(dir eggs.InodeID) []*file {
	t.mu.RLock()
	none := t.unpublished == 0
	t.mu.RUnlock()
	if none {
		return nil
	}
	return t.where(func(f *file) bool { return f.at.dir == dir && f.isListed() })
}

// unlinked follows the removal of a name.
func (t *inodeTable) unlinked(at dentry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unlinkAll(at, nil)
	t.moveOpenName(at, dentry{})
}

// unlinkAll removes a name from all its open files but keep. mu is held.
func (t *inodeTable) unlinkAll(at dentry, keep *file) {
	for _, f := range slices.Clone(t.files[at]) {
		if f != keep && f.standing() != claim.Pending { // one that waits for its lease gets the name after this
			t.unlink(f, claim.Unlinked)
		}
	}
}

// renamed follows the rename of a published file. An open file that would replace it still does, under the new name.
// A changeable one that was opened during the rename may be the renamed file itself, and finds out later.
func (t *inodeTable) renamed(from, to dentry, before lockedFiles) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, f := range slices.Clone(t.files[to]) {
		if f.standing() != claim.Pending && (!f.isChangeable() || slices.Contains(before, f)) {
			t.unlink(f, claim.Unlinked)
		}
	}
	for _, f := range slices.Clone(t.files[from]) {
		if f.standing() != claim.Pending {
			t.move(f, to)
		}
	}
	t.moveOpenName(from, to)
}

// exchanged follows an exchange of two names.
func (t *inodeTable) exchanged(a, b dentry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	atA, atB := slices.Clone(t.files[a]), slices.Clone(t.files[b])
	for _, f := range atA {
		t.move(f, b)
	}
	for _, f := range atB {
		t.move(f, a)
	}
	x, y := t.openNames[a], t.openNames[b]
	delete(t.openNames, a)
	delete(t.openNames, b)
	if x != nil {
		x.at, t.openNames[b] = b, x
	}
	if y != nil {
		y.at, t.openNames[a] = a, y
	}
}
