package client

import (
	"cmp"
	"context"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/quota"
	"eggsfs/wire"
)

// Lookup finds a current entry, with the attributes of its target. Kind NotExist.
func (c *Client) Lookup(ctx context.Context, dir eggs.InodeID, name string) (Entry, error) {
	e, err := c.meta.lookup(ctx, dir, name)
	if e.Attr != nil { // the lease cache may outlast what the counter remembers
		c.load.Note(e.Attr.ID, e.Attr.Volume)
	}
	return e, fail("Lookup", dir, name, err)
}

// CachedDir returns the directory that a name refers to if a valid lease shows that, and otherwise 0. It never waits.
func (c *Client) CachedDir(dir eggs.InodeID, name string) eggs.InodeID {
	return c.meta.cachedDir(dir, name)
}

// lookupAt finds an entry as of a time; 0 is now. Attr is nil if the target is in another shard.
func (c *Client) lookupAt(ctx context.Context, dir eggs.InodeID, name string, at eggs.Time) (Entry, error) {
	ans, err := c.Query(ctx, &wire.ShardQuery{
		Shard: uint32(dir.Shard()),
		Query: &wire.ShardQuery_Lookup{Lookup: &wire.Lookup{Dir: uint64(dir), Name: name, At: int64(at)}},
	})
	if err != nil {
		return Entry{}, err
	}
	w := ans.GetLookup()
	if w.GetTarget() == 0 {
		return Entry{}, eggs.NotExist
	}
	c.policy.parents.note(w.Attr)
	return entryOf(w), nil
}

func entryOf(w *wire.Entry) Entry {
	e := Entry{Name: w.Name, Target: eggs.InodeID(w.Target), Time: eggs.Time(w.Time), Cursor: w.Hash}
	e.Origin, e.ObjectLock, e.locked = eggs.Time(w.Origin), w.ObjectLock.AsObjectLock(), w.Locked
	e.Anchor = eggs.InodeID(w.Anchor)
	if w.Attr != nil {
		a := attrOf(w.Attr)
		e.Attr = &a
	}
	return e
}

func entriesOf(page []*wire.Entry) []Entry {
	entries := make([]Entry, len(page))
	for i, w := range page {
		entries[i] = entryOf(w)
	}
	return entries
}

// queryDir requests one page of a directory from its shard.
func (c *Client) queryDir(ctx context.Context, q *wire.ReadDir) (*wire.Entries, error) {
	ans, err := c.Query(ctx, &wire.ShardQuery{
		Shard: uint32(eggs.InodeID(q.Dir).Shard()), Query: &wire.ShardQuery_ReadDir{ReadDir: q},
	})
	return ans.GetReadDir(), err
}

// ReadDir lists the entries after a cursor, and returns the directory's parent. With attrs it sends one query to each
// shard that holds targets; an entry whose target was removed in between has no Attr.
func (c *Client) ReadDir(ctx context.Context, dir eggs.InodeID, after uint64, limit int,
	attrs bool,
) (entries []Entry, owner eggs.InodeID, end bool, err error) {
	page, err := c.meta.readDir(ctx, dir, after, max(limit, 1), attrs)
	if err == nil && attrs {
		err = c.fillAttrs(ctx, page.entries, true)
	}
	if err != nil {
		return nil, 0, false, fail("ReadDir", dir, "", err)
	}
	return page.entries, page.owner, page.end, nil
}

// foreignAttrWait is how long ReadDirFiles waits for other shards than the directory's: longer than a failover.
const foreignAttrWait = time.Second

// ReadDirFiles is ReadDir with the attributes of files. Most are in the directory's shard, unlike those of directories.
// The others are nil while one of their shards is unavailable.
func (c *Client) ReadDirFiles(ctx context.Context, dir eggs.InodeID, after uint64, limit int) (
	entries []Entry, owner eggs.InodeID, end bool, err error,
) {
	page, err := c.meta.readDir(ctx, dir, after, max(limit, 1), true)
	if err != nil {
		return nil, 0, false, fail("ReadDir", dir, "", err)
	}
	if c.leased != nil && after < eggs.FirstNameHash {
		c.leased.holder.Load().noteListed(dir, page.owner)
	}
	ctx, cancel := context.WithTimeout(ctx, foreignAttrWait)
	defer cancel()
	_ = c.fillAttrs(ctx, page.entries, false) // the listing is complete without them
	return page.entries, page.owner, page.end, nil
}

