package vfs

import (
	"cmp"
	"context"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/claim"
)

// A file may be open when it gets its first link, on this mount or another one. This file moves it to its home, and
// takes it away from there when it loses its last name.

// followLink moves to its home what was opened as a write-once file before another mount linked it. A changeable file
// follows by itself, as it follows a rename.
func (fs *FS) followLink(at dentry, a *client.Attr) {
	t, home, node := fs.inodes, homeOf(a, at), fs.nodes.Of(nodeOf(a))
	for _, f := range append(t.filesAt(at), t.file(node)) {
		if f == nil || f.info().at.inAnchor() {
			continue
		}
		f.io.Lock()
		if f.overwritesVersion(a.ID) {
			f.moveHome(home)
		}
		f.io.Unlock()
	}
	if f := t.file(node); f == nil || !f.isChangeable() {
		t.anchorName(t.openName(node), home)
	}
}

// openVersions returns what is open by a name, unless that is known to be another file than a. Earlier versions of a
// write-once name share its locks.
func (t *inodeTable) openVersions(at dentry, a *client.Attr) *openName {
	t.mu.RLock()
	defer t.mu.RUnlock()
	n := t.openNames[at]
	if n != nil && n.first != nil && n.first.isChangeable() && n.first.first != nodeOf(a) {
		return nil
	}
	return n
}

// lastVersion returns the published version that the file is, or that it was opened to overwrite. io or inodeTable.mu
// is held.
func (b *binding) lastVersion() eggs.InodeID { return cmp.Or(b.id, b.replaced) }

// overwritesVersion reports whether the file is write-once, and its next publish replaces that version. io is held.
func (f *file) overwritesVersion(id eggs.InodeID) bool {
	return !f.isChangeable() && f.lastVersion() == id
}

// moveHome gives an open file its home as its name, even if it has lost its name. io is held.
func (f *file) moveHome(home dentry) {
	if s := f.info(); s.at.inAnchor() || s.ended || f.err != nil {
		return
	}
	f.fs.sawLinks.Store(true)
	f.fs.inodes.relink(f, home)
	f.fs.names.put(f.node, home)
}

// anchorName moves what is open by a name, which may be nil, to a home. Other versions may be open there already: it
// joins them at its next lock (mergeName).
func (t *inodeTable) anchorName(n *openName, home dentry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.anchorNameLocked(n, home)
}

func (t *inodeTable) anchorNameLocked(n *openName, home dentry) {
	if n == nil || n.at.inAnchor() || n.nodes == 0 {
		return
	}
	if t.openNames[n.at] == n {
		delete(t.openNames, n.at)
	}
	if n.at, n.via, n.gone = home, cmp.Or(n.at, n.via), false; t.openNames[home] == nil {
		t.openNames[home] = n
	}
}

// twinOf returns what else is open at the home of n, or nil.
func (t *inodeTable) twinOf(n *openName) *openName {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.twinOfLocked(n)
}

func (t *inodeTable) twinOfLocked(n *openName) *openName {
	if !n.at.inAnchor() || n.gone || n.nodes == 0 || t.openNames[n.at] == n {
		return nil
	}
	twin := t.openNames[n.at]
	if twin == nil { // it has been closed
		t.openNames[n.at] = n
	}
	return twin
}

// mergeName makes the handles of n, which has no locks, those of its twin, so that their locks exclude each other. The
// caller has the turn of n.
func (t *inodeTable) mergeName(n *openName) {
	t.mu.Lock()
	defer t.mu.Unlock()
	twin := t.twinOfLocked(n)
	if twin == nil {
		return
	}
	for _, record := range t.byNode {
		if record.name == n {
			record.name = twin
		}
	}
	twin.nodes, n.nodes = twin.nodes+n.nodes, 0
	for _, pid := range n.openers {
		if !slices.Contains(twin.openers, pid) {
			twin.openers = append(twin.openers, pid)
		}
	}
	n.merged.Store(twin)
}

