package raftshard

import (
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/verbs"
	"eggsfs/wire"
)

// The bits that name policy tags, as in SetPolicy.clear.
const (
	tagSnapshot = 1
	tagSpan     = 2
	tagStripe   = 4
	tagInline   = 8
	tagFiles    = verbs.TagFiles
	tagVersions = verbs.TagVersions
	tagAll      = tagSnapshot | tagSpan | tagStripe | tagInline | tagFiles | tagVersions
)

// maxSpanClasses bounds a span policy: a step for each power of two is plenty.
const maxSpanClasses = 32

// createDirectory makes an inode, to which no edge points yet.
func (a *apply) createDirectory(v *wire.CreateDirectory) (*wire.Result, error) {
	id, owner := eggs.InodeID(v.Id), eggs.InodeID(v.Owner)
	if !id.Valid() || !id.IsDir() || id.Shard() != a.m.shard || id == eggs.Root || id.IsAnchor() {
		return nil, fail(eggs.Invalid, id, "", "not a directory's id of this shard")
	}
	if !owner.Valid() || !owner.IsDir() {
		return nil, fail(eggs.Invalid, id, "", "the owner is no directory")
	}
	if a.dirs.get(a.tx, id) != nil {
		return nil, fail(eggs.Exist, id, "", "")
	}
	t := int64(a.now)
	d := &DirectoryRecord{
		Owner: v.Owner, Mode: v.Mode & 0o7777, Uid: v.Uid, Gid: v.Gid,
		Ctime: t, Mtime: t, Atime: t, Volume: v.Volume,
	}
	if err := initACLs(id, d, v.Xattrs); err != nil {
		return nil, err
	}
	if isVolumeRoot(id, d) {
		if err := a.initVolume(id, d, v.Policies); err != nil {
			return nil, err
		}
	}
	a.dirs.put(a.tx, id, d)
	return registrar{a}.delegateNew(id, v.Delegate), nil
}

// uncreateDirectory undoes createDirectory. It is no error if the directory is gone already.
func (a *apply) uncreateDirectory(v *wire.UncreateDirectory) (*wire.Result, error) {
	id, _, err := a.dir(v.Id)
	switch {
	case eggs.KindOf(err) == eggs.NotExist:
		return nil, nil
	case err != nil:
		return nil, err
	case id == eggs.Root:
		return nil, fail(eggs.Invalid, id, "", "the root")
	case a.hasKeys(tableEdge, id) || a.hasKeys(tableSnapshot, id):
		return nil, fail(eggs.NotEmpty, id, "", "")
	}
	registrar{a}.endAll(id)
	a.deleteDirectory(id)
	return nil, nil
}

// removeOwner removes an empty directory.
func (a *apply) removeOwner(v *wire.RemoveOwner) (*wire.Result, error) {
	id, d, err := a.liveDir(v.Dir)
	if err != nil {
		return nil, err
	}
	if id == eggs.Root {
		return nil, fail(eggs.Invalid, id, "", "the root cannot be removed")
	}
	if isVolumeRoot(id, d) && !v.Volume {
		return nil, fail(eggs.Permission, id, "", "the directory is the root of a volume: use 'eggs volume remove'")
	}
	if a.hasKeys(tableEdge, id) {
		return nil, fail(eggs.NotEmpty, id, "", "")
	}
	if v.Plain && a.entry.Version >= wire.NameOrderVersion && !a.plain(d) {
		return nil, fail(eggs.Conflict, id, "", "somebody has set the directory up")
	}
	if _, e := lockedBefore(a); v.Time == 0 && e.GetTarget() == v.Dir {
		v.Time = e.Time
	}
	if v.Time <= 0 {
		return nil, fail(eggs.Invalid, id, "", "it is removed under a name")
	}
	if err := (registrar{a}).checkRemovable(id); err != nil {
		return nil, err
	}
	res := &wire.Result{Result: &wire.Result_OwnerRemoved{
		OwnerRemoved: &wire.OwnerRemoved{Owner: d.Owner},
	}}
	d.LastOwner, d.LastTime = d.Owner, v.Time
	d.Owner, d.Left = 0, 0
	d.setCtime(a.now)
	a.dirs.touch(a.tx, id)
	return res, nil
}

// plain reports whether a directory has nothing but its names, owner and permissions.
func (a *apply) plain(d *DirectoryRecord) bool {
	hasXattrs := slices.ContainsFunc(d.Xattrs, func(x *Xattr) bool { return !isStoredACL(x) || !a.knowsVolumes() })
	hasLimits := d.MaxBytes != 0 || d.MaxFiles != 0 || d.MaxStored != 0 || d.MaxHistory != 0 || d.HasHomes
	return !hasXattrs && len(d.Policies) == 0 && !hasLimits
}