// fillAttrs fetches the attributes that entries lack. They stay nil for a target that was removed in between.
func (c *Client) fillAttrs(ctx context.Context, entries []Entry, dirs bool) error {
	if c.leased != nil {
		if err := c.leased.holder.Load().fillFar(ctx, entries); err != nil {
			return err
		}
	}
	var far []int
	var ids []eggs.InodeID
	for i := range entries {
		if entries[i].Attr == nil && (dirs || !entries[i].Target.IsDir()) {
			far = append(far, i)
			ids = append(ids, entries[i].Target)
		}
	}
	if len(far) == 0 {
		return nil
	}
	got, err := c.StatMany(ctx, ids)
	if err != nil {
		return err
	}
	for n, i := range far {
		if got[n].ID != 0 {
			entries[i].Attr = &got[n]
		}
	}
	return nil
}

// Subdirectories lists the directories in dir, with their attributes. Its cost does not depend on the number of files.
func (c *Client) Subdirectories(ctx context.Context, dir eggs.InodeID) ([]Entry, error) {
	all, err := c.subdirNames(ctx, dir)
	if err != nil {
		return nil, err
	}
	ids := make([]eggs.InodeID, len(all))
	for i, e := range all {
		ids[i] = e.Target
	}
	attrs, err := c.StatMany(ctx, ids)
	if err != nil {
		return nil, fail("Subdirectories", dir, "", err)
	}
	there := all[:0]
	for i, e := range all {
		if attrs[i].ID != 0 { // otherwise it was removed in between
			e.Attr = &attrs[i]
			there = append(there, e)
		}
	}
	return there, nil
}

// subdirNames is Subdirectories without attributes, which would take a query for each of their shards.
func (c *Client) subdirNames(ctx context.Context, dir eggs.InodeID) (all []Entry, _ error) {
	for after, end := uint64(0), false; !end; {
		page, err := c.queryDir(ctx, &wire.ReadDir{Dir: uint64(dir), After: after, Dirs: true})
		if err != nil {
			return nil, fail("Subdirectories", dir, "", err)
		}
		all = append(all, entriesOf(page.GetEntries())...)
		after, end = page.GetNext(), page.GetEnd()
	}
	return all, nil
}

// Mkdir creates a directory, through the coordinator. Kind Exist.
//
// With o.Beside it asks for the shard of that inode, unless the policy shards decides. With o.Unregistered it takes no
// delegation of the directory, which saves a request when that is removed.
func (c *Client) Mkdir(ctx context.Context, dir eggs.InodeID, name string, o CreateOptions) (
	Attr, error,
) {
	if err := eggs.CheckName(name); err != nil {
		return Attr{}, failIn("Mkdir", dir, name, err)
	}
	volume, err := c.admitNew(ctx, dir, quota.Usage{Files: 1}, o)
	if err != nil {
		return Attr{}, fail("Mkdir", dir, name, err)
	}
	p, err := c.inherited(ctx, dir, o, true)
	if err != nil {
		return Attr{}, failIn("Mkdir", dir, name, err)
	}
	mkdir := &wire.Mkdir{Dir: uint64(dir), Name: name, Mode: p.Mode, Uid: o.UID, Gid: p.GID, Xattrs: p.namedValues()}
	c.chooseShard(ctx, mkdir)
	if mkdir.Near == 0 && !mkdir.Spread {
		mkdir.Near = uint64(o.Beside)
	}
	if o.ChangeableFiles && c.registrations.TakesDelegations() {
		mkdir.Delegate = &wire.Delegate{Postpones: true} // registration.Table.Transact completes it
	} else if o.Unregistered {
		mkdir.Delegate = &wire.Delegate{}
	}
	reply, err := c.CDC(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_Mkdir{Mkdir: mkdir}})
	if err != nil {
		return Attr{}, failIn("Mkdir", dir, name, err)
	}
	t := eggs.Time(reply.Time)
	c.policy.addNew(eggs.InodeID(reply.Id), dir, volume)
	a := Attr{
		ID: eggs.InodeID(reply.Id), Mode: p.Mode, UID: o.UID, GID: p.GID, Xattrs: p.ACLs,
		Mtime: t, Atime: t, Ctime: t, Owner: dir, Links: 2, Volume: volume,
	}
	c.policy.parents.add(a.ID, parentDirOf(&a), t)
	if o.Mtime != 0 {
		a, err = c.SetAttr(ctx, a.ID, SetAttr{Mtime: &o.Mtime})
		return a, indeterminate(err)
	}
	return a, nil
}

