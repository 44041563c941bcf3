package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

// miscounted reports a directory that RecountUsage would correct.
func (c *checker) miscounted(dir eggs.InodeID, format string, args ...any) {
	before := len(c.faults)
	c.fault(46, format, args...)
	if len(c.faults) > before {
		c.faults[before].Dir = uint64(dir)
	}
}

// subtrees checks a directory's records of its subdirectories against the sorted targets of its edges. d is nil if the
// directory is not there.
func (c *checker) subtrees(dir eggs.InodeID, d *checkedDir, subtrees tableCursor, children *spill.Reader) {
	names := func(child uint64) (n uint32) {
		for ; children.At(child); children.Next() {
			n++
		}
		return n
	}
	unrecorded := func() {
		child := children.Record[0]
		names(child)
		c.miscounted(dir, "directory %v has no record of what is below %v", dir, eggs.InodeID(child))
	}
	for k, v := range subtrees.of(uint64(dir)) {
		child, s := u64(k[9:]), &SubtreeRecord{}
		if !c.read(k, v, s) {
			continue
		}
		if d != nil {
			d.below = d.below.plus(s.usage())
		}
		for children.Valid && children.Record[0] < child {
			unrecorded()
		}
		if n := names(child); n == 0 || n != s.Names {
			c.miscounted(dir, "directory %v has a record of %d entries to %v; there are %d",
				dir, s.Names, eggs.InodeID(child), n)
		}
	}
	for children.Valid {
		unrecorded()
	}
}

// usage checks what a directory knows of what is in it and below it, and that it is indexed if it is to be reported.
func (c *checker) usage(id eggs.InodeID, d *checkedDir) {
	r := d.rec
	own := usage{files: r.Entries - r.Directories, dirs: r.Directories, bytes: r.Bytes}
	below := usage{r.BelowFiles, r.BelowDirectories, r.BelowBytes}
	if own != d.own || below != d.below {
		c.miscounted(id, "directory %v counts %v in it and %v below; there are %v and %v",
			id, own, below, d.own, d.below)
	}
	if r.Retained != d.retained || r.BelowRetained != d.received {
		c.miscounted(id, "directory %v counts %d retained bytes in it and %d below; there are %d and %d",
			id, r.Retained, r.BelowRetained, d.retained, d.received)
	}
	if parent := retainedParent(c.r, id, r); parent != r.RetainedIn {
		c.miscounted(id, "the retained bytes of directory %v count in %x, not in %x", id, r.RetainedIn, parent)
	}
	c.retained += retainedPartOf(id, r).digest()
	_, indexed := c.r.Get(key1(tableUnreported, id))
	reports := r.Owner != 0 || r.stubs() > 0
	if indexed != (r.Changed != 0) || r.Changed != 0 && !reports || r.Changed > int64(c.state.time) {
		c.miscounted(id, "directory %v: it is to be reported since %d, for %x; in the index is %v",
			id, r.Changed, r.Owner, indexed)
	}
}

// receivedSums adds up the retained bytes that were reported to a directory. d is nil if it is not there.
func (c *checker) receivedSums(id eggs.InodeID, d *checkedDir, sums tableCursor) {
	for k, v := range sums.of(uint64(id)) {
		if sum := (&wire.RetainedSum{}); d == nil {
			c.fault(46, "directory %v has a sum of retained bytes, and is not there", id)
		} else if c.read(k, v, sum) {
			d.received += sum.Bytes
		}
	}
}

// digest is linear in the bytes, so the digests of a sum's parts add up to its own.
func (p retainedPart) digest() uint64 {
	return (usageSum(usage{files: p.dir, dirs: p.volume}) | 1) * p.bytes
}

// retainedSums checks the shard's sums against its directories, and the count of what is listed.
func (c *checker) retainedSums() {
	var digest, listed uint64
	c.scan(tableRetainedSum, func(k, v []byte) {
		if sum := (&wire.RetainedSum{}); c.read(k, v, sum) {
			digest += retainedPart{sum.Dir, sum.Volume, sum.Bytes}.digest()
		}
	})
	if digest != c.retained {
		c.fault(46, "the sums of retained bytes differ from those of the shard's directories")
	}
	c.scan(tableUnreportedSum, func(_, _ []byte) { listed++ })
	c.scan(tableUncompared, func(_, _ []byte) { listed++ })
	if listed != c.state.retainedWork {
		c.fault(46, "%d unreported sums and versions are counted; there are %d", c.state.retainedWork, listed)
	}
}

// sized checks the size that an edge has of its file, which no longer changes.
func (c *checker) sized(t target, f *FileRecord) {
	if f.isStub() && t.size != anySize {
		c.fault(linkInvariant, "%v %q: owns stub %v, and is neither a link nor listed as ended", t.dir, t.name, t.id)
	} else if !fits(t.size, f) {
		c.fault(46, "%v %q: %d bytes are counted; %v has %d", t.dir, t.name, t.size, t.id, f.Size)
	}
}

// usageSum returns a checksum of usage for comparisons across shards. It is never 0.
func usageSum(u usage) uint64 {
	h := uint64(14695981039346656037) // FNV-1a, a word at a time
	for _, x := range [...]uint64{u.files, u.dirs, u.bytes} {
		h = (h ^ x) * 1099511628211
		h ^= h >> 32
	}
	return max(h, 1)
}

// linkSum returns the checksum of what a directory knows of the usage below a link's target, and 0 if that is no
// directory.
func (s *surveyor) linkSum(dir, target uint64) uint64 {
	if !eggs.InodeID(target).IsDir() {
		return 0
	}
	if rec := subtree(s.r, eggs.InodeID(dir), target); rec != nil {
		return usageSum(rec.usage())
	}
	return 0
}
