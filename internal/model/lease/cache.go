package lease

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/lru/capacity"
)

// Limits of a cache.
const (
	// maxNames bounds the cached names, of about 400 bytes each with their attributes: 100 MB.
	maxNames = 250_000
	// dirNames is how many names take as much memory as a directory. Each file with hard links has one, its anchor.
	dirNames = 2
	// evictSamples is how many directories are sampled to find one to evict.
	evictSamples = 8
	// maxMarks bounds the marks to 1 MB, unless more changes are in flight. Otherwise a change that waits for a shard
	// without a quorum would retain them all for hours.
	maxMarks = 16384
)

// Entry is a name of a directory, with its target's attributes if the lease covers them.
type Entry[A any] struct {
	Name   string
	Hash   uint64 // of the name, by which a listing is ordered
	Target uint64 // 0: the name does not exist
	Time   int64  // when the edge was created
	Attr   *A
	Locked bool // a transaction is changing it, so it must not be cached

	Origin     int64 // as in wire.Entry
	ObjectLock eggs.ObjectLock
	Anchor     uint64
	Home       uint64 // as in wire.Attr; 0 once Attr has been invalid
}

// State is the result of a cache lookup.
type State int

const (
	Miss    State = iota // the leader must be asked
	Expired              // valid once the leader has renewed the lease
	Hit
)

// Cache holds the entries and attributes of a holder's leased directories. A is the type of attributes.
type Cache[A any] struct {
	now   func() time.Duration // a clock that keeps running while the machine is suspended
	ctime func(a *A) int64     // when the attributes changed, in the group's time

	mu     sync.Mutex
	groups map[uint32]*group
	dirs   map[uint64]*directory[A]
	files  map[uint64]*name[A] // by inode
	count  int                 // names in dirs

	pins         map[uint64]*heldPins // by directory; they also outlast Close
	unleasedPins map[uint64]unleasedPin[A]
	keptPins     int           // of both, by the last sweep
	pinsPaused   time.Duration // until then

	// Recalls and changes that occur while a request is in flight make parts of its reply stale. events counts them. As
	// long as any request is in flight, marks records the last event for each name and inode.
	events  uint64
	marks   map[Touch]*mark
	sweepAt int    // the number of marks at which they are swept
	sweptAt uint64 // replies to requests before this event are stale, since marks were swept
	pending int    // requests and changes in flight
	closed  bool
}

// group is the state of the leases of one group.
type group struct {
	term, generation uint64
	until            time.Duration // when they expire
	sealed           bool          // a later leader has requested a flush: no more changes are applied locally
}

type directory[A any] struct {
	id               uint64
	in               uint32 // its group
	term, generation uint64 // of the lease
	since            uint64 // the event at which it was cached
	tenure           uint64 // see Cache.Tenure; 0: nobody has asked
	attr             *A     // nil: unknown
	exclusive        bool   // no other client sees a change before this one
	writeBehind      bool   // changes may be applied locally
	observed         int64  // the latest ctime that a caller may have seen; attr is never older
	names            map[string]*name[A]
	unknown          int        // the number of names that are unknown
	listed           uint64     // every name with a hash up to this is in names
	order            []*name[A] // names by hash; nil: not sorted yet
	used             time.Duration
}

type name[A any] struct {
	Entry[A]
	dir     *directory[A]
	unknown bool          // invalidated: the leader must be asked
	created time.Duration // when this client created the file under the lease; 0: it did not
	moved   *movedAttr[A] // instead of Attr, if the file is in another shard
}

func (n *name[A]) forgetAttr() { n.Attr, n.Home, n.moved = nil, 0, nil }

type mark struct {
	event   uint64
	changes int // changes of this client in flight
}

// NewCache returns an empty cache.
func NewCache[A any](now func() time.Duration, ctime func(a *A) int64) *Cache[A] {
	return &Cache[A]{
		now: now, ctime: ctime, groups: map[uint32]*group{}, dirs: map[uint64]*directory[A]{},
		files: map[uint64]*name[A]{}, marks: map[Touch]*mark{}, sweepAt: maxMarks,
		pins: map[uint64]*heldPins{}, unleasedPins: map[uint64]unleasedPin[A]{},
	}
}

