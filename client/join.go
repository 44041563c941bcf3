package client

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Part is a file that Join makes a part of another one.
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
	// joinParts and joinBytes bound what one request joins, so that its entry takes some 50 ms at most. A request may
	// have 1,024 verbs, and a file nearly 700 extended attributes; a span has 4 MiB at least.
	joinParts = 300
	joinBytes = 4 << 30
	joinStuck = 3 // attempts in a row that found nothing changed
	// joinXattr is the extended attribute of a directory in which files are being joined by several requests. No mount
	// shows or accepts this name.
	//
	//	0  1 version, 1
	//	1  8 the id of the file that they become, little end first
	//	9  its cookie
	joinXattr    = "system.eggsfs.join"
	joinVersion1 = 1
)

// Join makes the file name in dir of the contents of other files of dir, in their order, without copying them. The
// other files are gone afterwards. It replaces nothing: Kind Exist when the name is taken by another file than this.
//
// If it fails or the program ends, the same call, with the same parts, goes on where it stopped, within two hours, by
// whichever client. Up to 300 parts and 4 GiB are joined all or none. When several clients do it at the same time, they
// all get the file.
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
	last := int64(-1)
	for stuck := 0; ; {
		if a, done, err := c.joined(ctx, dir, name, parts); done || err != nil {
			return a, err
		}
		j, err := c.beginJoin(ctx, dir, name, parts)
		if err == nil {
			err = j.run(ctx, o)
		}
		switch eggs.KindOf(err) {
		case eggs.NotExist, eggs.Conflict, eggs.Exist, eggs.ReadOnly: // somebody else may be joining them, too
		default:
			if err != nil {
				return Attr{}, err
			}
		}
		if err != nil && (j == nil || j.size == last) {
			if stuck++; stuck == joinStuck {
				return Attr{}, err
			}
		}
		if j != nil {
			last = j.size
		}
	}
}

// joined looks whether the file has its name. It is this one if the first part is gone.
func (c *Client) joined(ctx context.Context, dir eggs.InodeID, name string, parts []Part) (Attr, bool, error) {
	e, err := c.lookup(ctx, dir, name)
	if errors.Is(err, eggs.NotExist) {
		return Attr{}, false, nil
	}
	if err != nil {
		return Attr{}, false, err
	}
	if len(parts) > 0 {
		first, err := c.lookupName(ctx, dir, parts[0].Name)
		if err == nil && first.Target == parts[0].ID {
			return Attr{}, false, eggs.Exist
		}
		if err != nil && !errors.Is(err, eggs.NotExist) {
			return Attr{}, false, err
		}
	}
	return *e.Attr, true, nil
}

// joining is the file under construction that others become.
type joining struct {
	c          *Client
	dir        eggs.InodeID
	name       string
	parts      []Part
	id         eggs.InodeID
	cookie     []byte
	size       int64 // what it has of the parts
	remembered bool  // by the directory, so that another call can go on with it
}

// beginJoin makes the file, or finds the one that an earlier call has begun.
func (c *Client) beginJoin(ctx context.Context, dir eggs.InodeID, name string, parts []Part) (*joining, error) {
	j := &joining{c: c, dir: dir, name: name, parts: parts}
	once := len(j.next()) == len(parts)
	if !once {
		d, err := c.stat(ctx, dir)
		if err != nil {
			return nil, err
		}
		if v := d.Xattrs[joinXattr]; len(v) > 9 && v[0] == joinVersion1 {
			j.id, j.cookie, j.remembered = eggs.InodeID(binary.LittleEndian.Uint64(v[1:])), v[9:], true
			a, err := c.stat(ctx, j.id)
			if err == nil {
				j.size = a.Size
				return j, nil
			}
			if !errors.Is(err, eggs.NotExist) {
				return nil, err
			}
			if err := j.send(ctx, j.forget()); err != nil { // it was left for too long
				return nil, err
			}
			j.remembered = false
		}
	}
	reply, err := c.Shard(ctx, dir.Shard(), &wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{
		Dir: uint64(dir), Name: name,
	}}})
	if err != nil {
		return nil, err
	}
	r, err := resultOf[*wire.Result_Constructed](reply, 0)
	if err != nil {
		return nil, err
	}
	j.id, j.cookie = eggs.InodeID(r.Constructed.Id), r.Constructed.Cookie
	if once {
		return j, nil
	}
	v := binary.LittleEndian.AppendUint64([]byte{joinVersion1}, uint64(j.id))
	err = j.send(ctx, &wire.Verb{Verb: &wire.Verb_SetXattr{SetXattr: &wire.SetXattr{
		Id: uint64(dir), Name: joinXattr, Value: append(v, j.cookie...), Create: true,
	}}})
	if err != nil {
		j.scrap(ctx)
		return nil, err
	}
	j.remembered = true
	return j, nil
}

