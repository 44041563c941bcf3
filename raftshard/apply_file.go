package raftshard

import (
	"bytes"
	"hash/crc32"
	"math"
	"slices"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/model/verbs"
	"eggsfs/wire"
)

// ConstructionLife is how long a file under construction stays after its last change, in nanoseconds of the group's
// time. A longer one keeps the garbage of crashed writers; a shorter one takes files from slow writers.
const ConstructionLife eggs.Time = 2 * 3600 * 1e9

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// construct starts a file.
func (a *apply) construct(v *wire.Construct) (*wire.Result, error) {
	id := eggs.InodeID(v.Id)
	if v.Name != "" {
		if err := eggs.CheckName(v.Name); err != nil {
			return nil, fail(eggs.KindOf(err), id, v.Name, "")
		}
	}
	if id == 0 {
		id = a.nextID(eggs.KindFile)
	} else if err := a.takeLeased(id); err != nil {
		return nil, err
	}
	mtime, atime := v.Mtime, v.Atime
	if mtime == 0 {
		mtime = int64(a.now)
	}
	if atime == 0 {
		atime = int64(a.now)
	}
	r := &TransientRecord{
		File: &FileRecord{
			Mode: v.Mode & 0o7777, Uid: v.Uid, Gid: v.Gid,
			Mtime: mtime, Atime: atime, Ctime: int64(a.now), Volume: a.confinedTo(),
		},
		Dir: v.Dir, Name: v.Name, MtimeGiven: v.Mtime != 0,
	}
	if v.LifeNs > 0 && eggs.Time(v.LifeNs) < ConstructionLife {
		r.Life = v.LifeNs
	}
	r.Deadline = int64(a.now + life(r))
	if v.Keep {
		a.keep(r, v.Name)
	}
	a.transient.add(id, r) // the id was never used
	a.constructed = id
	return &wire.Result{Result: &wire.Result_Constructed{
		Constructed: &wire.Constructed{
			Id: uint64(id), Deadline: r.Deadline, Adopts: a.entry.Version >= wire.LeaseVersion,
		},
	}}, nil
}

// life returns how long the file lives after a change.
func life(t *TransientRecord) eggs.Time {
	if t.Life > 0 {
		return eggs.Time(t.Life)
	}
	return ConstructionLife
}

// writing returns the file under construction that a verb names, if the client may change it, and extends its
// deadline. 0 names the file that this request constructed.
func (a *apply) writing(file uint64) (eggs.InodeID, *TransientRecord, error) {
	id := eggs.InodeID(file)
	if id == 0 {
		id = a.constructed
	}
	t, err := a.unfinished(id)
	if err != nil {
		return id, nil, err
	}
	if file != 0 && a.listed(a.entry.Denied) {
		return id, nil, fail(eggs.Permission, id, "", "wrong cookie")
	}
	if t.isExpired(a.now) {
		return id, nil, fail(eggs.Expired, id, "", "")
	}
	if a.version() >= wire.OpenFilesVersion && a.listed(a.entry.Lost) {
		return id, nil, fail(eggs.IO, id, t.Name, "a part of what was written is lost: too few of its blocks are left")
	}
	t.ArchivedAs = 0
	kept := t.isKept()
	t.Deadline = t.File.limitDeadline(a.now + life(t))
	if kept {
		t.KeptDeadline = t.Deadline
	}
	if kept && id != a.constructed { // otherwise this request has noted it
		a.noteWriter(t)
	}
	a.transient.touch(a.tx, id)
	return id, t, nil
}

// unfinished returns a transient file.
func (a *apply) unfinished(id eggs.InodeID) (*TransientRecord, error) {
	if !id.Valid() || id.IsDir() {
		return nil, fail(eggs.Invalid, id, "", "not the id of a file under construction")
	}
	t := a.transient.get(a.tx, id)
	if t != nil {
		return t, nil
	}
	if f := a.files.get(a.tx, id); f != nil && !f.Nameless {
		return nil, fail(eggs.ReadOnly, id, "", "the file is finished")
	}
	return nil, fail(eggs.NotExist, id, "", "")
}

