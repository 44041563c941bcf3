package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/internal/spill"
)

// checkedDir is a directory, and what was found in it.
type checkedDir struct {
	rec                *DirectoryRecord
	edges, snapshots   uint64
	ordered, indexed   uint64 // edges that the index by name should have, and its entries
	own, below         usage  // of current edges, and of records of subdirectories
	retained, received uint64 // bytes of snapshot edges, and of sums
}

// record returns nil if the directory is not there.
func (d *checkedDir) record() *DirectoryRecord {
	if d == nil {
		return nil
	}
	return d.rec
}

// dir returns a directory's record, or nil if there is no readable one.
func (c *checker) dir(id eggs.InodeID) *DirectoryRecord {
	d, _ := load[DirectoryRecord](c.r, key1(tableDirectory, id))
	return d
}

// directories checks each directory together with its edges, its records of subdirectories and its index by name.
func (c *checker) directories() {
	dirs, edges, snapshots := c.table(tableDirectory), c.table(tableEdge), c.table(tableSnapshot)
	subtrees, order, sums := c.table(tableSubtree), c.table(tableOrder), c.table(tableReceivedSum)
	for {
		id, ok := lowestID(dirs, edges, snapshots, subtrees, order, sums)
		if !ok {
			return
		}
		var d *checkedDir
		for k, v := range dirs.of(id) {
			if rec := (&DirectoryRecord{}); c.read(k, v, rec) {
				d = &checkedDir{rec: rec}
				c.directory(eggs.InodeID(id), rec)
			}
		}
		children := c.temp.Sorter()
		for k, v := range edges.of(id) {
			c.edge(d, k, v, children)
		}
		var prev lastSnapshot
		for k, v := range snapshots.of(id) {
			c.snapshot(d, k, v, &prev)
		}
		c.subtrees(eggs.InodeID(id), d, subtrees, children.Sorted())
		children.Close()
		c.receivedSums(eggs.InodeID(id), d, sums)
		for k := range order.of(id) {
			if d != nil {
				d.indexed++
			} else {
				c.fault(49, "the index by name has key %x, whose directory is not there", k)
			}
		}
		if d != nil {
			c.totals(eggs.InodeID(id), d)
		}
	}
}

func (c *checker) directory(id eggs.InodeID, d *DirectoryRecord) {
	if !id.IsDir() || id.Shard() != c.shard {
		c.fault(14, "directory %v is not of this shard", id)
	}
	if d.Ctime > int64(c.state.time) {
		c.fault(4, "directory %v changed after the group's time", id)
	}
	c.stored.add(id, d)
	c.volumeRoot(id, d)
	c.inodeEpoch(id, d.Epoch)
	if id.IsAnchor() {
		c.links.anchor(id, d)
	} else if gone := removed(id, d); gone != (d.LastOwner != 0) || gone != (d.LastTime != 0) || d.Released && !gone {
		c.fault(13, "directory %v: removed is %v; it was in %x from %d on", id, gone, d.LastOwner, d.LastTime)
	}
	if d.Locked != 0 && (d.Locked < c.state.oldest || !removed(id, d)) {
		c.fault(12, "directory %v is locked by transaction %d, which ended", id, d.Locked)
	}
	_, due := c.r.Get(dueKey(id, d.Left))
	if due != dirDue(id, d) {
		c.fault(41, "directory %v: in the collector's index is %v", id, due)
	}
	if _, listed := c.r.Get(key1(tableNearLimit, id)); listed != d.NearLimit {
		c.fault(41, "directory %v: in the index of those near a limit is %v", id, listed)
	}
}

// totals checks a directory's counters against what was found in it.
func (c *checker) totals(id eggs.InodeID, d *checkedDir) {
	c.nDirs, c.nAnchors = c.nDirs+bit(!id.IsAnchor()), c.nAnchors+bit(id.IsAnchor())
	if d.edges != d.rec.Entries || d.snapshots != d.rec.Snapshots {
		c.fault(0, "directory %v counts %d edges and %d past ones; there are %d and %d",
			id, d.rec.Entries, d.rec.Snapshots, d.edges, d.snapshots)
	}
	if d.indexed != d.ordered {
		c.fault(49, "directory %v: its index by name has %d entries, and should have %d", id, d.indexed, d.ordered)
	}
	c.usage(id, d)
}

