package vfs

import (
	"eggsfs/client"
	"eggsfs/internal/model/acl"
)

// A change of permissions also applies to the version that other mounts see, and that past times will show. It must not
// give more users the content that unpublished changes have removed.

// beforeWidening prepares a file with unpublished changes for the permissions next. It publishes changes in place.
// deferred: the file replaces its content, of which no part may be seen yet. Its visible version has then lost the
// rights that next lacks, and must not get next. io is held.
func (f *file) beforeWidening(next *client.Attr) (deferred bool, err error) {
	c := f.changeable.Load()
	if c == nil || f.id == 0 || f.changes.Continues() || !grantsMore(next, &f.base) {
		return false, nil
	}
	if !f.changes.Discards() {
		return false, c.commit()
	}
	id, err := f.visibleVersion()
	c.accessDeferred = err == nil
	mode := f.base.Mode & next.Mode
	if id == 0 || mode == f.base.Mode {
		return true, err
	}
	if _, err = f.fs.setPublishedAttr(f.node, id, client.SetAttr{Mode: &mode}); err == nil {
		f.base.Mode = mode
	}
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