// recoverName moves a file that has lost its name to its home, if it has one. Another mount may have linked it a moment
// before, and its changes and locks then belong to the other names. io is held.
func (f *file) recoverName() error {
	s := f.info()
	if s.Standing != claim.Unlinked || s.ended || s.at.inAnchor() || f.lastVersion() == 0 {
		return nil
	}
	var home dentry
	var err error
	if !f.isChangeable() {
		home, err = f.fs.findHome(f.fs.ctx, f.lastVersion())
	} else {
		var a *client.Attr
		a, err = f.fs.findLinked(f.fs.ctx, s.at, f.id, versionsOf(f.first))
		home = homeOf(a, dentry{})
	}
	if home != (dentry{}) {
		f.moveHome(home)
	} else if err == nil {
		f.claim.Become(claim.Deleted)
	}
	return err
}

// mayJoin reports whether a new changeable file may become a version of the file that another mount has given its name.
// One with hard links may be unrelated, and has other names under which it must not lose a byte. So it is only appended
// to, and only if its own policy allows that. io is held.
func (f *file) mayJoin(ctx context.Context, theirs *client.Attr) (bool, error) {
	if theirs.Anchor == 0 {
		return true, nil
	}
	if !f.changes.OnlyAppends() || f.claim.Now().Intent != claim.IfFree && f.hasOverwriter() {
		return false, nil
	}
	return f.fs.mayChange(ctx, theirs.Anchor)
}

// findNewest returns the newest version of a write-once file that is open by a name, and where that is. The entry is
// empty if the name is a link of an unrelated file, which an overwrite must not change. io is held.
func (f *file) findNewest(ctx context.Context, at dentry) (client.Entry, dentry, error) {
	if own := f.info().at; own.inAnchor() {
		return f.fs.lookup(ctx, own)
	}
	e, home, err := f.fs.lookup(ctx, at)
	if err != nil || f.lastVersion() == 0 || e.Target == f.lastVersion() {
		return e, home, err
	}
	switch own, err := f.fs.findHome(ctx, f.lastVersion()); {
	case err != nil:
		return client.Entry{}, at, err
	case own.inAnchor(): // it was linked, and another file may have got its name
		f.moveHome(own)
		return f.fs.lookup(ctx, own)
	case home.inAnchor():
		return client.Entry{}, at, nil
	}
	return e, home, nil
}

// openHomeAt returns the home of the file of which a name is a link, if that is open. Otherwise, or after an error, it
// returns the zero value.
func (fs *FS) openHomeAt(at dentry) dentry {
	if !fs.sawLinks.Load() || fs.inodes.where(func(f *file) bool { return f.at.inAnchor() && f.hasName() }) == nil {
		return dentry{}
	}
	e, err := fs.client.Lookup(fs.ctx, at.dir, at.name)
	if home := homeOf(e.Attr, dentry{}); err == nil && fs.inodes.isOpenAt(home, home) {
		return home
	}
	return dentry{}
}

// linkRemoved follows this mount's removal or replacement of a name, for which openHomeAt has returned home. If that
// was the file's last name, it is deleted. No file's io may be held.
func (fs *FS) linkRemoved(home dentry) {
	if !home.inAnchor() {
		return
	}
	if _, err := fs.client.Lookup(fs.ctx, home.dir, home.name); eggs.KindOf(err) != eggs.NotExist {
		return
	}
	locked := lockInOrder(fs.inodes.filesAt(home))
	defer locked.unlock()
	fs.inodes.unlinked(home)
	for _, f := range locked {
		f.leaveAnchor()
	}
}

// leaveAnchor follows the loss of a file's last name. An anchor without names accepts nothing, so content that is not
// published is kept under the via. io is held.
func (f *file) leaveAnchor() {
	t := f.fs.inodes
	t.mu.Lock()
	if !f.hasName() {
		f.at = f.shownName()
		f.claim.Become(claim.Deleted)
	}
	t.mu.Unlock()
	f.meta.Lock()
	defer f.meta.Unlock()
	f.attr.Links = 0
}
