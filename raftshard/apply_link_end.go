package raftshard

import (
	"cmp"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// Any verb may remove or replace a link, also one of a client that knows nothing of links. The shard lists the link as
// ended in the same entry. The client or the collector then sends DropLink to the anchor's shard, and ForgetLink to
// this one. So a count can be too high for a while, but never too low.

// noteEndedLink lists a link whose edge has become an owned snapshot edge.
func (a *apply) noteEndedLink(p *dirEntry, e *EdgeRecord) {
	a.tx.Set(key1(tableEndedLink, e.Target), encode(&EndedLinkRecord{
		Anchor: e.Anchor, Dir: uint64(p.dir), Name: p.name, Time: e.Time,
	}))
	a.endedLinks = append(a.endedLinks, &wire.EndedLink{Stub: e.Target, Anchor: e.Anchor})
}

// awaitsDrop reports whether a snapshot edge is that of an ended link whose stub may not be frozen yet.
func awaitsDrop(r statestore.Reader, s *SnapshotRecord) bool {
	if s.Anchor == 0 {
		return false
	}
	_, listed := r.Get(key1(tableEndedLink, s.Target))
	return listed
}

// checkRestorable fails unless the file of an owned snapshot edge may become the target of a name in place of old.
func (a *apply) checkRestorable(p *dirEntry, s *SnapshotRecord, old *EdgeRecord) error {
	switch {
	case awaitsDrop(a.tx, s):
		return p.fail(eggs.Locked, "the hard link was removed a moment ago, and is not an independent file yet")
	case old.GetAnchor() != 0: // mounts would take a version from before the link for the linked file
		return p.fail(eggs.Unsupported, "an earlier version cannot replace a hard link: remove the link first")
	}
	return nil
}

// dropLink subtracts a stub from its anchor's counts, and freezes it.
func (a *apply) dropLink(v *wire.DropLink) (*wire.Result, error) {
	id := eggs.InodeID(v.Stub)
	if !id.Valid() || id.IsDir() || id.Shard() != a.m.shard {
		return nil, fail(eggs.Invalid, id, "", "not a file or symlink of this shard")
	}
	f := a.files.get(a.tx, id)
	if !f.isStub() { // a repetition
		return dropResult(v, f), nil
	}
	if f.Stub.Anchor != v.Anchor { // the leader has recalled the leases of another one
		return nil, fail(eggs.Invalid, id, "", "the stub belongs to another anchor")
	}
	p, e, err := a.settledEntry(v.Anchor)
	if err != nil {
		return nil, err
	}
	if f.Stub.Pending {
		p.rec.Pending--
	} else {
		p.rec.Names--
	}
	if f.Stub.Orphaned {
		a.files.put(a.tx, id, nil)
	} else if err := a.freeze(id, f, e); err != nil {
		return nil, err
	}
	a.namesChanged(&p, e)
	a.endPlace(&p, id)
	a.endOwnPolicies(&p)
	return dropResult(v, f), nil
}

// dropResult returns what ForgetLink needs to know of a stub. f is nil if that is deleted.
func dropResult(v *wire.DropLink, f *FileRecord) *wire.Result {
	return stubResult(&wire.Stub{Id: v.Stub, Anchor: v.Anchor, Size: f.GetSize(), Outlived: f.GetStub().GetOutlived()})
}

// freeze makes a stub an ordinary file with the attributes and the content of its anchor's current version.
func (a *apply) freeze(id eggs.InodeID, f *FileRecord, current *EdgeRecord) error {
	version := eggs.InodeID(current.Target)
	from := a.files.get(a.tx, version)
	if from == nil {
		return fail(eggs.Corrupt, version, "", "the current version of a file with hard links is missing")
	}
	anchor := a.dirs.get(a.tx, eggs.InodeID(f.Stub.Anchor))
	anchor.Frozen++
	f.Stub = &StubRecord{Anchor: f.Stub.Anchor, Since: current.Time, Source: current.Target}
	f.Stub.Outlived = a.knowsBudgets() && anchor.Names > 0 // a pending stub may never get its name
	f.Stub.Rewritten = cmp.Or(current.Origin, current.Time) != firstVersionTime
	if from.Stub != nil { // it was a link itself, and has been restored and linked again
		f.Stub.Source, f.Stub.Rewritten = from.Stub.Source, from.Stub.Rewritten
	}
	f.Mode, f.Uid, f.Gid, f.Mtime, f.Atime, f.Ctime = from.Mode, from.Uid, from.Gid, from.Mtime, from.Atime, from.Ctime
	f.AccessChanged, f.EarlierAccess, f.Read = from.AccessChanged, slices.Clone(from.EarlierAccess), from.Read
	for _, x := range from.Xattrs {
		if value, ok := fileattr.Rebind(x.Name, x.Value, version, id); ok {
			f.Xattrs = append(f.Xattrs, &Xattr{Name: x.Name, Value: value})
		}
	}
	a.files.touch(a.tx, id)
	if len(from.Symlink) > 0 {
		f.Symlink, f.Size = from.Symlink, from.Size
		return nil
	}
	// A version has at most 2 × maxExtents + 1 parts. A removal must not be refused, so that limit does not apply.
	for _, x := range extentsIn(a.tx, version, from, 0, from.Size) {
		if err := a.appendExtent(id, f, x); err != nil {
			return err
		}
	}
	return nil
}

// uncountFrozen precedes the end of a file's last edge. If the file is a frozen stub, its anchor stops counting it.
func (a *apply) uncountFrozen(f *FileRecord) {
	if f.Stub == nil || f.Stub.Orphaned {
		return
	}
	f.Stub.Orphaned = true
	if anchor := eggs.InodeID(f.Stub.Anchor); a.dirs.getInAnyVolume(a.tx, anchor) != nil { // it may have been collected
		d := a.dirs.getInAnyVolume(a.tx, anchor)
		if d.Frozen--; len(a.epochs.Pinned) > 0 && !isReachable(anchor, d) { // no snapshot retains its versions now
			d.Left = 0
		}
		a.dirs.touch(a.tx, anchor)
	}
}

// forgetLink ends the listing of an ended link, whose snapshot edge gets the size of the frozen stub. If the link was
// its file's last name, the edge counts as retained from now on.
func (a *apply) forgetLink(v *wire.ForgetLink) (*wire.Result, error) {
	key := key1(tableEndedLink, v.Stub)
	ended, ok := load[EndedLinkRecord](a.tx, key)
	if !ok || a.confinedTo() != 0 && a.dirs.get(a.tx, eggs.InodeID(ended.Dir)) == nil {
		return nil, nil
	}
	size, outlived := v.Size, v.Outlived
	if id := eggs.InodeID(v.Stub); id.Shard() == a.m.shard {
		f := a.files.get(a.tx, id)
		if f.isStub() {
			return nil, fail(eggs.Conflict, id, "", "the link is not dropped yet")
		}
		size, outlived = f.GetSize(), f.GetStub().GetOutlived()
	}
	a.tx.Delete(key)
	a.endedLinks = slices.DeleteFunc(a.endedLinks, func(l *wire.EndedLink) bool { return l.Stub == v.Stub })
	key = snapshotKey(eggs.InodeID(ended.Dir), eggs.NameHash(ended.Name), ended.Name, eggs.Time(ended.Time))
	s, ok := load[SnapshotRecord](a.tx, key)
	if !ok || s.Target != v.Stub {
		return nil, nil
	}
	if s.Size != size || a.knowsBudgets() {
		s.Size = min(size, maxFile)
		s.Outlived = outlived && a.knowsBudgets()
		a.tx.Set(key, encode(s))
		a.recountLater(key)
	}
	return nil, nil
}

// endedLinks returns up to limit links that await ForgetLink, by the ids of their stubs.
func endedLinks(r statestore.Reader, afterStub uint64, limit int) (all []*wire.EndedLink) {
	r.Scan(key1(tableEndedLink, afterStub+1), []byte{tableEndedLink + 1}, false, func(k, v []byte) bool {
		if rec := (&EndedLinkRecord{}); rec.UnmarshalVT(v) == nil {
			all = append(all, &wire.EndedLink{Stub: u64(k[1:]), Anchor: rec.Anchor})
		}
		return len(all) < limit
	})
	return all
}