// Rmdir removes an empty directory. Kinds NotEmpty, NotDir, NotExist.
func (c *Client) Rmdir(ctx context.Context, dir eggs.InodeID, name string) error {
	return c.rmdirExpecting(ctx, dir, name, c.meta.cachedDir(dir, name))
}

// rmdirExpecting is Rmdir for a name that probably refers to target, if that is not 0. A request that names its target
// does not recall this client's leases, and within one shard it needs no coordinator.
func (c *Client) rmdirExpecting(ctx context.Context, dir eggs.InodeID, name string, target eggs.InodeID) error {
	err := c.rmdir(ctx, &wire.Rmdir{Dir: uint64(dir), Name: name, Target: uint64(target)})
	if target != 0 && eggs.KindOf(err) == eggs.Conflict { // the name has just got another target
		err = c.rmdir(ctx, &wire.Rmdir{Dir: uint64(dir), Name: name})
	}
	return failIn("Rmdir", dir, name, err)
}

// RmdirPlain is Rmdir, but fails with Kind Conflict if the directory has policies, a quota, or extended attributes
// other than ACLs.
func (c *Client) RmdirPlain(ctx context.Context, dir eggs.InodeID, name string) error {
	return failIn("Rmdir", dir, name, c.rmdir(ctx, &wire.Rmdir{
		Dir: uint64(dir), Name: name, Target: uint64(c.meta.cachedDir(dir, name)), Plain: true,
	}))
}

func (c *Client) rmdir(ctx context.Context, op *wire.Rmdir) error {
	if err := eggs.CheckName(op.Name); err != nil {
		return err
	}
	if err := c.vacate(ctx, eggs.InodeID(op.Dir), op.Name); err != nil {
		return err
	}
	dir, target := eggs.InodeID(op.Dir), eggs.InodeID(op.Target)
	isUnconditional := !op.Plain && !op.Volume
	if target != 0 && target.Shard() == dir.Shard() && isUnconditional && c.shardsRemoveDirs() {
		v := unlinkVerb(dir, op.Name, target)
		v.GetUnlink().Directory = true
		if deferred, err := c.writeBehind.tryRmdir(ctx, v); deferred || err != nil {
			return err
		}
		return c.apply(ctx, dir, v)
	}
	_, err := c.CDC(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_Rmdir{Rmdir: op}})
	return err
}

func (c *Client) shardsRemoveDirs() bool { return c.rpc.Map().Protocol >= wire.ShardRmdirVersion }

// ResurrectDir restores a removed directory under a parent and a name. It is empty, but has the snapshots that are not
// collected yet, so its files can be undeleted. Kinds: Exist if the name is taken, Conflict if target is not removed,
// NotExist if it has been collected or dir does not exist.
func (c *Client) ResurrectDir(ctx context.Context, target, dir eggs.InodeID, name string) error {
	return failIn("ResurrectDir", dir, name, c.resurrect(ctx, target, dir, name))
}

func (c *Client) resurrect(ctx context.Context, target, dir eggs.InodeID, name string) error {
	a, err := c.direct.stat(ctx, target)
	if err != nil {
		return err
	}
	return c.resurrectRemoved(ctx, &a, dir, name)
}

// resurrectRemoved is resurrect for a caller that has read the directory's attributes.
func (c *Client) resurrectRemoved(ctx context.Context, target *Attr, dir eggs.InodeID, name string) error {
	switch err := eggs.CheckName(name); {
	case err != nil:
		return err
	case !target.ID.IsDir():
		return eggs.NotDir
	case !target.Removed: // the coordinator would first wait for a concurrent removal
		return eggs.E("", eggs.Conflict, "the directory is not removed")
	}
	if err := c.admit(ctx, dir, "", quota.Usage{Files: 1}, nil); err != nil {
		return err
	}
	_, err := c.CDC(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_ResurrectDirectory{
		ResurrectDirectory: &wire.ResurrectDirectory{Target: uint64(target.ID), Dir: uint64(dir), Name: name},
	}})
	if target.LastOwner != dir { // it has new ancestors
		c.policy.clear()
	}
	return err
}