// linkFile makes the whole file appear under its name.
func (a *apply) linkFile(v *wire.LinkFile) (*wire.Result, error) {
	id, t, err := a.writing(v.File)
	if err != nil {
		return nil, err
	}
	if wire.SpanState(t.State) != wire.SpanState_CLEAN {
		return nil, fail(eggs.Conflict, id, "", "the last span is not certified")
	}
	res, err := a.linkEdge(v, &EdgeRecord{Target: uint64(id), Size: t.File.Size})
	if err == nil {
		err = joinVolume(id, t.File, a.dirs.get(a.tx, eggs.InodeID(v.Dir)).Volume)
	}
	if err == nil {
		err = a.succeed(v, id, t.File, eggs.InodeID(res.GetLinked().Replaced))
	}
	if err == nil {
		if t.File.Ctime = a.ctimeOf(v.Ctime); eggs.InodeID(v.Dir).IsAnchor() {
			t.File.Anchor = v.Dir
		} else {
			t.File.FirstDir = a.firstDir(v.Dir)
		}
		a.finishFile(id, t)
		if a.countsRetained() && t.File.isShared() { // perhaps with a deleted version, or with its own checkpoint
			a.recountBefore(eggs.InodeID(v.Dir), v.Name, a.now)
		}
	}
	return res, err
}

// linkEdge is the part of LinkFile that changes the directory.
func (a *apply) linkEdge(v *wire.LinkFile, edge *EdgeRecord) (*wire.Result, error) {
	if d := eggs.InodeID(v.Dir); d.Valid() && d.Shard() != a.m.shard {
		return nil, fail(eggs.CrossDir, d, v.Name, "the directory is another shard's")
	}
	p, err := a.writableName(v.Dir, v.Name)
	if err != nil {
		return nil, err
	}
	if p.dir.IsAnchor() {
		if err := a.checkVersion(&p, v); err != nil {
			return nil, err
		}
	}
	var replaced uint64
	link := linker{a, &p, edge}
	if v.Archive && (registrar{a}).known() {
		err = link.archive()
	} else {
		replaced, err = link.current(v)
	}
	if err != nil {
		return nil, err
	}
	return &wire.Result{Result: &wire.Result_Linked{
		Linked: &wire.Linked{Time: int64(a.now), Replaced: replaced},
	}}, nil
}

// linker gives a complete file its edge.
type linker struct {
	a    *apply
	p    *dirEntry
	edge *EdgeRecord
}

// current makes the edge the name's current one, and returns the file that it replaces.
func (l linker) current(v *wire.LinkFile) (replaced uint64, err error) {
	a, p, registrations := l.a, l.p, registrar{l.a}
	old := a.edge(p)
	// A name that is only assumed to be free passes delegations and reservations.
	absent := v.IfAbsent && (old != nil || !v.AssumesFree || !registrations.known())
	if err := a.mayReplace(p, old, eggs.InodeID(l.edge.Target), absent); err != nil {
		return 0, err
	}
	if v.IfAbsent && a.usedSince(p, v.FreeSince) {
		return 0, p.fail(eggs.Exist, "another client has used the name meanwhile")
	}
	if err := a.checkReplaced(p, old, v.Replaces); err != nil {
		return 0, err
	}
	lease, err := lessor{a}.checkLink(p, v, l.edge.Target)
	if err != nil {
		return 0, err
	}
	if err := p.checkQuota(edgeWeight(l.edge), edgeWeight(old)); err != nil {
		return 0, err
	}
	if a.knowsVersions() {
		if err := a.checkRetention(p, v.ObjectLock); err != nil && v.Origin == 0 { // a copy keeps its lock
			return 0, err
		}
		l.edge.Origin, l.edge.ObjectLock = v.Origin, a.lockRecord(p, v.ObjectLock)
	}
	p.reported = reportedDirTime(a, v.DirTime)
	l.edge.Interim = v.Interim && a.version() >= wire.WritebackVersion && a.follows(old, v)
	replaced = a.linkName(p, l.edge, old)
	a.markReplaced(p, old, l.edge, v)
	lessor{a}.linked(p, v, lease, old.GetTarget(), l.edge.Target)
	a.endReservation(p)
	if !v.KeepReserved {
		registrations.published(p)
	}
	return replaced, nil
}

