package lease

// LocalChange is a change by the holder itself that is in flight.
type LocalChange[A any] struct {
	c       *Cache[A]
	touched []Touch
	events  []uint64 // of the marks
	applied bool     // it is already applied to the cache
	in      uint64   // the directory, if applied
	Request
}

// Change begins a change. What it touches is invalid until End. It must be called before the request is sent.
func (c *Cache[A]) Change(touched []Touch) *LocalChange[A] {
	c.mu.Lock()
	defer c.mu.Unlock()
	o := c.begin(touched)
	for _, t := range touched {
		c.invalidate(t)
	}
	return o
}

// Touched lists what the change modifies.
func (o *LocalChange[A]) Touched() []Touch { return o.touched }

// Dir returns the directory under whose lease the change was applied locally.
func (o *LocalChange[A]) Dir() uint64 { return o.in }

// begin marks what a change modifies. mu is held.
func (c *Cache[A]) begin(touched []Touch) *LocalChange[A] {
	c.events++
	c.pending++
	o := &LocalChange[A]{c: c, touched: touched, events: make([]uint64, len(touched))}
	o.Request = Request{c.events, c.now()}
	for i, t := range touched {
		m := c.mark(t)
		m.changes++
		m.event, o.events[i] = c.events, c.events
		if isName(t.Name) {
			c.mark(timesOf(t.Inode)).changes++
		}
	}
	return o
}

// invalidate invalidates a name or the attributes of an inode. mu is held.
func (c *Cache[A]) invalidate(t Touch) {
	d := c.dirs[t.Inode]
	switch {
	case d != nil && t.Name != "":
		c.setUnknown(d, t.Name)
	case d != nil:
		d.attr = nil
	case t.Name == "":
		if n := c.files[t.Inode]; n != nil {
			n.forgetAttr()
		}
	}
}

// Outcome is the result of a change, as the leader returned it under a lease.
type Outcome[A any] struct {
	Epoch
	Dir uint64 // the directory of Names

	Exclusive, WriteBehind bool // see Reply
	Names                  []Entry[A]
	Attrs                  map[uint64]*A // of directories, and of files whose names are not among Names
}

// End ends a change. If out is nil, what the change touched stays invalid.
func (o *LocalChange[A]) End(out *Outcome[A]) {
	o.c.mu.Lock()
	defer o.c.mu.Unlock()
	o.end(out)
}

// end is End for a caller that holds mu.
func (o *LocalChange[A]) end(out *Outcome[A]) {
	c := o.c
	defer c.ended()
	c.events++
	unraced := map[Touch]bool{}
	for i, t := range o.touched {
		m := c.marks[t]
		m.changes--
		unraced[t] = m.changes == 0 && m.event == o.events[i] // no other change of it overlapped
		m.event = c.events
		if isName(t.Name) {
			times := c.mark(timesOf(t.Inode))
			times.changes--
			times.event = c.events
		}
	}
	if out != nil && (c.extend(o.Request, out.Epoch) == nil || o.event < c.sweptAt) {
		out = nil
	}
	if o.applied {
		o.endApplied(out, unraced)
		return
	}
	for _, t := range o.touched {
		if out != nil && out.Attrs[t.Inode] != nil && !c.staleAttr(o.Request, t.Inode, unraced) {
			continue
		}
		c.mark(Touch{Inode: t.Inode}).event = c.events // the outcomes of other changes in flight may be older
		if d := c.dirs[t.Inode]; d != nil {
			d.attr = nil
		}
	}
	if out == nil {
		return
	}
	if d, _ := c.dir(out.Dir); d != nil && !c.stale(o.Request, recalled(out.Dir)) {
		d.exclusive = d.exclusive || out.Exclusive
		d.writeBehind = d.writeBehind || out.WriteBehind
		for _, e := range out.Names {
			if !unraced[Touch{Inode: out.Dir, Name: e.Name}] {
				continue
			}
			if e.Attr != nil && c.staleAttr(o.Request, e.Target, unraced) {
				e.Attr = nil
			}
			c.set(d, e)
		}
	}
	for id, a := range out.Attrs {
		if c.staleAttr(o.Request, id, unraced) {
			continue
		}
		// The leader recalls a file only from those with a lease in its shard. So the lease must be of that shard, and
		// predate this change.
		if n := c.files[id]; n != nil && n.dir.in == out.Group && n.dir.since < o.event {
			n.Attr = a
		}
		if d, _ := c.dir(id); d != nil && c.ctime(a) >= d.observed && (d.attr == nil || c.ctime(a) > c.ctime(d.attr)) {
			d.attr = a // of concurrent changes of names, the last one determines the times
		}
	}
}

// staleAttr reports whether an inode's attributes in the outcome of a change may already be outdated. mu is held.
func (c *Cache[A]) staleAttr(q Request, id uint64, unraced map[Touch]bool) bool {
	attr := Touch{Inode: id}
	if ours, is := unraced[attr]; is && !ours || !is && c.stale(q, attr) {
		return true
	}
	return c.stale(q, recalled(id))
}