// removedDir returns a directory that is removed, and that no other transaction has locked to resurrect it.
func (a *apply) removedDir(dir uint64) (eggs.InodeID, *DirectoryRecord, error) {
	id, d, err := a.dir(dir)
	switch {
	case err != nil:
	case a.req.Fence != nil && id.IsAnchor(): // no transaction resurrects one
		err = a.refuseAnchor(id)
	case !removed(id, d):
		err = fail(eggs.Conflict, id, "", "the directory is not removed")
	case d.Locked != 0 && d.Locked != a.req.Fence.GetTransaction():
		err = fail(eggs.Locked, id, "", "")
	}
	return id, d, err
}

// lockDirectory keeps the collector from deleting a removed directory while it gets a name.
func (a *apply) lockDirectory(v *wire.LockDirectory) (*wire.Result, error) {
	id, d, err := a.removedDir(v.Dir)
	if err != nil {
		return nil, err
	}
	switch {
	case isVolumeRoot(id, d):
		return nil, fail(eggs.CrossDir, id, "", "a removed volume cannot be restored")
	case v.Unforgotten && !a.isUnforgotten(v.Dir): // a later transaction has removed it
		return nil, fail(eggs.Conflict, id, "", "the directory was not removed when its restore began")
	case d.Volume != v.Volume:
		return nil, fail(eggs.CrossDir, id, "", "a directory cannot be restored in another volume")
	}
	d.Locked = a.req.Fence.Transaction
	a.dirs.touch(a.tx, id)
	return nil, nil
}

// unlockDirectory undoes lockDirectory.
func (a *apply) unlockDirectory(v *wire.UnlockDirectory) (*wire.Result, error) {
	id, d, err := a.removedDir(v.Dir)
	if err != nil {
		return nil, err
	}
	d.Locked = 0
	a.dirs.touch(a.tx, id)
	return nil, nil
}

// setOwner gives a directory another parent.
func (a *apply) setOwner(v *wire.SetOwner) (*wire.Result, error) {
	id, d, err := a.liveDir(v.Dir)
	if err != nil {
		return nil, err
	}
	owner := eggs.InodeID(v.Owner)
	switch {
	case !owner.Valid() || !owner.IsDir() || owner == id:
		return nil, fail(eggs.Invalid, id, "", "the owner is no other directory")
	case id == eggs.Root || d.Owner != v.From:
		return nil, fail(eggs.Conflict, id, "", "the directory has another parent")
	}
	d.Owner = v.Owner
	d.setCtime(a.now)
	a.dirs.touch(a.tx, id)
	return nil, nil
}

// restoreOwner undoes removeOwner.
func (a *apply) restoreOwner(v *wire.RestoreOwner) (*wire.Result, error) {
	id, d, err := a.removedDir(v.Dir)
	if err != nil {
		return nil, err
	}
	owner := eggs.InodeID(v.Owner)
	if !owner.Valid() || !owner.IsDir() {
		return nil, fail(eggs.Invalid, id, "", "the owner is no directory")
	}
	a.unlistRemoved(v.Dir)
	d.LastOwner, d.LastTime, d.Released = 0, 0, false
	d.Owner, d.Locked, d.Left = v.Owner, 0, 0
	d.setCtime(a.now)
	a.dirs.touch(a.tx, id)
	return nil, nil
}

