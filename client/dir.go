package client

import (
	"context"
	"errors"

	"eggsfs/eggs"
	"eggsfs/internal/lease"
	"eggsfs/wire"
)

// lookupTries bounds how often a look-up begins anew because its target was removed between two questions. Each time
// another client's change must fall in between.
const lookupTries = 8

// Lookup finds a current entry, with the attributes of its target. Kind NotExist.
func (c *Client) Lookup(ctx context.Context, dir eggs.InodeID, name string) (Entry, error) {
	if l := c.leases.Load(); l != nil {
		e, err := l.lookup(ctx, dir, name)
		return e, fail("Lookup", dir, name, err)
	}
	e, err := c.lookup(ctx, dir, name)
	return e, fail("Lookup", dir, name, err)
}

func (c *Client) lookup(ctx context.Context, dir eggs.InodeID, name string) (Entry, error) {
	if err := eggs.CheckName(name); err != nil {
		return Entry{}, err
	}
	for range lookupTries {
		e, err := c.lookupName(ctx, dir, name)
		if err != nil || e.Attr != nil {
			return e, err
		}
		a, err := c.stat(ctx, e.Target)
		if errors.Is(err, eggs.NotExist) {
			continue
		}
		if err != nil {
			return Entry{}, err
		}
		e.Attr = &a
		return e, nil
	}
	return Entry{}, eggs.NotExist
}

// lookupName asks the directory's shard only: Attr is nil when the target lives elsewhere.
func (c *Client) lookupName(ctx context.Context, dir eggs.InodeID, name string) (Entry, error) {
	e, _, err := c.lookupAt(ctx, dir, name, 0)
	return e, err
}

// lookupAt asks what a name was at a time; 0 is now. past: the entry does not own its target.
func (c *Client) lookupAt(ctx context.Context, dir eggs.InodeID, name string, at eggs.Time) (
	e Entry, past bool, err error,
) {
	ans, err := c.Query(ctx, &wire.ShardQuery{
		Shard: uint32(dir.Shard()),
		Query: &wire.ShardQuery_Lookup{Lookup: &wire.Lookup{Dir: uint64(dir), Name: name, At: int64(at)}},
	})
	if err != nil {
		return Entry{}, false, err
	}
	w := ans.GetLookup()
	if w.GetTarget() == 0 {
		return Entry{}, false, eggs.NotExist
	}
	return entryOf(w), w.Past, nil
}

func entryOf(w *wire.Entry) Entry {
	e := Entry{Name: w.Name, Target: eggs.InodeID(w.Target), Time: eggs.Time(w.Time), Cursor: w.Hash}
	if w.Attr != nil {
		a := attrOf(w.Attr)
		e.Attr = &a
	}
	return e
}

// ReadDir lists entries after a cursor, and the directory's owner. With attrs it asks each shard that keeps targets
// once; an entry whose target went in between has no Attr.
func (c *Client) ReadDir(ctx context.Context, dir eggs.InodeID, after uint64, limit int,
	attrs bool,
) (entries []Entry, owner eggs.InodeID, end bool, err error) {
	if l := c.leases.Load(); l != nil {
		entries, owner, end, err = l.readDir(ctx, dir, after, max(limit, 1), attrs)
		if err != nil || entries != nil {
			if err == nil && attrs {
				err = c.fillAttrs(ctx, entries)
			}
			return entries, owner, end, fail("ReadDir", dir, "", err)
		}
	}
	ans, err := c.Query(ctx, &wire.ShardQuery{
		Shard: uint32(dir.Shard()),
		Query: &wire.ShardQuery_ReadDir{ReadDir: &wire.ReadDir{
			Dir: uint64(dir), After: after, Limit: uint32(max(limit, 1)), Attrs: attrs,
		}},
	})
	if err != nil {
		return nil, 0, false, fail("ReadDir", dir, "", err)
	}
	page := ans.GetReadDir()
	entries = make([]Entry, len(page.GetEntries()))
	for i, w := range page.GetEntries() {
		entries[i] = entryOf(w)
	}
	if attrs {
		if err := c.fillAttrs(ctx, entries); err != nil {
			return nil, 0, false, fail("ReadDir", dir, "", err)
		}
	}
	return entries, eggs.InodeID(page.GetOwner()), page.GetEnd(), nil
}