// dir returns a directory if its lease is of the current epoch. mu is held.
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

// trusted checks the lease. It reads the clock after the lookup, since the process may have been paused before.
func (c *Cache[A]) trusted(d *directory[A], g *group) (State, time.Duration) {
	now := c.now()
	d.used = now
	if left := g.until - now; left > 0 {
		return Hit, left
	}
	return Expired, 0
}

// Lookup finds a name. left is the remaining time of the lease.
func (c *Cache[A]) Lookup(dir uint64, of string, hash uint64) (e Entry[A], state State, left time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d, g := c.dir(dir)
	if d == nil {
		return e, Miss, 0
	}
	switch n := d.names[of]; {
	case n != nil && n.unknown, n == nil && hash > d.listed:
		return e, Miss, 0
	case n != nil:
		e = n.Entry
	}
	state, left = c.trusted(d, g)
	return e, state, left
}

// Attr returns the attributes of a directory that is leased, or of a file in one.
func (c *Cache[A]) Attr(id uint64) (a A, state State, left time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d, g := c.dir(id)
	var found *A
	if d != nil {
		if m := c.marks[timesOf(id)]; d.exclusive || m == nil || m.changes == 0 {
			found = d.attr
		}
	} else if n := c.files[id]; n != nil && n.moved != nil {
		d = n.dir
		found, g = c.attrOfMoved(n)
	} else if n != nil {
		g = c.groups[n.dir.in]
		if d = n.dir; g != nil && g.term == d.term && g.generation == d.generation {
			found = n.Attr
		}
	}
	if found == nil {
		return a, Miss, 0
	}
	a = *found
	state, left = c.trusted(d, g)
	return a, state, left
}

// List returns names whose hash is greater than after, about limit of them. Names with one hash stay together.
func (c *Cache[A]) List(dir, after uint64, limit int) (all []Entry[A], end bool, state State, left time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d, g := c.dir(dir)
	if d == nil || d.listed < math.MaxUint64 {
		return nil, false, Miss, 0
	}
	if d.unknown > 0 {
		return nil, false, Miss, 0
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
	state, left = c.trusted(d, g)
	return all, at == len(d.order), state, left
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

// set caches an entry. mu is held.
func (c *Cache[A]) set(d *directory[A], e Entry[A]) {
	old := d.names[e.Name]
	created := time.Duration(0)
	if old != nil && old.Target == e.Target {
		created = old.created
	}
	c.unset(d, e.Name)
	if e.Target == 0 && e.Hash <= d.listed {
		return // the listing implies that it does not exist
	}
	if e.Attr == nil {
		e.Home = 0
	}
	n := &name[A]{Entry: e, dir: d, created: created}
	d.names[e.Name] = n
	c.count++
	if e.Target != 0 && !eggs.InodeID(e.Target).IsDir() {
		c.files[e.Target] = n
	}
}

// setUnknown invalidates a name. mu is held.
func (c *Cache[A]) setUnknown(d *directory[A], of string) {
	c.unset(d, of)
	d.names[of] = &name[A]{Name: of, Hash: eggs.NameHash(of), dir: d, unknown: true}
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

// evict drops rarely used directories other than keep until the cache is within maxNames. mu is held.
func (c *Cache[A]) evict(keep uint64) {
	for c.count+dirNames*len(c.dirs) > capacity.Of(maxNames) && len(c.dirs) > 1 {
		var oldest *directory[A]
		var id uint64
		samples := 0
		for i, d := range c.dirs {
			if i != keep && (oldest == nil || d.used < oldest.used) {
				oldest, id = d, i
			}
			if samples++; samples > evictSamples {
				break
			}
		}
		c.drop(id, oldest)
	}
}

// Close empties the cache permanently. It is called when the client becomes a new holder.
func (c *Cache[A]) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed, c.count = true, 0
	clear(c.dirs)
	clear(c.files)
	clear(c.groups)
}