// directoryIndexes checks that the collector's index, and that of directories to be reported, name existing ones.
func (c *checker) directoryIndexes() {
	there := func(k []byte, left int64) {
		id := eggs.InodeID(u64(k[len(k)-8:]))
		if d := c.dir(id); d == nil || d.Left != left {
			c.fault(41, "the collector's index has directory %v at %d, and there is none with that time", id, left)
		}
	}
	c.scan(tableDirDue, func(k, _ []byte) { there(k, 0) })
	c.scan(tableDirLeft, func(k, _ []byte) { there(k, int64(u64(k[1:]))) })
	c.scan(tableNearLimit, func(k, _ []byte) {
		if c.dir(eggs.InodeID(u64(k[1:]))) == nil {
			c.fault(41, "directory %x is near a limit and is not there", k[1:])
		}
	})
	c.scan(tableUnforgotten, func(k, _ []byte) {
		c.nUnforgotten++
		if id := eggs.InodeID(u64(k[1:])); c.dir(id).GetOwner() != 0 {
			c.fault(10, "directory %v is to be forgotten and is not removed", id)
		}
	})
	c.scan(tableUnreported, func(k, _ []byte) {
		c.nUnreported++
		if c.dir(eggs.InodeID(u64(k[1:]))) == nil {
			c.fault(46, "directory %x is to be reported and is not there", k[1:])
		}
	})
}

// named checks what both kinds of edge have in common. d is nil if the directory is not there.
func (c *checker) named(d *checkedDir, dir eggs.InodeID, hash uint64, name string, t eggs.Time) {
	if eggs.CheckName(name) != nil || eggs.NameHash(name) != hash {
		c.fault(11, "%v %q: the name or its hash is not valid", dir, name)
	}
	if d == nil {
		c.fault(2, "%v %q: an edge without its directory", dir, name)
	} else if t > eggs.Time(d.rec.Ctime) {
		c.fault(4, "%v %q: the edge is younger than its directory's last change", dir, name)
	}
}

// edge checks a current edge, and adds its target to children if that is a directory.
func (c *checker) edge(d *checkedDir, k, v []byte, children *spill.Sorter) {
	dir, hash, b := splitNameKey(k)
	name, e := string(b), &EdgeRecord{}
	if !c.read(k, v, e) {
		return
	}
	c.nEdges++
	c.named(d, dir, hash, name, eggs.Time(e.Time))
	if d != nil {
		if d.rec.Ordered != 0 && hash <= d.rec.Ordered {
			d.ordered++
			if _, ok := c.r.Get(orderKey(dir, orderName(name, e.Target))); !ok {
				c.fault(49, "%v %q: not in the directory's index by name", dir, name)
			}
		}
		d.edges++
		d.own = d.own.plus(edgeWeight(e))
		if eggs.InodeID(e.Target).IsDir() {
			children.Add(spill.Record{e.Target})
		}
		if removed(dir, d.rec) {
			c.fault(2, "%v %q: a current edge in a removed directory", dir, name)
		}
	}
	if e.Locked != 0 && e.Locked < c.state.oldest {
		c.fault(12, "%v %q: locked by transaction %d, which ended", dir, name, e.Locked)
	}
	c.placeOf(dir, name, e)
	if t := currentTarget(dir, name, e); c.links.edge(d.record(), t, e.Anchor) {
		c.target(t, d.record().GetVolume())
	}
}

// lastSnapshot is the snapshot edge before the one that is checked.
type lastSnapshot struct {
	prefix string
	marker bool
}

func (c *checker) snapshot(d *checkedDir, k, v []byte, prev *lastSnapshot) {
	if len(k) < minSnapshotKey {
		c.fault(0, "key %x is too short", k)
		return
	}
	dir, hash, b, t := splitSnapshotKey(k)
	name, s := string(b), &SnapshotRecord{}
	if !c.read(k, v, s) {
		return
	}
	c.nSnapshots++
	if c.named(d, dir, hash, name, t); d != nil {
		d.snapshots++
		d.retained += s.Retained
	}
	marker := s.Target == 0
	prefix := string(k[:len(k)-8])
	switch {
	case marker && s.Owned:
		c.fault(5, "%v %q at %d: a deletion marker that is owned", dir, name, t)
	case s.isHiddenMarker() && prev.prefix == prefix && prev.marker:
		c.fault(5, "%v %q at %d: a hidden marker follows another marker", dir, name, t)
	case s.isErased() && (s.Owned || eggs.InodeID(s.Target).IsDir()):
		c.fault(5, "%v %q at %d: an erased version is owned, or is a directory", dir, name, t)
	case s.ObjectLock != nil && (!s.Owned || s.Thin):
		c.fault(5, "%v %q at %d: a past edge has an object lock, and is thin or not owned", dir, name, t)
	case s.Owned && eggs.InodeID(s.Target).IsDir():
		c.fault(5, "%v %q at %d: a past edge owns a directory", dir, name, t)
	case s.Retained > s.Size*bit(s.Owned):
		c.fault(46, "%v %q at %d: a past edge counts %d bytes, more than it owns", dir, name, t, s.Retained)
	case s.Thin && !s.Owned && !s.isErased():
		c.fault(5, "%v %q at %d: a past edge is thin and not owned", dir, name, t)
	}
	prev.prefix, prev.marker = prefix, marker
	if e, ok := load[EdgeRecord](c.r, nameKey(tableEdge, dir, hash, name)); ok &&
		eggs.Time(e.Time) <= t {
		c.fault(3, "%v %q at %d: a past edge is not older than the current one", dir, name, t)
	}
	if t := c.pastTarget(dir, name, s); s.Owned && c.links.edge(d.record(), t, s.Anchor) {
		c.target(t, d.record().GetVolume())
	}
}

