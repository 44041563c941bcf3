package raftshard

import (
	"bytes"
	"cmp"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// A view of a past time has the entries of then, and the attributes of now. So an inode records the last change that
// may have let more users reach it, and what it allowed before such changes (docs/adr/0058).

// maxEarlierAccessBytes bounds an inode's earlier permissions, apart from the latest. They are in its record, which
// each change of a directory rewrites. That is enough for 30 ACLs of 10 members, or 9 of 50.
const maxEarlierAccessBytes = 4 << 10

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
	changed *int64    // the record's field AccessChanged; nil if the inode has no access of its own
	earlier *[][]byte // its field EarlierAccess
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
		now := access{r.Mode, r.Uid, r.Gid, storedACL(r.Xattrs), parent}
		return accessState{now, r.Ctime, &r.AccessChanged, &r.EarlierAccess}
	case *FileRecord:
		if !r.isStub() {
			now := access{r.Mode, r.Uid, r.Gid, storedACL(r.Xattrs), 0}
			return accessState{now, r.Ctime, &r.AccessChanged, &r.EarlierAccess}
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
			if a.version() >= wire.EarlierAccessVersion {
				now.remember(&s.access)
			}
			*now.changed = int64(a.now)
		case *now.changed == 0 && now.ctime != s.access.ctime: // the ctime has stood for it so far
			*now.changed = s.access.ctime
		}
	}
}

// remember adds the access that ends now to the earlier ones. A move ends them all: the former path is unknown.
func (s *accessState) remember(ended *accessState) {
	if s.parent != ended.parent {
		*s.earlier = nil
		return
	}
	all := append(*s.earlier, encode(&wire.EarlierAccess{
		Since: cmp.Or(*s.changed, ended.ctime), Mode: ended.mode, Uid: ended.uid, Gid: ended.gid, Acl: ended.acl,
	}))
	first := len(all) - 1
	for size := 0; first > 0 && size+len(all[first-1]) <= maxEarlierAccessBytes; first-- {
		size += len(all[first-1])
	}
	*s.earlier = all[first:]
}

// fillEarlierAccess completes the attributes of an inode.
func fillEarlierAccess(r statestore.Reader, at *wire.Attr) {
	var record interface{ GetEarlierAccess() [][]byte }
	if eggs.InodeID(at.Id).IsDir() {
		record, _ = load[DirectoryRecord](r, key1(tableDirectory, at.Id))
	} else {
		record, _ = load[FileRecord](r, key1(tableFile, at.Id))
	}
	for _, b := range record.GetEarlierAccess() {
		e := &wire.EarlierAccess{}
		if e.UnmarshalVT(b) != nil {
			at.EarlierAccess = nil // the one before it would stand for its time
			continue
		}
		at.EarlierAccess = append(at.EarlierAccess, e)
	}
}