// setPolicy replaces some of a directory's own policies.
func (a *apply) setPolicy(v *wire.SetPolicy) (*wire.Result, error) {
	id, d, err := a.liveDirOrAnchor(v.Dir)
	if err != nil {
		return nil, err
	}
	known := uint32(tagAll)
	if a.entry.Version < wire.ChangeableVersion {
		known &^= tagFiles
	}
	if !a.knowsVersions() {
		known &^= tagVersions
	}
	if v.Clear&^known != 0 {
		return nil, fail(eggs.Invalid, id, "", "unknown policy tags")
	}
	if err := a.checkVolumePolicy(id, d, v); err != nil {
		return nil, err
	}
	check := checkPolicies
	if id.IsAnchor() {
		check = checkAnchorPolicies
	}
	if err := check(id, v.Policies); err != nil {
		return nil, err
	}
	stored := &d.Policies
	if id.IsAnchor() && a.placesLinks() {
		if d.Names < 2 && tagsOf(v.Policies) != 0 {
			return nil, fail(eggs.NotDir, id, "", "a file with one name has the policies of its directory")
		}
		stored = &d.OwnPolicies
		a.clearEarlierTags(d, v.Clear)
	}
	own, err := policies(id, *stored)
	if err != nil {
		return nil, err
	}
	clearPolicies(own, v.Clear)
	mergePolicies(own, v.Policies, tagsOf(v.Policies)&known)
	if q := v.Policies.GetQuota(); q != nil { // it is not inherited, so it is not among the policies
		d.MaxBytes, d.MaxFiles = q.MaxBytes, q.MaxFiles
	}
	if s := v.Policies.GetStored(); s != nil && a.knowsVolumes() {
		d.MaxStored = s.MaxBytes
	}
	if h := v.Policies.GetHistory(); h != nil && a.knowsBudgets() {
		d.MaxHistory = h.MaxBytes
	}
	if s := v.Policies.GetShards(); s != nil && a.knowsHomes() {
		d.HasHomes = s.PerSubdirectory
	}
	*stored, d.Left = encode(own), 0
	d.setCtime(a.now)
	a.dirs.touch(a.tx, id)
	if a.version() >= wire.UnusedDirVersion && !id.IsAnchor() && d.isUnused() {
		return &wire.Result{Result: &wire.Result_Unused{Unused: &wire.Empty{}}}, nil
	}
	return nil, nil
}

// isUnused reports whether a directory has never had an entry, so that nothing else inherits its policies.
func (d *DirectoryRecord) isUnused() bool {
	return d.Entries == 0 && d.Snapshots == 0 && d.lastExpiry() == 0 && d.ErasedUntil == 0
}

// knowsHomes reports whether all replicas know the policy shards: see knowsVersions.
func (a *apply) knowsHomes() bool { return a.version() >= wire.HomesVersion }

func policies(id eggs.InodeID, stored []byte) (*wire.Policies, error) {
	p := &wire.Policies{}
	if err := p.UnmarshalVT(stored); err != nil {
		return nil, fail(eggs.Corrupt, id, "", "the policies cannot be read")
	}
	return p, nil
}

func tagsOf(p *wire.Policies) (tags uint32) {
	if p.GetSnapshot() != nil {
		tags |= tagSnapshot
	}
	if p.GetSpan() != nil {
		tags |= tagSpan
	}
	if p.GetStripe() != nil {
		tags |= tagStripe
	}
	if p.GetInline() != nil {
		tags |= tagInline
	}
	if p.GetFiles() != nil {
		tags |= tagFiles
	}
	if p.GetVersions() != nil {
		tags |= tagVersions
	}
	return tags
}

// mergePolicies copies the policies with these tags.
func mergePolicies(p, from *wire.Policies, tags uint32) {
	if tags&tagSnapshot != 0 {
		p.Snapshot = from.Snapshot
	}
	if tags&tagSpan != 0 {
		p.Span = from.Span
	}
	if tags&tagStripe != 0 {
		p.Stripe = from.Stripe
	}
	if tags&tagInline != 0 {
		p.Inline = from.Inline
	}
	if tags&tagFiles != 0 {
		p.Files = from.Files
	}
	if tags&tagVersions != 0 {
		p.Versions = from.Versions
	}
}

func clearPolicies(p *wire.Policies, tags uint32) { mergePolicies(p, &wire.Policies{}, tags) }

// checkPolicies refuses policies that no writer could follow.
func checkPolicies(id eggs.InodeID, p *wire.Policies) error {
	bad := func(text string) error { return fail(eggs.Invalid, id, "", text) }
	if s := p.GetSnapshot(); s != nil && s.KeepForNs < 0 {
		return bad("a snapshot policy that keeps for less than nothing")
	}
	if s := p.GetSpan(); s != nil {
		if len(s.Classes) == 0 || len(s.Classes) > maxSpanClasses {
			return bad(fmt.Sprintf("a span policy has 1 to %d classes", maxSpanClasses))
		}
		size := uint64(0)
		for _, c := range s.Classes {
			if c.GetMaxSize() <= size || c.MaxSize > eggs.MaxSpan {
				return bad("the sizes of a span policy increase, up to the greatest span")
			}
			if c.D == 0 || c.D > eggs.MaxParity || c.P > eggs.MaxParity || c.Class > 255 {
				return bad("the parity or class of a span policy")
			}
			size = c.MaxSize
		}
	}
	if s := p.GetStripe(); s != nil &&
		(s.CellSize == 0 || s.CellSize%eggs.CellAlign != 0 || s.CellSize > eggs.MaxBlock) {
		return bad("a cell size is a multiple of a page")
	}
	if s := p.GetInline(); s != nil && s.MaxSize > eggs.MaxInline {
		return bad("the inline size is over the limit")
	}
	return nil
}