// minSnapshotKey is the length of a snapshot edge's key with a name of one byte.
const minSnapshotKey = 27

// target is an edge that owns its inode.
type target struct {
	id, dir eggs.InodeID
	name    string
	current bool
	locked  bool
	size    uint64 // or anySize
}

// anySize is the size of an edge to a stub, which has none until it is frozen.
const anySize = 1<<64 - 1

func currentTarget(dir eggs.InodeID, name string, e *EdgeRecord) target {
	t := target{eggs.InodeID(e.Target), dir, name, true, e.Locked != 0, e.Size}
	if e.Anchor != 0 {
		t.size = anySize
	}
	return t
}

func (c *checker) pastTarget(dir eggs.InodeID, name string, s *SnapshotRecord) target {
	t := target{eggs.InodeID(s.Target), dir, name, false, false, s.Size}
	if awaitsDrop(c.r, s) {
		t.size = anySize
	}
	return t
}

// fits reports whether a file has the size of an edge to it. Only links point to a stub.
func fits(size uint64, f *FileRecord) bool { return size == anySize || size == f.Size && !f.isStub() }

func bit(set bool) uint64 {
	if set {
		return 1
	}
	return 0
}

// The flags of a record of checker.targets.
const (
	targetCurrent = 1 << iota
	targetLocked
)

// target checks an owning edge whose inode is in this shard: at once if that is a directory, otherwise with the files.
// volume is that of the edge's directory.
func (c *checker) target(t target, volume uint64) {
	switch {
	case !t.id.Valid():
		c.fault(7, "%v %q: an edge to %v, which is no inode", t.dir, t.name, t.id)
	case t.id.Shard() != c.shard:
	case !t.id.IsDir():
		flags := bit(t.current)*targetCurrent | bit(t.locked)*targetLocked
		c.targets.Add(spill.Record{uint64(t.id), t.size, flags, volume})
	case !t.locked:
		if d := c.dir(t.id); d == nil {
			c.fault(7, "%v %q: points to %v, which is not there", t.dir, t.name, t.id)
		} else if d.Owner != uint64(t.dir) {
			c.fault(8, "%v %q: points to %v, whose owner is %x", t.dir, t.name, t.id, d.Owner)
		} else {
			c.inVolume(t, volume, d.Volume)
		}
	}
}

// fileNames counts the edges of this shard that own a file.
type fileNames struct {
	owning int // unlocked current edges and owned snapshot edges
	edges  int // all current edges
}

// add counts an edge, and reports whether there are too many.
func (n *fileNames) add(current, locked bool) bool {
	if current {
		n.edges++
	}
	if !locked {
		n.owning++
	}
	return n.owning > 1 || n.edges > 2
}

// fileTargets compares a file with the sorted edges that own it, and notes it for owners if they disagree. f is nil
// unless the file is linked.
func (c *checker) fileTargets(id eggs.InodeID, f *FileRecord, targets *spill.Reader) {
	var names fileNames
	for ; targets.At(uint64(id)); targets.Next() {
		t := targets.Record
		wrong := f == nil || f.Nameless || !fits(t[1], f) || f.Volume != t[3]
		if (names.add(t[2]&targetCurrent != 0, t[2]&targetLocked != 0) || wrong) && len(c.suspects) < maxFaults {
			c.suspects[id] = &fileNames{}
		}
	}
}

// owners reads the edges again, for the names of those that disagree with their files.
func (c *checker) owners() {
	if len(c.suspects) == 0 {
		return
	}
	c.scan(tableEdge, func(k, v []byte) {
		var e EdgeRecord
		if dir, _, name := splitNameKey(k); e.UnmarshalVT(v) == nil {
			c.owner(currentTarget(dir, string(name), &e))
		}
	})
	c.scan(tableSnapshot, func(k, v []byte) {
		var s SnapshotRecord
		if len(k) >= minSnapshotKey && s.UnmarshalVT(v) == nil && s.Owned {
			dir, _, name, _ := splitSnapshotKey(k)
			c.owner(c.pastTarget(dir, string(name), &s))
		}
	})
}

func (c *checker) owner(t target) {
	names := c.suspects[t.id]
	if names == nil {
		return
	}
	f, ok := load[FileRecord](c.r, key1(tableFile, t.id))
	if !ok || f.Nameless {
		c.fault(7, "%v %q: owns %v, which is not a linked file", t.dir, t.name, t.id)
		return
	}
	c.sized(t, f)
	c.inVolume(t, c.dir(t.dir).GetVolume(), f.Volume)
	if names.add(t.current, t.locked) {
		c.fault(6, "%v %q: one owning edge too many of %v", t.dir, t.name, t.id)
	}
}
