package lease

import "eggsfs/eggs"

// The holder of an exclusive lease may apply a change to its cache before the leader has it, since no other client can
// read the directory until the holder has flushed its changes.

// Plan is the effect of a change on a directory.
type Plan[A any] struct {
	Names   []Entry[A] // without a Target: the name is free
	Attr    *A         // of the directory
	Creates bool       // the change creates the file of the first name
}

// ApplyLocally applies a change of names in one directory to the cache. plan gets the current entries and the
// directory's attributes, and returns nil if the change cannot be deferred. ApplyLocally then returns nil and Hit. It
// returns nil and Miss if the lease does not allow write-behind or a name is not cached, and Expired if the lease must
// be renewed first.
func (c *Cache[A]) ApplyLocally(
	dir uint64, names []string, plan func(now []Entry[A], attr A) *Plan[A],
) (*LocalChange[A], State) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d, g := c.dir(dir)
	if d == nil || !d.writeBehind || d.attr == nil || g.sealed {
		return nil, Miss
	}
	now, touched := make([]Entry[A], len(names)), make([]Touch, len(names))
	for i, of := range names {
		now[i], touched[i] = Entry[A]{Name: of, Hash: eggs.NameHash(of)}, Touch{Inode: dir, Name: of}
		switch n := d.names[of]; {
		case n != nil && n.unknown, n == nil && now[i].Hash > d.listed:
			return nil, Miss
		case n != nil:
			now[i] = n.Entry
		}
	}
	if state, _ := c.trusted(d, g); state != Hit {
		return nil, state
	}
	p := plan(now, *d.attr)
	if p == nil {
		return nil, Hit
	}
	o := c.begin(touched)
	o.applied, o.in = true, dir
	for i, e := range p.Names {
		was := c.files[e.Target]
		c.set(d, e)
		switch n := d.names[e.Name]; {
		case n == nil || n.Target == 0:
		case p.Creates && i == 0:
			n.created, n.Home = c.now(), 0
		case was != nil:
			n.created = was.created
		}
	}
	d.attr = p.Attr
	return o, Hit
}

// EndTransaction ends a change that the coordinator has committed, given the resulting entry. Under an exclusive lease
// that is as good as a reply of the leader. after returns the directory's new attributes, or nil if they are unknown.
//
// Under a shared lease only a new name is cached, and only if the lease has lasted since before the request: any other
// client's change of the name would have recalled it. The same holds for the directory's attributes.
func (o *LocalChange[A]) EndTransaction(e Entry[A], after func(A) *A) {
	c := o.c
	c.mu.Lock()
	defer c.mu.Unlock()
	in := o.touched[0].Inode
	d, _ := c.dir(in)
	if d == nil || c.stale(o.Request, recalled(in)) {
		o.end(nil)
		return
	}
	if !d.exclusive || d.attr == nil {
		m := c.marks[o.touched[0]]
		current := e.Target != 0 && d.since < o.event && m.changes == 1 && m.event == o.events[0]
		var attr *A // known if no other change of the directory has overlapped
		if times := c.marks[timesOf(in)]; current && d.attr != nil && times.changes == 1 && times.event < o.event &&
			!c.stale(o.Request, Touch{Inode: in}) {
			attr = after(*d.attr)
		}
		if o.end(nil); current {
			d.attr = attr
			c.set(d, e)
		}
		return
	}
	attr := after(*d.attr)
	o.end(nil)
	d.attr = attr
	if c.marks[o.touched[0]] == nil || c.marks[o.touched[0]].changes == 0 {
		c.set(d, e)
	}
}

// isNew reports whether this client has created a file within BirthTime.
func (c *Cache[A]) isNew(n *name[A]) bool { return n.created > 0 && c.now()-n.created < BirthTime }

// HomeOf returns the directory whose exclusive lease lets this client change the attributes of an older file locally.
// It returns 0 if there is none, or if the file is new.
func (c *Cache[A]) HomeOf(file uint64) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.files[file]; n != nil && n.Home == n.dir.id && !c.isNew(n) {
		return n.Home
	}
	return 0
}

