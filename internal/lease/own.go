package lease

// OwnChange is a change by the holder that is on its way.
type OwnChange[A any] struct {
	c       *Cache[A]
	touched []Touch
	events  []uint64 // of the marks
	ahead   bool     // the cache shows it already
	in      uint64   // the directory, if ahead
	Question
}

// Change begins a change. What it touches is unknown until End. It must be called before the request is sent.
func (c *Cache[A]) Change(touched []Touch) *OwnChange[A] {
	c.mu.Lock()
	defer c.mu.Unlock()
	o := c.begin(touched)
	for _, t := range touched {
		c.doubt(t)
	}
	return o
}

// Touched lists what the change is about.
func (o *OwnChange[A]) Touched() []Touch { return o.touched }

// In returns the directory whose lease has let the change be shown before.
func (o *OwnChange[A]) In() uint64 { return o.in }

// begin marks what a change is about. mu is held.
func (c *Cache[A]) begin(touched []Touch) *OwnChange[A] {
	c.events++
	c.pending++
	o := &OwnChange[A]{c: c, touched: touched, events: make([]uint64, len(touched))}
	o.Question = Question{c.events, c.now()}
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

// doubt makes something unknown. mu is held.
func (c *Cache[A]) doubt(t Touch) {
	d := c.dirs[t.Inode]
	switch {
	case d != nil && t.Name != "":
		c.setUnknown(d, t.Name)
	case d != nil:
		d.attr = nil
	case t.Name == "":
		if n := c.files[t.Inode]; n != nil {
			n.Attr = nil
		}
	}
}

// Outcome is what the leader told of a change under a lease.
type Outcome[A any] struct {
	Stand
	Dir uint64 // whose names these are

	Exclusive, Behind bool // see Told
	Names             []Entry[A]
	Attrs             map[uint64]*A // of directories, and of files whose names are not among Names
}

// End ends a change. out is nil when the leader told nothing. Then it is asked for what was touched.
func (o *OwnChange[A]) End(out *Outcome[A]) {
	o.c.mu.Lock()
	defer o.c.mu.Unlock()
	o.end(out)
}

// end is End for a caller that holds mu.
func (o *OwnChange[A]) end(out *Outcome[A]) {
	c := o.c
	defer c.ended()
	c.events++
	sure := map[Touch]bool{}
	for i, t := range o.touched {
		m := c.marks[t]
		m.changes--
		sure[t] = m.changes == 0 && m.event == o.events[i] // no other change of the same came in between
		m.event = c.events
		if isName(t.Name) {
			times := c.mark(timesOf(t.Inode))
			times.changes--
			times.event = c.events
		}
	}
	if out != nil && (c.stand(o.Question, out.Stand) == nil || o.event < c.forgotten) {
		out = nil
	}
	if o.ahead {
		o.settle(out, sure)
		return
	}
	for _, t := range o.touched {
		if out != nil && out.Attrs[t.Inode] != nil && !c.staleAttr(o.Question, t.Inode, sure) {
			continue
		}
		c.mark(Touch{Inode: t.Inode}).event = c.events // what other changes on their way tell may be older
		if d := c.dirs[t.Inode]; d != nil {
			d.attr = nil
		}
	}
	if out == nil {
		return
	}
	if d, _ := c.dir(out.Dir); d != nil && !c.doubtful(o.Question, recalled(out.Dir)) {
		d.exclusive = d.exclusive || out.Exclusive
		d.behind = d.behind || out.Behind
		for _, e := range out.Names {
			if !sure[Touch{out.Dir, e.Name}] {
				continue
			}
			if e.Attr != nil && c.staleAttr(o.Question, e.Target, sure) {
				e.Attr = nil
			}
			c.set(d, e)
		}
	}
	for id, a := range out.Attrs {
		if c.staleAttr(o.Question, id, sure) {
			continue
		}
		// The leader tells only who has a lease of later changes of a file. So the lease must be older than this one.
		if n := c.files[id]; n != nil && n.dir.since < o.event {
			n.Attr = a
		}
		if d, _ := c.dir(id); d != nil && c.ctime(a) >= d.shown && (d.attr == nil || c.ctime(a) > c.ctime(d.attr)) {
			d.attr = a // of several changes of names at a time, the last one has the times that stay
		}
	}
}

// staleAttr reports whether an inode's attributes may have changed since a change was sent, which told of them. mu is
// held.
func (c *Cache[A]) staleAttr(q Question, id uint64, sure map[Touch]bool) bool {
	attr := Touch{Inode: id}
	if ours, is := sure[attr]; is && !ours || !is && c.doubtful(q, attr) {
		return true
	}
	return c.doubtful(q, recalled(id))
}
