package vfs

import (
	"context"

	"eggsfs/eggs"
)

// mayChange reports whether the files in a directory are changeable.
func (f *FS) mayChange(ctx context.Context, dir eggs.InodeID) (bool, error) {
	p, err := f.client.Policies(ctx, dir)
	if eggs.KindOf(err) == eggs.NotExist { // an open file may outlive its directory
		return false, nil
	}
	return p.Files.Changeable, err
}

// mayChangeNow is mayChange for a caller that would refuse a change. The policy may have been set a moment ago.
func (f *FS) mayChangeNow(ctx context.Context, dir eggs.InodeID) (bool, error) {
	may, err := f.mayChange(ctx, dir)
	if !may && err == nil {
		p, err := f.client.FreshPolicies(ctx, dir)
		return err == nil && p.Files.Changeable, nil
	}
	return may, err
}

// isChangeable reports whether a node is a changeable file, and its name. changes: the caller wants to change it in
// place. A draft that was begun before the directory got the policy becomes changeable.
func (f *FS) isChangeable(ctx context.Context, node eggs.InodeID, changes bool) (dentry, bool, error) {
	d := f.drafts.node(node) // first: a draft records its name and version before it ends
	at, named := f.names.get(node)
	if !named { // the cache evicts a file's node and its newest version independently
		at, named = f.names.get(f.versions.of(node))
	}
	if d != nil {
		s := d.info()
		if d.changeable.Load() {
			return s.at, true, nil
		}
		at, named = s.at, s.linked && !s.pending
	}
	if !named {
		return at, false, nil
	}
	ask := f.mayChange
	if changes {
		ask = f.mayChangeNow
	}
	may, err := ask(ctx, at.dir)
	if may && d != nil {
		err = d.becomeChangeable(ctx)
	}
	return at, may && err == nil, err
}

// opensChangeable is isChangeable for an OPEN. A reader goes on when the policy can't be found out.
func (f *FS) opensChangeable(ctx context.Context, h *Handle) (dentry, bool, error) {
	writes, truncates := h.mayWrite(), h.truncates()
	at, is, err := f.isChangeable(ctx, h.node, writes && !truncates)
	if is && truncates { // its draft may be older than the policy, or than a move
		is, err = f.mayChange(ctx, at.dir)
	}
	if !writes && !truncates {
		err = nil
	}
	return at, is, err
}

// becomeChangeable makes the draft of a write-once file that of a changeable one.
func (d *draft) becomeChangeable(ctx context.Context) error {
	d.io.Lock()
	defer d.io.Unlock()
	s := d.info()
	if d.changeable.Load() || s.ended {
		return nil
	}
	d.change.displaces = s.replaces
	if s.id != 0 {
		a, err := d.fs.client.Stat(ctx, s.id)
		if err != nil {
			return err
		}
		d.change = change{attr: a}
		d.setFirst(nodeOf(&a))
	}
	if d.state == finished {
		d.setState(clean)
	}
	d.stalePages.Store(true)
	d.changeable.Store(true)
	return nil
}

// draftFor returns the draft that a handle reads, or nil. A handle that was opened as one of a write-once file joins
// the draft when its file changes after all. Otherwise it would fill the pages that all share with its old version.
func (f *FS) draftFor(h *Handle) (*draft, error) {
	if h.draft != nil || h.version == 0 {
		return h.draft, nil
	}
	if d := h.joined.Load(); d != nil {
		return d, nil
	}
	version, changed := f.versions.known(h.node)
	if d := f.drafts.node(h.node); d != nil && !d.changeable.Load() || d == nil && (!changed || version == h.version) {
		return nil, nil
	}
	d := f.joinShared(h.node)
	if d == nil {
		a, err := f.client.Stat(f.ctx, f.versions.of(h.node))
		if err != nil {
			return nil, err
		}
		at, ok := f.names.get(h.node)
		if !ok {
			at = f.openFiles.nameOf(h.inode)
		}
		d = f.beginShared(h, at, &a, 0)
	}
	if !h.joined.CompareAndSwap(nil, d) { // another read was faster
		d.release(h)
	}
	return d, nil
}