// ApplyAttrLocally is ApplyLocally for the attributes of a directory or a new file. With older, it also accepts a file
// whose name is in its home.
func (c *Cache[A]) ApplyAttrLocally(id uint64, older bool, plan func(A) *A) (*LocalChange[A], State) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d, g := c.dir(id)
	n := c.files[id]
	switch {
	case d != nil && d.writeBehind && d.attr != nil:
	case n != nil && (c.isNew(n) || older && n.Home == n.dir.id) && n.Attr != nil && n.dir.writeBehind:
		if d, g = c.dir(n.dir.id); d != n.dir {
			return nil, Miss
		}
	default:
		return nil, Miss
	}
	if g.sealed {
		return nil, Miss
	}
	if state, _ := c.trusted(d, g); state != Hit {
		return nil, state
	}
	at := &d.attr
	if d.id != id {
		at = &n.Attr
	}
	a := plan(**at)
	if a == nil {
		return nil, Hit
	}
	o := c.begin([]Touch{{Inode: id}})
	o.applied, o.in = true, d.id
	*at = a
	return o, Hit
}

// Amend updates the cached attributes of an inode for a pending change that is not sent yet. It returns false if they
// are no longer cached.
func (c *Cache[A]) Amend(id uint64, plan func(A) *A) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	var at **A
	if d := c.dirs[id]; d != nil {
		at = &d.attr
	} else if n := c.files[id]; n != nil {
		at = &n.Attr
	}
	if at == nil || *at == nil {
		return false
	}
	a := plan(**at)
	if a != nil {
		*at = a
	}
	return a != nil
}

// CanApplyLocally reports whether changes of a directory may be applied before they are sent.
func (c *Cache[A]) CanApplyLocally(dir uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	d, g := c.dir(dir)
	return d != nil && d.writeBehind && !g.sealed
}

// endApplied ends a change that was applied locally. If out is nil, it invalidates what the change touched. The effects
// of later pending changes are kept. mu is held.
func (o *LocalChange[A]) endApplied(out *Outcome[A], unraced map[Touch]bool) {
	c := o.c
	last := func(t Touch) bool { return c.mark(t).changes == 0 }
	for _, t := range o.touched {
		d, _ := c.dir(t.Inode)
		switch n := c.files[t.Inode]; {
		case out == nil && isName(t.Name):
			if d != nil {
				c.setUnknown(d, t.Name)
				d.attr = nil
			}
		case out == nil && d != nil:
			d.attr = nil
		case out == nil && n != nil:
			n.forgetAttr()
		case out == nil || isName(t.Name) || !last(t):
		case n != nil && out.Attrs[t.Inode] != nil && n.Attr != nil && !c.stale(o.Request, recalled(t.Inode)):
			n.Attr = out.Attrs[t.Inode]
		}
	}
	if out == nil {
		return
	}
	if d, _ := c.dir(out.Dir); d != nil && !c.stale(o.Request, recalled(out.Dir)) {
		for _, e := range out.Names {
			if !unraced[Touch{Inode: out.Dir, Name: e.Name}] && !last(Touch{Inode: out.Dir, Name: e.Name}) {
				continue
			}
			if c.stale(o.Request, recalled(e.Target)) { // the recall has overtaken this reply
				e.Attr, e.Home = nil, 0
			}
			n := d.names[e.Name]
			if n != nil && n.Target == e.Target && (e.Attr == nil || !last(Touch{Inode: e.Target})) {
				e.Attr = n.Attr
			}
			c.set(d, e)
		}
	}
	for id, a := range out.Attrs {
		d, _ := c.dir(id)
		if d == nil {
			continue
		}
		if last(timesOf(id)) && last(Touch{Inode: id}) && d.attr != nil && c.ctime(a) > c.ctime(d.attr) {
			d.attr = a
		}
	}
}
