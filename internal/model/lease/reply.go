package lease

import (
	"maps"
	"time"
)

// Request is a request in flight whose reply may grant or renew a lease.
type Request struct {
	event uint64
	sent  time.Duration
}

// Epoch identifies a holder's valid leases in one group.
type Epoch struct {
	Group            uint32
	Term, Generation uint64
}

// Reply is a directory's state as the leader returned it under a lease.
type Reply[A any] struct {
	Dir  uint64
	Attr *A

	Exclusive   bool
	WriteBehind bool // exclusive, and later leaders wait for this client's pending changes
	Names       []Entry[A]
	Only        bool   // Names has only the requested name
	After       uint64 // otherwise it has all names with hashes after this,
	To          uint64 // up to and including this
}

// Begin starts a request, which must end with Granted, Denied or End.
func (c *Cache[A]) Begin() Request {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pending++
	return Request{c.events, c.now()}
}

// Resend is called before each attempt of a request.
func (c *Cache[A]) Resend(q *Request) { q.sent = c.now() }

// End ends a request that returned no directory.
func (c *Cache[A]) End(Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended()
}

// Denied ends a request that returned a directory without a lease.
func (c *Cache[A]) Denied(q Request, dir uint64, a *A) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.ended()
	c.observe(dir, a)
}

// observe records the attributes of a directory that a caller gets, so that the cache never serves older ones. mu is
// held.
func (c *Cache[A]) observe(dir uint64, a *A) {
	d, _ := c.dir(dir)
	if d == nil || a == nil {
		return
	}
	d.observed = max(d.observed, c.ctime(a))
	if d.attr != nil && c.ctime(d.attr) < d.observed {
		d.attr = nil
	}
}

// ended drops the marks when no request is in flight, or when there are too many. mu is held.
func (c *Cache[A]) ended() {
	if c.pending--; c.pending == 0 {
		clear(c.marks)
		return
	}
	if len(c.marks) <= c.sweepAt {
		return
	}
	c.sweptAt = c.events
	maps.DeleteFunc(c.marks, func(_ Touch, m *mark) bool { return m.changes == 0 })
	c.sweepAt = max(c.sweepAt, 2*len(c.marks))
}

// Renewed extends the leases of a group after a reply to q.
func (c *Cache[A]) Renewed(q Request, s Epoch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.extend(q, s)
}

// extend is Renewed. It returns nil for a reply of an earlier epoch. mu is held.
func (c *Cache[A]) extend(q Request, s Epoch) *group {
	g := c.groups[s.Group]
	switch {
	case c.closed:
		return nil
	case g == nil || s.Term > g.term || s.Term == g.term && s.Generation > g.generation:
		g = &group{term: s.Term, generation: s.Generation}
		c.groups[s.Group] = g
	case s.Term < g.term || s.Generation < g.generation:
		return nil
	}
	g.until = max(g.until, q.sent+Trust)
	return g
}

// Void drops the leases of a group whose leader has no record of them.
func (c *Cache[A]) Void(group uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.groups, group)
}

// Seal stops applying changes locally under the leases of a group's earlier leaders. The current leader has requested a
// flush, and will not wait for later changes.
func (c *Cache[A]) Seal(group uint32, term uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if g := c.groups[group]; g != nil && g.term < term {
		g.sealed = true
	}
}

// stale reports whether t is being changed, or was recalled or changed since q was sent. mu is held.
func (c *Cache[A]) stale(q Request, t Touch) bool {
	m := c.marks[t]
	return q.event < c.sweptAt || m != nil && (m.changes > 0 || m.event > q.event)
}

