package raftshard

import (
	"bytes"
	"cmp"
	"slices"

	"eggsfs/internal/model/acl"
	"eggsfs/wire"
)

// A view of a past time has the entries of then, and the attributes of now. So an inode records the last change that
// may have let more users reach it, and mounts hide the times before that from them (docs/adr/0058).

// access is what decides who can read or search an inode.
type access struct {
	mode, uid, gid uint32
	acl            []byte
	parent         uint64 // of a directory, also if it is removed
}

// accessState is an inode's access, and its record of the last change.
type accessState struct {
	access
	ctime   int64
	changed *int64 // the record's field AccessChanged; nil if the inode has no access of its own
}

// readOrSearch are the bits of a mode that concern a past time. The owner's don't, since the owner can change them.
const readOrSearch = 0o055

// mayGrantMore reports whether a user may have the access a, but not the earlier one.
func (a *access) mayGrantMore(earlier *access) bool {
	if a.uid != earlier.uid || a.gid != earlier.gid || a.parent != earlier.parent {
		return true
	}
	if bytes.Equal(a.acl, earlier.acl) {
		return a.mode&^earlier.mode&readOrSearch != 0
	}
	now, _ := acl.Parse(a.acl) // setACL has validated them
	was, _ := acl.Parse(earlier.acl)
	mode := now.Mode(a.mode)
	ignored := mode&0o070 == 0 && mode&0o005 != 0 // Linux ignores an ACL with an empty mask, and so its denials
	return !slices.Equal(now.Chmod(0), was.Chmod(0)) || ignored || mode&^was.Mode(earlier.mode)&readOrSearch != 0
}

func accessStateOf(record any) accessState {
	switch r := record.(type) {
	case *DirectoryRecord:
		parent := cmp.Or(r.Owner, r.LastOwner)
		return accessState{access{r.Mode, r.Uid, r.Gid, storedACL(r.Xattrs), parent}, r.Ctime, &r.AccessChanged}
	case *FileRecord:
		if !r.isStub() {
			return accessState{access{r.Mode, r.Uid, r.Gid, storedACL(r.Xattrs), 0}, r.Ctime, &r.AccessChanged}
		}
	}
	return accessState{}
}

func storedACL(xattrs []*Xattr) []byte {
	if i, there := findXattr(xattrs, acl.StoredAccess); there {
		return xattrs[i].Value
	}
	return nil
}

// recordAccessChanges precedes records.write. It compares whole records, so that no verb can omit it.
func recordAccessChanges[T any, R inodeRecord[T]](a *apply, r *records[T, R]) {
	if a.version() < wire.AccessChangeVersion {
		return
	}
	for i := range r.slots {
		s := &r.slots[i]
		if !s.dirty || s.rec == nil || s.access.changed == nil {
			continue
		}
		now := accessStateOf(s.rec)
		switch {
		case now.changed == nil:
		case now.mayGrantMore(&s.access.access):
			*now.changed = int64(a.now)
		case *now.changed == 0 && now.ctime != s.access.ctime: // the ctime has stood for it so far
			*now.changed = s.access.ctime
		}
	}
}
