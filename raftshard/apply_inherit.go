package raftshard

import (
	"cmp"
	"slices"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/model/inherit"
	"eggsfs/wire"
)

// A change of attributes either precedes the link of the next version, which inherits it, or is refused and repeated
// on that version. If the link spans shards, the coordinator seals both versions meanwhile.

// maxSeal is how long a seal lasts, in nanoseconds of the group's time. It outlasts a failover, and frees a file whose
// transaction was lost with the coordinator's state.
const maxSeal eggs.Time = 600e9

func (a *apply) inherits() bool { return a.version() >= wire.InheritVersion }

// succession returns the field Succession for a change.
func (f *FileRecord) succession() *SuccessionRecord {
	if f.Succession == nil {
		f.Succession = &SuccessionRecord{}
	}
	return f.Succession
}

func (s *SuccessionRecord) history() *wire.AttrHistory {
	return &wire.AttrHistory{Origin: s.GetOrigin(), Mode: s.GetMode(), Uid: s.GetUid(), Gid: s.GetGid()}
}

func (f *FileRecord) fileAttrs(id eggs.InodeID) *wire.FileAttrs {
	out := &wire.FileAttrs{Mode: f.Mode, Uid: f.Uid, Gid: f.Gid, History: f.Succession.history(), Read: f.Read}
	out.History.Origin = cmp.Or(out.History.Origin, uint64(id))
	for _, x := range f.Xattrs {
		out.Xattrs = append(out.Xattrs, &wire.NamedValue{Name: x.Name, Value: x.Value})
	}
	return out
}

func (f *FileRecord) setFileAttrs(to *wire.FileAttrs) {
	f.Mode, f.Uid, f.Gid, f.Xattrs = to.Mode, to.Uid, to.Gid, nil
	for _, x := range to.Xattrs {
		f.Xattrs = append(f.Xattrs, &Xattr{Name: x.Name, Value: x.Value})
	}
	slices.SortFunc(f.Xattrs, func(x, y *Xattr) int { return strings.Compare(x.Name, y.Name) })
	s, h := f.succession(), to.History
	s.Origin, s.Mode, s.Uid, s.Gid = h.GetOrigin(), h.GetMode(), h.GetUid(), h.GetGid()
}

func fileAttrsResult(attrs *wire.FileAttrs) *wire.Result {
	return &wire.Result{Result: &wire.Result_FileAttrs{FileAttrs: attrs}}
}

// inherit gives the file the changes of the version that it replaces. After an error it is unchanged.
func (f *FileRecord) inherit(id eggs.InodeID, v *wire.Inheritance) error {
	own := f.fileAttrs(id)
	base, replaced := inherit.HeritableOf(v.Base), inherit.HeritableOf(v.Replaced)
	merged := inherit.HeritableOf(own).Merge(base, replaced, false).Stored()
	for _, x := range own.Xattrs {
		if !inherit.IsHeritable(x.Name) {
			merged.Xattrs = append(merged.Xattrs, x)
		}
	}
	f.setFileAttrs(merged)
	if xattrBytes(f.Xattrs) > eggs.MaxXattrBytes { // the writer decides which hidden attributes to omit
		f.setFileAttrs(own)
		return fail(eggs.Conflict, id, "", "the replaced version has got extended attributes that do not fit")
	}
	if !v.Base.GetAtimeSet() { // no version has a read before wire.ReadTimesVersion
		f.Read = max(f.Read, v.Replaced.GetRead())
	}
	return nil
}

// linkedVersion returns the record of a linked file that has attributes of its own, or nil.
func (a *apply) linkedVersion(id eggs.InodeID) *FileRecord {
	if !a.inherits() || id.Kind() != eggs.KindFile || id.Shard() != a.m.shard {
		return nil
	}
	if f := a.files.get(a.tx, id); f != nil && !f.Nameless && !f.isStub() {
		return f
	}
	return nil
}

