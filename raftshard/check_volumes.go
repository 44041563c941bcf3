package raftshard

import (
	"cmp"

	"eggsfs/eggs"
	"eggsfs/internal/spill"
)

// The numbers of the invariants of volumes.
const (
	volumeInvariant = 58 // an inode is in the volume of the directory that owns it
	storedInvariant = 59 // the totals of stored bytes are exact
)

// maxStoredSums bounds the volumes whose sums a check keeps in memory. More go through a sort.
const maxStoredSums = 1 << 13

// storedChecker compares the table of stored bytes with the inodes.
type storedChecker struct {
	c       *checker
	sums    map[uint64]uint64
	spilled *spill.Sorter // volume, bytes
}

func newStoredChecker(c *checker) *storedChecker {
	return &storedChecker{c, map[uint64]uint64{}, c.temp.Sorter()}
}

// add counts a record of any of the three tables of inodes.
func (x *storedChecker) add(id eggs.InodeID, rec any) {
	n := chargeOf(rec)
	if n.volume == 0 {
		return
	}
	if v := eggs.InodeID(n.volume); !v.Valid() || !v.IsDir() || v.IsAnchor() || v == eggs.Root || id == eggs.Root {
		x.c.fault(volumeInvariant, "%v cannot be in volume %v", id, v)
	}
	if x.sums[n.volume] += n.bytes; len(x.sums) >= maxStoredSums {
		x.spill()
	}
}

func (x *storedChecker) spill() {
	for volume, bytes := range x.sums {
		x.spilled.Add(spill.Record{volume, bytes})
	}
	clear(x.sums)
}

// finish runs after directories and files.
func (x *storedChecker) finish() {
	x.spill()
	sums, table := x.spilled.Sorted(), x.c.table(tableStored)
	for sums.Valid || table.Key != nil {
		volume, ok := lowestID(table)
		if sums.Valid && (!ok || sums.Record[0] < volume) {
			volume = sums.Record[0]
		}
		var have, want uint64
		for ; sums.At(volume); sums.Next() {
			want += sums.Record[1]
		}
		for k, v := range table.of(volume) {
			if len(k) != 9 || len(v) != 8 || u64(v) == 0 {
				x.c.fault(storedInvariant, "key %x has the value %x, which is no total of stored bytes", k, v)
			} else {
				have = u64(v)
			}
		}
		if have != want {
			x.c.fault(storedInvariant, "%d stored bytes of volume %v are counted; there are %d",
				have, eggs.InodeID(volume), want)
		}
	}
}

// volumeRoot checks what only the root of a volume has.
func (c *checker) volumeRoot(id eggs.InodeID, d *DirectoryRecord) {
	if !isVolumeRoot(id, d) {
		if d.Stored != 0 {
			c.fault(volumeInvariant, "directory %v has a total of stored bytes, and is no volume's root", id)
		}
		return
	}
	if own, err := policies(id, d.Policies); err != nil || own.GetSnapshot() == nil {
		c.fault(volumeInvariant, "the root of volume %v has no snapshot policy", id)
	}
	if cmp.Or(d.Owner, d.LastOwner) == uint64(id) {
		c.fault(volumeInvariant, "the root of volume %v is in that volume", id)
	}
}

// inVolume checks the volume of an edge's target against that of the edge's directory.
func (c *checker) inVolume(t target, dirVolume, volume uint64) {
	if volume == uint64(t.id) && dirVolume == 0 || volume != uint64(t.id) && volume == dirVolume {
		return
	}
	c.fault(volumeInvariant, "%v %q: the directory is in volume %x, and %v is in volume %x",
		t.dir, t.name, dirVolume, t.id, volume)
}

// dirVolume returns the volume of a directory with edges. Edges come sorted by directory, so it caches the last one.
func (s *surveyor) dirVolume(dir uint64) uint64 {
	if s.hasVolumes && s.last.dir != dir {
		s.last.dir = dir
		s.last.volume, _ = volumeOf(s.r, eggs.InodeID(dir))
	}
	return s.last.volume
}

// setLast sets element n-1 of a list that omits its trailing zeros.
func setLast(list []uint64, n int, value uint64) []uint64 {
	if value == 0 {
		return list
	}
	return append(append(list, make([]uint64, n-1-len(list))...), value)
}
