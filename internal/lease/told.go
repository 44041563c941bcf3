package lease

import (
	"maps"
	"time"
)

// Question is a request on its way whose answer may come with a lease.
type Question struct {
	event uint64
	sent  time.Duration
}

// Stand says that a holder's leases of a group stand.
type Stand struct {
	Group            uint32
	Term, Generation uint64
}

// Told is what the leader told of a directory under a lease.
type Told[A any] struct {
	Dir  uint64
	Attr *A

	Exclusive bool
	Behind    bool // exclusive, and later leaders wait for what this client has shown
	Names     []Entry[A]
	Only      bool   // Names has only the name that was asked for
	After     uint64 // otherwise: all names from that hash on,
	To        uint64 // up to this
}

// Ask begins a question, which must end with Told or Failed.
func (c *Cache[A]) Ask() Question {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pending++
	return Question{c.events, c.now()}
}

// Again is called before a question is sent once more.
func (c *Cache[A]) Again(q *Question) { q.sent = c.now() }

// Failed ends a question without a lease.
func (c *Cache[A]) Failed(Question) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended()
}

// Unleased ends a question that was answered without a lease.
func (c *Cache[A]) Unleased(q Question, dir uint64, a *A) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.ended()
	c.show(dir, a)
}

// show notes what a caller is told of a directory. The client must not say by itself later what is older. mu is held.
func (c *Cache[A]) show(dir uint64, a *A) {
	d, _ := c.dir(dir)
	if d == nil || a == nil {
		return
	}
	d.shown = max(d.shown, c.ctime(a))
	if d.attr != nil && c.ctime(d.attr) < d.shown {
		d.attr = nil
	}
}

// ended forgets the marks when nothing is on its way that they could concern, or when there are too many. mu is held.
func (c *Cache[A]) ended() {
	if c.pending--; c.pending == 0 {
		clear(c.marks)
		return
	}
	if len(c.marks) <= c.sweepAt {
		return
	}
	c.forgotten = c.events
	maps.DeleteFunc(c.marks, func(_ Touch, m *mark) bool { return m.changes == 0 })
	c.sweepAt = max(c.sweepAt, 2*len(c.marks))
}

// Renewed notes that leases of a group stand, as the answer to a question.
func (c *Cache[A]) Renewed(q Question, s Stand) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stand(q, s)
}

// stand is Renewed. It returns nil for an answer that is older than another one. mu is held.
func (c *Cache[A]) stand(q Question, s Stand) *group {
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

// Void says that the leader knows of no leases in a group.
func (c *Cache[A]) Void(group uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.groups, group)
}

// Seal shows no more changes under the leases of earlier leaders of a group. The present one asks for all that was
// shown, and waits for nothing that comes after the answer.
func (c *Cache[A]) Seal(group uint32, term uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if g := c.groups[group]; g != nil && g.term < term {
		g.sealed = true
	}
}

// doubtful reports whether something was recalled or changed since a question was sent, or is being changed. mu is
// held.
func (c *Cache[A]) doubtful(q Question, t Touch) bool {
	m := c.marks[t]
	return q.event < c.forgotten || m != nil && (m.changes > 0 || m.event > q.event)
}

// Told ends a question that was answered with a lease.
func (c *Cache[A]) Told(q Question, s Stand, told Told[A]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.ended()
	g := c.stand(q, s)
	if g == nil || c.doubtful(q, recalled(told.Dir)) {
		c.show(told.Dir, told.Attr)
		return
	}
	d, _ := c.dir(told.Dir)
	if d == nil {
		d = &directory[A]{
			id: told.Dir, in: s.Group, term: s.Term, generation: s.Generation, since: c.events,
			names: map[string]*name[A]{},
		}
		c.dirs[told.Dir] = d
	}
	d.used, d.exclusive = q.sent, d.exclusive || told.Exclusive
	d.behind = d.behind || told.Behind
	if told.Attr != nil {
		c.hearAttr(q, d, told.Attr)
	}
	if !told.Only {
		c.settle(q, d, &told)
	}
	for _, e := range told.Names {
		if c.doubtful(q, Touch{told.Dir, e.Name}) {
			continue // it is unknown
		}
		if e.Attr != nil && (c.doubtful(q, Touch{Inode: e.Target}) || c.doubtful(q, recalled(e.Target))) {
			e.Attr = nil
		}
		if e.Locked {
			c.setUnknown(d, e.Name)
			continue
		}
		c.set(d, e)
	}
	if !told.Only && told.After <= d.listed {
		d.listed = max(d.listed, told.To)
	}
	c.evict(told.Dir)
}

// hearAttr works in the attributes of a directory that the leader told. An exclusive lease keeps what it knows while
// names are changed, but never something older than what a caller is told. mu is held.
func (c *Cache[A]) hearAttr(q Question, d *directory[A], a *A) {
	newer := d.attr != nil && c.ctime(a) > c.ctime(d.attr)
	c.show(d.id, a)
	if !c.doubtful(q, Touch{Inode: d.id}) && (!c.doubtful(q, timesOf(d.id)) || d.exclusive && newer) {
		d.attr = a
	}
}

// settle decides which names are unknown after a listing: those that were changed since it was asked for, which it may
// lack or still have. mu is held.
func (c *Cache[A]) settle(q Question, d *directory[A], told *Told[A]) {
	for t := range c.marks {
		if t.Inode == told.Dir && isName(t.Name) && d.names[t.Name] == nil && c.doubtful(q, t) {
			c.setUnknown(d, t.Name)
		}
	}
	if d.unknown == 0 {
		return
	}
	for of, n := range d.names {
		if n.unknown && n.Hash > told.After && n.Hash <= told.To && !c.doubtful(q, Touch{told.Dir, of}) {
			c.unset(d, of)
		}
	}
}

// recalled is the mark of an inode that was recalled, timesOf that of a directory whose names this client changes. No
// name has such bytes.
func recalled(inode uint64) Touch { return Touch{inode, "/recalled"} }

func timesOf(dir uint64) Touch { return Touch{dir, "/times"} }

func isName(s string) bool { return s != "" && s[0] != '/' }

// Recall forgets what the leader takes back. After that it may be answered.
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
			n.Attr = nil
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