// Unlink removes a file or symlink; target 0 means any.
func (c *Client) Unlink(ctx context.Context, dir eggs.InodeID, name string, target eggs.InodeID) error {
	err := eggs.CheckName(name)
	if err == nil {
		err = c.meta.unlink(ctx, dir, name, target)
	}
	return failIn("Unlink", dir, name, err)
}

// Symlink makes a symlink. Kind Exist.
func (c *Client) Symlink(ctx context.Context, dir eggs.InodeID, name, target string,
	o CreateOptions,
) (Attr, error) {
	var volume eggs.InodeID
	err := eggs.CheckName(name)
	switch {
	case err != nil:
	case target == "":
		err = eggs.NotExist
	case len(target) > eggs.MaxSymlink:
		err = eggs.NameTooLong
	default:
		volume, err = c.admitNew(ctx, dir, quota.Usage{Bytes: int64(len(target)), Files: 1}, o)
	}
	if err != nil {
		return Attr{}, failIn("Symlink", dir, name, err)
	}
	p, err := c.inherited(ctx, dir, o, false)
	if err != nil {
		return Attr{}, failIn("Symlink", dir, name, err)
	}
	reply, err := c.Shard(ctx, dir.Shard(), &wire.Verb{Verb: &wire.Verb_Symlink{
		Symlink: &wire.Symlink{
			Dir: uint64(dir), Name: name, Target: []byte(target),
			Uid: o.UID, Gid: p.GID, Mtime: int64(o.Mtime),
		},
	}})
	if err != nil {
		return Attr{}, failIn("Symlink", dir, name, err)
	}
	made, err := resultOf(reply, 0, (*wire.Result).GetSymlinkMade)
	if err != nil {
		return Attr{}, failIn("Symlink", dir, name, err)
	}
	t := eggs.Time(made.Time)
	a := Attr{
		ID: eggs.InodeID(made.Id), Mode: 0o777, UID: o.UID, GID: p.GID,
		Size: int64(len(target)), Mtime: t, Atime: t, Ctime: t, Symlink: target, Volume: volume,
	}
	if o.Mtime != 0 {
		a.Mtime = o.Mtime
	}
	return a, nil
}

// Rename renames an entry, within a directory or between two. A file may replace a file, and a directory an empty
// directory. Kinds: NotExist, Exist with noReplace, IsDir, NotDir, NotEmpty, Loop if a directory would become its
// own descendant, and CrossDir if the directories are in different volumes.
func (c *Client) Rename(ctx context.Context, fromDir eggs.InodeID, from string,
	toDir eggs.InodeID, to string, noReplace bool,
) error {
	err := cmp.Or(eggs.CheckName(from), eggs.CheckName(to))
	switch {
	case err != nil:
	case fromDir == toDir && from == to:
		_, err = c.direct.lookupName(ctx, fromDir, from)
		if err == nil && noReplace {
			err = eggs.Exist
		}
	default:
		err = c.meta.rename(ctx, &wire.RenameFile{
			FromDir: uint64(fromDir), From: from, ToDir: uint64(toDir), To: to, NoReplace: noReplace,
		})
	}
	return failIn("Rename", fromDir, from, err)
}

// Exchange atomically swaps the targets of two names in a directory. Kind NotExist unless both exist.
func (c *Client) Exchange(ctx context.Context, dir eggs.InodeID, a, b string) error {
	err := cmp.Or(eggs.CheckName(a), eggs.CheckName(b))
	if err == nil {
		err = c.commitRename(ctx, &wire.Rename{Dir: uint64(dir), From: a, To: b, Exchange: true})
	}
	return failIn("Exchange", dir, a, err)
}

// SubdirectoriesAfter returns one page of the names of Subdirectories.
func (c *Client) SubdirectoriesAfter(ctx context.Context, dir eggs.InodeID, after uint64, limit uint32) (
	names []string, next uint64, end bool, err error,
) {
	page, err := c.queryDir(ctx, &wire.ReadDir{Dir: uint64(dir), After: after, Limit: limit, Dirs: true})
	for _, e := range page.GetEntries() {
		names = append(names, entryOf(e).Name)
	}
	return names, page.GetNext(), page.GetEnd(), fail("Subdirectories", dir, "", err)
}
