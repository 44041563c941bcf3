package client

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"maps"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Part is a file that Join concatenates with others.
type Part struct {
	Name string
	ID   eggs.InodeID
	Size int64
}

// JoinOptions are the attributes of a joined file.
type JoinOptions struct {
	CreateOptions
	Xattrs func(id eggs.InodeID) map[string][]byte // nil: none
}

const (
	// joinParts and joinBytes bound what one request joins, so that its log entry is applied in about 50 ms. A request
	// may have 1,024 verbs, and a file nearly 700 extended attributes; a span has 4 MiB at least.
	joinParts     = 300
	joinBytes     = 4 << 30
	maxJoinStalls = 3 // attempts in a row without progress
	// joinXattr is the extended attribute of a directory in which files are being joined by several requests. No mount
	// shows or accepts this name.
	//
	//	0  1 version, 1
	//	1  8 the id of the file under construction, little-endian
	//	9  its cookie
	joinXattr    = "system.eggsfs.join"
	joinVersion1 = 1
)

// Join creates the file name in dir by concatenating other files of dir, without copying their data. The parts are
// removed. It replaces nothing: Kind Exist if a different file has the name.
//
// After a failure or a crash, any client can resume it within two hours by repeating the call with the same parts. Up
// to 300 parts and 4 GiB are joined atomically. Concurrent identical calls all return the same file. A
// directory has one larger join at a time: another fails with Kind Conflict until the first is done or has expired,
// unless its own leading parts are gone and have the same total size as those joined so far.
//
// Between the requests of a larger join, no snapshot policy protects the parts. With a key of the role client it
// therefore fails with Kind Permission, before it changes any part, unless dir's own snapshot policy keeps nothing.
func (c *Client) Join(ctx context.Context, dir eggs.InodeID, name string, parts []Part, o JoinOptions) (Attr, error) {
	a, err := c.join(ctx, dir, name, parts, o)
	return a, failIn("Join", dir, name, err)
}

func (c *Client) join(ctx context.Context, dir eggs.InodeID, name string, parts []Part, o JoinOptions) (Attr, error) {
	if err := eggs.CheckName(name); err != nil {
		return Attr{}, err
	}
	permissions, err := c.inherited(ctx, dir, o.CreateOptions, false)
	if err != nil {
		return Attr{}, err
	}
	last := int64(-1)
	for stuck := 0; ; {
		if a, done, err := c.joined(ctx, dir, name, parts); done || err != nil {
			return a, err
		}
		j, err := c.beginJoin(ctx, dir, name, parts)
		if err == nil {
			err = j.run(ctx, o, permissions)
		}
		switch eggs.KindOf(err) {
		case eggs.NotExist, eggs.Conflict, eggs.Exist, eggs.ReadOnly: // another client may be joining them too
		default:
			if err != nil {
				return Attr{}, err
			}
		}
		if err != nil && (j == nil || j.size == last) {
			if stuck++; stuck == maxJoinStalls {
				return Attr{}, err
			}
		}
		if j != nil {
			last = j.size
		}
	}
}

// joined reports whether the join is complete: the name exists, and the first part does not.
func (c *Client) joined(ctx context.Context, dir eggs.InodeID, name string, parts []Part) (Attr, bool, error) {
	e, err := c.direct.lookup(ctx, dir, name)
	if errors.Is(err, eggs.NotExist) {
		return Attr{}, false, nil
	}
	if err != nil {
		return Attr{}, false, err
	}
	if len(parts) > 0 {
		if there, err := c.hasPart(ctx, dir, parts[0]); there || err != nil {
			return Attr{}, false, cmp.Or(err, error(eggs.Exist))
		}
	}
	return *e.Attr, true, nil
}

// hasPart reports whether a part is still in its directory.
func (c *Client) hasPart(ctx context.Context, dir eggs.InodeID, p Part) (bool, error) {
	e, err := c.direct.lookupName(ctx, dir, p.Name)
	if errors.Is(err, eggs.NotExist) {
		return false, nil
	}
	return err == nil && e.Target == p.ID, err
}

// joinTarget is the file under construction to which the parts are appended.
type joinTarget struct {
	c        *Client
	dir      eggs.InodeID
	name     string
	parts    []Part
	id       eggs.InodeID
	cookie   []byte
	size     int64 // bytes joined so far
	recorded bool  // in joinXattr, so that another call can resume
}