// fillAttrs asks for the attributes that entries lack. Those of a target that went in between stay nil.
func (c *Client) fillAttrs(ctx context.Context, entries []Entry) error {
	var far []int
	var ids []eggs.InodeID
	for i := range entries {
		if entries[i].Attr == nil {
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

// Subdirectories lists the directories that have a name in dir, with their attributes. It costs little where there are
// few, however many files there are.
func (c *Client) Subdirectories(ctx context.Context, dir eggs.InodeID) ([]Entry, error) {
	var all []Entry
	var ids []eggs.InodeID
	for after, end := uint64(0), false; !end; {
		ans, err := c.Query(ctx, &wire.ShardQuery{
			Shard: uint32(dir.Shard()),
			Query: &wire.ShardQuery_ReadDir{ReadDir: &wire.ReadDir{Dir: uint64(dir), After: after, Dirs: true}},
		})
		if err != nil {
			return nil, fail("Subdirectories", dir, "", err)
		}
		page := ans.GetReadDir()
		for _, w := range page.GetEntries() {
			all, ids = append(all, entryOf(w)), append(ids, eggs.InodeID(w.Target))
		}
		after, end = page.GetNext(), page.GetEnd()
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

// Mkdir makes a directory, by the coordinator. Kind Exist.
func (c *Client) Mkdir(ctx context.Context, dir eggs.InodeID, name string, o CreateOptions) (
	Attr, error,
) {
	if err := eggs.CheckName(name); err != nil {
		return Attr{}, failIn("Mkdir", dir, name, err)
	}
	if err := c.admit(ctx, dir, "", usage{files: 1}, nil); err != nil {
		return Attr{}, fail("Mkdir", dir, name, err)
	}
	reply, err := c.CDC(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_Mkdir{Mkdir: &wire.Mkdir{
		Dir: uint64(dir), Name: name, Mode: o.Mode, Uid: o.UID, Gid: o.GID,
	}}})
	if err != nil {
		return Attr{}, failIn("Mkdir", dir, name, err)
	}
	t := eggs.Time(reply.Time)
	c.policy.addNew(eggs.InodeID(reply.Id), dir)
	if c.behind != nil {
		c.behind.addNew(eggs.InodeID(reply.Id))
	}
	a := Attr{
		ID: eggs.InodeID(reply.Id), Mode: o.Mode, UID: o.UID, GID: o.GID,
		Mtime: t, Atime: t, Ctime: t, Owner: dir,
	}
	if o.Mtime != 0 {
		a, err = c.SetAttr(ctx, a.ID, SetAttr{Mtime: &o.Mtime})
		return a, indeterminate(err)
	}
	return a, nil
}

// Rmdir removes an empty directory, by the coordinator. Kinds NotEmpty, NotDir, NotExist.
func (c *Client) Rmdir(ctx context.Context, dir eggs.InodeID, name string) error {
	target := c.leasedDir(dir, name)
	err := c.rmdir(ctx, &wire.Rmdir{Dir: uint64(dir), Name: name, Target: uint64(target)})
	if target != 0 && eggs.KindOf(err) == eggs.Conflict { // the name has just got another one
		err = c.rmdir(ctx, &wire.Rmdir{Dir: uint64(dir), Name: name})
	}
	return failIn("Rmdir", dir, name, err)
}

// RmdirPlain is Rmdir for a directory that nobody has set up: Kind Conflict when it has extended attributes, policies
// or a quota.
func (c *Client) RmdirPlain(ctx context.Context, dir eggs.InodeID, name string) error {
	return failIn("Rmdir", dir, name, c.rmdir(ctx, &wire.Rmdir{
		Dir: uint64(dir), Name: name, Target: uint64(c.leasedDir(dir, name)), Plain: true,
	}))
}

// leasedDir returns the directory that a name leads to, if that is leased. An operation that names it keeps the leases
// that this client has of others.
func (c *Client) leasedDir(dir eggs.InodeID, name string) eggs.InodeID {
	if l := c.leases.Load(); l != nil {
		e, known, _ := l.cache.Lookup(uint64(dir), name, eggs.NameHash(name))
		if id := eggs.InodeID(e.Target); known == lease.Known && id.IsDir() {
			return id
		}
	}
	return 0
}

func (c *Client) rmdir(ctx context.Context, op *wire.Rmdir) error {
	if err := eggs.CheckName(op.Name); err != nil {
		return err
	}
	_, err := c.CDC(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_Rmdir{Rmdir: op}})
	return err
}

// ResurrectDir brings a removed directory back, under a parent and a name, by the coordinator: empty, with all of its
// past that is not collected yet, whose files can be undeleted in it then. Kinds Exist when the name is taken, Conflict
// when target is not removed, NotExist when the collector has it or dir is not there.
func (c *Client) ResurrectDir(ctx context.Context, target, dir eggs.InodeID, name string) error {
	return failIn("ResurrectDir", dir, name, c.resurrect(ctx, target, dir, name))
}

func (c *Client) resurrect(ctx context.Context, target, dir eggs.InodeID, name string) error {
	if err := eggs.CheckName(name); err != nil {
		return err
	}
	switch a, err := c.stat(ctx, target); {
	case err != nil:
		return err
	case !a.ID.IsDir():
		return eggs.NotDir
	case !a.Removed: // the coordinator would first wait for whoever may be removing it
		return eggs.E("", eggs.Conflict, "the directory is not removed")
	}
	if err := c.admit(ctx, dir, "", usage{files: 1}, nil); err != nil {
		return err
	}
	_, err := c.CDC(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_ResurrectDirectory{
		ResurrectDirectory: &wire.ResurrectDirectory{Target: uint64(target), Dir: uint64(dir), Name: name},
	}})
	c.policy.clear() // the directory inherits policies again
	return err
}

// Unlink removes a file or symlink; target 0 means whatever it is.
func (c *Client) Unlink(ctx context.Context, dir eggs.InodeID, name string,
	target eggs.InodeID,
) error {
	if err := eggs.CheckName(name); err != nil {
		return failIn("Unlink", dir, name, err)
	}
	if c.behind != nil {
		if ok, err := c.behind.unlink(ctx, dir, name, target); ok || err != nil {
			return failIn("Unlink", dir, name, err)
		}
	}
	_, err := c.Shard(ctx, dir.Shard(), &wire.Verb{Verb: &wire.Verb_Unlink{Unlink: &wire.Unlink{
		Dir: uint64(dir), Name: name, Target: uint64(target),
	}}})
	return failIn("Unlink", dir, name, err)
}

// Symlink makes a symlink. Kind Exist.
func (c *Client) Symlink(ctx context.Context, dir eggs.InodeID, name, target string,
	o CreateOptions,
) (Attr, error) {
	err := eggs.CheckName(name)
	switch {
	case err != nil:
	case target == "":
		err = eggs.NotExist
	case len(target) > eggs.MaxSymlink:
		err = eggs.NameTooLong
	default:
		err = c.admit(ctx, dir, "", usage{int64(len(target)), 1}, nil)
	}
	if err != nil {
		return Attr{}, failIn("Symlink", dir, name, err)
	}
	reply, err := c.Shard(ctx, dir.Shard(), &wire.Verb{Verb: &wire.Verb_Symlink{
		Symlink: &wire.Symlink{
			Dir: uint64(dir), Name: name, Target: []byte(target),
			Uid: o.UID, Gid: o.GID, Mtime: int64(o.Mtime),
		},
	}})
	if err != nil {
		return Attr{}, failIn("Symlink", dir, name, err)
	}
	made, err := resultOf[*wire.Result_SymlinkMade](reply, 0)
	if err != nil {
		return Attr{}, failIn("Symlink", dir, name, err)
	}
	t := eggs.Time(made.SymlinkMade.Time)
	a := Attr{
		ID: eggs.InodeID(made.SymlinkMade.Id), Mode: 0o777, UID: o.UID, GID: o.GID,
		Size: int64(len(target)), Mtime: t, Atime: t, Ctime: t, Symlink: target,
	}
	if o.Mtime != 0 {
		a.Mtime = o.Mtime
	}
	return a, nil
}

// Rename renames or replaces: a file a file, a directory an empty directory, within one parent or between two. Kinds
// NotExist, Exist with noReplace, IsDir, NotDir, NotEmpty, and Loop for a directory that would come to lie in itself.
func (c *Client) Rename(ctx context.Context, fromDir eggs.InodeID, from string,
	toDir eggs.InodeID, to string, noReplace bool,
) error {
	err := eggs.CheckName(from)
	if err == nil {
		err = eggs.CheckName(to)
	}
	switch {
	case err != nil:
	case fromDir == toDir && from == to:
		_, err = c.lookupName(ctx, fromDir, from)
		if err == nil && noReplace {
			err = eggs.Exist
		}
	case c.behind != nil && fromDir == toDir && !noReplace: // only the shard decides between rivals for a name
		var ok bool
		if ok, err = c.behind.rename(ctx, fromDir, from, to); ok || err != nil {
			break
		}
		fallthrough
	default:
		fromBelow := false
		if fromDir != toDir {
			fromBelow, err = c.checkMove(ctx, fromDir, from, toDir, to)
		}
		again := err == nil
		for try := 0; again && try < lookupTries; try++ {
			again, err = c.rename(ctx, &wire.RenameFile{
				FromDir: uint64(fromDir), From: from, ToDir: uint64(toDir), To: to, NoReplace: noReplace,
				FromBelow: fromBelow,
			})
		}
	}
	return failIn("Rename", fromDir, from, err)
}

// Exchange gives each of two names in a directory what the other has, whatever it is, at once. Kind NotExist unless
// both are there.
func (c *Client) Exchange(ctx context.Context, dir eggs.InodeID, a, b string) error {
	err := eggs.CheckName(a)
	if err == nil {
		err = eggs.CheckName(b)
	}
	if err == nil {
		_, err = c.Shard(ctx, dir.Shard(), &wire.Verb{Verb: &wire.Verb_Rename{
			Rename: &wire.Rename{Dir: uint64(dir), From: a, To: b, Exchange: true},
		}})
	}
	return failIn("Exchange", dir, a, err)
}

// rename does it in the one way that fits what has the names: a change in one directory is its shard's, others are the
// coordinator's. again: another client's change came first, and another way may fit now.
func (c *Client) rename(ctx context.Context, r *wire.RenameFile) (again bool, err error) {
	dir := eggs.InodeID(r.FromDir)
	within := r.FromDir == r.ToDir
	if within {
		_, err := c.Shard(ctx, dir.Shard(), &wire.Verb{Verb: &wire.Verb_Rename{
			Rename: &wire.Rename{Dir: r.FromDir, From: r.From, To: r.To, NoReplace: r.NoReplace},
		}})
		if r.NoReplace || eggs.KindOf(err) != eggs.Exist {
			return false, err
		}
		// A directory is to replace a directory.
	}
	source, err := c.lookupName(ctx, dir, r.From)
	switch {
	case err != nil:
		return false, err
	case source.Target.IsDir():
		_, err = c.CDC(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_RenameDirectory{
			RenameDirectory: &wire.RenameDirectory{
				FromDir: r.FromDir, From: r.From, Target: uint64(source.Target),
				ToDir: r.ToDir, To: r.To, NoReplace: r.NoReplace, FromBelow: r.FromBelow,
			},
		}})
		c.policy.clear() // the directory inherits from other ones now
		return eggs.KindOf(err) == eggs.Conflict, err
	case within:
		return true, eggs.Conflict
	}
	_, err = c.CDC(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_RenameFile{RenameFile: r}})
	return eggs.KindOf(err) == eggs.CrossDir, err // it is a directory by now
}