func (j *joining) send(ctx context.Context, verbs ...*wire.Verb) error {
	_, err := j.c.Shard(ctx, j.dir.Shard(), verbs...)
	return err
}

// forget removes what the directory remembers.
func (j *joining) forget() *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_SetXattr{SetXattr: &wire.SetXattr{
		Id: uint64(j.dir), Name: joinXattr, Remove: true,
	}}}
}

// scrap gives up a file that has nothing yet. If that fails, its deadline does the same.
func (j *joining) scrap(ctx context.Context) {
	err := j.send(ctx, &wire.Verb{Verb: &wire.Verb_Scrap{Scrap: &wire.Scrap{File: uint64(j.id), Cookie: j.cookie}}})
	if err != nil {
		j.c.log.Debug("an abandoned file is left to its deadline", "file", j.id, "err", err)
	}
}

// next returns the parts that the next request joins.
func (j *joining) next() []Part {
	size := int64(0)
	for i, p := range j.parts {
		if size += p.Size; i == joinParts || i > 0 && size > joinBytes {
			return j.parts[:i]
		}
	}
	return j.parts
}

// run joins the parts and links the file with the last of them, in one request if that is enough.
func (j *joining) run(ctx context.Context, o JoinOptions) error {
	at := int64(0)
	for at < j.size && len(j.parts) > 0 {
		at += j.parts[0].Size
		j.parts = j.parts[1:]
	}
	if at != j.size {
		return eggs.E("", eggs.Conflict, "other parts are being joined")
	}
	for {
		some := j.next()
		var verbs []*wire.Verb
		for _, p := range some {
			verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_JoinFile{JoinFile: &wire.JoinFile{
				File: uint64(j.id), Cookie: j.cookie, Offset: uint64(at),
				Dir: uint64(j.dir), Name: p.Name, Target: uint64(p.ID),
			}}})
			at += p.Size
		}
		j.parts = j.parts[len(some):]
		if len(j.parts) == 0 {
			verbs = append(verbs, j.linkVerbs(o)...)
		}
		err := j.send(ctx, verbs...)
		if err != nil && !j.remembered && eggs.KindOf(err) != eggs.Indeterminate {
			j.scrap(ctx)
		}
		if err != nil || len(j.parts) == 0 {
			return err
		}
		j.size = at
	}
}

// linkVerbs give the file its attributes and its name.
func (j *joining) linkVerbs(o JoinOptions) []*wire.Verb {
	set := &wire.SetAttr{
		Id: uint64(j.id), Cookie: j.cookie, Set: setMode | setUID | setGID, Mode: o.Mode, Uid: o.UID, Gid: o.GID,
	}
	if o.Mtime != 0 {
		set.Set, set.Mtime = set.Set|setMtime, int64(o.Mtime)
	}
	verbs := []*wire.Verb{{Verb: &wire.Verb_SetAttr{SetAttr: set}}}
	if o.Xattrs != nil {
		all := o.Xattrs(j.id)
		for _, name := range slices.Sorted(maps.Keys(all)) {
			verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_SetXattr{SetXattr: &wire.SetXattr{
				Id: uint64(j.id), Cookie: j.cookie, Name: name, Value: all[name],
			}}})
		}
	}
	if j.remembered {
		verbs = append(verbs, j.forget())
	}
	return append(verbs, &wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: &wire.LinkFile{
		File: uint64(j.id), Cookie: j.cookie, Dir: uint64(j.dir), Name: j.name, IfAbsent: true,
	}}})
}
