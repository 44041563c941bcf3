package vfs

import (
	"cmp"
	"context"
	"maps"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/claim"
	"eggsfs/internal/mount/nodes"
)

// errRetry is the answer to an OPEN that nodes.Table has recorded.
var errRetry = eggs.E("fuse.open", eggs.Stale, "the writer of a finished file needs a node of its own")

// retryPrivately makes the kernel look a name up again, and find a private node: o.Draft, or else a twin.
func (fs *FS) retryPrivately(by requester, at dentry, o nodes.Open) error {
	o.Node, o.Home, o.Via, o.Writes = by.h.node, at.key(), fs.viaOf(at).key(), true
	fs.nodes.RefuseOpen(by.PID, o)
	return errRetry
}

// twinFor returns the twin that a lookup of a published file has to find, or 0.
func (fs *FS) twinFor(ctx context.Context, c Caller, at dentry, a *client.Attr) eggs.InodeID {
	r, t, first := fs.nodes.Peek(c.PID, at.key()), fs.inodes, nodeOf(a)
	retries, sameName := r.Last && (c.PID != 0 || r.Draft == 0), r.Via.Name == fs.viaOf(at).name
	backed := retries && sameName && r.Backed
	if !retries && !c.Reopens || !isRegular(a) || a.Size == 0 && !backed || t.file(fs.nodes.Of(first)).isUnclosed() {
		return 0
	}
	writes := retries && (r.Writes && sameName || fs.procs.MayOpenToWrite(c.PID))
	changeable, _ := fs.mayChange(ctx, at.dir) // the OPEN reports an error
	t.mu.Lock()
	defer t.mu.Unlock()
	if !changeable && (writes || c.Reopens) {
		// A synced file keeps its writer's node, and vim compares the inode number of that with its descriptor's.
		if retries && nodes.IsTwin(r.Node) && nodes.Base(r.Node) != first {
			return cmp.Or(fs.nodes.UnusedTwin(r.Node), fs.nodes.Twin(first, writes))
		}
		return fs.nodes.Twin(first, writes)
	}
	if changeable && backed && fs.nodes.Of(first) == r.Node { // all programs share that one from now on
		t.assign(first, t.record(fs.nodes.Twin(first, true)))
	}
	return 0
}

// hasOverwrittenBase reports whether a write-once file was published as another file than its node stands for.
// inodeTable.mu is held.
func (f *file) hasOverwrittenBase() bool {
	return !f.isChangeable() && f.id != 0 && f.id != nodes.Base(f.node)
}