// succeed makes a file the successor of the version that its link has replaced within this shard.
func (a *apply) succeed(v *wire.LinkFile, id eggs.InodeID, f *FileRecord, replaced eggs.InodeID) error {
	if v.Base == nil {
		return nil
	}
	old := a.linkedVersion(replaced)
	if old == nil {
		return nil
	}
	attrs := old.fileAttrs(replaced)
	if v.Replaces == 0 && old.Anchor == 0 && attrs.History.Origin != v.Base.History.GetOrigin() {
		return nil // an unrelated file had the name
	}
	old.succession().Successor = uint64(id)
	a.files.touch(a.tx, replaced)
	return f.inherit(id, &wire.Inheritance{Base: v.Base, Replaced: attrs})
}

// sealReplaced is BeginLink for the version that will be replaced.
func (a *apply) sealReplaced(v *wire.BeginLink) (*wire.Result, error) {
	id := eggs.InodeID(v.File)
	f := a.linkedVersion(id)
	switch {
	case f == nil || f.Volume != v.Volume:
		return nil, fail(eggs.Conflict, id, "", "the name leads to another file")
	case a.isSealed(f):
		return nil, fail(eggs.Locked, id, "", "")
	}
	f.seal(v.Successor, a.now+maxSeal)
	a.files.touch(a.tx, id)
	return fileAttrsResult(f.fileAttrs(id)), nil
}

// unsealReplaced is EndLink for the version that sealReplaced has sealed. It may have been collected since.
func (a *apply) unsealReplaced(v *wire.EndLink) *wire.Result {
	id := eggs.InodeID(v.File)
	f := a.linkedVersion(id)
	if f == nil {
		return nil
	}
	if f.succession().SealedFor == v.Successor {
		f.seal(0, 0)
	}
	if !v.Refused {
		f.Succession.Successor = v.Successor
	}
	a.files.touch(a.tx, id)
	return fileAttrsResult(f.fileAttrs(id))
}

// beginInheritance is the part of BeginLink that concerns the attributes of the new version.
func (a *apply) beginInheritance(v *wire.BeginLink, f *FileRecord) (*wire.Result, error) {
	if v.Inherit == nil || !a.inherits() {
		return nil, nil
	}
	id := eggs.InodeID(v.File)
	own := f.fileAttrs(id)
	f.seal(v.File, a.now+maxSeal)
	return fileAttrsResult(own), f.inherit(id, v.Inherit)
}

// endInheritance is the part of EndLink that concerns the attributes of the new version.
func (f *FileRecord) endInheritance(v *wire.EndLink) {
	if f.Succession.GetSealedFor() != v.File {
		return
	}
	f.seal(0, 0)
	if v.Restore != nil {
		f.setFileAttrs(v.Restore)
	} else if v.Inherit != nil {
		_ = f.inherit(eggs.InodeID(v.File), v.Inherit) // the link can no longer be refused
	}
}

func (f *FileRecord) seal(linked uint64, until eggs.Time) {
	s := f.succession()
	s.SealedFor, s.SealedUntil = linked, int64(until)
}

func (a *apply) isSealed(f *FileRecord) bool { return eggs.Time(f.Succession.GetSealedUntil()) > a.now }

// forgetSuccessor follows the restore of a version. One in another shard keeps its successor: see wire.IfCurrent.
func (a *apply) forgetSuccessor(id eggs.InodeID) {
	if f := a.linkedVersion(id); f.GetSuccession().GetSuccessor() != 0 {
		f.Succession.Successor = 0
		a.files.touch(a.tx, id)
	}
}

// admitChange checks the condition of a change of attributes, and counts the bits of SetAttr.set in the file's history.
func (a *apply) admitChange(id eggs.InodeID, condition *wire.IfCurrent, set uint32) error {
	f := a.linkedVersion(id)
	if f == nil {
		return nil
	}
	successor := f.Succession.GetSuccessor()
	replaced := successor != 0 && successor != condition.GetFormerSuccessor()
	if condition != nil && (replaced || a.isSealed(f)) {
		return fail(eggs.Conflict, id, "", "another version replaces the file")
	}
	if set&setMode != 0 {
		f.succession().Mode++
	}
	if set&setUID != 0 {
		f.succession().Uid++
	}
	if set&setGID != 0 {
		f.succession().Gid++
	}
	return nil
}
