package cdc

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// volumeInvariant says that a directory is in the volume of its parent, or is the root of one and has a parent in none.
const volumeInvariant = 58

// hasVolumes reports whether any directory of the parent map is in a volume.
func hasVolumes(r statestore.Reader) (has bool) {
	r.Scan([]byte{prefixVolumeOf}, []byte{prefixVolumeOf + 1}, false, func(_, _ []byte) bool {
		has = true
		return false
	})
	return has
}

// volumeList checks that the list of volumes has the roots in the parent map and no others, and that it is counted.
func (c *checker) volumeList() {
	each(c.r, prefixVolumeOf, func(k, v []byte) {
		if len(k) != 9 || len(v) != 8 {
			c.fault(volumeInvariant, "the record of a directory's volume has %d+%d bytes", len(k), len(v))
			return
		}
		dir := number(k)
		if _, ok := c.parentOf(dir); !ok {
			c.fault(volumeInvariant, "directory %v has a volume, and is not in the parent map", eggs.InodeID(dir))
		}
		if volumeOf(c.r, dir) != dir {
			return
		}
		if _, ok := c.r.Get(keyVolume(dir)); !ok {
			c.fault(volumeInvariant, "volume %v is not listed", eggs.InodeID(dir))
		}
	})
	var n uint32
	each(c.r, prefixVolume, func(k, _ []byte) {
		if n++; len(k) != 9 || volumeOf(c.r, number(k)) != number(k) {
			c.fault(volumeInvariant, "%x is listed as a volume, and is not the root of one", k[1:])
		}
	})
	if n != c.state.Volumes {
		c.fault(volumeInvariant, "%d volumes are counted and %d are listed", c.state.Volumes, n)
	}
}

// volumeParents checks the volume of each directory against that of its parent.
func (c *checker) volumeParents() {
	if !hasVolumes(c.r) {
		return
	}
	unfinished := c.unfinished()
	each(c.r, prefixParent, func(k, v []byte) {
		if len(k) != 9 || len(v) != 8 {
			return
		}
		dir, parent := number(k), number(append([]byte{0}, v...))
		volume, above := volumeOf(c.r, dir), volumeOf(c.r, parent)
		if volume == dir && above == 0 || volume != dir && volume == above {
			return
		}
		// A removed parent has no volume here. While it is resurrected it has that of its future parent, which its
		// shard may yet refuse.
		resurrects := func(rec *wire.CdcTransaction) bool {
			return rec.GetRequest().GetResurrectDirectory().GetTarget() == parent
		}
		if known(c.r, parent) && !slices.ContainsFunc(unfinished, resurrects) &&
			!inTransition(unfinished, dir, parent) {
			c.fault(volumeInvariant, "directory %v is in volume %x, and its parent %v is in volume %x",
				eggs.InodeID(dir), volume, eggs.InodeID(parent), above)
		}
	})
}