// separateOverwritten gives a write-once file a twin as its node if its overwrite is still open under the present one.
// Such a file has a name if it was restored, or was renamed while it was written without a lease.
func (fs *FS) separateOverwritten(ctx context.Context, at dentry, a *client.Attr) error {
	t := fs.inodes
	isTaken := func() bool {
		n := t.byNode[fs.nodes.Of(a.ID)]
		return n != nil && (n.overwrite != nil || n.file != nil && n.file.hasOverwrittenBase())
	}
	t.mu.RLock()
	taken := isTaken()
	t.mu.RUnlock()
	if !taken || a.First != 0 || fs.nodes.Stable {
		return nil
	}
	e, err := fs.entryAt(ctx, at) // the lookup may be older than the publish
	if err != nil || e.Target != a.ID {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if isTaken() {
		t.assign(a.ID, t.record(fs.nodes.Twin(a.ID, false)))
	}
	return nil
}

// isUnclosed reports whether a writer has the file, which may be nil, open. Further writers share its node.
func (f *file) isUnclosed() bool {
	if f == nil {
		return false
	}
	f.io.RLock()
	defer f.io.RUnlock()
	return f.writers.Unclosed() > 0
}

// replace answers the first OPEN with O_TRUNC of a finished file. a is the file that has the name, or had it last. The
// draft has no lease and is no open file yet, so it is there for the second OPEN whatever others do to the name.
func (fs *FS) replace(by requester, at dentry, a *client.Attr, named bool) error {
	t := fs.inodes
	if t.standIn(fs.nodes.Peek(by.PID, at.key()).Draft).draft != nil { // of another caller without a pid
		return errRetry
	}
	f, err := fs.newReplacement(by.Caller, at, a, claim.IfUnchanged)
	if err != nil {
		return err
	}
	s := standIn{attr: f.currentAttr(), at: at, draft: f}
	s.attr.Size, s.attr.Mtime = a.Size, a.Mtime
	t.mu.Lock()
	s.expiry = time.AfterFunc(nodes.RetryTimeout, f.dropDraft)
	t.drafts[f.node] = s
	t.mu.Unlock()
	return fs.retryPrivately(by, at, nodes.Open{Draft: f.node, Unnamed: !named})
}

// newReplacement is newDraft for a file that keeps the mode, owner and extended attributes of the one it replaces.
func (fs *FS) newReplacement(c Caller, at dentry, old *client.Attr, intent claim.Intent) (*file, error) {
	charge := fs.client.NewCharge()
	defer charge.Release()
	if err := fs.admitDiscard(charge, at, fs.viaOf(at), old.Size); err != nil {
		return nil, err
	}
	mode, o := c.modeAfterChange(old), versionOptions(old)
	o.Mode &= mode
	f, err := fs.newDraft(fs.ctx, c, binding{at: at, replaced: old.ID}, claim.State{Intent: intent, Taken: true}, o)
	if err == nil {
		f.attr.Mode, f.xattrs, f.base = mode, maps.Clone(old.Xattrs), *old
	}
	return f, err
}

// openDraft answers the second OPEN. It reports false if another caller without a pid was faster.
func (f *file) openDraft(by requester) (ok bool, err error) {
	f.io.Lock()
	s := f.fs.inodes.standIn(f.node)
	if s.draft != f || !s.expiry.Stop() {
		f.io.Unlock()
		return false, nil
	}
	f.touch()
	err = f.start(f.fs.ctx, requester{Caller: by.Caller})
	f.io.Unlock()
	if err == nil {
		f.attach(by.h)
	}
	return true, err
}

// dropUnusedDraft ends the draft of a node, which may be 0, before its expiry.
func (fs *FS) dropUnusedDraft(node eggs.InodeID) {
	if s := fs.inodes.standIn(node); s.draft != nil && s.expiry.Stop() {
		s.draft.dropDraft()
	}
}

// dropDraft ends a draft that nobody has opened.
func (f *file) dropDraft() {
	f.fs.inodes.mu.Lock()
	delete(f.fs.inodes.drafts, f.node)
	f.fs.inodes.mu.Unlock()
	f.dropWriter()
	f.charge.Release()
}

// reopen opens a finished file for writing under the node of the request. One with content can be truncated to nothing,
// which begins its next version. Its node is a twin, unless the caller made no lookup or cannot be told from others. An
// empty file keeps its node: no reader can see bytes change, and lock files need their inode. named: it has the name.
func (fs *FS) reopen(by requester, at dentry, a *client.Attr, named bool) error {
	h, node, t := by.h, by.h.node, fs.inodes
	t.mu.Lock()
	f := t.fileLocked(node)
	for f != nil && f.state.unpublished() { // another OPEN was faster
		t.mu.Unlock()
		if ok, err := f.join(by); ok {
			return err
		}
		t.mu.Lock()
		f = t.fileLocked(node)
	}
	if f != nil {
		f.handles++
	} else {
		f = fs.newFile(node, binding{at: at, state: clean, id: a.ID}, claim.State{Taken: true})
		if !named {
			f.claim.Become(claim.Unlinked)
		}
		f.writers.SetOpener(by.PID)
		f.user, f.creator = by.UID, userOf(by.Caller)
		f.changedBy.UID = by.UID
		if a.Size > 0 {
			f.state = finished
			f.body.SetBase(&lazyReader{fs: fs, id: a.ID, node: node, uid: f.user}, a.Size)
		}
		f.adoptAttr(a)
		t.insert(f)
	}
	if a.Size > 0 { // also if an earlier handle's RELEASE is still to come
		f.inode.finished = true
	}
	t.mu.Unlock()
	f.io.Lock()
	if a.Size > 0 && f.state == clean && f.writers.Unclosed() == 0 {
		h.foundFinished = f.publishes + 1
	}
	err := f.leaseReopened(by, a.Size == 0)
	f.io.Unlock()
	if err != nil {
		f.release(h)
		return err
	}
	if err := f.truncateAndAttach(by, h.truncates() && a.Size > 0); err != nil {
		return err
	}
	if a.Size > 0 {
		h.keepCache = false // the pages of the inode are the finished file's
		h.direct.Store(true)
	}
	return nil
}

// truncateByName makes an empty version of a finished file at once, since truncate(2) by name has no close to wait for.
func (fs *FS) truncateByName(ctx context.Context, node, id eggs.InodeID, c Caller) error {
	at, ok := fs.nameOfVersion(node, id)
	if !ok {
		return eggs.E("fuse.truncate", eggs.ReadOnly, "")
	}
	e, at, err := fs.lookup(ctx, at)
	switch {
	case err != nil:
		return err
	case e.Target != id || e.Attr == nil:
		return eggs.E("fuse.truncate", eggs.Stale, "")
	case e.Attr.Size == 0:
		return nil
	}
	f, err := fs.newReplacement(c, at, e.Attr, claim.Succeed)
	if err != nil {
		return err
	}
	f.io.Lock()
	defer f.io.Unlock()
	if err := f.start(ctx, requester{Caller: c}); err != nil {
		return err
	}
	defer f.dropHandle()
	if err = f.commit(requester{}); err == nil && fs.config.FileTimeout > 0 {
		// As in dropStaleName, but not awaited: the caller has the kernel's lock of the file, and an unlink(2) may hold
		// that of the directory while it waits for it.
		go fs.kernel.InvalidateName(at.dir, at.name)
	}
	return err
}
