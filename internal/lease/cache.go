package lease

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
)

// Limits of a cache.
const (
	// maxNames is how many names are kept, of some 400 bytes each with their attributes: 100 MB.
	maxNames = 250_000
	// evictLooks is how many directories are compared when one has to go.
	evictLooks = 8
	// maxMarks is how many marks are kept, 1 MB, unless there are more changes on their way. A change that waits for a
	// shard without a majority would keep them all for hours.
	maxMarks = 16384
)

// Entry is a name of a directory, with its target's attributes if the lease covers them.
type Entry[A any] struct {
	Name   string
	Hash   uint64 // of the name, by which a listing is ordered
	Target uint64 // 0: nothing has the name
	Time   int64  // when the edge was made
	Attr   *A
	Locked bool // a transaction is about to change it: the leader must be asked each time
}

// Answer says what a cache knows.
type Answer int

const (
	Unknown Answer = iota // ask the leader
	Lapsed                // it is known, if the leader renews the lease
	Known
)

// Cache is what a holder was told under its leases. A is the type of attributes.
type Cache[A any] struct {
	now   func() time.Duration // a clock that goes on while the machine sleeps
	ctime func(a *A) int64     // when the attributes changed, in the group's time

	mu     sync.Mutex
	groups map[uint32]*group
	dirs   map[uint64]*directory[A]
	files  map[uint64]*name[A] // by inode
	count  int                 // names in dirs

	// What happened while a question was on its way makes parts of its answer doubtful. events counts what happens,
	// marks has when each thing was last recalled or changed, as long as there are questions or changes.
	events    uint64
	marks     map[Touch]*mark
	sweepAt   int    // so many marks are kept
	forgotten uint64 // answers to what was sent before that event tell nothing: marks since then are gone
	pending   int    // questions and changes that are on their way
	closed    bool
}

// group is how the leases of one group stand.
type group struct {
	term, generation uint64
	until            time.Duration // they are trusted before
	sealed           bool          // a later leader has asked for all that was shown: nothing more is
}

type directory[A any] struct {
	id               uint64
	in               uint32 // its group
	term, generation uint64 // of the lease
	since            uint64 // the event after which it came
	attr             *A     // nil: unknown
	exclusive        bool   // nobody else sees a change before this client was told
	behind           bool   // changes may be shown before they are sent
	shown            int64  // the latest change that a caller may know of: attr is never older
	names            map[string]*name[A]
	unknown          int        // of names
	listed           uint64     // every name with a hash up to this is in names
	order            []*name[A] // names by hash; nil: to be made
	used             time.Duration
}

type name[A any] struct {
	Entry[A]
	dir     *directory[A]
	unknown bool          // the leader has to be asked
	born    time.Duration // when this client made the file under the lease; 0: it did not
}

type mark struct {
	event   uint64
	changes int // by this client, on their way
}

// NewCache returns an empty cache.
func NewCache[A any](now func() time.Duration, ctime func(a *A) int64) *Cache[A] {
	return &Cache[A]{
		now: now, ctime: ctime, groups: map[uint32]*group{}, dirs: map[uint64]*directory[A]{},
		files: map[uint64]*name[A]{}, marks: map[Touch]*mark{}, sweepAt: maxMarks,
	}
}

// dir returns a directory if its lease is of the present term and generation. mu is held.
func (c *Cache[A]) dir(id uint64) (*directory[A], *group) {
	d := c.dirs[id]
	if d == nil {
		return nil, nil
	}
	g := c.groups[d.in]
	if g == nil || g.term != d.term || g.generation != d.generation {
		c.drop(id, d)
		return nil, nil
	}
	return d, g
}

// trusted reads the clock after an answer was found, since the process may have been stopped before.
func (c *Cache[A]) trusted(d *directory[A], g *group) (Answer, time.Duration) {
	now := c.now()
	d.used = now
	if left := g.until - now; left > 0 {
		return Known, left
	}
	return Lapsed, 0
}

// Lookup finds a name. left is how long the lease is trusted still.
func (c *Cache[A]) Lookup(dir uint64, of string, hash uint64) (e Entry[A], known Answer, left time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d, g := c.dir(dir)
	if d == nil {
		return e, Unknown, 0
	}
	switch n := d.names[of]; {
	case n != nil && n.unknown, n == nil && hash > d.listed:
		return e, Unknown, 0
	case n != nil:
		e = n.Entry
	}
	known, left = c.trusted(d, g)
	return e, known, left
}

