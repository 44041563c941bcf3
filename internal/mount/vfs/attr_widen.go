package vfs

import (
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
)

// A change of permissions also applies to the version that other mounts see, and that past times will show. It must not
// give more users the content that unpublished changes have removed.

// beforeWidening prepares a file with unpublished changes for the permissions next. It publishes the changes in place
// of a changeable file. deferred: no part of the new content may be seen yet. The visible version has then lost the
// rights that next lacks, and must not get next. io is held.
func (f *file) beforeWidening(next *client.Attr) (deferred bool, err error) {
	if f.id == 0 || f.changes.Continues() || !grantsMore(next, &f.base) {
		return false, nil
	}
	if f.isChangeable() && !f.changes.Discards() {
		f.split.end()
		return false, f.commit(requester{})
	}
	id, err := f.visibleVersion()
	if id != 0 {
		err = f.limitVisible(id, grantsOf(next))
	}
	f.meta.Lock()
	defer f.meta.Unlock()
	f.accessDeferred = f.accessDeferred || err == nil
	return true, err
}

// beforeSetXattr is beforeWidening if an extended attribute is the access ACL of a file with unpublished changes.
func (f *file) beforeSetXattr(name string, value []byte) (deferred bool, err error) {
	if name != acl.Access || !f.info().unpublished {
		return false, nil
	}
	next := f.currentAttr()
	next.Xattrs = withXattr(next.Xattrs, &next.Mode, name, value)
	return f.beforeWidening(&next)
}

// limitVisible takes from the visible version the rights that limit lacks. io is held.
func (f *file) limitVisible(id eggs.InodeID, limit acl.Grants) error {
	old := grantsOf(&f.base)
	mode, l := old.Intersect(limit)
	mode &= limit.Mode | 0o077      // the owner's rights and the set-id bits
	if l != nil && old.ACL == nil { // the cluster may have no ACLs
		mode, l = mode&^0o077, nil
	}
	if !slices.Equal(l, old.ACL) {
		var value []byte
		if l != nil {
			value = l.Encode()
		}
		if err := f.setBaseXattr(id, acl.Access, value, false, false); err != nil {
			return err
		}
	} else if mode == old.Mode {
		return nil
	}
	return f.setBaseAttr(id, client.SetAttr{Mode: &mode})
}
