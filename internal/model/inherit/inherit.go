// Package inherit decides which mode, owner and extended attributes a version of a file takes from the one that it
// replaces. Mounts and shards use the same rule.
package inherit

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/model/setid"
	"eggsfs/wire"
)

// History counts how often mode, owner and group of a file were set. It reveals a chmod(2) that has left the published
// mode as it was, and must still override a writer's earlier, unpublished one.
type History struct {
	Origin         eggs.InodeID // the oldest version from which the file has inherited; 0: itself
	Mode, UID, GID uint64
}

// HistoryOf converts a history from the wire.
func HistoryOf(h *wire.AttrHistory) History {
	return History{eggs.InodeID(h.GetOrigin()), h.GetMode(), h.GetUid(), h.GetGid()}
}

// Of returns the history of the version id with an explicit origin.
func (h History) Of(id eggs.InodeID) History {
	h.Origin = cmp.Or(h.Origin, id)
	return h
}

// Heritable are the attributes that a version of a file passes on to the next, as programs see them.
type Heritable struct {
	Mode, UID, GID uint32
	Xattrs         map[string][]byte
	History        History // with an explicit origin
}

// IsHeritable reports whether a stored extended attribute describes the file, and not one version.
func IsHeritable(name string) bool {
	return name == acl.StoredAccess || !strings.HasPrefix(name, fileattr.Prefix) && !acl.IsName(name)
}

// HeritableOf converts stored attributes.
func HeritableOf(a *wire.FileAttrs) Heritable {
	h := Heritable{a.GetMode(), a.GetUid(), a.GetGid(), map[string][]byte{}, HistoryOf(a.GetHistory())}
	for _, x := range a.GetXattrs() {
		if x.GetName() == acl.StoredAccess {
			h.Xattrs[acl.Access] = x.Value
		} else if IsHeritable(x.GetName()) {
			h.Xattrs[x.GetName()] = x.GetValue()
		}
	}
	h.Mode = h.acl().Mode(h.Mode)
	return h
}

// Stored is the inverse of HeritableOf.
func (h Heritable) Stored() *wire.FileAttrs {
	l := h.acl().Chmod(h.Mode)
	a := &wire.FileAttrs{Mode: l.StoredMode(h.Mode), Uid: h.UID, Gid: h.GID, History: &wire.AttrHistory{
		Origin: uint64(h.History.Origin), Mode: h.History.Mode, Uid: h.History.UID, Gid: h.History.GID,
	}}
	xattrs := acl.With(h.Xattrs, acl.StoredAccess, l)
	for _, name := range slices.Sorted(maps.Keys(xattrs)) {
		if IsHeritable(name) {
			a.Xattrs = append(a.Xattrs, &wire.NamedValue{Name: name, Value: xattrs[name]})
		}
	}
	return a
}

func (h Heritable) acl() acl.ACL { return acl.Of(h.Xattrs, acl.Access) }

// Equal reports whether nothing was set between two states of a file.
func (h Heritable) Equal(o Heritable) bool {
	return h.Mode == o.Mode && h.UID == o.UID && h.GID == o.GID && h.History == o.History &&
		maps.EqualFunc(h.Xattrs, o.Xattrs, bytes.Equal)
}

// Merge returns the attributes of a new version after the published ones have changed from base to theirs. A mode or
// owner that the writer has changed stays, unless the history shows a later change, or yields is set.
//
// Shards call it in apply, so a change of its results needs a new protocol version.
func (h Heritable) Merge(base, theirs Heritable, yields bool) Heritable {
	was, now := base.History, theirs.History
	if was.Origin != now.Origin { // the counts are of different files
		was = now
	}
	takesMode := theirs.Mode != base.Mode && (yields || lostOnlySetID(base.Mode, h.Mode))
	laterMode := now.Mode > was.Mode && theirs.Mode != h.Mode
	if takesMode || laterMode {
		h.Mode = setid.Clear(theirs.Mode) // these bits were meant for other content
	}
	mergeID := func(mine *uint32, base, theirs uint32, wasSet bool) {
		takes := theirs != base && (yields || *mine == base)
		later := wasSet && theirs != *mine
		if takes || later {
			*mine = theirs
			h.Mode = setid.Clear(h.Mode)
		}
	}
	mergeID(&h.UID, base.UID, theirs.UID, now.UID > was.UID)
	mergeID(&h.GID, base.GID, theirs.GID, now.GID > was.GID)
	changed, gone := DiffXattrs(base.Xattrs, theirs.Xattrs)
	if slices.Equal(base.acl().Chmod(0), theirs.acl().Chmod(0)) { // a chmod must not undo the writer's entries
		delete(changed, acl.Access)
	}
	h.Xattrs = maps.Collect(maps.All(h.Xattrs))
	maps.Copy(h.Xattrs, changed)
	for _, name := range gone {
		delete(h.Xattrs, name)
	}
	h.History = now
	return h
}

// lostOnlySetID reports whether two modes differ at most by the bits that a write clears.
func lostOnlySetID(before, after uint32) bool {
	before, after = setid.Clear(before), setid.Clear(after)
	return after == before || after == before&^setid.Group
}

// DiffXattrs returns the extended attributes that were set or removed between two states.
func DiffXattrs(from, to map[string][]byte) (changed map[string][]byte, gone []string) {
	changed = map[string][]byte{}
	for name, value := range to {
		if old, ok := from[name]; !ok || !bytes.Equal(old, value) {
			changed[name] = value
		}
	}
	for name := range from {
		if _, ok := to[name]; !ok {
			gone = append(gone, name)
		}
	}
	return changed, gone
}
