package raftshard

import (
	"cmp"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// This file has what an anchor knows of the places of its links. apply_link_report.go has the side of their
// directories.

// maxFormer bounds the former policies of an anchor, which are in its record. Beyond it the oldest is forgotten.
const maxFormer = 256

// placeLink records where a link is. A place that the link has left since becomes a former policy.
func (a *apply) placeLink(v *wire.PlaceLink) (*wire.Result, error) {
	l := v.GetLink()
	dir, anchor := eggs.InodeID(l.GetDir()), eggs.InodeID(l.GetAnchor())
	if !dir.Valid() || !dir.IsDir() || dir.IsAnchor() || eggs.CheckName(l.Name) != nil {
		return nil, fail(eggs.Invalid, dir, "", "not the place of a link")
	}
	if !anchor.IsAnchor() || anchor.Shard() != a.m.shard {
		return nil, fail(eggs.Invalid, anchor, "", "not the id of an anchor of this shard")
	}
	size := l.Size
	if d := a.dirs.get(a.tx, anchor); d != nil { // it may have been collected
		if a.place(d, l) {
			size = d.Bytes
		}
		a.dirs.touch(a.tx, anchor)
	}
	return stubResult(&wire.Stub{Id: l.Stub, Anchor: l.Anchor, Size: size}), nil
}

// place is placeLink for an anchor that exists. It reports whether the anchor counts the stub.
func (a *apply) place(d *DirectoryRecord, l *wire.Link) (counted bool) {
	f := a.files.get(a.tx, eggs.InodeID(l.Stub))
	counted = f.isStub() && f.Stub.Anchor == l.Anchor
	key := key2(tablePlace, l.Anchor, l.Stub)
	known, ok := load[PlaceRecord](a.tx, key)
	if !counted || l.Moves < known.GetMoves() {
		a.addFormer(d, &wire.FormerPolicy{Dir: l.Dir})
		return counted
	}
	if d.Placed == 0 {
		a.addFormer(d, copiedPolicy(d))
	}
	d.keepEarlierTags()
	if !ok {
		d.Placed++
	} else if known.Dir != l.Dir {
		a.addFormer(d, &wire.FormerPolicy{Dir: known.Dir})
	}
	if known.GetDir() != l.Dir {
		a.linkDirsChanged(d)
	}
	a.tx.Set(key, encode(&PlaceRecord{Dir: l.Dir, Name: l.Name, Moves: l.Moves}))
	return true
}

// linkDirsChanged notes that an anchor may have other policies. Its versions may be due earlier. The ctime advances,
// since a client caches the attributes in the reply to its own change only if they are newer.
func (a *apply) linkDirsChanged(d *DirectoryRecord) {
	d.Left = 0
	d.setCtime(a.now)
}

// endPlace follows the end of a stub. The policy of its directory goes on to retain the versions that there are.
func (a *apply) endPlace(p *dirEntry, stub eggs.InodeID) {
	if !a.placesLinks() {
		return
	}
	a.linkDirsChanged(p.rec)
	key := key2(tablePlace, p.dir, stub)
	known, ok := load[PlaceRecord](a.tx, key)
	if !ok {
		a.addFormer(p.rec, copiedPolicy(p.rec))
		return
	}
	a.tx.Delete(key)
	p.rec.Placed--
	a.addFormer(p.rec, &wire.FormerPolicy{Dir: known.Dir})
}

// endOwnPolicies follows the end of a name. A file with one name has no tags of its own.
func (a *apply) endOwnPolicies(p *dirEntry) {
	if p.rec.Names > 1 || len(p.rec.OwnPolicies) == 0 {
		return
	}
	if own, err := policies(p.dir, p.rec.OwnPolicies); err == nil && own.Snapshot != nil {
		a.addFormer(p.rec, &wire.FormerPolicy{Snapshot: own.Snapshot})
	}
	p.rec.OwnPolicies = nil
}

// copiedPolicy returns the snapshot policy that an anchor has while it knows no directory: the tag that it got at the
// first link, or else that of its root.
func copiedPolicy(d *DirectoryRecord) *wire.FormerPolicy {
	if copied, err := policies(0, d.Policies); err == nil && copied.Snapshot != nil {
		return &wire.FormerPolicy{Snapshot: copied.Snapshot}
	}
	return &wire.FormerPolicy{Dir: rootOf(d)}
}

// rootOf returns the root of a directory's volume, or of the cluster.
func rootOf(d *DirectoryRecord) uint64 { return cmp.Or(d.Volume, uint64(eggs.Root)) }

// addFormer notes that a policy ends now. That matters only for the old versions that the anchor has.
func (a *apply) addFormer(d *DirectoryRecord, ends *wire.FormerPolicy) {
	if d.Snapshots == 0 {
		return
	}
	d.deleteFormer(func(f *wire.FormerPolicy) bool {
		return f.Dir == ends.Dir && f.Snapshot.GetKeepForNs() == ends.Snapshot.GetKeepForNs() &&
			f.Snapshot.GetKeepVersions() == ends.Snapshot.GetKeepVersions()
	})
	ends.Until = int64(a.now)
	d.Former = append(d.Former[max(0, len(d.Former)+1-maxFormer):], encode(ends))
}

// pruneFormer follows the removal of a snapshot edge. It forgets the policies that ended before the oldest one began.
func (a *apply) pruneFormer(p *dirEntry) {
	if len(p.rec.Former) == 0 {
		return
	}
	oldest, prefix := a.now, snapshotPrefix(p.dir, p.hash, p.name)
	a.tx.Scan(prefix, after(prefix), false, func(k, _ []byte) bool {
		_, _, _, oldest = splitSnapshotKey(k)
		return false
	})
	p.rec.deleteFormer(func(f *wire.FormerPolicy) bool { return eggs.Time(f.Until) < oldest })
}

func (d *DirectoryRecord) deleteFormer(goes func(*wire.FormerPolicy) bool) {
	d.Former = slices.DeleteFunc(d.Former, func(b []byte) bool {
		f := &wire.FormerPolicy{}
		return f.UnmarshalVT(b) == nil && goes(f)
	})
}

// formerPolicies returns those of an anchor, oldest first.
func (d *DirectoryRecord) formerPolicies() (all []*wire.FormerPolicy) {
	for _, b := range d.Former {
		if f := (&wire.FormerPolicy{}); f.UnmarshalVT(b) == nil {
			all = append(all, f)
		}
	}
	return all
}
