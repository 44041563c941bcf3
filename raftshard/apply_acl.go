package raftshard

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
	"eggsfs/wire"
)

// A shard changes an inode's mode and its access ACL together, whichever client has asked. Package acl has the rules.

// isACL reports whether SetXattr treats an attribute as an ACL. The first release's mounts copy the stored one to a
// file's replacement.
func (a *apply) isACL(v *wire.SetXattr) bool {
	return a.knowsVolumes() && (acl.IsName(v.Name) || v.Name == acl.StoredAccess && !v.Remove)
}

// setACL is setXattr for an ACL. As on Linux, it ignores create and replace, and removes an absent ACL without error.
func (at *attributes) setACL(id eggs.InodeID, v *wire.SetXattr) error {
	var l acl.ACL
	if !v.Remove {
		var err error
		if l, err = acl.Parse(v.Value); err != nil {
			return fail(eggs.KindOf(err), id, v.Name, "the ACL is malformed or has too many entries")
		}
	}
	switch {
	case l == nil:
	case id.Kind() == eggs.KindSymlink:
		return fail(eggs.Unsupported, id, v.Name, "a symlink has no ACL")
	case v.Name == acl.Default && !id.IsDir():
		return fail(eggs.Invalid, id, v.Name, "only a directory has a default ACL")
	}
	switch v.Name {
	case acl.Default:
		at.putACL(acl.StoredDefault, l)
	case acl.Access:
		at.setAccess(l, at.accessACL().Mode(*at.mode))
	default: // the copy must not undo a chmod of the replacement
		if l.StoredMode(*at.mode) != *at.mode {
			l = l.Chmod(*at.mode)
		}
		at.setAccess(l, *at.mode)
	}
	if xattrBytes(*at.xattrs) > eggs.MaxXattrBytes {
		return fail(eggs.TooLarge, id, v.Name, "the attributes of one inode")
	}
	return nil
}

// chmod sets the mode as programs see it.
func (at *attributes) chmod(mode uint32) {
	if l := at.accessACL(); l != nil {
		at.setAccess(l.Chmod(mode), mode)
	} else {
		*at.mode = mode
	}
}

// setAccess sets the access ACL and the mode. The ACL decides the permission bits, unless it is nil.
func (at *attributes) setAccess(l acl.ACL, mode uint32) {
	*at.mode = l.StoredMode(mode)
	at.putACL(acl.StoredAccess, l.Extended())
}

func (at *attributes) accessACL() acl.ACL {
	i, there := findXattr(*at.xattrs, acl.StoredAccess)
	if !there {
		return nil
	}
	l, _ := acl.Parse((*at.xattrs)[i].Value) // setACL has validated it
	return l
}

func (at *attributes) putACL(name string, l acl.ACL) {
	i, there := findXattr(*at.xattrs, name)
	if there {
		*at.xattrs = slices.Delete(*at.xattrs, i, i+1)
	}
	if l != nil {
		*at.xattrs = slices.Insert(*at.xattrs, i, &Xattr{Name: name, Value: l.Encode()})
	}
}

// initACLs gives a new directory the ACLs that it inherits. The coordinator has validated them.
func initACLs(id eggs.InodeID, d *DirectoryRecord, xattrs []*wire.NamedValue) error {
	at := &attributes{mode: &d.Mode, xattrs: &d.Xattrs}
	for _, x := range xattrs {
		if !acl.IsName(x.GetName()) {
			return fail(eggs.Invalid, id, x.GetName(), "a new directory can have only ACLs as attributes")
		}
		if err := at.setACL(id, &wire.SetXattr{Name: x.Name, Value: x.Value}); err != nil {
			return err
		}
	}
	return nil
}

func isStoredACL(x *Xattr) bool { return x.Name == acl.StoredAccess || x.Name == acl.StoredDefault }
