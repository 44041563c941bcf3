package lease

import (
	"time"

	"eggsfs/eggs"
)

// A moved file is one whose name is in another shard than its attributes. They are cached under two leases. The file's
// leader recalls them for a change by id. A rename or a first link changes them too, but recalls only the name. So they
// belong to one cached name, must have been read while that was cached, and end with it.

// MaxBatch is how many anchors and moved files one query may lease. With the largest attributes its answer has 4 MiB.
const MaxBatch = 512

// movedAttr has the attributes of a moved file, and the epoch of their lease in the file's own group.
type movedAttr[A any] struct {
	Epoch
	attr A
}

// MovedName is the cached name of a moved file.
type MovedName[A any] struct {
	Dir  uint64        // 0: there is none
	Left time.Duration // of the directory's lease
	name *name[A]
}

// Moved returns the name of a moved file. It must be called before the request for GrantedMoved is sent.
func (c *Cache[A]) Moved(file uint64) MovedName[A] {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.files[file]
	if n == nil || n.Anchor != 0 || n.dir.in == uint32(eggs.InodeID(file).Shard()) {
		return MovedName[A]{}
	}
	d, g := c.dir(n.dir.id)
	if d != n.dir {
		return MovedName[A]{}
	}
	_, left := c.trusted(d, g)
	return MovedName[A]{d.id, left, n}
}

// GrantedMoved ends a request that returned the attributes of a moved file with a lease.
func (c *Cache[A]) GrantedMoved(q Request, s Epoch, of MovedName[A], a A) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.ended()
	n := of.name
	if c.extend(q, s) != nil && n != nil && !c.stale(q, Touch{Inode: n.Target}) && !c.stale(q, recalled(n.Target)) {
		n.moved = &movedAttr[A]{s, a} // without effect if the name has been dropped or read again since
	}
}

// attrOfMoved returns a moved file's attributes and its group, if the name is valid now. mu is held.
func (c *Cache[A]) attrOfMoved(n *name[A]) (*A, *group) {
	d, named := c.dir(n.dir.id)
	g := c.groups[n.moved.Group]
	current := g != nil && g.term == n.moved.Term && g.generation == n.moved.Generation
	if !current || d != n.dir || named.until <= c.now() {
		return nil, nil
	}
	return &n.moved.attr, g
}