// Granted ends a request that returned a directory with a lease.
func (c *Cache[A]) Granted(q Request, s Epoch, reply Reply[A]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.ended()
	g := c.extend(q, s)
	if g == nil || c.stale(q, recalled(reply.Dir)) {
		c.observe(reply.Dir, reply.Attr)
		return
	}
	d, _ := c.dir(reply.Dir)
	if d == nil {
		d = &directory[A]{
			id: reply.Dir, in: s.Group, term: s.Term, generation: s.Generation, since: c.events,
			names: map[string]*name[A]{},
		}
		c.dirs[reply.Dir] = d
	}
	d.used, d.exclusive = q.sent, d.exclusive || reply.Exclusive
	d.writeBehind = d.writeBehind || reply.WriteBehind
	if reply.Attr != nil {
		c.updateAttr(q, d, reply.Attr)
	}
	if !reply.Only {
		c.reconcile(q, d, &reply)
	}
	for _, e := range reply.Names {
		if c.stale(q, Touch{Inode: reply.Dir, Name: e.Name}) {
			continue // it stays invalid
		}
		if e.Attr != nil && (c.stale(q, Touch{Inode: e.Target}) || c.stale(q, recalled(e.Target))) {
			e.Attr = nil
		}
		if e.Locked {
			c.setUnknown(d, e.Name)
			continue
		}
		c.set(d, e)
	}
	if !reply.Only && reply.After <= d.listed {
		d.listed = max(d.listed, reply.To)
	}
	c.evict(reply.Dir)
}

// updateAttr caches a directory's attributes from a reply. Under an exclusive lease they stay cached while names are
// being changed, but are never older than what a caller has seen. mu is held.
func (c *Cache[A]) updateAttr(q Request, d *directory[A], a *A) {
	newer := d.attr != nil && c.ctime(a) > c.ctime(d.attr)
	c.observe(d.id, a)
	if !c.stale(q, Touch{Inode: d.id}) && (!c.stale(q, timesOf(d.id)) || d.exclusive && newer) {
		d.attr = a
	}
}

// reconcile decides which names are invalid after a listing: those that were changed since it was requested, for which
// it may be stale. mu is held.
func (c *Cache[A]) reconcile(q Request, d *directory[A], reply *Reply[A]) {
	for t := range c.marks {
		if t.Inode == reply.Dir && isName(t.Name) && d.names[t.Name] == nil && c.stale(q, t) {
			c.setUnknown(d, t.Name)
		}
	}
	if d.unknown == 0 {
		return
	}
	for of, n := range d.names {
		if n.unknown && n.Hash > reply.After && n.Hash <= reply.To && !c.stale(q, Touch{Inode: reply.Dir, Name: of}) {
			c.unset(d, of)
		}
	}
}

// recalled is the mark of an inode that was recalled, timesOf that of a directory whose names this client changes. No
// valid name contains a slash.
func recalled(inode uint64) Touch { return Touch{Inode: inode, Name: "/recalled"} }

func timesOf(dir uint64) Touch { return Touch{Inode: dir, Name: "/times"} }

func isName(s string) bool { return s != "" && s[0] != '/' }

// Recall drops what the leader has recalled. The recall may be acknowledged afterwards.
func (c *Cache[A]) Recall(inodes []uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.events++
	for _, id := range inodes {
		if c.pending > 0 {
			c.mark(recalled(id)).event = c.events
		}
		if d := c.dirs[id]; d != nil {
			c.drop(id, d)
		}
		if n := c.files[id]; n != nil {
			n.forgetAttr()
		}
	}
}

// RecallChanged handles a recall that says how the attributes of files change. They stay cached.
func (c *Cache[A]) RecallChanged(files []uint64, change func(*A)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.events++
	for _, id := range files {
		if c.pending > 0 {
			c.mark(recalled(id)).event = c.events
		}
		if n := c.files[id]; n != nil && n.Attr != nil {
			n.Attr = new(*n.Attr) // callers may still read the old one
			change(n.Attr)
		} else if n != nil && n.moved != nil {
			change(&n.moved.attr)
		}
	}
}

func (c *Cache[A]) mark(t Touch) *mark {
	m := c.marks[t]
	if m == nil {
		m = &mark{}
		c.marks[t] = m
	}
	return m
}