// Attr returns the attributes of a directory that is leased, or of a file in one.
func (c *Cache[A]) Attr(id uint64) (a A, known Answer, left time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d, g := c.dir(id)
	var found *A
	if d != nil {
		if m := c.marks[timesOf(id)]; d.exclusive || m == nil || m.changes == 0 {
			found = d.attr
		}
	} else if n := c.files[id]; n != nil {
		g = c.groups[n.dir.in]
		if d = n.dir; g != nil && g.term == d.term && g.generation == d.generation {
			found = n.Attr
		}
	}
	if found == nil {
		return a, Unknown, 0
	}
	a = *found
	known, left = c.trusted(d, g)
	return a, known, left
}

// List returns names whose hash is greater than after, about limit of them. Those of one hash stay together.
func (c *Cache[A]) List(dir, after uint64, limit int) (all []Entry[A], end bool, known Answer, left time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d, g := c.dir(dir)
	if d == nil || d.listed < math.MaxUint64 {
		return nil, false, Unknown, 0
	}
	if d.unknown > 0 {
		return nil, false, Unknown, 0
	}
	if d.order == nil {
		d.order = make([]*name[A], 0, len(d.names))
		for _, n := range d.names {
			if n.Target != 0 {
				d.order = append(d.order, n)
			}
		}
		slices.SortFunc(d.order, func(a, b *name[A]) int {
			return cmp.Or(cmp.Compare(a.Hash, b.Hash), cmp.Compare(a.Name, b.Name))
		})
	}
	at, _ := slices.BinarySearchFunc(d.order, after, func(n *name[A], after uint64) int {
		if n.Hash <= after {
			return -1
		}
		return 1
	})
	for ; at < len(d.order); at++ {
		if n := d.order[at]; len(all) < limit || n.Hash == all[len(all)-1].Hash {
			all = append(all, n.Entry)
			continue
		}
		break
	}
	known, left = c.trusted(d, g)
	return all, at == len(d.order), known, left
}

// Listed returns up to which hash the names of a directory are known, and whether there may be more.
func (c *Cache[A]) Listed(dir uint64) (hash uint64, more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d, _ := c.dir(dir)
	if d == nil {
		return 0, false
	}
	return d.listed, d.listed < math.MaxUint64
}

// drop forgets a directory. mu is held.
func (c *Cache[A]) drop(id uint64, d *directory[A]) {
	delete(c.dirs, id)
	c.count -= len(d.names)
	for _, n := range d.names {
		if c.files[n.Target] == n {
			delete(c.files, n.Target)
		}
	}
}

// set notes what a name is. mu is held.
func (c *Cache[A]) set(d *directory[A], e Entry[A]) {
	old := d.names[e.Name]
	born := time.Duration(0)
	if old != nil && old.Target == e.Target {
		born = old.born
	}
	c.unset(d, e.Name)
	if e.Target == 0 && e.Hash <= d.listed {
		return // what a listing lacks is absent
	}
	n := &name[A]{Entry: e, dir: d, born: born}
	d.names[e.Name] = n
	c.count++
	if e.Target != 0 && !eggs.InodeID(e.Target).IsDir() {
		c.files[e.Target] = n
	}
}

// setUnknown notes that the leader has to be asked for a name. mu is held.
func (c *Cache[A]) setUnknown(d *directory[A], of string) {
	c.unset(d, of)
	d.names[of] = &name[A]{Entry: Entry[A]{Name: of, Hash: eggs.NameHash(of)}, dir: d, unknown: true}
	d.unknown++
	c.count++
}

// unset forgets a name. mu is held.
func (c *Cache[A]) unset(d *directory[A], of string) {
	d.order = nil
	n := d.names[of]
	if n == nil {
		return
	}
	if n.unknown {
		d.unknown--
	} else if c.files[n.Target] == n {
		delete(c.files, n.Target)
	}
	delete(d.names, of)
	c.count--
}

// evict makes room. mu is held.
func (c *Cache[A]) evict(keep uint64) {
	for c.count > maxNames && len(c.dirs) > 1 {
		var oldest *directory[A]
		var id uint64
		looks := 0
		for i, d := range c.dirs {
			if i != keep && (oldest == nil || d.used < oldest.used) {
				oldest, id = d, i
			}
			if looks++; looks > evictLooks {
				break
			}
		}
		c.drop(id, oldest)
	}
}

// Close forgets everything, for ever. It is called when the client becomes another holder.
func (c *Cache[A]) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed, c.count = true, 0
	clear(c.dirs)
	clear(c.files)
	clear(c.groups)
}
