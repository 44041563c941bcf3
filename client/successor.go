package client

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Succession says which version of a changeable file a new one takes the place of.
type Succession struct {
	First    eggs.InodeID // the first version: a mount shows all under its inode number
	Follows  eggs.InodeID // the version that this one was made from; 0: there was none
	Replaces eggs.InodeID // what must have the name at Close: Kind Conflict; 0: any
	New      bool         // nothing may have the name at Close: Kind Exist
}

// Successor is a Writer whose file can be the next version of another one. The writers of a Client are.
type Successor interface {
	Writer
	Succeed(s Succession)
}

// Pinner is a Writer whose id can be kept from other files. The writers of a Client are.
type Pinner interface {
	Writer
	// Pin says that the id stays in use, as an inode number, even if this writer is given up or fails.
	Pin()
}

// Tracker is an API that knows what became of a changeable file. A Client is.
type Tracker interface {
	// Moved reports whether the file with that first version has left a name for another one. It reports false of a
	// file that was removed or replaced there.
	Moved(ctx context.Context, dir eggs.InodeID, name string, first eggs.InodeID) (bool, error)
}

var (
	_ Successor = (*writer)(nil)
	_ Pinner    = (*writer)(nil)
	_ Tracker   = (*Client)(nil)
)

const (
	// firstXattr is the hidden attribute by which a version knows the first one.
	//
	//	0  1 version, 1
	//	1  8 the file's id, little end first: a mount of the first release gives attributes to what replaces a file
	//	9  8 the first version's
	firstXattr      = hiddenPrefix + "first"
	firstVersion1   = 1
	firstValueBytes = 17
)

// Succeed says of what the file is the next version, before Close. Close fails with Kind TooLarge if a version after
// the first has more than MaxChangeableXattrBytes of extended attributes.
func (w *writer) Succeed(s Succession) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.succession = s
}

// Pin keeps the id from other files.
func (w *writer) Pin() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pinned = true
}

// Moved looks for the file in the past of the name. One of which nothing is left there may have been moved.
func (c *Client) Moved(ctx context.Context, dir eggs.InodeID, name string, first eggs.InodeID) (bool, error) {
	versions, err := c.Versions(ctx, dir, name)
	if err != nil {
		return true, ignoreNotExist(err)
	}
	for _, v := range slices.Backward(versions) {
		if v.Attr != nil && !v.Unfinished() && cmp.Or(v.Attr.First, v.Target) == first {
			return v.To == 0 || !v.Owned || v.changed, nil
		}
	}
	return true, nil
}

// strict reports whether Close has to find a certain version, or none, behind the name.
func (w *writer) strict() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.successor != 0 || w.succession.Replaces != 0 || w.succession.New
}

// succeed adds to the verb that links the file what it follows. mu is held.
func (w *writer) succeed(v *wire.LinkFile) {
	s := w.succession
	v.Follows = uint64(s.Follows)
	v.IfAbsent = v.IfAbsent || s.New
	if s.Replaces != 0 {
		v.Replaces = uint64(s.Replaces)
	}
}

// firstValue is what a version remembers of the first one; nil: it is the first. mu is held.
func (w *writer) firstValue() []byte {
	first := w.succession.First
	if first == 0 || first == w.id {
		return nil
	}
	return firstValueOf(w.id, first)
}

// firstOf returns the first version of a file, 0 when it is that itself.
func firstOf(a *wire.Attr) eggs.InodeID {
	b := a.Xattrs[firstXattr]
	if len(b) != firstValueBytes || b[0] != firstVersion1 || binary.LittleEndian.Uint64(b[1:]) != a.Id {
		return 0
	}
	first := eggs.InodeID(binary.LittleEndian.Uint64(b[9:]))
	if first.Kind() != eggs.KindFile {
		return 0
	}
	return first
}

// identity returns what gives a version of a changeable file an inode number of its own, when it comes back under the
// name as. A mount takes what has one number for one file, and that file may live on under any name. nil: the version
// has its own, or takes the place of its file.
func (c *Client) identity(ctx context.Context, dir eggs.InodeID, v Version, as string) (*wire.Verb, error) {
	if v.Target.Kind() != eggs.KindFile || v.Attr == nil || !v.Owned {
		return nil, nil
	}
	related := v.Attr.First != 0 || v.changed
	if !related && as == v.Name {
		return nil, nil
	}
	e, err := c.Lookup(ctx, dir, v.Name)
	if ignoreNotExist(err) != nil {
		return nil, err
	}
	there := e.Attr != nil && cmp.Or(e.Attr.First, e.Target) == cmp.Or(v.Attr.First, v.Target)
	if there && as == v.Name || !there && !related {
		return nil, nil
	}
	reply, err := c.Shard(ctx, v.Target.Shard(), spendVerbs(0)...)
	if err != nil {
		return nil, err
	}
	spent, err := resultOf[*wire.Result_Constructed](reply, 0)
	if err != nil {
		return nil, err
	}
	return &wire.Verb{Verb: &wire.Verb_SetXattr{SetXattr: &wire.SetXattr{
		Id: uint64(v.Target), Name: firstXattr, Value: firstValueOf(v.Target, eggs.InodeID(spent.Constructed.Id)),
	}}}, nil
}

func ignoreNotExist(err error) error {
	if errors.Is(err, eggs.NotExist) {
		return nil
	}
	return err
}

func firstValueOf(id, first eggs.InodeID) []byte {
	b := binary.LittleEndian.AppendUint64([]byte{firstVersion1}, uint64(id))
	return binary.LittleEndian.AppendUint64(b, uint64(first))
}
