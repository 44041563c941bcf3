package raftshard

import (
	"math"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// This file has the verbs that create hard links. apply_link_end.go has those that end them.

// linkCannotBeLocked is the reason for which an object lock is refused: a write through another name would change the
// protected version.
const linkCannotBeLocked = "a hard link cannot have an object lock"

// isStub reports whether the file is the stub of a link, and is not frozen.
func (f *FileRecord) isStub() bool { return f.GetStub() != nil && f.Stub.Since == 0 }

// refuseStub fails for a verb or query that needs the content or the attributes of a stub.
func refuseStub(id eggs.InodeID, f *FileRecord) error {
	if f.isStub() {
		return fail(eggs.Invalid, id, "", "the id is that of a hard link: use the id in its attributes")
	}
	return nil
}

func stubResult(s *wire.Stub) *wire.Result { return &wire.Result{Result: &wire.Result_Stub{Stub: s}} }

// anchorFile does all steps of the CDC's AnchorFile, for a file in the shard of its directory.
func (a *apply) anchorFile(v *wire.AnchorFile) (*wire.Result, error) {
	p, _, err := a.linkSource(v) // before makeStub, whose errors do not name the source
	if err != nil {
		return nil, err
	}
	made, err := a.makeStub(&wire.MakeStub{File: v.Target, Policies: v.Policies, Volume: p.rec.Volume})
	if err != nil {
		return nil, err
	}
	stub := made.GetStub()
	if _, err := a.retarget(&wire.Retarget{File: v, Stub: stub}); err != nil {
		return nil, err
	}
	_, err = a.settleStub(&wire.SettleStub{Stub: stub.Id, Anchor: stub.Anchor, First: true})
	a.placeAtOnce(stub)
	return made, err
}

// addLink does all steps of the CDC's AddLink, for an anchor in the shard of the new name.
func (a *apply) addLink(v *wire.AddLink) (*wire.Result, error) {
	p, err := a.nameIn(v.Dir, v.Name)
	if err != nil {
		return nil, err
	}
	made, err := a.makeStub(&wire.MakeStub{Anchor: v.Anchor, Source: v.Source, Volume: p.rec.Volume})
	if err != nil {
		return nil, err
	}
	stub := made.GetStub()
	e := &EdgeRecord{Target: stub.Id, Anchor: stub.Anchor, Size: stub.Size}
	if err := a.mayReplace(&p, a.edge(&p), 0, true); err != nil {
		return nil, err
	}
	if err := p.checkQuota(edgeWeight(e), usage{}); err != nil {
		return nil, err
	}
	a.linkName(&p, e, nil)
	a.endReservation(&p)
	settled, err := a.settleStub(&wire.SettleStub{Stub: stub.Id, Anchor: stub.Anchor})
	stub.Effect = settled.GetStub().GetEffect()
	a.placeAtOnce(stub)
	return made, err
}

// makeStub creates a pending stub, and with a file or a source also its anchor.
func (a *apply) makeStub(v *wire.MakeStub) (*wire.Result, error) {
	anchor, find := v.Anchor, a.settledEntry
	if v.Source != nil && a.shortensLinks() {
		first, err := a.anchorFile(v.Source)
		if err != nil {
			return nil, err
		}
		anchor = first.GetStub().Anchor
	} else if v.File != 0 {
		made, err := a.makeAnchor(v.File, v.Policies)
		if err != nil {
			return nil, err
		}
		anchor, find = uint64(made), a.anchorEntry
	}
	p, e, err := find(anchor)
	if err != nil {
		return nil, err
	}
	if p.rec.Volume != v.Volume {
		return nil, fail(eggs.CrossDir, eggs.InodeID(e.Target), "", "a hard link cannot lead to another volume")
	}
	id := a.nextID(eggs.InodeID(e.Target).Kind())
	a.files.add(id, &FileRecord{Stub: &StubRecord{Anchor: anchor, Pending: true}, Volume: v.Volume})
	p.rec.Pending++
	a.stubsChanged(&p, e)
	return stubResult(&wire.Stub{Id: uint64(id), Anchor: anchor, Size: e.Size}), nil
}

// retarget is the commit point of a file's first link: from now on the anchor owns the file, and the name its stub.
func (a *apply) retarget(v *wire.Retarget) (*wire.Result, error) {
	p, e, err := a.linkSource(v.File)
	if err != nil {
		return nil, err
	}
	if !eggs.InodeID(v.Stub.GetAnchor()).IsAnchor() || eggs.InodeID(v.Stub.Id).Kind() != eggs.InodeID(e.Target).Kind() {
		return nil, p.fail(eggs.Invalid, "not a stub of the file")
	}
	link := &EdgeRecord{Target: v.Stub.Id, Anchor: v.Stub.Anchor, Time: e.Time, Size: e.Size, Origin: e.Origin}
	link.Presences = e.Presences // earlier edges lead to the file, which the anchor retains as long as it has this stub
	a.putEdge(&p, link, e)
	return nil, nil
}

// linkSource returns the edge that an AnchorFile turns into a link, if it may.
func (a *apply) linkSource(v *wire.AnchorFile) (dirEntry, *EdgeRecord, error) {
	p, err := a.nameIn(v.GetDir(), v.GetName())
	if err != nil {
		return p, nil, err
	}
	e := a.edge(&p)
	switch {
	case e == nil:
		return p, nil, p.fail(eggs.NotExist, "")
	case e.Target != v.Target || e.Anchor != 0:
		return p, nil, p.fail(eggs.Conflict, "the name is another inode's now")
	}
	if err := a.checkUnlocked(&p, e); err != nil {
		return p, nil, err
	}
	if err := a.checkMovable(&p, e); err != nil {
		return p, nil, err
	}
	// Another client's locks are at this name only, so they would not exclude programs that use the new one.
	for _, l := range locksAgainstLink(v) {
		out, err := testLocks(a.tx, p.dir, a.req.Client, l)
		if err != nil {
			return p, nil, err
		}
		if c := out.Conflict; c != nil {
			return p, nil, p.fail(eggs.Exist, "the file is locked by "+describeClient(a.tx, p.dir, c.Client))
		}
	}
	return p, e, nil
}

// locksAgainstLink returns locks that conflict with any lock on the file of an AnchorFile.
func locksAgainstLink(v *wire.AnchorFile) (all []*wire.NameLocks) {
	for _, kind := range []wire.NameLocks_Kind{wire.NameLocks_FLOCK, wire.NameLocks_POSIX} {
		all = append(all, &wire.NameLocks{
			Name: v.GetName(), Kind: kind, Files: []uint64{v.GetTarget(), v.GetFirst()},
			Ranges: []*wire.LockRange{{End: math.MaxUint64, Write: true}},
		})
	}
	return all
}

// settleAndPlace is the last step of a link. The place counts even if the link has left it since.
func (a *apply) settleAndPlace(v *wire.SettleStub) (*wire.Result, error) {
	settled, err := a.settleStub(v)
	if err == nil && v.Place != nil && a.shortensLinks() {
		_, err = a.placeLink(&wire.PlaceLink{Link: v.Place})
	}
	return settled, err
}

// settleStub ends the pending state of a stub. Unless it is the first, it may have been dropped by now.
func (a *apply) settleStub(v *wire.SettleStub) (*wire.Result, error) {
	id := eggs.InodeID(v.Stub)
	f := a.files.get(a.tx, id)
	if !f.isStub() || !f.Stub.Pending || f.Stub.Anchor != v.Anchor {
		return nil, nil
	}
	p, e, err := a.anchorEntry(v.Anchor)
	if err != nil {
		return nil, err
	}
	p.rec.Pending--
	switch {
	case v.Refused && v.First:
		a.files.put(a.tx, id, nil)
		a.endPlace(&p, id)
		a.unmakeAnchor(&p)
	case v.Refused:
		a.files.put(a.tx, id, nil)
		a.stubsChanged(&p, e)
		a.endPlace(&p, id)
	default:
		f.Stub.Pending = false
		a.files.touch(a.tx, id)
		if p.rec.Names++; v.First { // the file has as many names as before
			a.markVersion(&p, e.Target)
			a.stubsChanged(&p, e)
		} else {
			return a.nameAdded(&p, e), nil
		}
	}
	return nil, nil
}

// nameAdded is namesChanged for a new name. Its result spares link(2) a query for the file's attributes.
func (a *apply) nameAdded(p *dirEntry, e *EdgeRecord) *wire.Result {
	before := a.files.get(a.tx, eggs.InodeID(e.Target)).GetCtime()
	if a.namesChanged(p, e); !a.shortensLinks() {
		return nil
	}
	effect := &wire.LinkEffect{File: e.Target, Names: p.rec.Names, CtimeBefore: before, Ctime: int64(a.now)}
	return stubResult(&wire.Stub{Effect: effect})
}

// resizeLink updates the size with which a link counts in the usage of its directory.
func (a *apply) resizeLink(v *wire.ResizeLink) (*wire.Result, error) {
	p, err := a.nameIn(v.Dir, v.Name)
	if err != nil {
		return nil, err
	}
	e := a.edge(&p)
	switch {
	case e == nil || e.Anchor == 0 || e.Anchor != v.Anchor:
		return nil, p.fail(eggs.Conflict, "the name is no longer a link of the file")
	case v.Size > maxFile:
		return nil, p.fail(eggs.Invalid, "the size exceeds that of the largest file")
	}
	published := v.Published && a.placesLinks()
	if err := p.checkQuota(usage{files: 1, bytes: v.Size}, edgeWeight(e)); err != nil && !published {
		return nil, err
	}
	stale := a.placesLinks() && a.mayBeMiscounted(&p, e, v.Size)
	a.setLinkSize(&p, e, v.Size)
	if stale { // the client may die before the publish, or be overtaken by another
		a.listLink(p.dir, p.name, e, !published)
	}
	return nil, nil
}

// setLinkSize counts a link with another size.
func (a *apply) setLinkSize(p *dirEntry, e *EdgeRecord, size uint64) {
	a.removeEdgeUsage(p, e)
	e.Size = size
	a.addEdgeUsage(p, e)
	a.putEdge(p, e, e)
	a.dirs.touch(a.tx, p.dir)
}