// archive makes the edge an owned snapshot edge that lasted a nanosecond. The records are those of a link that is
// followed by an Unlink, or by an Undelete of the file that had the name.
func (l linker) archive() error {
	a, p := l.a, l.p
	old := a.edge(p)
	if err := a.mayReplace(p, old, eggs.InodeID(l.edge.Target), false); err != nil {
		return err
	}
	if old == nil {
		a.startEdge(p, l.edge, nil)
		a.unlinkName(p, l.edge, true, a.tick())
		return nil
	}
	a.archive(p, old, false)
	a.startEdge(p, l.edge, old)
	linked := a.now
	a.now = a.tick()
	again := a.restored(p, snapshotOf(old, true), old.Time)
	again.Anchor, again.Moves = old.Anchor, old.Moves // a link goes on
	a.linkName(p, again, l.edge)
	a.now = linked
	return nil
}

// usedSince reports whether a name that is free now was used after a time; 0: that does not matter. The archiving
// of the client's own checkpoint is no use.
func (a *apply) usedSince(p *dirEntry, t int64) bool {
	if t == 0 || a.entry.Version < wire.LeaseVersion {
		return false
	}
	s, at := a.neighbour(p, eggs.Time(t)+1, false)
	for s != nil && a.isOwnCheckpoint(s) {
		s, at = a.neighbour(p, at+2, false) // its marker has the next nanosecond
	}
	return s != nil
}

// maxCtimeLag is how far back a client may date a write-behind change, in nanoseconds of the group's time.
const maxCtimeLag eggs.Time = 5e9

// ctimeOf returns when something changed: the time that the client has already reported to programs, if that is recent.
func (a *apply) ctimeOf(t int64) int64 {
	if t > int64(a.now) || t < int64(a.now-maxCtimeLag) || a.entry.Version < wire.LeaseVersion {
		return int64(a.now)
	}
	return t
}

// checkReplaced refuses a change that was made for another file behind the name; 0: any.
func (a *apply) checkReplaced(p *dirEntry, old *EdgeRecord, want uint64) error {
	if want == 0 || a.entry.Version < wire.LeaseVersion || old != nil && old.Target == want {
		return nil
	}
	return p.fail(eggs.Conflict, "the name leads to another file")
}

// scrap lets a file under construction expire at once.
func (a *apply) scrap(v *wire.Scrap) (*wire.Result, error) {
	id, t, err := a.writing(v.File)
	if err != nil {
		return nil, err
	}
	t.Deadline = int64(a.now)
	a.retire(id, t)
	return nil, nil
}

// The bits of SetAttr.set.
const (
	setMode = 1 << iota
	setUID
	setGID
	setMtime
	setAtime
	setMtimeNow
	setAtimeNow
	setAll = 1<<iota - 1
)

// attributes points to what SetAttr and SetXattr change of an inode.
type attributes struct {
	mode, uid, gid *uint32
	mtime, atime   *int64
	xattrs         *[]*Xattr
	// setCtime records the change. reported is the ctime that the client has shown to programs, or 0.
	setCtime func(reported int64)
}

// attributes returns an inode's attributes and marks its record as changed.
func (a *apply) attributes(id uint64) (*attributes, error) {
	i := eggs.InodeID(id)
	if i.IsDir() {
		_, d, err := a.liveDir(id)
		if err != nil {
			return nil, err
		}
		a.dirs.touch(a.tx, i)
		return &attributes{
			&d.Mode, &d.Uid, &d.Gid, &d.Mtime, &d.Atime, &d.Xattrs,
			func(reported int64) { d.attributesChanged(a.now, reportedDirTime(a, reported)) },
		}, nil
	}
	if i == 0 {
		i = a.constructed
	}
	f := a.files.get(a.tx, i)
	if err := refuseStub(i, f); err != nil { // the leader has not recalled the leases of the version
		return nil, err
	}
	if f == nil || f.Nameless {
		_, t, err := a.writing(id)
		if err != nil {
			return nil, err
		}
		f = t.File
	} else {
		a.files.touch(a.tx, i)
	}
	return &attributes{
		&f.Mode, &f.Uid, &f.Gid, &f.Mtime, &f.Atime, &f.Xattrs, func(reported int64) { f.Ctime = a.ctimeOf(reported) },
	}, nil
}

