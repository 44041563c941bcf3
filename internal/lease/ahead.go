package lease

import "eggsfs/eggs"

// The holder of an exclusive lease may show a change before the leader has it, since nobody else is told anything of
// the directory before the holder has sent what it shows.

// Plan says what a change makes of a directory.
type Plan[A any] struct {
	Names []Entry[A] // without a Target: the name is free
	Attr  *A         // of the directory
	Born  bool       // the change makes the file of the first name
}

// Ahead shows a change of names of one directory. plan gets what the names are and the directory's attributes, and
// returns nil if the change can't be made so. Ahead returns nil in that case, and when the lease is not exclusive, or
// does not tell of all these names; Lapsed when it must be renewed first.
func (c *Cache[A]) Ahead(
	dir uint64, names []string, plan func(now []Entry[A], attr A) *Plan[A],
) (*OwnChange[A], Answer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d, g := c.dir(dir)
	if d == nil || !d.behind || d.attr == nil || g.sealed {
		return nil, Unknown
	}
	now, touched := make([]Entry[A], len(names)), make([]Touch, len(names))
	for i, of := range names {
		now[i], touched[i] = Entry[A]{Name: of, Hash: eggs.NameHash(of)}, Touch{dir, of}
		switch n := d.names[of]; {
		case n != nil && n.unknown, n == nil && now[i].Hash > d.listed:
			return nil, Unknown
		case n != nil:
			now[i] = n.Entry
		}
	}
	if known, _ := c.trusted(d, g); known != Known {
		return nil, known
	}
	p := plan(now, *d.attr)
	if p == nil {
		return nil, Known
	}
	o := c.begin(touched)
	o.ahead, o.in = true, dir
	for i, e := range p.Names {
		was := c.files[e.Target]
		c.set(d, e)
		switch n := d.names[e.Name]; {
		case n == nil || n.Target == 0:
		case p.Born && i == 0:
			n.born = c.now()
		case was != nil:
			n.born = was.born
		}
	}
	d.attr = p.Attr
	return o, Known
}

// Done ends a change that another group has made, with what that made of the name. It is as good as an answer of the
// leader while the lease is exclusive. after returns the directory's attributes after the change, nil if they are not
// known.
func (o *OwnChange[A]) Done(e Entry[A], after func(A) *A) {
	c := o.c
	c.mu.Lock()
	defer c.mu.Unlock()
	in := o.touched[0].Inode
	d, _ := c.dir(in)
	if d == nil || !d.exclusive || d.attr == nil || c.doubtful(o.Question, recalled(in)) {
		o.end(nil)
		return
	}
	attr := after(*d.attr)
	o.end(nil)
	d.attr = attr
	if c.marks[o.touched[0]] == nil || c.marks[o.touched[0]].changes == 0 {
		c.set(d, e)
	}
}

// AttrAhead shows a change of attributes: of a directory, or of a file that nobody else knows. plan returns nil if they
// can't be changed so. It returns as Ahead does.
func (c *Cache[A]) AttrAhead(id uint64, plan func(A) *A) (*OwnChange[A], Answer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d, g := c.dir(id)
	n := c.files[id]
	switch {
	case d != nil && d.behind && d.attr != nil:
	case n != nil && n.born > 0 && c.now()-n.born < BirthTime && n.Attr != nil && n.dir.behind:
		if d, g = c.dir(n.dir.id); d != n.dir {
			return nil, Unknown
		}
	default:
		return nil, Unknown
	}
	if g.sealed {
		return nil, Unknown
	}
	if known, _ := c.trusted(d, g); known != Known {
		return nil, known
	}
	at := &d.attr
	if d.id != id {
		at = &n.Attr
	}
	a := plan(**at)
	if a == nil {
		return nil, Known
	}
	o := c.begin([]Touch{{Inode: id}})
	o.ahead, o.in = true, d.id
	*at = a
	return o, Known
}

// Amend changes what a change that is shown, and not sent yet, makes of an inode's attributes. It reports false if they
// are not shown any more.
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

// MayShow reports whether changes of a directory may be shown before they are sent.
func (c *Cache[A]) MayShow(dir uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	d, g := c.dir(dir)
	return d != nil && d.behind && !g.sealed
}

// settle ends a change that was shown before. out is what the leader made of it, nil when that is not known: then the
// leader is asked. What later changes show stays. mu is held.
func (o *OwnChange[A]) settle(out *Outcome[A], sure map[Touch]bool) {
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
			n.Attr = nil
		case out == nil || isName(t.Name) || !last(t):
		case n != nil && out.Attrs[t.Inode] != nil:
			n.Attr = out.Attrs[t.Inode]
		}
	}
	if out == nil {
		return
	}
	if d, _ := c.dir(out.Dir); d != nil && !c.doubtful(o.Question, recalled(out.Dir)) {
		for _, e := range out.Names {
			if !sure[Touch{out.Dir, e.Name}] && !last(Touch{out.Dir, e.Name}) {
				continue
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