// beginJoin constructs the file, or finds the one that an earlier call has begun.
func (c *Client) beginJoin(ctx context.Context, dir eggs.InodeID, name string, parts []Part) (*joinTarget, error) {
	j := &joinTarget{c: c, dir: dir, name: name, parts: parts}
	if !IsAtomicJoin(parts) {
		d, err := c.direct.stat(ctx, dir)
		if err != nil {
			return nil, err
		}
		if v := d.Xattrs[joinXattr]; len(v) > 9 && v[0] == joinVersion1 {
			j.id, j.cookie, j.recorded = eggs.InodeID(binary.LittleEndian.Uint64(v[1:])), v[9:], true
			a, err := c.direct.stat(ctx, j.id)
			if err == nil {
				j.size = a.Size
				return j, nil
			}
			if !errors.Is(err, eggs.NotExist) {
				return nil, err
			}
			if err := j.c.apply(ctx, j.dir, removeXattrVerb(j.dir, joinXattr)); err != nil { // it has expired
				return nil, err
			}
			j.recorded = false
		}
	}
	reply, err := c.Shard(ctx, dir.Shard(), constructVerb(&wire.Construct{
		Dir: uint64(dir), Name: name,
	}))
	if err != nil {
		return nil, err
	}
	r, err := resultOf(reply, 0, (*wire.Result).GetConstructed)
	if err != nil {
		return nil, err
	}
	j.id, j.cookie = eggs.InodeID(r.Id), r.Cookie
	return j, nil
}

// scrap discards a file that is still empty. If that fails, the file expires at its deadline.
func (j *joinTarget) scrap(ctx context.Context) {
	err := j.c.apply(ctx, j.dir, scrapVerb(j.id, j.cookie))
	if err != nil {
		j.c.log.Debug("an abandoned file is left to its deadline", "file", j.id, "err", err)
	}
}

// firstRequest returns as many of the first parts as one request joins.
func firstRequest(parts []Part) []Part {
	size := int64(0)
	for i, p := range parts {
		if size += p.Size; i == joinParts || i > 0 && size > joinBytes {
			return parts[:i]
		}
	}
	return parts
}

// joinVerbs append parts of dir to a file under construction that has some size. It also returns the new size.
func joinVerbs(file eggs.InodeID, cookie []byte, size int64, dir eggs.InodeID, parts []Part) ([]*wire.Verb, int64) {
	var verbs []*wire.Verb
	for _, p := range parts {
		verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_JoinFile{JoinFile: &wire.JoinFile{
			File: uint64(file), Cookie: cookie, Offset: uint64(size),
			Dir: uint64(dir), Name: p.Name, Target: uint64(p.ID),
		}}})
		size += p.Size
	}
	return verbs, size
}

// run joins the parts and links the file with the last of them, in one request if that is enough.
func (j *joinTarget) run(ctx context.Context, o JoinOptions, permissions Permissions) error {
	at := int64(0)
	for at < j.size && len(j.parts) > 0 {
		// The sizes alone may agree with those of other parts. A part that the file has is gone from the directory.
		if there, err := j.c.hasPart(ctx, j.dir, j.parts[0]); err != nil {
			return err
		} else if there {
			break
		}
		at += j.parts[0].Size
		j.parts = j.parts[1:]
	}
	if at != j.size {
		return eggs.E("", eggs.Conflict, "other parts are being joined")
	}
	for {
		some := firstRequest(j.parts)
		verbs, size := joinVerbs(j.id, j.cookie, j.size, j.dir, some)
		j.parts = j.parts[len(some):]
		if len(j.parts) == 0 {
			verbs = append(verbs, j.linkVerbs(o, permissions)...)
		} else if !j.recorded {
			verbs = append(verbs, j.recordVerb())
		}
		err := j.c.apply(ctx, j.dir, verbs...)
		if err != nil && !j.recorded && eggs.KindOf(err) != eggs.Indeterminate {
			j.scrap(ctx)
		}
		if err != nil || len(j.parts) == 0 {
			return err
		}
		j.size, j.recorded = size, true
	}
}

// recordVerb sets joinXattr. It goes with the first parts, so a call that finds them gone leaves no record.
func (j *joinTarget) recordVerb() *wire.Verb {
	v := binary.LittleEndian.AppendUint64([]byte{joinVersion1}, uint64(j.id))
	return xattrVerb(&wire.SetXattr{Id: uint64(j.dir), Name: joinXattr, Value: append(v, j.cookie...), Create: true})
}

// linkVerbs give the file its attributes and its name.
func (j *joinTarget) linkVerbs(o JoinOptions, p Permissions) []*wire.Verb {
	set := &wire.SetAttr{
		Id: uint64(j.id), Cookie: j.cookie, Set: setMode | setUID | setGID, Mode: p.Mode, Uid: o.UID, Gid: p.GID,
	}
	if o.Mtime != 0 {
		set.Set, set.Mtime = set.Set|setMtime, int64(o.Mtime)
	}
	xattrs := maps.Collect(maps.All(p.ACLs))
	if o.Xattrs != nil {
		maps.Copy(xattrs, o.Xattrs(j.id))
	}
	verbs := append([]*wire.Verb{setAttrVerb(set)}, xattrVerbs(uint64(j.id), j.cookie, xattrs)...)
	if j.recorded {
		verbs = append(verbs, removeXattrVerb(j.dir, joinXattr))
	}
	return append(verbs, linkVerb(&wire.LinkFile{
		File: uint64(j.id), Cookie: j.cookie, Dir: uint64(j.dir), Name: j.name, IfAbsent: true,
	}))
}