// setAttr changes attributes of any inode of the shard.
func (a *apply) setAttr(v *wire.SetAttr) (*wire.Result, error) {
	known := uint32(setAll)
	if a.version() >= wire.RenameCtimeVersion {
		known |= verbs.SetCtime
	}
	if a.version() >= wire.SilentWriterVersion {
		known |= verbs.SetDetached
	}
	if v.Set&^known != 0 {
		return nil, fail(eggs.Invalid, eggs.InodeID(v.Id), "", "unknown attributes")
	}
	at, err := a.attributes(v.Id)
	if err != nil || v.Set == 0 {
		return nil, err
	}
	counted := v.Set
	if v.Ctime != 0 && (!v.Counted || a.version() < wire.FileLeasesVersion) {
		counted = 0 // write-behind has shown the result, with the old counts, before any other client knew the file
	}
	if err := a.admitChange(eggs.InodeID(v.Id), v.IfCurrent, counted); err != nil {
		return nil, err
	}
	if v.Set&setMode != 0 {
		if a.knowsVolumes() {
			at.chmod(v.Mode & 0o7777)
		} else {
			*at.mode = v.Mode & 0o7777
		}
	}
	if v.Set&setUID != 0 {
		*at.uid = v.Uid
	}
	if v.Set&setGID != 0 {
		*at.gid = v.Gid
	}
	if v.Set&setMtime != 0 {
		*at.mtime = v.Mtime
	}
	if v.Set&setAtime != 0 {
		*at.atime = v.Atime
	}
	if v.Set&setMtimeNow != 0 {
		*at.mtime = int64(a.now)
	}
	if v.Set&setAtimeNow != 0 {
		*at.atime = int64(a.now)
	}
	at.setCtime(v.Ctime)
	id := eggs.InodeID(v.Id)
	if id == 0 {
		id = a.constructed
	}
	a.recordMove(id, v.MovedTo)
	if v.KeepAs != "" && !id.IsDir() {
		a.keep(a.transient.get(a.tx, id), v.KeepAs)
	}
	if v.Set&verbs.SetDetached != 0 && !id.IsDir() {
		a.transient.get(a.tx, id).detach()
	}
	if v.Set&(setAtime|setAtimeNow) != 0 && !id.IsDir() {
		if f := a.files.get(a.tx, id); f != nil {
			f.Read = 0
		}
	}
	if v.Set&(setMtime|setMtimeNow) != 0 && !id.IsDir() {
		if t := a.transient.get(a.tx, id); t != nil {
			t.MtimeGiven = true
		}
	}
	return nil, nil
}

// setXattr sets or removes one extended attribute.
func (a *apply) setXattr(v *wire.SetXattr) (*wire.Result, error) {
	id := eggs.InodeID(v.Id)
	if v.Name == "" || len(v.Name) > eggs.MaxXattrName || bytes.IndexByte([]byte(v.Name), 0) >= 0 {
		return nil, fail(eggs.Invalid, id, "", "the attribute's name")
	}
	at, err := a.attributes(v.Id)
	if err != nil {
		return nil, err
	}
	var counted uint32
	if v.Name == acl.Access && len(v.Value) > 0 {
		counted = setMode
	}
	if err := a.admitChange(id, v.IfCurrent, counted); err != nil {
		return nil, err
	}
	if a.isACL(v) {
		at.setCtime(0)
		return nil, at.setACL(id, v)
	}
	all := *at.xattrs
	i, there := findXattr(all, v.Name)
	switch {
	case there && v.Create:
		return nil, fail(eggs.Exist, id, v.Name, "")
	case !there && (v.Replace || v.Remove):
		return nil, fail(eggs.NotExist, id, v.Name, "")
	case v.Remove:
		all = append(all[:i], all[i+1:]...)
	case there:
		all[i].Value = v.Value
	default:
		all = append(all, nil)
		copy(all[i+1:], all[i:])
		all[i] = &Xattr{Name: v.Name, Value: v.Value}
	}
	if xattrBytes(all) > eggs.MaxXattrBytes {
		return nil, fail(eggs.TooLarge, id, v.Name, "the attributes of one inode")
	}
	*at.xattrs = all
	at.setCtime(0)
	return nil, nil
}

// findXattr returns the position that a name has or would have among sorted attributes.
func findXattr(all []*Xattr, name string) (i int, there bool) {
	return slices.BinarySearchFunc(all, name, func(x *Xattr, name string) int { return strings.Compare(x.Name, name) })
}

func checkSymlink(target []byte) error {
	switch {
	case len(target) == 0 || bytes.IndexByte(target, 0) >= 0:
		return fail(eggs.Invalid, 0, "", "the symlink's target")
	case len(target) > eggs.MaxSymlink:
		return fail(eggs.NameTooLong, 0, "", "the symlink's target")
	}
	return nil
}

// maxFile is the greatest size of a file: the kernel's offsets go no further.
const maxFile = math.MaxInt64
