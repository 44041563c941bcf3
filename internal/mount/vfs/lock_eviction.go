package vfs

import (
	"context"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/mount/pagecache"
)

// checkShare returns an error unless the cluster still has the share of a file. It waits while the client is in doubt.
// The handles that have locks when an eviction is noticed fail until they are closed.
func (t *locks) checkShare(ctx context.Context, file *openName) error {
	t.mu.Lock()
	names, err := file.share.names, file.share.eviction
	t.mu.Unlock()
	for _, at := range names {
		if err != nil {
			break
		}
		if err = t.fs.client.CheckLocks(ctx, at.dir); eggs.KindOf(err) == eggs.Evicted {
			t.evict(file, at, err)
		}
	}
	return err
}

// isEvicted reports whether the cluster has ended the share of a file.
func (t *locks) isEvicted(file *openName) bool {
	return eggs.KindOf(t.checkShare(t.fs.ctx, file)) == eggs.Evicted
}

// evict records an eviction from the directory of a name.
func (t *locks) evict(file *openName, at dentry, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := &file.share
	if s.eviction != nil || !slices.Contains(s.names, at) { // the share has ended meanwhile
		return
	}
	s.eviction = err
	t.fs.log.Error("locks are lost: this mount was evicted. Close the file to use its directory again",
		"path", t.fs.describe(at), "err", err)
	for _, x := range slices.Concat(file.locks[:]...) {
		t.failHandle(x.by)
	}
}

// failHandle makes a handle of a file whose share was ended fail until it is closed. mu is held.
func (t *locks) failHandle(h *Handle) {
	if s := &h.name().share; s.eviction != nil && !slices.Contains(s.evicted, h) && h.closing() != isClosed {
		s.evicted = append(s.evicted, h)
		go t.fs.Pages().Drop(h.node) // so that reads fail, too; the caller may be one that holds a page
	}
}

// forgetEvicted notes that a handle has ended.
func (t *locks) forgetEvicted(h *Handle) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h.name().share.evicted = slices.DeleteFunc(h.name().share.evicted, func(x *Handle) bool { return x == h })
}

// checkLocks returns an error if the handle had locks when this mount was evicted.
func (h *Handle) checkLocks() error {
	t := &h.fs.locks
	if !h.locks.asked.Load() {
		return nil
	}
	if err := t.checkShare(t.fs.ctx, h.name()); eggs.KindOf(err) != eggs.Evicted {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !slices.Contains(h.name().share.evicted, h) {
		return nil
	}
	return h.name().share.eviction
}

// settleEvicted ends a share that the cluster has ended, once the last handle that relied on it is closed. Until then
// the client refuses all changes in the directory. What the locks protected is never published: another mount may have
// had them since. by, unless it is nil, has just given up a lock. The caller has the turn.
func (t *locks) settleEvicted(by *Handle, file *openName, pid uint32) {
	t.mu.Lock()
	if by != nil {
		t.failHandle(by)
	}
	s := file.share
	t.mu.Unlock()
	if len(s.evicted) > 0 || t.held(file) {
		return
	}
	scope := t.scopeOf(file, pid)
	changed, _ := scope.changed() // the eviction is the error that the program gets
	for _, f := range slices.Concat(changed, scope.drafts()) {
		f.abandonChanges(s.eviction)
	}
	scope.uncheck()
	if _, err := t.sendWriteBehind(by); err != nil { // it has to meet the fence
		return
	}
	_ = t.shrink(file, s.names, lockClaim{}) // it fails only for too many ranges
	t.setShare(file, func(s *lockShare) { *s = lockShare{} })
}

// drafts returns the unpublished write-once files of the programs that use the lock. An unlock leaves most of them to
// their close, which after an eviction would replace what the next holder has published.
func (s lockScope) drafts() (list []*file) {
	for _, f := range s.files(func(f *file) bool { return f.state.unpublished() }) {
		f.io.RLock()
		due := !f.isChangeable() && f.state.unpublished() && !f.claim.Now().IsBlank() && f.hasName()
		f.io.RUnlock()
		if due && (s.isLocked(f) || s.usesLock(f.writers.Writers())) {
			list = append(list, f)
		}
	}
	return list
}

// abandonChanges keeps unpublished content as an unfinished version, and makes the file's writers fail.
func (f *file) abandonChanges(cause error) {
	defer f.settle(pagecache.Lock)
	f.io.Lock()
	defer f.io.Unlock()
	if f.err == nil && f.state.unpublished() {
		_ = f.giveUp(cause, f.id != 0)
	}
	if f.isChangeable() && f.err != nil && f.writers.Handles() == 0 && f.id != 0 {
		f.revert() // for its readers
	}
}
