// Package acl has the rules of POSIX access control lists: their encoding, and how they and a mode change each other.
// Mounts use its check of access only where the kernel cannot make one. Shards call the package when they apply an
// entry, so the results for a mode and an ACL must never change.
//
// The encoding is that of Linux's extended attributes. Numbers are little-endian.
//
//	header      version(4), which is 2
//	each entry  tag(2) rights(2) id(4)
//
// An inode with an access ACL has two modes. The one that programs see has the mask as its group bits. The stored one
// has the owning group's rights under the mask, so that a client that knows no ACLs grants that group no more.
package acl

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
)

// The names of the extended attributes. Requests and programs use the first two. Shards store and return the others,
// which earlier releases hide. Both names of an ACL have the same length, so limits count them alike.
const (
	Access  = "system.posix_acl_access"
	Default = "system.posix_acl_default"

	StoredAccess  = fileattr.Prefix + "aclaccess"
	StoredDefault = fileattr.Prefix + "acldefault"
)

// MaxEntries bounds an ACL, so that the two that a directory inherits always fit into eggs.MaxXattrBytes.
const MaxEntries = 200

const (
	version     = 2
	headerBytes = 4
	entryBytes  = 8
	noID        = 1<<32 - 1
)

// Tag says to whom an entry applies.
type Tag uint16

// The tags, in the order of the entries.
const (
	Owner Tag = 1 << iota
	User
	OwningGroup
	Group
	Mask
	Other
)

// Entry grants rights: 4 to read, 2 to write and 1 to execute.
type Entry struct {
	Tag    Tag
	Rights uint32
	ID     uint32 // of a User or a Group
}

// ACL is a valid list of entries, or nil for none. Its methods don't modify it.
type ACL []Entry

// IsName reports whether programs know an ACL by that name.
func IsName(name string) bool { return name == Access || name == Default }

// Parse decodes and validates an ACL as Linux does. An empty value, or one without entries, is none. Kinds Invalid,
// TooLarge.
func Parse(value []byte) (ACL, error) {
	n := (len(value) - headerBytes) / entryBytes
	switch {
	case len(value) == 0:
		return nil, nil
	case len(value) != headerBytes+n*entryBytes:
		return nil, malformed("it has %d bytes, which is no whole number of entries", len(value))
	case binary.LittleEndian.Uint32(value) != version:
		return nil, malformed("its version is %d", binary.LittleEndian.Uint32(value))
	case n > MaxEntries:
		return nil, eggs.E("", eggs.TooLarge, fmt.Sprintf("the ACL has %d entries; the limit is %d", n, MaxEntries))
	case n == 0:
		return nil, nil
	}
	l := make(ACL, n)
	for i := range l {
		b := value[headerBytes+i*entryBytes:]
		l[i] = Entry{Tag: Tag(binary.LittleEndian.Uint16(b)), Rights: uint32(binary.LittleEndian.Uint16(b[2:]))}
		if l[i].named() {
			l[i].ID = binary.LittleEndian.Uint32(b[4:])
		}
	}
	if err := l.validate(); err != nil {
		return nil, err
	}
	return l, nil
}

// Of returns an ACL among extended attributes, or nil.
func Of(xattrs map[string][]byte, name string) ACL {
	l, _ := Parse(xattrs[name]) // it was validated when it was set
	return l
}

// With returns a copy of extended attributes in which name is the ACL l, or is absent if l is nil.
func With(xattrs map[string][]byte, name string, l ACL) map[string][]byte {
	if _, there := xattrs[name]; !there && l == nil {
		return maps.Clone(xattrs)
	}
	xattrs = maps.Collect(maps.All(xattrs))
	if delete(xattrs, name); l != nil {
		xattrs[name] = l.Encode()
	}
	return xattrs
}

func malformed(format string, args ...any) error {
	return eggs.E("", eggs.Invalid, "malformed ACL: "+fmt.Sprintf(format, args...))
}

func (e Entry) named() bool { return e.Tag == User || e.Tag == Group }

func (l ACL) validate() error {
	var seen, last Tag
	for i, e := range l {
		switch {
		case e.Tag == 0 || e.Tag > Other || e.Tag&(e.Tag-1) != 0:
			return malformed("entry %d has the unknown tag %#x", i+1, uint16(e.Tag))
		case e.Rights > 7:
			return malformed("entry %d has the unknown rights %#o", i+1, e.Rights)
		case e.Tag < last || e.Tag == last && !e.named():
			return malformed("entry %d is out of order or repeated", i+1)
		case e.named() && e.ID == noID:
			return malformed("entry %d names no user or group", i+1)
		}
		seen, last = seen|e.Tag, e.Tag
	}
	const required = Owner | OwningGroup | Other
	switch {
	case seen&required != required:
		return malformed("it lacks an entry for the owner, the owning group or others")
	case seen&(User|Group) != 0 && seen&Mask == 0:
		return malformed("it names a user or a group, and has no mask")
	}
	return nil
}

// Encode is the reverse of Parse.
func (l ACL) Encode() []byte {
	if l == nil {
		return nil
	}
	b := binary.LittleEndian.AppendUint32(make([]byte, 0, headerBytes+len(l)*entryBytes), version)
	for _, e := range l {
		if !e.named() {
			e.ID = noID
		}
		b = binary.LittleEndian.AppendUint16(b, uint16(e.Tag))
		b = binary.LittleEndian.AppendUint16(b, uint16(e.Rights))
		b = binary.LittleEndian.AppendUint32(b, e.ID)
	}
	return b
}

func (l ACL) find(t Tag) *Entry {
	if i := slices.IndexFunc(l, func(e Entry) bool { return e.Tag == t }); i >= 0 {
		return &l[i]
	}
	return nil
}

// groupClass returns the entry that corresponds to the group bits of the mode.
func (l ACL) groupClass() *Entry {
	if mask := l.find(Mask); mask != nil {
		return mask
	}
	return l.find(OwningGroup)
}

// Extended returns l if it says more than a mode can, and otherwise nil. Only such an access ACL is stored.
func (l ACL) Extended() ACL {
	if l.find(Mask) == nil {
		return nil
	}
	return l
}

// Mode returns a mode with the permission bits of an access ACL, as programs see them.
func (l ACL) Mode(mode uint32) uint32 {
	if l == nil {
		return mode
	}
	return mode&^0o777 | l.find(Owner).Rights<<6 | l.groupClass().Rights<<3 | l.find(Other).Rights
}

// StoredMode is Mode for clients that know no ACLs.
func (l ACL) StoredMode(mode uint32) uint32 {
	if l == nil {
		return mode
	}
	return l.Mode(mode) & (^uint32(0o070) | l.find(OwningGroup).Rights<<3)
}

// Chmod returns an access ACL after a change of the mode.
func (l ACL) Chmod(mode uint32) ACL {
	if l == nil {
		return nil
	}
	l = slices.Clone(l)
	l.find(Owner).Rights, l.groupClass().Rights, l.find(Other).Rights = mode>>6&7, mode>>3&7, mode&7
	return l
}

// Inherit returns the access ACL and the mode of what is created with a mode in a directory whose default ACL is l. The
// umask applies only if there is none.
func (l ACL) Inherit(mode, umask uint32) (ACL, uint32) {
	if l == nil {
		return nil, mode &^ (umask & 0o777)
	}
	mode &= l.Mode(mode)
	return l.Chmod(mode).Extended(), mode
}
