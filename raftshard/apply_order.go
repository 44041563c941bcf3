package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

const (
	// maxOrder is how many names one entry adds to a directory's index by name: it takes a few milliseconds.
	maxOrder = 4096
	// sortedDir is how many names a directory may have that is sorted for each answer, without an index. It is about
	// what one answer shows.
	sortedDir = 1024
	// allOrdered is DirectoryRecord.ordered of a directory with all its names in the index.
	allOrdered = 1<<64 - 1
)

// orderName is a name as it sorts: that of a directory ends with a slash, as if what is in it followed. So a walk
// through directories gives whole paths in byte order.
func orderName(name string, target uint64) string {
	if eggs.InodeID(target).IsDir() {
		return name + "/"
	}
	return name
}

func orderKey(dir eggs.InodeID, name string) []byte { return append(key1(tableOrder, dir), name...) }

// orderEdge updates the index by name for an edge that was old and is e now; nil: there is none.
func (a *apply) orderEdge(p *dirEntry, e, old *EdgeRecord) {
	if p.rec.Ordered == 0 || p.hash > p.rec.Ordered {
		return
	}
	switch {
	case e == nil:
		a.tx.Delete(orderKey(p.dir, orderName(p.name, old.Target)))
		return
	case old != nil && orderName("", old.Target) == orderName("", e.Target):
		return
	case old != nil:
		a.tx.Delete(orderKey(p.dir, orderName(p.name, old.Target)))
	}
	a.tx.Set(orderKey(p.dir, orderName(p.name, e.Target)), nil)
}

// orderNames adds names to a directory's index, in the order of their hashes.
func (a *apply) orderNames(v *wire.OrderNames) (*wire.Result, error) {
	id, d, err := a.liveDir(v.Dir)
	if err != nil {
		return nil, err
	}
	limit := int(min(v.Limit, maxOrder))
	if limit == 0 {
		limit = maxOrder
	}
	if d.Ordered != allOrdered {
		first := d.Ordered + 1
		if d.Ordered == 0 {
			first = 0
		}
		var keys [][]byte
		last, through := uint64(0), uint64(allOrdered)
		a.tx.Scan(key2(tableEdge, id, first), after(key1(tableEdge, id)), false, func(k, val []byte) bool {
			_, hash, name := splitNameKey(k)
			if len(keys) >= limit && hash != last && hash > 1 {
				through = hash - 1 // names with the same hash are added together
				return false
			}
			last = hash
			var e EdgeRecord
			if e.UnmarshalVT(val) == nil {
				keys = append(keys, orderKey(id, orderName(string(name), e.Target)))
			}
			return true
		})
		for _, k := range keys {
			a.tx.Set(k, nil)
		}
		d.Ordered = through
		a.dirs.touch(a.tx, id)
	}
	return &wire.Result{Result: &wire.Result_NamesOrdered{
		NamesOrdered: &wire.NamesOrdered{End: d.Ordered == allOrdered},
	}}, nil
}

func entryOf(e *EdgeRecord, name string, hash uint64) *wire.Entry {
	return &wire.Entry{
		Name: name, Target: e.Target, Time: e.Time, Hash: hash, Locked: e.Locked != 0,
		Origin: e.Origin, ObjectLock: e.ObjectLock.wire(), Anchor: e.Anchor,
	}
}
