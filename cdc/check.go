package cdc

import (
	"encoding/binary"
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// Check checks the invariants that the CDC's keys show by themselves, and returns at most maxFaults violations. It
// reads everything: it is for tests, for restore and for the operator's check. The numbers are those of
// docs/internals/invariants.md.
func Check(r statestore.Reader) []*wire.Fault {
	c := &checker{r: r, state: loadState(r)}
	c.parentMap()
	c.loops()
	c.moves()
	c.volumeList()
	c.volumeParents()
	c.transactions()
	c.factRecords()
	c.catalog()
	c.mirrors()
	return c.faults
}

type checker struct {
	r      statestore.Reader
	state  *wire.CdcState
	dirs   uint64 // in the parent map
	faults []*wire.Fault
}

func (c *checker) fault(invariant uint32, format string, args ...any) {
	if len(c.faults) < maxFaults {
		c.faults = append(c.faults,
			&wire.Fault{Invariant: invariant, Text: "cdc: " + fmt.Sprintf(format, args...)})
	}
}

// parentMap checks 14, that ids come from the counter, and 10, that the map has only directories.
func (c *checker) parentMap() {
	each(c.r, prefixParent, func(k, v []byte) {
		if len(k) != 9 || len(v) != 8 {
			c.fault(10, "a record of the parent map has %d+%d bytes", len(k), len(v))
			return
		}
		c.dirs++
		id := eggs.InodeID(number(k))
		if !id.IsDir() || id == eggs.Root || id.Number() >= c.state.NextDirectory {
			c.fault(14, "directory %v was never handed out", id)
		}
	})
	if n := c.dirs; n != c.state.Directories {
		c.fault(10, "%d directories are counted and %d are in the map", c.state.Directories, n)
	}
}

// maxWalked bounds the directories that loops remembers: some 5 MB. Directories with near ids mostly have near parents.
const maxWalked = 1 << 17

// loops checks 9, that following the parents leads into no loop. It does not follow again what it has walked recently.
func (c *checker) loops() {
	const walking, walked = 1, 2
	mark := map[uint64]byte{}
	var path []uint64
	each(c.r, prefixParent, func(k, v []byte) {
		if len(k) != 9 || len(v) != 8 {
			return
		}
		if len(mark) >= maxWalked {
			clear(mark)
		}
		mark[uint64(eggs.Root)] = walked
		dir := number(k)
		path = path[:0]
		for at := dir; mark[at] == 0; {
			parent, ok := binary.BigEndian.Uint64(v), true
			if at != dir {
				parent, ok = c.parentOf(at)
			}
			if !ok { // a removed directory may be forgotten after its parent; fsck asks the shards
				break
			}
			mark[at], path, at = walking, append(path, at), parent
			if mark[at] == walking {
				c.fault(9, "%v lies in a loop", eggs.InodeID(at))
			}
		}
		for _, d := range path {
			mark[d] = walked
		}
	})
}

func (c *checker) parentOf(dir uint64) (uint64, bool) { return numberAt(c.r, keyParent(dir)) }

// moves checks 9, that no directory moves into itself, and 12, that each future parent is that of an unfinished move.
func (c *checker) moves() {
	moving := map[uint64]uint64{}
	each(c.r, prefixTransaction, func(_, v []byte) {
		rec := &wire.CdcTransaction{}
		decode(v, rec)
		if op := rec.GetRequest().GetRenameDirectory(); op != nil && op.FromDir != op.ToDir {
			moving[op.Target] = op.ToDir
		}
		if op := rec.GetRequest().GetResurrectDirectory(); op != nil && rec.Moves {
			moving[op.Target] = op.Dir
		}
	})
	each(c.r, prefixMoving, func(k, _ []byte) {
		dir := number(k)
		to, ok := numberAt(c.r, k)
		if !ok || moving[dir] != to {
			c.fault(12, "directory %v moves to %v, and no transaction moves it", eggs.InodeID(dir), eggs.InodeID(to))
		}
		delete(moving, dir)
		for range c.dirs {
			if to == dir {
				c.fault(9, "directory %v moves into itself", eggs.InodeID(dir))
				break
			}
			if to, ok = c.parentOf(to); !ok {
				break
			}
		}
	})
	for dir := range moving {
		c.fault(10, "directory %v moves, and the parent map does not say where", eggs.InodeID(dir))
	}
}

// inTransition reports whether a directory may be in the map under a parent that is gone. That may be so while a mkdir
// is unfinished, which is refused when its parent was removed; and while a move or an rmdir is, which the map learns of
// when it is done.
func inTransition(unfinished []*wire.CdcTransaction, dir, parent uint64) bool {
	return slices.ContainsFunc(unfinished, func(rec *wire.CdcTransaction) bool {
		return rec.Id == dir || rec.GetRequest().GetRenameDirectory().GetTarget() == dir ||
			mayRemove(rec.Request, dir, parent)
	})
}

func (c *checker) unfinished() (all []*wire.CdcTransaction) {
	each(c.r, prefixTransaction, func(_, v []byte) {
		rec := &wire.CdcTransaction{}
		decode(v, rec)
		all = append(all, rec)
	})
	return all
}

// transactions checks 36, that each has an id from the counter and a valid request, or else it could not end; 34, that
// no request has begun two; and 10, that an unclaimed preallocated inode is no directory yet.
func (c *checker) transactions() {
	begun, preallocated := map[requestKey]uint64{}, map[uint64]*wire.CdcTransaction{}
	each(c.r, prefixTransaction, func(k, v []byte) {
		id, rec := number(k), &wire.CdcTransaction{}
		decode(v, rec)
		if id == 0 || id >= c.state.NextTransaction {
			c.fault(36, "transaction %d was never begun", id)
		}
		if isPreallocated(rec) && rec.Id != 0 {
			preallocated[id] = rec
			return
		}
		if e := validate(rec.GetRequest()); e != nil || !isTransaction(rec.Request) {
			c.fault(36, "transaction %d is of no operation", id)
			return
		}
		key := requestKey{rec.Request.Session, rec.Request.Sequence}
		if other, ok := begun[key]; ok {
			c.fault(34, "transactions %d and %d are of one request", other, id)
		}
		begun[key] = id
		if rec.Spare != 0 {
			if p := preallocated[rec.Spare]; p == nil || p.Spoilt || p.Id != rec.Id {
				c.fault(36, "transaction %d has the preallocated inode of %d, which it can't have", id, rec.Spare)
			}
			delete(preallocated, rec.Spare)
		}
	})
	for id, p := range preallocated {
		if _, there := c.parentOf(p.Id); there {
			c.fault(10, "directory %v is in the map, and is the preallocated inode of %d, which no mkdir has claimed",
				eggs.InodeID(p.Id), id)
		}
	}
}

// factRecords checks 42, that retired disks take no writes, and 31, that disks and replicas are on members.
func (c *checker) factRecords() {
	f := readFacts(c.r)
	nodes := map[uint64]bool{}
	for _, n := range f.Nodes {
		nodes[n.Id] = !n.Removed
	}
	for _, d := range f.Disks {
		if belongs, known := nodes[d.Node]; known && !belongs && !d.Retired {
			c.fault(31, "disk %v is in use on node %v, which was removed", eggs.DiskID(d.Id), eggs.NodeID(d.Node))
		}
		if d.Retired && !d.NoWrite {
			c.fault(42, "disk %v is retired and writable", eggs.DiskID(d.Id))
		}
	}
	for _, g := range f.Groups {
		for _, id := range slices.Concat(g.Voters, g.Learners, g.Leaving) {
			if !nodes[id] {
				c.fault(31, "group %v has a replica on node %v, which does not belong",
					eggs.GroupID(g.Group), eggs.NodeID(id))
			}
		}
	}
}
