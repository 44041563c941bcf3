package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// firstVersionTime is the time of an anchor's first edge. It precedes every time at which a name can have been a link,
// also by the clock of another shard.
const firstVersionTime = 1

// knowsLinks reports whether all replicas know the verbs of hard links: see knowsVersions.
func (a *apply) knowsLinks() bool { return a.version() >= wire.LinksVersion }

// shortensLinks reports whether all replicas know the source, the place and the effect of a new link.
func (a *apply) shortensLinks() bool { return a.version() >= wire.ShortLinksVersion }

// stubs returns how many stubs keep an anchor's file.
func (d *DirectoryRecord) stubs() uint64 { return d.Names + d.Pending }

// shownNames returns the link count of an anchor's file. A pending stub does not count, since programs that lock by
// link(2) take a count of 2 for success. But a name that is visible before its stub is settled must not show 0.
func (d *DirectoryRecord) shownNames() uint64 { return max(d.GetNames(), min(d.GetPending(), 1)) }

// anchorEntry returns the entry of an anchor that still has a file.
func (a *apply) anchorEntry(anchor uint64) (dirEntry, *EdgeRecord, error) {
	if !eggs.InodeID(anchor).IsAnchor() {
		return dirEntry{}, nil, fail(eggs.Invalid, eggs.InodeID(anchor), "", "not the id of an anchor")
	}
	id, d, err := a.dir(anchor)
	if err != nil {
		return dirEntry{}, nil, err
	}
	p := entryOfAnchor(id, d)
	p.confinement = a.req.Confinement
	e := a.edge(&p)
	if e == nil {
		return p, nil, fail(eggs.NotExist, id, "", "the file has no name left")
	}
	return p, e, nil
}

// settledEntry is anchorEntry for a change. It waits for the file's first link, which may yet be refused: the name then
// still owns the file, and may have an object lock.
func (a *apply) settledEntry(anchor uint64) (dirEntry, *EdgeRecord, error) {
	p, e, err := a.anchorEntry(anchor)
	if err == nil && p.rec.Names == 0 && a.files.get(a.tx, eggs.InodeID(e.Target)).GetAnchor() != anchor {
		err = p.fail(eggs.Locked, "")
	}
	return p, e, err
}

func entryOfAnchor(id eggs.InodeID, d *DirectoryRecord) dirEntry {
	return dirEntry{dir: id, rec: d, name: eggs.AnchorName, hash: eggs.NameHash(eggs.AnchorName)}
}

// writableName is nameIn for the verbs that publish a file or announce one. Only these accept the entry of an anchor.
func (a *apply) writableName(dir uint64, name string) (dirEntry, error) {
	if !a.knowsLinks() || !eggs.InodeID(dir).IsAnchor() || name != eggs.AnchorName {
		return a.nameIn(dir, name)
	}
	p, _, err := a.settledEntry(dir)
	return p, err
}

// refuseAnchor fails for an anchor. Older nodes treat such an id as that of a missing directory.
func (a *apply) refuseAnchor(id eggs.InodeID) error {
	if id.IsAnchor() && a.knowsLinks() {
		return fail(eggs.Invalid, id, "", "the directory is the anchor of a file with hard links")
	}
	return nil
}

// makeAnchor creates an anchor without stubs, whose entry points to a file. The file's name still owns it, too.
func (a *apply) makeAnchor(file uint64, policies *wire.Policies) (eggs.InodeID, error) {
	id := eggs.InodeID(file)
	if !id.Valid() || id.IsDir() || id.Shard() != a.m.shard {
		return 0, fail(eggs.Invalid, id, "", "not a file or symlink of this shard")
	}
	f := a.files.get(a.tx, id)
	if f == nil || f.Nameless || f.Anchor != 0 || f.isStub() {
		return 0, fail(eggs.Conflict, id, "", "the file was deleted, or has hard links already")
	}
	if err := checkAnchorPolicies(id, policies); err != nil {
		return 0, err
	}
	own := &wire.Policies{}
	mergePolicies(own, policies, tagsOf(policies))
	anchor, t := a.nextAnchorID(), int64(a.now)
	d := &DirectoryRecord{Ctime: t, Mtime: t, Atime: t, Policies: encode(own), Volume: f.Volume}
	d.FollowsPlaces = a.placesLinks()
	a.dirs.add(anchor, d)
	p, e := entryOfAnchor(anchor, d), &EdgeRecord{Target: file, Size: f.Size, Time: firstVersionTime}
	a.putEdge(&p, e, nil)
	a.addEdgeUsage(&p, e)
	return anchor, nil
}

// checkAnchorPolicies is checkPolicies for an anchor. Quotas apply to its names, and its versions cannot be deleted.
func checkAnchorPolicies(id eggs.InodeID, p *wire.Policies) error {
	if p.GetQuota() != nil || p.GetVersions() != nil {
		return fail(eggs.Invalid, id, "", "a file with hard links has no quota and no policy versions of its own")
	}
	return checkPolicies(id, p)
}

// nextAnchorID is nextID for an anchor.
func (a *apply) nextAnchorID() eggs.InodeID {
	for {
		a.state.file++
		if id := eggs.MakeAnchorID(a.state.file); id.Shard() == a.m.shard {
			return id
		}
	}
}

// unmakeAnchor undoes makeAnchor. settledEntry has refused all changes, so the anchor has nothing else.
func (a *apply) unmakeAnchor(p *dirEntry) {
	a.tx.Delete(nameKey(tableEdge, p.dir, p.hash, p.name))
	a.state.edges--
	a.dirs.put(a.tx, p.dir, nil)
}

// markVersion records in a file that it is a version of an anchor's file, and returns its record.
func (a *apply) markVersion(p *dirEntry, file uint64) *FileRecord {
	f := a.files.get(a.tx, eggs.InodeID(file))
	if f != nil {
		f.Anchor = uint64(p.dir)
		a.files.touch(a.tx, eggs.InodeID(file))
	}
	return f
}

// namesChanged follows a change of an anchor's names, which sets the ctime of its file.
func (a *apply) namesChanged(p *dirEntry, e *EdgeRecord) {
	if f := a.markVersion(p, e.Target); f != nil {
		f.Ctime = int64(a.now)
	}
	a.stubsChanged(p, e)
}

// stubsChanged stores an anchor's counts. Without stubs the file is deleted, and the anchor is a removed directory.
func (a *apply) stubsChanged(p *dirEntry, e *EdgeRecord) {
	a.dirs.touch(a.tx, p.dir)
	if p.rec.stubs() == 0 {
		a.now = a.tick() // the current version may be from this verb's time
		a.unlinkName(p, e, true, a.now)
		p.rec.Released = true // no newer version will come, so none is retained by count
	}
}

// checkVersion refuses a LinkFile that may not replace the current version of an anchor's file.
func (a *apply) checkVersion(p *dirEntry, v *wire.LinkFile) error {
	switch {
	case a.req.Fence != nil: // DropLink shares the spans of the current version
		return p.fail(eggs.CrossDir, "the versions of a file with hard links must be in the shard of its anchor")
	case v.ObjectLock.AsObjectLock() != eggs.ObjectLock{}:
		return p.fail(eggs.Unsupported, linkCannotBeLocked)
	case eggs.InodeID(a.edge(p).GetTarget()).Kind() != eggs.KindFile:
		return p.fail(eggs.Invalid, "a symlink with hard links cannot get another version")
	}
	return nil
}
